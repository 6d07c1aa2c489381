#!/bin/sh
# wafer diff shows the changed lines of two jobs' code, from copies that go with the jobs' data.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

{ site_places && echo 'pools: [{name: wafer, platform: cs3, classes: [internal, confidential]}]'; } >"$folder/site.yaml"
start_agent() { site_systems --pool wafer=cs3:4:s --spool "$folder/spool" && within 20 are_up 4; }
stop_agent() { kill "${simulators##* }" && { wait "${simulators##* }" || :; } && simulators=; }
site_begin && start_agent || exit 99
store=$folder/spool/work/$(id -u)/.code
program train.sh <<'END'
. ./secrets.sh
cat config.yaml && echo begun
[ "$1" != wait ] || await "go-$WAFER_JOB_ID"
! grep -q 256 config.yaml
END
batch() { printf 'lr: 0.001\nbatch: %s\n' "$1" >config.yaml; }
ran() { status=$1 && shift && id=$(start "$@") && ends "$status" "$id"; } # ran STATUS ARGUMENT...
begun() { id=$(start "$@") && within 30 logged "$id" begun; }
shows() { run 1 diff --only code "$1" "$2" && out_has "    -batch: $3" && out_has "    +batch: $4"; }
lacks() { run 2 diff --only code "$1" "$2" && same "$(grep -c '^code' "$folder/out")" 1 && out_has "$3"; }
has_copy() { grep -rqs -e "$1" "$folder/spool/work"; }
has_no_copy() { ! has_copy "$1"; }
count() { find "$1" -maxdepth 1 -type f | wc -l; }

echo TOKEN=first-token >secrets.sh && batch 32 && ran 0 ./train.sh && good=$id && batch 256 && ran 1 ./train.sh && bad=$id && batch 1 &&
    run 1 diff --only code "$good" "$bad" && same "$(cat "$folder/out")" 'code/config.yaml  changed
    @@ -1,2 +1,2 @@
     lr: 0.001
    -batch: 32
    +batch: 256
different: 1, equal: 2 (--all shows them)' && run 1 diff "$good" "$bad" && out_has '+batch: 256'
ok 'a job that has succeeded and one that has failed show the changed line'
run 1 -o json diff --only code "$good" "$bad" &&
    same "$(jq -c '[.not_compared, (.items[] | .section, .path, .lines[2:])]' "$folder/out")" '[[],"code","code/config.yaml",["-batch: 32","+batch: 256"]]' &&
    run 0 diff --only spec "$good" "$bad"
ok 'JSON has the lines, and --only selects them'
same "$(stat -c %a "$store" "$store"/files/* | sort -u | xargs)" '600 700' && same "$(count "$store/files")" 3
ok 'only the owner can read the copies, and unchanged files have one'

begun ./train.sh wait && batch 2 && within 30 shows "$good" "$id" 32 1 && run 0 cancel "$id" && ends 3 "$id" && shows "$good" "$id" 32 1
ok 'a running or cancelled job has the code of its start'
ran 0 --set code.on_change=run ./train.sh && shows "$good" "$id" 32 2
ok 'so has a job without the hold for edits'
ran 0 --set code.on_change=run --array 0-1 ./train.sh && shows "$good" "${id}_0" 32 2 && lacks "$good" "${id}_1" 'only the first task'
ok 'of an array without that hold, only the first task searches its code'
batch 32 && versions=$(count "$store") && ran 0 --array 0-7 ./train.sh && run 0 diff --only code "$good" "${id}_7" && shows "${id}_3" "$bad" 32 256 &&
    same "$(count "$store") $(count "$folder/spool/code")" "$versions $versions"
