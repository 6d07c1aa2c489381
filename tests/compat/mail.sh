#!/bin/sh
# The pending mail of release 0.12.0 is sent, and its jobs keep their recipients. record_mail.sh describes the jobs.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "$(dirname "$0")/mail_lib.sh"
settings="$mail_settings
webhooks: [{name: operators, url: 'mailto:ops', on: [SYSTEM_DOWN, SYSTEM_DRAINED, SYSTEM_UP]}]"

for source in snapshot journal; do
    unpack 0.12.0-mail
    [ $source = snapshot ] || rm -r "$folder/state/snapshots"

    start_controller "$settings" &&
        gets dana 'job 5 ended: SUCCEEDED' &&
        gets cleo 'array 3 sweep: STARTED' &&
        gets emil 'array 6 pair: 2 SUCCEEDED'
    ok "the pending mails of a job and of two arrays are sent: $source"

    within 120 was_sent ops 'system s4: SYSTEM_DRAINED' &&
        within 120 was_sent ops 'system s4: SYSTEM_UP' &&
        within 120 was_sent ops 'system s3: SYSTEM_DOWN' &&
        mails_to ops@example.org | xargs grep -q 'drained: fan'
    ok "the pending mails about systems are sent with their reasons: $source"

    start_systems --spool "$folder/spool"
    run 0 release -y 1 2 &&
        gets anna 'job 1 script: SUCCEEDED' &&
        gets ben 'job 2 noted: SUCCEEDED'
    ok "a held script and a job with notify send their mails: $source"

    run 0 release 3_2 &&
        gets cleo 'array 3 sweep: STARTED' 'array 3 sweep: 1 SUCCEEDED, 1 FAILED'
    ok "an array that has started sends only the mail about its end: $source"

    close_fixture || exit 99
done
finish
