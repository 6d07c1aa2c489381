#!/bin/sh
# The jobs of release 0.13.0 return by what that release has measured. record_returns.sh describes the jobs.
# shellcheck disable=SC1091,SC2016,SC2154,SC2034 # the libraries have the variables
. "$(dirname "$0")/namespace_lib.sh"
. "$(dirname "$0")/returns_lib.sh"
[ -e /etc/machine-id ] || { echo '1..0 # SKIP the recorded host needs /etc/machine-id as a mount point' && exit; }
speed=1
unpack 0.13.0-returns
boot_desk && touch go || exit 99

ends_at_home() { succeeds "$1" && is "$1" .pool wafer; }
returns_for_limit() { # JOB
    within 60 has_event "$1" 'can finish within its time limit only there' &&
        ends_at_home "$1" &&
        logged "$1" 'pool wafer continues from step 10000[0-9]0'
}

start_both_pools 8 &&
    within 60 all_free &&
    same "$(submit_with_key first)" 10 &&
    ! submit_with_key second &&
    err_has 'was used for another request, job 10'
ok 'the same submission returns the job with its key, and another one is refused'

run 0 release 9 &&
    succeeds 9 &&
    same "$(cat chain/part2)" new
ok "a dependent job reads the file that its parent has changed"

# ---- steps in each epoch ----

ignores_save() { is "$1" '.after_crash.reason == "IGNORED_SAVE"' "$2"; } # JOB true|false

run 0 release 7 &&
    within 60 ignores_save 7 true &&
    run 0 cancel --now 7
ok 'a program that counts from 1 after a restart has ignored its save'

run 0 release 6 &&
    within 60 is 6 ' | .attempt == 2 and .after_crash != null' true &&
    within 60 logged 6 'wafer: step=2$' &&
    ignores_save 6 false &&
    run 0 cancel --now 6
ok 'that does not hold if its save says that it counts in each epoch'

# ---- moves ----

run 0 queue start gpu &&
    within 60 is_in 3 RUNNING gpu &&
    explains 3 'it has reached fallback.max_moves' &&
    run 0 cancel --now 3
ok 'the stop for a return counts as a move, although the job has not started in its own pool'

# Only a program with a save is stopped for a return.
sed -i '2i echo weights >"$WAFER_CKPT_DIR/step-1.pt"' waits &&
    blocker=$(start --set 'systems.names=[s4]' sleep infinity) &&
    within 60 runs "$blocker" &&
    run 0 release 4 &&
    within 60 is_in 4 RUNNING gpu &&
    within 20 explains 4 'it has position 1 in that queue' &&
    run 0 cancel --now "$blocker" &&
    ends_at_home 4
ok 'return_after counts from the recovery before the upgrade'

# ---- paces ----

is_in 2 PENDING wafer &&
    explains 2 'it would exceed its time limit in its fallback pool' &&
    run 0 update 2 --set limit=unlimited &&
    within 60 is_in 2 RUNNING gpu &&
    run 0 cancel --now 2
ok 'a job stays in its own pool during an outage, as long as its pace in the fallback pool exceeds its limit'

run 0 release 1 &&
    within 60 is_in 1 RUNNING gpu &&
    run 0 update 5 --set "limit=$(field 5 '.total_run_s + 86400 | floor')s" &&
    within 120 is_in 5 RUNNING gpu &&
    run 0 system undrain s1 &&
    returns_for_limit 1
ok 'a job returns for its time limit, by the pace of an attempt that has ended'

returns_for_limit 5
ok 'so does a job whose attempt was lost, by the pace in its last record of progress'
finish
