# mail_lib.sh - sourced by the tests that receive the mail of a fixture. It starts Exim.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034 # the libraries have the variables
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
mail_settings=$(exim_settings "$exim/server.pem" "$folder/password")

# gets NAME SUBJECT...: the mails to that user are exactly these.
gets() {
    address=$1@example.org
    shift
    within 120 has_mails "$address" $# && same "$(subjects_to "$address")" "$(printf '%s\n' "$@" | sort)"
}
was_sent() { subjects_to "$1@example.org" | grep -qxF "$2"; } # NAME SUBJECT

# Stop the site, and remove its state and all received mail.
close_fixture() {
    within 20 all_free && stop_agent && stop_all && exim_stop &&
        rm -r "$folder/state" "$folder/vault" "$folder/spool" "$exim/boxes/new" && exim_start
}
