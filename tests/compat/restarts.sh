#!/bin/sh
# The jobs of release 0.12.0 restart from their own saves, and keep their copied saves. record_restarts.sh describes the jobs.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "$(dirname "$0")/namespace_lib.sh"
tar --no-same-owner --xattrs -xzf "$top_srcdir/tests/compat/0.12.0-restarts.tar.gz" -C "$folder" && renew_caches && boot_desk || exit 99
trap 'wafer -q down --yes; clean' EXIT
touch go
is_up() { [ "$(wafer -o json system show "$1" | jq -r .item.state)" = UP ]; } # SYSTEM

run 0 up &&
    run 0 release 1 &&
    within 60 logged 1 'candidate: .*/doubted/second/last.pt' &&
    within 20 is 1 .state HELD &&
    ! logged 1 loaded
ok "a job whose newest save may be another job's is held"

run 0 release 3 &&
    succeeds 3 &&
    logged 3 'loaded \[save of job 3\]'
ok 'a job resumes from the save that its owner has chosen'

run 0 release 5 &&
    succeeds 5 &&
    logged 5 'copied results/checkpoint_latest.pth to /mnt/uncopied/.waferd/job-5-'
ok 'the restart of a job without backups copies the save of its last attempt'

same "$(cat copied/.waferd/job-6-*/attempt-1/results/checkpoint_latest.pth.aside)" 'save of job 6' &&
    run 0 release 6 &&
    succeeds 6 &&
    within 20 test ! -e copied/.waferd
ok 'a copied save is removed when its job succeeds'

[ -d cancelled/.waferd ] &&
    run 0 data delete --yes 7 &&
    within 20 test ! -e cancelled/.waferd &&
    same "$(cat cancelled/results/checkpoint_latest.pth)" 'save of job 7'
ok "the copy of a cancelled job is removed with the job's data"

is_up s2 &&
    ! is_up s1 &&
    run 0 system heal s1 &&
    within 60 is_up s1
ok 'an injected fault lasts until the system is healed'
finish
