#!/bin/sh
# Projects whose members leave, policy files that vanish, and the copies that a deletion leaves.
# The user database is two files that this test mounts in a namespace of its own.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2016 # lib.sh has what is missing here
if [ $# = 0 ]; then
    [ "$(id -u)" = 0 ] && command -v setpriv >/dev/null && unshare --mount true 2>/dev/null && exec unshare --mount "$0" inside
    echo '1..0 # SKIP only root can mount a user database' && exit
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

# `unlisted` gets its group at login, as from pam_group.
leaver=4001 unlisted=4002 named=4003 witness=4004 custodian=4005
printf '%s:x:%s:100::/:/bin/sh\n' root 0 leaver $leaver unlisted $unlisted named $named witness $witness >passwd
groups() { printf '%s\n' root:x:0: users:x:100: "$@" >group; }
groups nlp:x:4050:leaver vision:x:4051:witness && chmod 644 passwd group && chmod 711 "$folder" . &&
    mount --bind passwd /etc/passwd && mount --bind group /etc/group && install "$top_builddir/wafer" "$folder/wafer" || exit 99
as() { # UID GID STATUS ARGUMENT...
    uid=$1 gid=$2 wanted=$3 && shift 3
    setpriv --reuid="$uid" --regid=100 --groups="$gid" "$folder/wafer" "$@" >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}
queued() { as "$1" "$2" 0 submit -q --set begin="$(date -u -d +300days +%FT%TZ)" short.yaml && cat "$folder/out"; } # UID GID
policy() { echo "{apiVersion: wafer/v1, kind: $2, serial: $3}" >"policies/$1.yaml"; }    # FILE KIND 'SERIAL, RULES'

mkdir policies away
{ sed '/^bindings:/,$d' "$top_srcdir/policies/roles.yaml" && cat <<END; } >policies/roles.yaml
  - {name: eraser, clearance: restricted, all: [show, erase]}
bindings:
  - {role: admin, uids: [0]}
  - {role: engineer, groups: [nlp], projects: [nlp]}
  - {role: engineer, gids: [4051], projects: [vision]}
  - {role: engineer, users: [named], projects: [nlp]}
  - {role: eraser, uids: [$custodian]}
END
policy approvals Approvals '1, rules: [{class: restricted, approvers: 1}]'
{ site_places && echo "policies_dir: $PWD/policies" &&
    echo 'pools: [{name: wafer, platform: cs3, classes: [internal, confidential, restricted]}]'; } >"$folder/site.yaml"
job short.yaml 300 && chmod 644 short.yaml
site_begin && site_systems --pool wafer=cs3:4:s --spool "$folder/spool" && within 20 are_up 4 || exit 99
restart() { kill_daemon && site_begin && within 20 are_up 4; }

# ---- members ----

as $leaver 4050 0 policy explain submit internal
ok 'policy explain uses the default project'
left=$(queued $leaver 4050) && stays=$(queued $unlisted 4050) && unbound=$(queued $named 100) && seen=$(queued $witness 4051) &&
    groups nlp:x:4050: && within 30 is "$left" .state HELD && has_event "$left" 'no longer submit to project nlp'
ok 'a waiting job is held when its owner leaves the group of its project'
is "$stays" .state PENDING && is "$seen" .state PENDING
ok 'not if the user database never listed the owner, or now lacks the whole group'
as $leaver 4050 77 update "$left" --set project=vision && run 77 update "$left" --set project=vision &&
    groups nlp:x:4050: vision:x:4051:witness,leaver && as $leaver 4050,4051 0 update "$left" --set project=vision &&
    as $leaver 4051 0 release "$left" && is "$left" .state PENDING && is "$left" .project vision
ok 'the owner can move it to another of their projects'
sed -i '/users: .named/d; s/^serial: .*/serial: 9/' policies/roles.yaml && groups nlp:x:4050: && restart &&
    within 30 is "$unbound" .state HELD && is "$stays" .state PENDING && is "$seen" .state PENDING
ok 'a binding that was removed before a restart holds only the jobs that it allowed'
run 0 audit ls && out_has 'user named loses submit'
ok 'the audit log says what has changed'
run 0 data register notes --class internal && run 0 data show notes && out_has 'group nlp (engineer) may run jobs in project nlp' &&
    as $leaver 4050 0 data show notes && ! out_has readers &&
    run 0 data register survey --class restricted && run 0 data show survey && out_has 'uid 0 (admin)' && ! out_has nlp
ok 'an auditor can list the readers of a dataset'

# ---- policy files ----

id=$(start --data survey true) && run 0 approval show 1 && out_has 'pool wafer: site (inside)' && out_has 'the submitter' && out_has retention
ok 'an approval shows the plan'
mv policies/approvals.yaml away && run 0 policy reload && err_has 'approvals.yaml (serial 1) is missing' && is "$id" .reason.code ApprovalNeeded &&
    { wafer doctor --config "$folder/site.yaml" >"$folder/out" 2>&1 || :; } && out_has 'approvals.yaml (serial 1) is missing' &&
    run 0 audit ls && out_has 'approvals.yaml (serial 1) is missing'
ok 'the rules of a missing file stay, and the reload, doctor and audit log name it'
restart && restart && run 0 run --timeout "$patience" --set data.class=confidential true &&
    is "$id" '.reason.detail | test("approvals.yaml")' true
ok 'after a restart the jobs that it protected wait, and others run'
policy approvals Approvals 1 && run 78 policy reload && policy approvals Approvals 2 && run 0 policy reload && ends 0 "$id" &&
    rm policies/approvals.yaml && run 0 policy reload && ! err_has missing
ok 'a file with no rules and a higher serial ends them'
policy labels Labels '1, export_zone: desk, zones: [{name: lab, pools: [wafer]}, {name: desk, max_class: internal}]' &&
    policy retention Retention '1, rules: [{class: restricted, logs: 300d}]' && run 0 policy reload &&
    mv policies/labels.yaml policies/retention.yaml away && restart && id=$(start --data survey true) &&
    run 0 run --timeout "$patience" true && is "$id" '.reason.detail | test("labels.yaml")' true &&
    run 2 run --plan --data survey true && out_has 'exports: desk (inside), forbidden' && out_has 'logs: 300d' &&
    mv away/labels.yaml policies && run 0 policy reload && is "$id" '.reason.detail | test("retention.yaml")' true &&
    mv away/retention.yaml policies && run 0 policy reload && ends 0 "$id"
ok 'zones and periods stay too, and the jobs start when the files are back'

policy labels Labels '2, confine: [{class: restricted}]' && run 0 policy reload && run 0 run -d --hold --data survey apptainer exec box.sif train &&
    err_has 'cannot start a container' && policy labels Labels 3 && run 0 policy reload
ok 'a confined job that starts a container gets a warning'

# ---- deletions ----

id=$(start --data notes --output-dir out --set retention.checkpoints=1s sh -c '. ./helpers; echo 1 >out/step-1.pt; await go') &&
    within 30 has_verified "$id" 1 && run 0 ckpt pin "$id@1" && run 0 ckpt export "$id@1" copy && touch go && ends 0 "$id" &&
    within 30 has_event "$id" PIN_OVERDUE && run 0 ckpt ls "$id" && err_has "$id@1 is pinned" && out_has VERIFIED &&
    restart && run 0 data show notes && out_has overdue && same "$(wafer events "$id" | grep -c PIN_OVERDUE)" 1
ok 'an overdue pin is reported once, and keeps its checkpoint'
as $custodian 100 77 ckpt pin "$id@1" && as $custodian 100 0 ckpt unpin "$id@1" &&
    within 30 has_event "$id" "DATA_DELETED.*not deleted: .*$PWD/out; export of job" &&
    within 30 has_event "$id" "is DELETED: the files in $PWD/out" && test -e out/step-1.pt
ok 'a custodian can unpin it, and the deletion names the output directory and the export'
printf '#!/bin/sh\n#SBATCH -J fit -o %s/%%x-%%4j.out -e errors\necho text\n' "$PWD" >script.sh && id=$(wafer submit -q --data survey script.sh) &&
    ends 0 "$id" && log=$(ls "$PWD"/fit-*.out) && run 0 data erase survey --yes && out_has "log of job $id: $log" && out_has "$PWD/errors" &&
    has_event "$id" "DATA_DELETED.*$log"
ok 'a certificate and its audit entry name the log files of a batch script'
finish
