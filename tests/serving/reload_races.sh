#!/bin/sh
# The controller uses an HAProxy that it has not started itself, while that HAProxy reloads.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/serving/lib.sh"
site_with "$gateway"
sockets=$folder/state/gateway

# reloads_at COMMAND: create a token, and reload HAProxy just after that command of its runtime API.
reloads_at() {
    python3 reload_after.py "$sockets" "$1" &
    clients=$!
    within 30 test -S "$sockets/real" && new_key && wait "$clients" && clients=
}

up -- python3 server.py hello && reloads_at 'prepare map' && within 30 says hello && ! grep -q 'did not accept' "$folder/waferd.log"
ok 'a reload during a change of the tokens is no error'

reloads_at 'commit map' && within 30 says hello
ok 'a new worker that has read the old tokens gets the current ones'

# In a reload, the master socket is gone while the workers still run.
first=$(gateway_pid) && kill "$daemon" && wait "$daemon" && site_begin && mv "$sockets/master" "$sockets/hidden" &&
    run 0 serve down chat && within 30 grep -q "HAProxy's master process does not listen" "$folder/waferd.log" &&
    [ ! -e "$sockets/master" ] && kill -USR2 "$first" && within 30 test -S "$sockets/master" && same "$(gateway_pid)" "$first"
ok 'a restarted controller starts no second HAProxy'
finish
