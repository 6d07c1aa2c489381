#!/bin/sh
# HAProxy's master socket is briefly gone during a reload. That is no error, even if the reload had to be repeated.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/serving/lib.sh"
site_with "gateway: {listen: '127.0.0.1:$port'}"
within 30 test -s "$folder/state/gateway/haproxy.cfg"

python3 - "$folder/state/gateway" >haproxy.log 2>&1 <<'END' &
import os, signal, socket, sys, time
directory, reload = sys.argv[1], [signal.SIGUSR2]
signal.pthread_sigmask(signal.SIG_BLOCK, reload)
with socket.socket(socket.AF_UNIX) as master:
    master.bind(f"{directory}/master")
    master.listen(100)
    print("listening", flush=True)
    signal.sigwait(reload)  # an HAProxy that is still starting misses this one
    signal.sigwait(reload)
time.sleep(0.5)  # longer than the controller's interval
signal.pthread_sigmask(signal.SIG_UNBLOCK, reload)
os.execvp("haproxy", ["haproxy", "-W", "-f", f"{directory}/haproxy.cfg", "-S", f"{directory}/master"])
END
clients=$!
within 30 grep -q listening haproxy.log && up -- python3 server.py hello && new_key && says hello
ok 'a service starts although HAProxy has missed the first reload'
kill "$clients" && clients= && within 30 has '.gateway_error | test("is not running")? // false'
ok 'an HAProxy that stays away is reported'
finish
