#!/bin/sh
# The arrays of release 0.13.0 remember their holds and requeues for their mail. record_holds.sh describes the jobs.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "$(dirname "$0")/mail_lib.sh"

for source in snapshot journal; do
    unpack 0.13.0-holds
    [ $source = snapshot ] || rm -r "$folder/state/snapshots"

    start_controller "$mail_settings" &&
        start_systems --spool "$folder/spool" &&
        run 0 release 8_2 &&
        gets emil 'array 8 twice: 2 SUCCEEDED'
    ok "an array with REQUEUE sends a mail at its end, for a requeue before the upgrade: $source"

    # One thread sends all mail in order, so a second mail about a hold would precede that about the end.
    run 0 release 6_2 &&
        within 60 is 6_2 .reason.code Diverged &&
        run 0 cancel -y 6 &&
        within 120 was_sent cleo 'array 6 sweep: 2 CANCELLED' &&
        gets cleo 'job 6_1 sweep: HELD' 'array 6 sweep: 2 CANCELLED'
    ok "an array that has had a hold sends no mail about the next: $source"

    close_fixture || exit 99
done
finish
