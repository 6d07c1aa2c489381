#!/bin/sh
# Storage quotas, and an operator's control over a full disk.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh defines and uses these
if [ -z "${WAFER_TEST_MOUNTS-}" ] && unshare -Urm true 2>/dev/null; then
    WAFER_TEST_MOUNTS=1 exec unshare -Urm "$0"
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

job "$folder/greedy.yaml" 1000000 1 300 '{every_steps: 300}'
job "$folder/short.yaml" 600
stored() { wafer -o json quota show "$1" | jq '.items[0].storage_bytes'; }
listed() { wafer -o json ckpt ls "$1" | jq '[.items[].bytes] | add // 0'; }
agree() { [ "$(stored "$1")" -eq "$(listed "$2")" ]; }
me=user:$(id -u)

begin quota && run 0 quota set "$me" --set storage=2M && run 0 submit --set project=nlp "$folder/greedy.yaml" &&
    within 60 is 1 .reason.code QuotaUser && has_event 1 'reached its storage quota' && run 0 explain 1 && out_has 'of 2M of storage'
ok 'a job that fills the storage quota of its user returns to pending'
within 20 agree "$me" 1 && agree project:nlp 1
ok 'user and project are charged the size of its checkpoints'
run 0 cancel 1 && kill_daemon && begin quota && run 0 submit "$folder/short.yaml" && is 2 .reason.code QuotaUser &&
    err_has 'of 2M of storage, so the job waits'
ok 'checkpoints of an ended job count, also after a restart, and the submission says so'
run 0 quota set project:nlp --set storage=2M && run 0 quota set "$me" --reset && run 0 wait --timeout "$patience" 2 &&
    run 0 submit --set project=nlp "$folder/short.yaml" && is 3 .reason.code QuotaProject
ok 'a project quota blocks only that project'
run 0 ckpt pin 1@300 && run 0 ckpt prune --all 1 && run 0 wait --timeout "$patience" 3 && run 0 ckpt verify 1@300
ok 'prune --all frees the quota and keeps a pinned checkpoint'
run 65 quota set queue:wafer --set storage=1G
ok 'a queue cannot have a storage quota'
stop_all

disk=$folder/disk
if [ -n "${WAFER_TEST_MOUNTS-}" ] && mkdir "$disk" && mount -t tmpfs -o size=32m,mode=0700 tmpfs "$disk"; then
    fill() { ! cat /dev/zero >>"$disk/other" 2>/dev/null; }
    is_refused() { ! wafer submit --hold "$folder/short.yaml" >/dev/null 2>"$folder/err" && err_has 'disk is full'; }
    has_no_files() { [ ! -e "$dir/vault/ckpt/$1" ]; }
    begin disk/site && run 0 submit "$folder/greedy.yaml" && within 60 is 1 .state SUSPENDED &&
        [ -s "$dir/reserve" ] && run 0 submit --hold "$folder/short.yaml"
    ok 'checkpoints stop before they take the space of the journal'
    fill && within 60 is_refused && fill && run 0 ls && run 0 cancel --now 1 && within 20 is 1 .state CANCELLED &&
        run 0 ckpt prune --all 1 && within 20 has_no_files 1
    ok 'ls, cancel and prune work while another program keeps the disk full'
    rm "$disk/other" && within 20 wafer -q submit --hold "$folder/short.yaml" >/dev/null
    ok 'service resumes when there is space'
    stop_all
    umount -l "$disk"
else
    true
    ok 'a full disk # SKIP a file system cannot be mounted here'
fi
finish
