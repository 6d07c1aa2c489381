#!/bin/sh
# The pending mail of release 0.12.0 is sent, and its jobs keep their recipients. record_mail.sh describes the jobs.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
: "${top_srcdir:=$(dirname "$0")/../..}"
exim_package=$("$top_srcdir/scripts/install-deps" --cache)/mail
. "$(dirname "$0")/namespace_lib.sh"
. "$top_srcdir/tests/peers/exim.sh"
exim_is_installed || {
    [ "${WAFERD_REQUIRE_PEERS-}" != 1 ] || { echo 'Bail out! missing: Exim (scripts/install-deps mail)' && exit 99; }
    echo '1..0 # SKIP missing: Exim (scripts/install-deps mail)' && exit
}
trap 'exim_stop; clean' EXIT
speed=1
boot_desk && exim_prepare && exim_start && (umask 077 && echo "$exim_password" >"$folder/password") || exit 99
settings="$(exim_settings "$exim/server.pem" "$folder/password")
webhooks: [{name: operators, url: 'mailto:ops', on: [SYSTEM_DOWN, SYSTEM_DRAINED, SYSTEM_UP]}]"

# gets NAME SUBJECT...: the mails to that user are exactly these.
gets() {
    address=$1@example.org
    shift
    within 120 has_mails "$address" $# && same "$(subjects_to "$address")" "$(printf '%s\n' "$@" | sort)"
}
was_sent() { subjects_to "$1@example.org" | grep -qxF "$2"; } # NAME SUBJECT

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

    within 20 all_free && stop_agent && stop_all && exim_stop || exit 99
    rm -r "$folder/state" "$folder/vault" "$folder/spool" "$exim/boxes/new" && exim_start || exit 99
done
finish