ok 'the tasks of a sweep share the copies'
mkdir ../other && cp helpers ./*.sh config.yaml ../other && cd ../other && ran 0 ./train.sh && cd ../work && run 0 diff --only code "$good" "$id"
ok 'another checkout of the same code does not differ'

echo TOKEN=second-token >secrets.sh && ran 0 ./train.sh && run 1 diff --only code "$good" "$id" && out_has 'code/secrets.sh  changed' &&
    ! grep -q token "$folder/out" && has_no_copy -token && echo TOKEN=first-token >secrets.sh
ok 'a file with a secret name is reported, but not copied'
echo 'a: 1' >extra.yaml && ran 0 ./train.sh extra.yaml && run 1 diff --only code "$good" "$id" && out_has "code/extra.yaml  only in job $id"
ok 'a file of only one job is named'
printf 'batch: \033[2J\377\n' >config.yaml && ran 0 ./train.sh && run 1 diff --only code "$good" "$id" && out_has '+batch: \x1b[2J' &&
    run 1 -o json diff "$good" "$id" && python3 -m json.tool "$folder/out" >/dev/null
ok 'control characters and invalid bytes stay text'

script() { printf '#!/bin/sh\n#SBATCH -J b\nseed=%s\n./train.sh\n' "$1" >job.sh && id=$(submit job.sh) && ends 0 "$id"; }
batch 32 && script 1 && first=$id && batch 64 && script 2 && shows "$first" "$id" 32 64 && out_has 'spec.program.script  changed' && out_has '    +seed=2'
ok 'a batch job shows the lines of its script too'
ran 0 true && first=$id && ran 0 true && run 0 diff --only code "$first" "$id" && id=$(start sleep 600) &&
    within 30 run 0 diff --only code "$first" "$id" && run 0 cancel "$id"
ok 'jobs without files do not differ'
ran 0 --snapshot ./train.sh && copied=$id && shows "$good" "$id" 32 64 && out_has 'different: 1,' && shows "$id" "$bad" 64 256 &&
    batch 65 && echo TOKEN=third-token >secrets.sh && ran 0 --snapshot ./train.sh && shows "$copied" "$id" 64 65 &&
    out_has 'snapshot/secrets.sh  changed' && ! grep -q token "$folder/out"
ok 'a snapshot is compared with watched files, and with another snapshot'

program sourcing.sh <<'END'
set -a && . ./params.env && echo "epoch 1: loss: 0.5 val_acc: 0.$LR"
END
echo LR=1 >params.env && ran 0 ./sourcing.sh && one=$id && echo LR=2 >params.env && ran 0 ./sourcing.sh &&
    run 1 diff --only code "$one" "$id" && out_has 'code/params.env  changed' && has_no_copy LR=2
ok 'a file of variables that a script reads is compared, but not copied'
run 1 -o json diff --only metrics --all "$one" "$id" &&
    same "$(jq -r '.items[] | select(.path == "metrics.val_acc") | .a + " " + .b' "$folder/out")" '0.1 0.2' &&
    same "$(jq '[.items[].path] | length == (unique | length)' "$folder/out")" true
ok 'the printed metrics are compared, each once'

# ---- variables and secrets ----

hides() { ! grep SEKRET "$folder/out" "$folder/err"; }
hidden_everywhere() { for format in json plain wide; do run 1 -o "$format" diff --all "$@" && hides || return; done; }
keyed() { printf 'max_tokens: %s\nwandb_api_key: SEKRET%s\nssh_key: |\n  SEKRET\n  SEKRET\n  SEKRET%s\ntokenizer: gpt2\n' "$1" "$1" "$1" >keys.yaml &&
    printf '#!/bin/sh\nexport SEED=%s HF_TOKEN=SEKRET%s\ncat keys.yaml\n' "$1" "$1" >job.sh && id=$(submit job.sh) && ends 0 "$id"; }
keyed 1 && first=$id && keyed 2 && run 1 diff --only code "$first" "$id" && out_has '    +export SEED=2 HF_TOKEN=****masked****' &&
    same "$(sed -n '/^code.keys/,$s/^    //p' "$folder/out")" '@@ -1,3 +1,3 @@
-max_tokens: 1
-wandb_api_key: ****masked****
+max_tokens: 2
+wandb_api_key: ****masked****
 ssh_key: ****masked****
@@ -5,3 +5,3 @@
   ****masked****
-  ****masked****
+  ****masked****
 tokenizer: gpt2' && hidden_everywhere "$first" "$id"
ok 'the secrets in changed lines, their context and a script are masked'
ran 0 --env A_TOKEN=SEKRET1 true --api-key SEKRET1 --token=SEKRET1 && first=$id && ran 0 --env A_TOKEN=SEKRET2 true --api-key SEKRET2 &&
    hidden_everywhere "$first" "$id" && out_has 'spec.program.command[2]  ****masked****'
ok 'so are those of a command and of --env'

printf '#!/bin/sh\ntrue\n' >job.sh
in_shell() ( # in_shell 'NAME=VALUE...' COMMAND...
    # shellcheck disable=SC2086,SC2163 # a list of assignments
    export $1 && shift && "$@"
)
differing() { run 1 -o json diff --only env "$first" "$id" && same "$(jq -r '.items[] | "\(.path) \(.a) \(.b)"' "$folder/out")" "$1"; }
for how in 'submit job.sh' 'start true'; do
    # shellcheck disable=SC2086 # a command
    first=$(in_shell 'LR=1 COLOR_JITTER=1 DB_PASS=SEKRET1 SSH_TTY=1 SAME=SEKRET' $how) && id=$(in_shell 'LR=2 DB_PASS=SEKRET2 SSH_TTY=2 SAME=SEKRET' $how) &&
        differing 'env.COLOR_JITTER 1 null
env.DB_PASS ****masked**** ****masked****
env.LR 1 2' && hidden_everywhere "$first" "$id" && ! out_has .submitted
    ok "the variables of the shell are compared: $how"
done
first=$(in_shell SSH_TTY=1 submit job.sh) && id=$(in_shell SSH_TTY=2 submit job.sh) && run 0 diff --only env "$first" "$id" && err_has 'not counted: SSH_TTY'
ok 'those of the login are only named'
first=$(in_shell LR=1 start true) && id=$(in_shell LR=1 start --env LR=3 true) && differing 'env.LR 1 3' &&
    id=$(in_shell LR=2 start --env LR=1 true) && run 0 diff --only env "$first" "$id"
ok 'the value that the job gets counts'
first=$(in_shell MINE=SEKRET1 start --secret MINE true) && id=$(in_shell MINE=SEKRET2 start --secret MINE true) &&
    differing 'env.MINE ****masked**** ****masked****'
ok 'so does that of a secret'
first=$(in_shell LR=7 submit job.sh) && id=$(in_shell LR=8 submit job.sh) && ends 0 "$id" &&
    rm "$(wafer -o json show --spec "$id" | grep -o '/[^"]*\.env')" && run 1 diff --only env "$first" "$id" && err_has "job $id cannot be read" &&
    run 0 diff --only env "$id" "$id"
ok 'without the stored variables, the environments still differ'

held=$(start --hold ./train.sh) && lacks "$good" "$held" "job $held has not started" && id=$(start --hold ./train.sh) && run 0 diff "$held" "$id"
ok 'a job that has not started gets one line'
batch 66 && ran 0 ./train.sh && echo 'batch: 99' >"$(grep -rl 'batch: 66' "$store")" && run 1 diff --only code "$good" "$id" && out_has damaged &&
    ! grep -q 'batch: 99' "$folder/out"
ok 'a damaged copy gives no lines'

# ---- the end of the copies ----

stop_agent && start_agent &&
    run 0 data delete -y "$bad" && within 30 has_no_copy 'batch: 256' && lacks "$good" "$bad" "the copies of job $bad are no longer in" &&
    shows "$good" "$copied" 32 64
ok "a job's copies are deleted with its data, also after a restart of the agent, and those of others stay"
run 0 data register notes --class internal && batch 70 && ran 0 --data notes ./train.sh && has_copy 'batch: 70' &&
    run 0 data erase notes --yes && out_has CERTIFIED && ! grep -q 'not confirmed' "$folder/out" && has_no_copy 'batch: 70'
ok 'an erasure is certified only once they are gone'
run 0 data register mail --class internal && batch 71 && ran 0 --data mail ./train.sh && has_copy 'batch: 71' &&
    run 0 data classify mail --class confidential && within 30 has_no_copy 'batch: 71'
ok 'they go when the class of its data is raised'
batch 72 && begun --set data.class=confidential ./train.sh wait && within 30 shows "$good" "$id" 32 72 && ! grep -rq 'batch: 72' "$store" &&
    touch "go-$id" && ends 0 "$id" && has_no_copy 'batch: 72' && lacks "$good" "$id" 'has copies only while it runs'
ok 'a confidential job has them only in its scratch directory'

# The agent's spool says when a version was last used.
batch 32 && echo TOKEN=first-token >secrets.sh && ran 0 ./train.sh && kept=$id && batch 73 && ran 0 ./train.sh && old=$id && batch 74 && ran 0 ./train.sh && stop_agent &&
    touch -d '31 days ago' "$folder"/spool/code/*.*."$old".* && touch -d '29 days ago' "$folder"/spool/code/*.*."$id".* &&
    touch -d '7 days ago' "$folder"/spool/code/*.*."$kept".* &&
    start_agent && within 30 has_no_copy 'batch: 73' && shows "$good" "$id" 32 74
ok 'they expire after 30 days'
has_versions() { same "$(count "$store")" "$1"; }
for i in $(seq 520); do echo "task: $i" >"task$i.yaml" && last=$(start cat "task$i.yaml") || exit 99; done
ends 0 "$last" && within 30 has_versions 500 && shows "$good" "$id" 32 74 && run 1 diff --only code "$((last - 1))" "$last"
ok 'a sweep with 520 versions replaces its own, and not older ones'

finish
