#!/bin/sh
# --sync on the foreign cluster: the submitted code runs, it sees the earlier files, and its results come home.
# tests/cli/test_sync_choice.c has the rules for one file.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"
. "$top_srcdir/tests/man/guide_lib.sh"
needs 'rsync (scripts/install-deps ssh)' test -x /usr/bin/rsync

there=$far/work/proj settings=${site%/*}
sh_here() { as_ada one sh -ec "$1"; }
sh_there() { as_ada one ssh cluster "cd work/proj && $1"; }
synced() { run 0 run -d --queue cluster --gpus 1 --sync work/proj "$@" && id=$(last_job); }
copied() { synced --hold true && cp "$folder/err" "$folder/said" && run 0 cancel "$id" && cp "$folder/said" "$folder/err"; }
has() { same "$(cat "$1")" "$2"; } # FILE TEXT

odd='-a "b'\''s" \n $(c)
d'
cat >job.sh <<'END'
#!/bin/sh
#SBATCH --gres=gpu:1
scontrol show job "$SLURM_JOB_ID" | grep -q Command=/u/grace/work/proj/job.sh && cd "$SLURM_SUBMIT_DIR" && echo "$(cat code)$(cat lib/module)" >>state
END
# The cluster also has a directory at the local path, which the script must not enter.
echo 1 >code && echo "$odd" >"./$odd" && mkdir lib data .venv .venv/bin && echo a >lib/module && echo near >data/set && echo data/ >.gitignore &&
    touch .venv/pyvenv.cfg && echo head >table && ln -s code link && chown -R 61235 . && foreign_start 2 && foreign_up --set nodes=4 &&
    sh_here 'git() { command git -c user.name=a -c user.email=a@b "$@"; }
        (cd lib && git init -q && git add . && git commit -qm a) && git init -q && git add -A 2>/dev/null && git commit -qm a' &&
    cluster_run mkdir -p /home/ada/project && run 0 submit --queue cluster --sync /home/ada/work/proj job.sh && first=$(last_job) && ! err_has lacks &&
    err_has 'a sync leaves out data;' && ends 0 "$first" && has "$there/state" 1a &&
    cmp "./$odd" "$there/$odd" && same "$(readlink "$there/link")" code && test ! -e "$there/data" && test ! -e "$there/.venv" && test ! -e "$there/.git"
ok 'a script runs in the directory, which has submodules and odd names, but no ignored file or environment'

sh_here 'touch -r code ../time && echo 2 >code && touch -r ../time code' && run 0 rerun "$first" && ! err_has warning && ! err_has 'leaves out' && ends 0 "$(last_job)" &&
    has "$there/state" '1a
2a'
ok 'a rerun sends an edit that has kept its size and time, and sees the earlier files'

held_sync() { # VERB ARGUMENT...: submit and cancel a job, and keep the submission's messages
    verb=$1
    shift
    run 0 "$verb" --hold --queue cluster --gpus 1 --sync work/proj "$@" &&
        cp "$folder/err" "$folder/said" &&
        run 0 cancel "$(last_job)" &&
        cp "$folder/said" "$folder/err"
}
printf '#!/bin/bash\n# cat data/set\nsource .env\ncat code > data/set\n' >token.sh &&
    sh_here 'echo TOKEN=dummy >.env; echo .env >>.git/info/exclude' &&
    set -- --queue cluster --gpus 1 --sync work/proj &&
    run 66 submit "$@" token.sh &&
    err_has 'the job names .env, which' &&
    err_has 'copy it to /u/grace/work/proj' &&
    is "$(last_job)" .state CANCELLED &&
    run 66 run -d "$@" bash token.sh --input=./data/set &&
    err_has 'the job names data/set, .env, which' &&
    held_sync submit --after "afterok:$first" token.sh &&
    err_has 'warning: the job names .env, which' &&
    held_sync run -d --dotenv .env sh -c 'token="$(cat "${PWD}"/.env)"; cat data/$i.csv' &&
    err_has 'the job names .env, data, which' &&
    test ! -e "$there/.env" &&
    sh_there 'touch .env' &&
    sh_here 'ln -s lib alias' &&
    held_sync submit token.sh alias/module &&
    ! err_has 'the job names'
ok 'a job that names an omitted file is rejected until the cluster has it, unless it may get it otherwise'
rm -f alias .env token.sh "$there/alias" "$there/.env" "$there/token.sh"

synced --array 0-1 sh -c 'mkdir -p out env/bin __pycache__; echo $WAFER_ARRAY_INDEX >out/$WAFER_ARRAY_INDEX; touch code env/pyvenv.cfg env/lib __pycache__/x' &&
    array=$((id - 1)) && synced --after "afterok:$array" sh -c 'cat out/0 out/1 >>table; echo far >>job.sh' && ends 0 "$id" &&
    sh_here 'echo 3 >code; echo "# near" >>job.sh' && run 73 fetch "$array" "$id" && err_has 'job.sh: not fetched' && ! err_has 'code: not' &&
    has out/1 1 && same "$(xargs <table)" 'head 0 1' && has code 3 && grep -q near job.sh && test ! -e env && test ! -e __pycache__ && test ! -e state
ok 'a fetch brings the files of an array and its dependent, also a sent one, and spares local edits'

sh_there 'echo later >>table; echo later >out/1; echo own >extra' && sh_here 'rm out/0 lib/module; echo ours >extra' && copied &&
    err_has 'changed only on the cluster' && ! err_has out/1 && grep -q later "$there/table" && has "$there/out/1" later && has "$there/out/0" 0 &&
    err_has 'had other versions' && has "$there/extra" ours && has "$there/.waferd/replaced/extra" own && grep -q far "$there/.waferd/replaced/job.sh" &&
    test ! -e "$there/lib" && has "$there/.waferd/replaced/lib/module" a && run 0 fetch "$array" && has out/1 later && grep -q later table
ok 'a sync sends no result back, removes only what it sent, and keeps what it replaces'

sh_there 'mkdir ~/sets && ln -s ~/sets sets' && sh_here 'mkdir sets && echo small >sets/list' && synced --hold true && ! err_has unfinished && held=$id &&
    is "$held" .state HELD && err_has 'symbolic link to other files on the cluster: sets/list' && test -L "$there/sets" && sh_here 'echo 4 >code' && copied &&
    err_has "changes code for the unfinished jobs $held;" && run 0 cancel "$held" &&
    synced --hold cat "$workdir/code" && err_has 'use a relative path' && run 0 cancel "$id"
ok "--hold stays, the cluster's link stays, and a change of a waiting job's code or a local path gets a warning"
sh_here 'echo "echo first" >waits.sh' && synced --hold sh waits.sh && held=$id && sh_here 'echo "echo second" >waits.sh' && copied &&
    run 0 release "$held" && within 60 has_event "$held" 'the code has changed since the job was submitted (waits.sh)' && is "$held" .state HELD &&
    run 0 release "$held" && ends 0 "$held" && logged "$held" second
ok 'a waiting job whose code a later sync has replaced is held until a release'

sh_here 'rm -r sets && mkdir one two && echo x >one/file && echo x >two/file && ln -s one three' && copied &&
    sh_here 'rm -r two three && cp -r one three && ln -s one two' && copied && test -L "$there/two" && test ! -L "$there/three" && has "$there/three/file" x
ok 'a link and a directory can take the place of each other'

clone='mkdir pkg && echo "from pkg import old" >main.py && touch pkg/old.py unused.py'
is_held_for_code() {
    synced python3 main.py &&
        within 60 has_event "$id" 'the code has changed since the job was submitted (pkg/old.py)' &&
        run 0 cancel "$id"
}
sh_here "$clone" &&
    sh_there "$clone" &&
    copied &&
    sh_there 'echo "print(2)" >pkg/old.py' &&
    is_held_for_code &&
    sh_there 'mv pkg ~/pkg && ln -s ~/pkg pkg' &&
    is_held_for_code
ok 'a job is held if its code has changed on the cluster, or lies behind a link there'

sh_there 'rm pkg && mv ~/pkg .' &&
    rm -r pkg unused.py &&
    run 65 run -d --queue cluster --gpus 1 --sync work/proj python3 main.py &&
    err_has 'code that is gone here: pkg/old.py' &&
    ! err_has unused.py &&
    is "$(last_job)" .state CANCELLED &&
    sh_there 'rm -r pkg' &&
    synced python3 main.py &&
    err_has 'no sync has written: unused.py' &&
    ends 1 "$id"
ok 'a job is rejected if it would load a deleted module that the cluster keeps, but not for another file'
rm main.py "$there/unused.py"

follows_warning() { sh_there "cd && $(sed -n 's/.*run on the cluster: //p' "$folder/err")"; }
clone="mkdir conf && cd conf && touch \"it's\" 1 2 3 4 5 6 data" && sh_here "$clone" && sh_there "$clone" && copied && rm "conf/it's" && copied &&
    err_has "no sync has written: conf/it's;" && follows_warning && rm conf/? && copied && err_has 'and 1 more' && follows_warning &&
    rm conf/data && synced -q --hold true && err_has conf/data && run 0 cancel "$id" && copied && ! err_has conf/ && same "$(ls "$there/conf")" data
ok "a deleted file of the cluster's own clone stays, and one warning has the command that removes it"

# The long names need several calls of mv.
sh_here 'mkdir -p "many /sub" && cp ./-a* "many " && cd "many " && touch edited tool same sub/same && seq -f %0200g 700 | xargs touch' && copied &&
    mv 'many ' 'new ' && echo new >'new /edited' && chmod +x 'new /tool' && copied && err_has 'sent 2 files' && err_has 'moved 703 files' &&
    test ! -e "$there/many " && diff -r 'new ' "$there/new " && test -x "$there/new /tool" &&
    mv 'new ' ../gone && copied && test ! -e "$there/new " && diff -r ../gone "$there/.waferd/replaced/new "
ok 'a directory with many files and odd names is renamed on the cluster, and is moved aside when it is deleted'

# ext4, XFS and Btrfs give a new file its blocks only when they write it.
extents_of() { PATH=$PATH:/usr/sbin filefrag -v "$1" | grep -E '^ *[0-9]+:'; }
is_on_disk() { extents_of "$1" >"$folder/extents" && ! grep -q delalloc "$folder/extents"; }
no_extents=$(extents_of job.sh >/dev/null 2>&1 || echo ' # SKIP filefrag cannot list the blocks of a file here')
synced sh -c 'mkdir -p deep && head -c 1M /dev/urandom >deep/unlisted.bin' &&
    ends 0 "$id" &&
    { [ -n "$no_extents" ] || is_on_disk "$there/deep/unlisted.bin"; } &&
    rm -r "$there/deep"
ok "a job without an output directory succeeds only once its files in the synced directory are on the disk$no_extents"

# The stand-in for rsync fails while ssh still has more output than a pipe holds.
sh_here 'head -c 30M /dev/urandom >sent.bin' && run 0 run --sync work/proj --name big sh -c 'cp sent.bin model.bin' && big=$(last_job) && is "$big" .queue cluster &&
    printf '#!/bin/sh\necho "head -c 9000000 /dev/zero" >&4\nexit 12\n' >"$ada/venv/bin/rsync" && chmod +x "$ada/venv/bin/rsync" &&
    { as_ada one timeout "$patience" wafer fetch big 2>/dev/null; same $? 74; } && rm "$ada/venv/bin/rsync" &&
    run 0 fetch big && ! err_has earlier && cmp sent.bin model.bin && rm sent.bin model.bin "$there/model.bin"
ok '--sync selects the cluster, 30 MiB travel in each direction, and a failed fetch ends'

printf '#!/bin/sh\n#SBATCH --partition=main\ntrue\n' >part.sh && run 0 submit --parsable --name big --sync work/proj --dependency "afterok:$big" --wait part.sh &&
    same "$(cat "$folder/out")" "$(last_job)" && err_has 'it depends on another job' && run 0 fetch big && err_has "run: wafer fetch $big" &&
    run 64 submit --parsable --json part.sh
ok '--parsable prints only the ID and keeps the warnings, and a fetch by name lists the earlier jobs'

synced --output-dir resumed sh -c 'echo save >resumed/step-1.pt' && ends 0 "$id" && within 30 has_verified "$id" 1 && run 0 up --native &&
    run 0 resume "$id" && err_has 'stay connected' && id=$(last_job) && err_has "Slurm job $(slurm_id "$id"):" && ends 0 "$id" &&
    foreign_up --set native=false --set nodes=4
ok 'in a native pool, a resume returns once Slurm has the job, and says that the checkpoint follows'

# This rsync fails, or waits for its end.
printf '#!/bin/sh\n[ -e ~/stall ] || exit 12\necho $PPID $$ >~/stalled\nexec sleep 600\n' >"$ada/venv/bin/rsync" && chmod +x "$ada/venv/bin/rsync" &&
    set -- run -d --queue cluster --gpus 1 --sync work/proj && sh_here 'echo 5 >code' && run 74 "$@" --array 0-1 true && err_has 'cancelled job' &&
    is "$(last_job)" ' | [.state, .attempt // 0] | join(" ")' 'CANCELLED 0' && run 65 resume "$(last_job)" &&
    touch "$ada/stall" && { wafer "$@" true 2>/dev/null & } &&
    within 60 test -s "$ada/stalled" && is "$(last_job)" .state HELD && sh_here 'kill -KILL $(cat ~/stalled)' && within 20 is "$(last_job)" .state CANCELLED &&
    rm "$ada/stall" && run 74 "$@" --key k cat code && id=$(last_job) && is "$id" .state HELD && rm "$ada/venv/bin/rsync" &&
    run 0 "$@" --key k cat code && ends 0 "$id" && logged "$id" '] 5$'
ok 'a failed copy or a killed client cancels the job; with --key, the same command completes it'

sh_here 'touch locked && chmod 0 locked' && run 66 "$@" true && err_has 'cannot read locked' && is "$(last_job)" .state CANCELLED && rm locked
ok 'an unreadable file cancels the job'

set -- run -d --hold --queue cluster --sync /scratch/full && truncate -s 300M large &&
    { as_ada one prlimit --as=250000000 wafer "$@" true 2>"$folder/err"; same $? 74; } && err_has 'No space left' && rm large && run 0 "$@" true
ok "a file may exceed the client's memory, and a copy that fills the cluster's disk leaves nothing in the way of the next"

run 0 run -d --gpus 1 --fallback cluster --sync /scratch/proj --output-dir model sh -c '. ./helpers; echo $WAFER_POOL >model/pool; echo began
    [ $WAFER_POOL = cluster ] || await never; pwd >where' && ! err_has lacks && id=$(last_job) && within 60 logged "$id" began && run 0 fallback "$id" &&
    ends 0 "$id" && ln -s /bin/false "$ada/venv/bin/ssh" && run 74 fetch --overwrite "$id" && has model/pool cluster && test ! -e where &&
    rm "$ada/venv/bin/ssh" && cluster_run touch /scratch/proj/model/later && run 0 fetch "$id" && has where /scratch/proj && test -e model/later &&
    sh_here 'echo 6 >code' && run 0 rerun --hold "$id" && same "$(cluster_run cat /scratch/proj/code)" 6
ok 'a job that falls back runs in the directory, and its output directory comes from the vault, also without ssh'

set -- --queue cluster --gpus 1 --sync /scratch/proj --output-dir chain
run 0 run --name link-a "$@" sh -c 'echo 1 >chain/last.ckpt; python3 -m zipfile -c chain/state.pt code' &&
    run 0 run --name link-b "$@" sh -c 'echo 2 >chain/last.ckpt' &&
    run 0 fetch link-a &&
    has chain/last.ckpt 2 &&
    run 0 fetch link-a &&
    has chain/last.ckpt 2 &&
    rm -r chain &&
    run 0 fetch link-b link-a &&
    has chain/last.ckpt 2 &&
    test ! -e .waferd/replaced/chain &&
    run 0 ckpt export link-a own &&
    has own/last.ckpt 1
ok 'a fetch of the first job of a chain gives the newest files, and an export gives its own'

cluster_run sh -c 'echo 3 >/scratch/proj/chain/last.ckpt; truncate -s 40 /scratch/proj/chain/state.pt' &&
    run 0 fetch link-a &&
    has chain/last.ckpt 3 &&
    err_has 'chain/state.pt is truncated on the cluster' &&
    cmp own/state.pt chain/state.pt &&
    sh_here 'echo mine >chain/last.ckpt' &&
    run 73 fetch link-a &&
    err_has "your file differs, and the job's file is older" &&
    has chain/last.ckpt mine
ok 'a later save replaces the backup unless it is torn, and a local edit stays'

rm -r own chain
ln -s /bin/false "$ada/venv/bin/ssh" &&
    run 74 fetch link-a link-b &&
    err_has 'chain/last.ckpt: not fetched, because several jobs' &&
    test -s chain/state.pt &&
    rm "$ada/venv/bin/ssh"
ok 'without the cluster, two different backups of a path still collide'

rm -r chain
cluster_run rm -r /scratch/proj/chain &&
    run 0 run --name early --queue cluster --gpus 1 --sync /scratch/proj true &&
    run 0 run -d --gpus 1 --fallback cluster --sync /scratch/proj --output-dir chain sh -c '. ./helpers
        [ -e chain/last.ckpt ] && grep -q cluster chain/last.ckpt && rm -f chain/rotated.pt && echo final >chain/last.ckpt && exit
        echo $WAFER_POOL >chain/rotated.pt; echo $WAFER_POOL >chain/last.ckpt; echo "began in $WAFER_POOL"; await never' &&
    id=$(last_job) &&
    within 60 logged "$id" 'began in gpu' &&
    run 0 fallback "$id" &&
    within 120 logged "$id" 'began in cluster' &&
    run 0 return "$id" &&
    ends 0 "$id" &&
    rm -r chain &&
    run 0 fetch early "$id" &&
    has chain/last.ckpt final &&
    test ! -e chain/rotated.pt &&
    rm -r chain &&
    run 0 fetch "$id" &&
    has chain/last.ckpt final &&
    test ! -e chain/rotated.pt
ok 'the files of a job that has returned replace the copy that it left on the cluster'

set -- run -d --hold --gpus 1 --fallback cluster --sync /scratch/proj && run 0 "$@" true && err_has 'warning: a sync leaves out data, which' &&
    run 0 "$@" --output-dir data/run true && ! err_has 'leaves out' && cluster_run mkdir /scratch/proj/data && run 0 "$@" true && ! err_has 'leaves out'
ok 'each job that may fall back gets a warning while the cluster lacks ignored data'

refused() { # STATUS TEXT FLAG...
    wanted_status=$1 text=$2 && shift 2 && run "$wanted_status" run -d --gpus 1 "$@" true && err_has "$text" && test ! -e "$far/never" && same "$(last_job)" "$id"
}
policy() { echo "{apiVersion: wafer/v1, serial: $1, $3}" >"$settings/$2.yaml" && run 0 policy reload; } # SERIAL FILE KEYS
id=$(last_job) && set -- --queue cluster --sync never && refused 64 'needs a job for a cluster' --queue gpu --sync never && refused 64 'with --snapshot' "$@" --snapshot &&
    refused 64 'this project alone' --queue cluster --sync . && refused 64 'whole home' "$@" --set program.workdir=/home/ada &&
    refused 65 'not allowed in pool' "$@" --set data.class=confidential && sed -i 's/^\( *\)backend: slurm/&\n\1classes: [internal, confidential]/' "$site" &&
    run 0 up && refused 65 'is classified' "$@" --set data.class=confidential &&
    policy 1 approvals 'kind: Approvals, rules: [{class: internal, approvers: 1}]' && refused 65 'needs an approval' "$@" && policy 2 approvals 'kind: Approvals' &&
    policy 1 labels 'kind: Labels, confine: [{class: internal}]' && refused 65 'is confined' "$@" && policy 2 labels 'kind: Labels, export_zone: lab,
        zones: [{name: lab, pools: [gpu, cpu, wafer]}, {name: far, pools: [cluster], max_class: public}]' && refused 65 'zone' --fallback cluster --sync never &&
    policy 3 labels 'kind: Labels'
ok 'nothing is copied for a job that is refused, classified, confined or in need of an approval'

stale=$ada/.local/state/waferd/one/cluster-paths/stale && touch -d '2 days ago' "$stale" &&
    run 0 run --queue cluster --gpus 1 --set 'program.workdir=~/work/proj' pwd && out_has /u/grace/work/proj && test ! -e "$stale"
ok "~ in the working directory is the cluster's home, and old answers are removed"

set -- run --queue cluster --gpus 1 --snapshot && run 0 "$@" touch left && ! err_has --sync && run 0 "$@" -d --hold touch left && err_has 'use --sync DIR' &&
    run 0 "$@" -d --hold --name second touch left && err_has 'use --sync DIR' && run 0 "$@" -d --hold touch other && ! err_has --sync
ok 'a snapshot that repeats a command whose job left files names --sync'
run 0 "$@" --array 3-4 touch member &&
    array=$(($(last_job) - 1)) &&
    run 0 rerun --hold "${array}_3" &&
    err_has "job ${array}_3 ran the same command" &&
    run 0 "$@" -d --hold --array 2,5 touch member &&
    ! err_has 'ran the same command'
ok 'that warning compares only the tasks that have the same index'

copied && cancelled=$id && synced --after "$cancelled" true && out_has "submitted job $id" && is "$id" .cause DEPENDENCY_NEVER_SATISFIED
ok 'after a failed dependency, a submission gives the ID of its cancelled job'

sed -i 's/^Host cluster$/& login.example.org/' "$ada/.ssh/config" && sh_here 'mkdir ../guide' && workdir=/home/ada/guide &&
    follows docs/jobs/cluster.md as_ada one timeout "$patience" bash -c
ok 'the commands in docs/jobs/cluster.md succeed, and print what it shows'
finish
