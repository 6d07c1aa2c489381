#!/bin/sh
# The jobs of release 0.12.0 keep their places in both pools. record_fallback.sh describes the jobs.
# shellcheck disable=SC1091,SC2154,SC2034 # lib.sh has the variables
. "$(dirname "$0")/namespace_lib.sh"
[ -e /etc/machine-id ] || { echo '1..0 # SKIP the recorded host needs /etc/machine-id as a mount point' && exit; }
speed=1
boot_desk || exit 99

open_fixture() {
    unpack 0.12.0-fallback &&
        touch go &&
        start_controller &&
        start_systems --pool gpu=h100x8:2:g --spool "$folder/spool" &&
        within 60 all_free
}
close_fixture() {
    within 20 all_free &&
        stop_agent &&
        stop_all &&
        rm -r "$folder/state" "$folder/vault" "$folder/spool"
}
ends_in() { succeeds "$1" && is "$1" .pool "$2"; } # JOB POOL

# ---- their own pool is free first ----

open_fixture &&
    run 0 return 7 &&
    run 2 return 8 &&
    err_has 'already in pool wafer'
ok 'wafer return succeeds for a job that has returned automatically, but not for one that its owner has returned'

is_in 4 PENDING gpu &&
    run 0 system undrain s2 &&
    run 0 queue start wafer &&
    ends_in 4 wafer
ok 'a job that waits for both pools starts in its own pool after the repair'

ends_in 2 wafer &&
    logged 2 'pool wafer continues from step 5 of gpu'
ok 'a job that has lost its system in the fallback pool returns with its save'

ends_in 1 wafer &&
    ends_in 7 wafer &&
    ends_in 9 wafer
ok 'a waiting script, a job that had returned and a job with BUSY start there too'

ends_in 8 wafer &&
    is_in 3 PENDING gpu &&
    is_in 5 PENDING gpu
ok 'a job stays in its fallback pool if its owner has moved it, or if it would lose its training state'

# ---- the fallback pool is free first ----

close_fixture &&
    open_fixture &&
    run 0 queue start gpu &&
    ends_in 2 gpu &&
    logged 2 'pool gpu continues from step 5 of gpu' &&
    ends_in 3 gpu &&
    logged 3 'pool gpu continues from step 5 of gpu'
ok 'the jobs that were running in their fallback pool continue there'

ends_in 4 gpu &&
    ends_in 5 gpu &&
    ends_in 7 gpu
ok 'the waiting jobs start there, including the one that had returned'

within 60 has_event 1 'goes back to pool wafer' &&
    is_in 1 PENDING wafer
ok 'a program that fails there at once goes back'

blocker=$(start --priority p1 --set 'systems.names=[s1]' sleep 999) &&
    run 0 queue start wafer &&
    within 20 runs "$blocker" &&
    ends_in 9 gpu &&
    is_in 8 PENDING wafer &&
    run 0 cancel --now "$blocker" &&
    ends_in 8 wafer
ok 'a job with BUSY starts there while its own pool is busy, unless its owner has returned it'

run 0 system undrain s2 &&
    ends_in 1 wafer &&
    grep -qx 'pool wafer continues from step 5 of wafer' slurm-1.out &&
    grep -qx 'restarts: 1' slurm-1.out
ok 'the job that went back continues from its save, and its failed starts do not count as restarts'
finish
