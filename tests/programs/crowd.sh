#!/bin/sh
# More connections than the controller can serve in time, with a TLS policy that makes each handshake expensive.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
OPENSSL_CONF=$top_srcdir/tests/peers/p384.cnf && export OPENSSL_CONF
crowd() { python3 "$top_srcdir/tests/programs/crowd.py" "$remote_port" "$daemon" "$@" >"$folder/out" 2>"$folder/err"; }
is_connected() { [ "$(wafer -o json system ls | jq -r '.items[0].agent_version')" != null ]; }

program train <<'END'
echo started >>starts && await gate
END
remote_site 127.0.0.1 'lease: 2m' && remote_agent a wafer && enroll a "$(key_of a)" wafer && within 30 are_up 1 &&
    id=$(start ./train) && within 30 test -s starts && crowd stale && out_has 'answered 0 old and 1 new'
ok 'the controller computes no handshake for a client that is about to give up'
kill -STOP "$(cat "$folder/a.pid")" && kill_daemon && site_begin && { crowd idle & } && within 30 test -e idle-ready &&
    kill -CONT "$(cat "$folder/a.pid")" && within 30 is_connected && touch idle-done && wait $!
ok 'idle connections do not lock an agent out after a restart'
touch gate && ends 0 "$id" && same "$(cat starts)" started
ok 'its job ran once'
finish
