#!/bin/sh
# The users' groups and the holds for lost access of release 0.13.0 keep their rules. record_holds.sh describes the jobs.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "$(dirname "$0")/namespace_lib.sh"
. "$(dirname "$0")/holds_lib.sh"
speed=1
boot_desk && begin_users || exit 99

for source in snapshot journal; do
    unpack 0.13.0-holds
    [ $source = snapshot ] || rm -r "$folder/state/snapshots"
    set_groups

    # The reply to a reload waits for a lookup of the jobs' owners.
    start_controller &&
        start_systems --pool gpu=h100x8:1:g --spool "$folder/spool" &&
        run 0 policy reload &&
        succeeds 2 &&
        succeeds 5
    ok "while a group is missing, the jobs of a known and of a presumed member run: $source"

    in_login "$anna" 77 run --detach --project nlp --data study true &&
        err_has 'only your login has' &&
        in_login "$ben" 0 run --detach --project nlp --data study true
    ok "a former member of that group gets no access: $source"

    is 3 .state HELD
    ok "a job stays held after its project has lost its last binding: $source"

    is 4 .state HELD &&
        set_bindings 4 "$clears_dana" &&
        run 0 policy reload &&
        within 60 is 4 .state SUCCEEDED &&
        is 3 .state HELD
    ok "a job that was held in an open project starts when its owner's clearance returns: $source"

    set_groups nlp:x:4050:anna,ben &&
        set_bindings 5 "$(olga_in_term 2200)" &&
        run 0 policy reload &&
        in_login "$anna" 0 run --detach --project nlp --data study true &&
        within 60 is 3 .state SUCCEEDED
    ok "a new membership restores access, and starts the held job: $source"

    within 20 all_free && stop_agent && stop_all || exit 99
    rm -r "$folder/state" "$folder/vault" "$folder/spool" || exit 99
done
finish
