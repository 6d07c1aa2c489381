#!/bin/sh
# Confinement, approved code, lost clearance, classified metrics, and erasure on the hosts.
# The users, /srv and the network exist only in private namespaces.
# shellcheck disable=SC1091,SC2154,SC2016
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && command -v bwrap >/dev/null && unshare --mount --net ip link set lo up 2>/dev/null; then
        exec unshare --mount --net "$0" inside
    fi
    echo '1..0 # SKIP requires root, bwrap, ip and namespaces'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

umask 022
chmod 711 "$folder"
ip link set lo up && cp -a /etc "$folder/etc" && mount --bind "$folder/etc" /etc && cover /srv -t tmpfs -o mode=755 none || exit 99
sed -i '1i user1:x:5001:5001::/srv/user1:/bin/sh\nuser2:x:5002:5002::/srv/user2:/bin/sh' /etc/passwd
sed -i '1i user1:x:5001:\nuser2:x:5002:\ncleared:x:5100:user1\nwafer-confined:x:5101:' /etc/group
mkdir /srv/bin "$folder/policies" && install -d -o user1 /srv/user1 && cp helpers /srv/user1 && cd /srv/user1 || exit 99
for name in wafer waferd wafersim wafer-run wafer-step; do cp "$top_builddir/$name" /srv/bin; done
top_builddir=/srv/bin
serial=0
policy() { serial=$((serial + 1)) && echo "{apiVersion: wafer/v1, kind: $2, serial: $serial, $3}" >"$folder/policies/$1.yaml"; }
roles() { policy roles Roles "roles: [{name: cleared, clearance: $1, own: [submit, show, read, release, cancel, update], all: [systems]},
    {name: operator, all: [show, systems]},
    {name: admin, clearance: restricted, all: [show, read, cancel, hold, release, requeue, systems, operate, classify, approve, erase, audit]}],
    bindings: [{role: cleared, groups: [cleared]}, {role: operator, users: [user2]}, {role: admin, uids: [0]}]"; }
as() { # USER STATUS ARGUMENT...
    user=$1 wanted=$2 && shift 2
    HOME=/srv/$user XDG_CONFIG_HOME='' PATH=/srv/bin:/usr/bin:/bin ASAN_OPTIONS=$quick_asan timeout "$patience" \
        setpriv --reuid="$user" --regid="$user" --init-groups wafer "$@" >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}
detach() { as user1 0 run -q --detach "$@" && id=$(cat "$folder/out"); }
agent() { site_systems --pool wafer=cs3:2:s --spool "$folder/spool" && agent=$!; }

