#!/bin/sh
# The holds for lost access and the rights of release 0.12.0 keep their rules. record_access.sh describes the jobs.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "$(dirname "$0")/namespace_lib.sh"
. "$(dirname "$0")/access_lib.sh"
speed=1
unpack 0.12.0-access
boot_desk && begin_accounts anna="$anna" ben="$ben" carl="$carl" olga="$olga" && mkdir -m 777 exports || exit 99

# The reply to a reload waits for a lookup of the jobs' owners.
start_controller &&
    start_systems --pool gpu=h100x8:1:g --spool "$folder/spool" &&
    run 0 policy reload &&
    err_has 'held for lost access: job 4' &&
    is 4 .state HELD
ok 'a job stays held while its owner lacks access'

set_members 4 'anna, ben' &&
    within 40 is 4 .state SUCCEEDED &&
    is 5 .state HELD
ok "the held job starts when the access returns, and an operator's hold stays"

# The controller holds a job that has waited for an hour, so the result depends on the fixture's age.
{ ! is 3 .state HELD || { has_event 3 'JOB_HELD.*has not had the account' && run 0 release 3; }; } &&
    succeeds 3
ok "a job that has waited for its owner's account runs"

succeeds 6 &&
    succeeds 7 &&
    run 0 release 6 &&
    run 2 release 7
ok 'a release succeeds for a job whose hold has ended automatically, but not for one that was never held'

as_user "$olga" 0 ckpt export 1 exports/other &&
    same "$(cat exports/other/model)" final &&
    as_user "$olga" 65 ckpt export 2 exports/own &&
    err_has 'ask a second person'
ok "export_others covers a colleague's job, and not one's own"

as_user "$ben" 0 run --detach --project nlp --reservation course --limit 10m true &&
    as_user "$olga" 65 run --detach --reservation course --limit 10m true &&
    err_has 'is for other projects'
ok "a reservation admits only its project's jobs"

run 0 audit ls 1 &&
    out_has LEGAL_HOLD_CHANGED &&
    run 0 audit ls notes &&
    out_has LEGAL_HOLD_CHANGED &&
    run 0 audit ls 2 &&
    ! out_has LEGAL_HOLD_CHANGED
ok 'the audit log lists each legal hold under its job or dataset'
finish