roles restricted
policy labels Labels 'confine: [{class: restricted}, {categories: [ip], network: any}, {categories: [contract], allow: [192.0.2.0/24]}]'
policy approvals Approvals 'rules: [{categories: [personal], approvers: 1}]'
{ site_places && echo "policies_dir: $folder/policies
lease: $((slowness + 4))s
program_lease: $((slowness + 4))s
pools: [{name: wafer, platform: cs3, classes: [internal, confidential, restricted]}]"; } >"$folder/site.yaml"
site_begin && agent && within 30 are_up 2 && run 0 data register survey --class restricted &&
    run 0 data register people --class confidential --category personal && run 0 data register plain --class confidential
ok 'the site starts'

# ---- confinement ----

python3 -m http.server --bind 127.0.0.1 8000 >/dev/null 2>&1 &
simulators="$simulators $!"
printf '#!/bin/bash\n: </dev/tcp/127.0.0.1/8000\n' >connect && chmod +x connect && within 30 ./connect
as user1 0 run --data plain ./connect && as user1 1 run --data survey ./connect && err_has refused &&
    as user1 0 run --set 'data.categories=[ip]' sh -c './connect && ! touch left'
ok 'a confined job reaches a server only if its rule allows that'

cp "$top_srcdir/tests/adapters/toy.py" "$top_srcdir/policies/frameworks/transformers.yaml" . &&
    as user1 0 run --data survey --framework ./transformers.yaml sh -c 'python3 toy.py | cat' --output_dir '${WAFER_CKPT_DIR}' &&
    grep -q 'trained from 10' "$folder/out"
ok 'an adapter resumes a confined trainer'
detach --data survey --framework ./transformers.yaml sh -c 'echo "{\"fact\": \"warning\", \"text\": \"pat${A-}ient\"}" >>$PYTHONPATH/adapter/facts' \
    --output_dir '${WAFER_CKPT_DIR}' && ends 0 "$id" && logged "$id" patient && has_event "$id" 'adapter has reported' && ! wafer events "$id" | grep patient
ok 'its text stays out of the journal'

program scatter <<END
! touch left && ! touch /var/tmp/left-$$ && ! wafer ls || exit 1
touch /tmp/left-$$-\$RANK /dev/shm/left-$$-\$RANK \$TMPDIR/left && await /tmp/left-$$-0 && await /dev/shm/left-$$-1
END
# The agent removes what a failed job has kept for a restart only after that job's end.
spool_is_clean() { [ -z "$(find "$folder/spool/work" -path '*/5001/*')" ]; }
as user1 0 run --data survey --systems 2 ./scatter && same "$(find /tmp /dev/shm -maxdepth 1 -name "left-$$*" | wc -l)" 0 &&
    within 30 spool_is_clean
ok 'its ranks share /tmp and /dev/shm, and leave no file'

program saver <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec cat out/last
trap 'echo saved-on-stop >out/last; exit' TERM
echo 1 >out/model && wafer ckpt announce --step 1 out/model && echo ready && await never
END
detach --data survey --set checkpoint.dir=out ./saver && within 30 logged "$id" ready &&
    as user1 0 exec "$id" -- sh -c '! ./connect && ! touch left' && run 0 requeue "$id" && ends 0 "$id" &&
    logged "$id" saved-on-stop && [ ! -L out ]
ok 'checkpoint.dir, announce, exec, the stop signal and a resume work inside'

printf '#!/bin/sh\n#SBATCH -N 2\nsrun printenv SLURM_PROCID\n' >job.sh
as user1 0 submit -q --wait --data survey job.sh && logged "$(head -n 1 "$folder/out")" '\] 1$' &&
    as user1 0 run --data survey --snapshot sh -c 'touch result && ! ./connect'
ok 'so do srun and --snapshot'

as user1 0 run --plan --data survey true && out_has 'the data stays inside' && out_has 'none, except' &&
    as user1 0 run --plan --data plain true && ! out_has 'the data stays' && out_has 'no: the program can' &&
    as user1 65 run --set 'data.categories=[ip]' --output-dir out true && err_has 'a confined job'
ok 'the plan says whether a job is confined'

login() { setpriv --reuid=user1 --regid=user1 --init-groups "$@"; }
login_finds() { # TEXT JOB PID
    login sh -c 'grep -rqsa "$0" "$1/private/5001/$2" "$1/5001" /proc/$3/root/tmp /proc/$3/root/$1/private /proc/$3/cwd/out/' \
        "$1" "$folder/spool/work" "$2" "$3"
}
echo secret-4711 >/srv/secret && echo own-input >input && chown user1 input && chmod 600 input &&
    echo 'cat input; tee /tmp/copy out/copy </srv/secret >/dev/null; echo copied; exec sleep 4711' | program keeper &&
    detach --data survey --set checkpoint.dir=out ./keeper && within 30 logged "$id" copied && logged "$id" own-input &&
    rank=$(within 30 pgrep -u user1 -f '^sleep 4711') && grep -q secret-4711 "/proc/$rank/root/tmp/copy" &&
    ! login_finds secret-4711 "$id" "$rank" && ! login cat out/copy "/proc/$rank/environ" 2>/dev/null | grep -qa . &&
    as user1 1 run --set checkpoint.dir=out true && err_has 'used by another job'
ok "a confined job reads its owner's files, but the owner cannot read the job's"
as user1 0 run --data survey sh -c "! ls $folder/spool/work/private/5001/$id && ! ls $folder/spool/work/5001/$id"
ok "nor can another confined job of that owner"
run 0 requeue --hold "$id" && within 30 is "$id" .state HELD && grep -rq secret-4711 "$folder/spool/work" &&
    ! login_finds secret-4711 "$id" "$rank" && run 0 cancel --yes "$id" && within 30 test ! -e "$folder/spool/work/private/5001/$id"
ok 'the files of a held job stay private, and are removed when it ends'

as user1 0 run --data survey sh -c '! unshare --user true'
ok 'a confined job cannot create a user namespace, which its owner could enter'
limits='ulimit -c 0; grep core /proc/self/limits | xargs; cat /proc/self/coredump_filter'
as user1 0 run --data plain sh -c "$limits" && out_has 00000000 && { out_has 'size 1 1 bytes' || [ "$(prlimit --core --raw --noheadings -o HARD)" = 0 ]; } &&
    as user1 0 run sh -c "$limits" && out_has 'size 0 0 bytes' && ! out_has 00000000
ok 'a classified job cannot dump core, and other jobs are unchanged'

detach --set 'data.categories=[contract]' true && run 0 explain "$id" && out_has network-filter && run 0 cancel --yes "$id"
ok 'a host that cannot filter addresses does not get a job with an allow-list'

detach --data plain sh -c './connect || exit 0; echo open; sleep 999' && within 30 logged "$id" open &&
    policy labels Labels 'confine: [{class: confidential}]' && run 0 policy reload && ends 0 "$id" && is "$id" .attempt 2 &&
    policy labels Labels 'confine: [{class: restricted, allow: [example.org]}]' && run 78 policy reload && err_has 'not an IP address' &&
    policy labels Labels 'confine: [{class: restricted}]' && run 0 policy reload
ok 'a new rule restarts running jobs inside the sandbox'

# ---- approved code ----

mkdir lib && echo 'from . import deep' >lib/model.py && echo 'print("approved")' >lib/deep.py && : >unrelated.py &&
    printf 'from lib import (\n    model,\n)\n' >main.py && echo 'python3 -B main.py' | program train
detach --data people ./train && run 0 approval show 1 && out_has 'python3 -B main.py' && out_has 'print("approved")' &&
    ! out_has unrelated && echo 'print("edited")' >lib/deep.py && run 0 approval grant 1 && ends 1 "$id" &&
    has_event "$id" 'lib/deep.py differs' && ! logged "$id" edited
ok 'the approver reads the code, and an edited module does not run'

detach --data people --snapshot ./train && echo 'print("again")' >lib/deep.py && run 0 approval grant 2 && ends 0 "$id" &&
    logged "$id" edited && as user1 65 run --set 'code.files=[{path: main.py, digest: ab, text: harmless}]' true
ok 'a snapshot runs as it was approved, and a text must match its digest'

detach --data people ./train && run 0 approval deny 3 && is "$id" ' | .reason.code + .approvals[0]' ApprovalNeeded3 &&
    run 0 explain "$id" && out_has DENIED && run 0 cancel --yes "$id"
ok 'a denied approval is the reason of the hold'

mkdir -p sub/inner tools && for name in top sub/t sub/inner/u tools/v; do echo "print('in $name')" >$name.py; done &&
    printf '%s\n' '#!/bin/bash' 'python3 "$SLURM_SUBMIT_DIR/top.py"' 'T=$PWD/tools' 'cd sub; srun python3 t.py' \
        'cd "inner" && python3 -m u' 'python3 ${T}/v.py' >job.sh &&
    as user1 0 -q submit --export NONE --data people job.sh && id=$(cat "$folder/out") && run 0 approval show 4 && out_has 'in top' &&
    out_has 'in sub/t' && out_has 'in sub/inner/u' && out_has 'in tools/v' && echo >>sub/t.py && run 0 approval grant 4 &&
    ! grep -q 'no files' "$folder/err" && ends 1 "$id" && has_event "$id" 'sub/t.py differs'
ok "an approval follows a script's variables and changes of directory"
detach --data people true && run 0 approval grant 5 && err_has 'records no files' && ends 0 "$id"
ok 'a grant warns if no files are recorded'

mkdir -p layout/src/proj layout/scripts layout/plugins layout/venv layout/other && cd layout &&
    touch src/proj/__init__.py src/proj/model.py util.py plugins/extra.py venv/pyvenv.cfg venv/util.py other/util.py Makefile \
        c.json c.yaml result.json ../shared.py && ln -s . scripts/scripts && echo 'from proj import model' >train.py &&
    echo '"respondent"' >../data.json || exit 99
approval=5
covers() { # FILES ARGUMENT...: the approval of this job lists exactly these files
    files=$1 approval=$((approval + 1)) && shift
    detach --data people "$@" && run 0 approval show $approval &&
        same "$(sed -n 's/^file \([^ ]*\).*/\1/p' "$folder/out" | LC_ALL=C sort | xargs)" "$files"
}
covers 'src/proj/__init__.py src/proj/model.py train.py' --env PYTHONPATH=src python3 train.py && echo 'print("edited")' >src/proj/model.py &&
    run 0 approval grant $approval && ends 1 "$id" && has_event "$id" 'src/proj/model.py differs' &&
    covers "$PWD/src/proj/__init__.py $PWD/src/proj/model.py" --env "PYTHONPATH=$PWD/src" python3 -m proj.model &&
    mkdir ../site-packages && touch ../site-packages/torch.py &&
    covers util.py --env PYTHONPATH=../site-packages python3 -c 'import torch, util' &&
    echo 'import sys; sys.path.append(dirname(dirname(__file__))); import util # in venv' >scripts/t.py &&
    covers 'scripts/t.py util.py' python3 scripts/t.py &&
    covers plugins/extra.py python3 -c 'importlib.import_module("plugins." + "extra")' &&
    covers ../shared.py python3 -c 'sys.path.insert(0, ".."); import shared' && covers Makefile make
ok 'an approval covers modules however the search path is set'
covers c.json true --config c.json --output result.json && covers c.json sh -c 'true --config=c.json >result.json' &&
    echo 'open("c.yaml"); name = "result.json"' >reader.py && covers 'c.yaml reader.py' python3 reader.py &&
    covers ../data.json true ../data.json && ! out_has respondent
ok 'it covers settings, but no outputs, and stores no data'
echo plugins >.gitignore && covers util.py --snapshot true extra util && out_has 'whole snapshot' && out_has other/util.py &&
    out_has 'scripts/scripts -> .' && ! out_has plugins/extra.py && run 0 approval export $approval "$folder/review" &&
    cmp reader.py "$folder/review/reader.py" && as user2 65 approval export $approval "$folder/other" &&
    as user2 0 approval show $approval && ! out_has other/util.py && run 65 approval export $((approval - 1)) "$folder/other"
ok 'an approver, but no operator, can list and export the whole snapshot'
piece=$(echo "$folder/vault/ckpt/$id"/pieces/*) && cp -p "$piece" "$folder/piece" &&
    printf x | dd of="$piece" bs=1 seek="$(grep -abo "name = " "$piece" | head -n 1 | cut -d: -f1)" conv=notrunc 2>/dev/null &&
    run 74 approval export $approval "$folder/other" && [ ! -e "$folder/other" ] && cp "$folder/piece" "$piece" &&
    run 0 approval grant $approval && ends 0 "$id"
ok 'a damaged snapshot is not exported'
mkdir linked fast && touch fast/__init__.py fast/core.so && echo '*.so' >fast/.gitignore && detach --data people --snapshot --link linked true &&
    run 0 approval show "$(field "$id" '.approvals[0]')" && grep -q 'not covered.*/linked,' "$folder/out" &&
    grep -q 'not covered.*/fast,' "$folder/out" && run 0 cancel --yes "$id"
ok 'an approval names the links and the packages that it does not cover'
policy approvals Approvals 'rules: [{categories: [personal], approvers: 1, snapshot: true}]' && run 0 policy reload &&
    as user1 65 run --detach --data people true && err_has 'with --snapshot' && detach --data people --snapshot true &&
    run 0 cancel --yes "$id"
ok 'a rule can require a snapshot'
as user1 65 run --detach --data people --snapshot --link linked true && err_has 'cannot cover a linked path'
ok 'such a rule refuses a link'
cd .. || exit 99

policy approvals Approvals 'rules: [{categories: [personal], approvers: 1}]' && run 0 policy reload && export LR=0.3125 &&
    as user1 0 run --data plain sh -c 'echo "[$LR]"' && out_has '[0.3125]' &&
    as user1 0 run --data survey sh -c 'echo "[$LR]"' && out_has '[]' && grep -q 'because the job is confined.* LR' "$folder/err" &&
    detach --data people sh -c 'echo "[$LR]"' && run 0 approval grant "$(field "$id" '.approvals[0]')" && ends 0 "$id" &&
    logged "$id" '\[\]$' && logged "$id" 'because the job needed an approval.* LR'
ok "a confined or approved job does not get its owner's environment, and its log names the variables"
unset LR

detach true private-word && ends 0 "$id" && as user1 0 -o json ls --all && out_has private-word && as user2 0 show "$id" && ! out_has private-word &&
    as user2 0 ls --all --all-users -o wide && ! out_has private-word && as user2 0 -o json explain "$id" && ! out_has private-word &&
    detach --hold true private-word && as user2 0 ls --all-users -o wide && out_has HELD && ! out_has private-word &&
    as user2 0 ls --all-users && ! out_has private-word && run 0 cancel --yes "$id"
ok "a job's command needs the read permission"

# ---- metrics and clearance ----

hides_loss() {
    as user1 0 -o json show "$id" && out_has 0.7731 && as user2 77 metrics "$id" || return
    for request in "show $id" "explain $id" "report $id" 'ls --all --all-users' "events $id"; do
        # shellcheck disable=SC2086
        as user2 0 -o json $request && ! grep -q '[^0-9]0\.7731' "$folder/out" || return
    done
}
detach --data plain sh -c 'echo val_acc: 0.77319; echo wafer: step=2 loss=0.7731; sleep 999' &&
    within 30 is "$id" .progress.step 2 && is "$id" .metrics.val_acc 0.77319 && hides_loss
ok 'the metrics of a classified job need the read permission'

sed -i 's/^cleared:.*/cleared:x:5100:/' /etc/group && within 30 is "$id" .state HELD && has_event "$id" 'no longer cleared' &&
    run 0 release "$id" && is "$id" ' | .state + (.attempt | tostring)' HELD1
ok 'a job is stopped and held when its owner leaves the group, and a release does not start it'

sed -i 's/^cleared:.*/&user1/' /etc/group && run 0 cancel --yes "$id" && hides_loss && detach --data plain --begin now+1h true &&
    is "$id" .state PENDING && roles internal && run 0 policy reload && is "$id" .state HELD && roles restricted && run 0 policy reload
ok 'a pending job is held when the role loses its clearance'

# ---- erasure ----

marker=respondent-4711
echo $marker >/srv/answers
is_clean() { ! grep -rqa $marker "$folder/spool" "$folder/vault" "$folder/state"; }
# Kill the agent and an attempt at once.
power_cut() {
    detach --data "$1" sh -c 'tee $TMPDIR/copy $WAFER_CKPT_DIR/copy </srv/answers; exec sleep 999' && within 30 logged "$id" $marker || return
    ours="^wafer-run $(realpath "$folder")/spool/work"
    # shellcheck disable=SC2046
    set -- "$agent" $(pgrep -f "$ours") $(pgrep -P "$(pgrep -d, -f "$ours")")
    kill -STOP "$@" 2>/dev/null
    kill -KILL "$@" 2>/dev/null
    wait "$agent" 2>/dev/null
    ! is_clean
}
orphan=$folder/spool/work/5001
power_cut survey && install -d -o user1 "$orphan/2" "$orphan/1" && cp /srv/answers "$orphan/2" && agent &&
    run 0 data erase survey --yes && out_has CERTIFIED && ! out_has 'not confirmed' && ! out_has unconfined &&
    ! out_has 'copied from' && is_clean && [ -d "$orphan/1" ]
ok "an erasure removes what a power cut and an earlier release left, and no other job's files"

cp /srv/answers "$orphan/1" && power_cut plain && run 0 data erase plain --yes && out_has 'not confirmed by host h1' &&
    out_has 'as in /srv/user1' && agent && within 30 is_clean
ok 'the certificate names an absent host, which deletes the files when it returns'

kill "$agent" && { wait "$agent" || :; } && sed -i 's/^wafer-confined:.*/&user2/' /etc/group && agent &&
    within 30 sh -c '/srv/bin/wafer -o json system ls | grep -q owner-exclusion' && run 0 data register open --class restricted &&
    as user1 0 run --plan --data open true && out_has 'can still copy' && ! out_has 'the data stays' && as user1 0 run --data open true &&
    run 0 data erase open --yes && out_has 'user1 (uid 5001) copied from confined jobs'
ok 'if a host cannot keep the owner out, the plan and the certificate say so'

# The lease is long enough that only the operator ends this wait.
kill_daemon && sed -i 's/^program_lease:.*/program_lease: 1h/' "$folder/site.yaml" && site_begin && within 30 are_up 2 &&
    run 0 data register late --class confidential && power_cut late
wafer data erase late --yes >erased 2>notes &
eraser=$!
within 30 grep -q "waiting for job $id to stop.*program_lease" notes && run 75 data certificate late && err_has "waiting for job $id" &&
    within 60 run 0 system rm --dead --hosts h1 >/dev/null && within 60 grep -q CERTIFIED erased && wait $eraser
ok 'an erasure says that it waits for a job on a dead host, and an operator can end the wait'

finish
