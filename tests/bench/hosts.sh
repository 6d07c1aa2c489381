#!/bin/sh
# 1,000 hosts connected over TLS on loopback, as JSON figures: the controller's CPU use while they are idle, and the
# time until all have registered again after a restart of the controller, with OpenSSL's defaults and with P-384.
# During each restart, 100 hosts run simulated jobs and one more runs a program. A repeated job fails the benchmark.
# The agents share the machine with the controller. To run it alone, in the build directory:
#   make tests/bench/hosts && top_builddir=. ../tests/bench/hosts.sh [default] [p384]
# shellcheck disable=SC1091,SC2154
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
prlimit --pid $$ --nofile="$(prlimit -n -o HARD --noheadings --raw):"
ticks() { awk '{ print $14 + $15 }' "/proc/$daemon/stat"; }
count_jobs() { wafer -o json ls --all --limit 1000 | jq "[.items[] | select($1)] | length"; }
all_run() { [ "$(count_jobs '.state == "RUNNING" and .attempt == 1')" = 101 ]; }
# The log is cheaper to poll than the controller, which is then asked once.
have_registered() { # LINES
    [ "$(grep -c 'registered with' "$folder/hosts.log")" -ge "$1" ] &&
        [ "$(wafer -o json system ls | jq '[.items[] | select(.state == "UP" and .agent_version)] | length')" = 1001 ]
}

idle_cpu() {
    before=$(ticks) && sleep 30
    jq -cn --argjson ticks $(($(ticks) - before)) --argjson hz "$(getconf CLK_TCK)" \
        --arg silent "$(wafer events --limit 10000 | grep -cE 'HOST_SILENT|LOST')" \
        '{name: "hosts_1000_cpu_percent", value: ($ticks / $hz / 0.3), unit: "%", limit: null,
          note: "of one core over 30 s; \($silent) hosts went silent or lost a lease"}'
}

restart() { # POLICY
    job long.yaml 1000000 1 1000000
    start --queue gpu sleep 1000 >/dev/null || return
    for _ in $(seq 100); do submit long.yaml >/dev/null || return; done
    within 60 all_run >&2 || return
    lines=$(grep -c 'registered with' "$folder/hosts.log") began=$(date +%s.%N)
    kill_daemon && site_begin >&2 && within 120 have_registered $((lines + 1000)) >&2 || return
    jq -cn --arg policy "$1" --argjson began "$began" --argjson ended "$(date +%s.%N)" \
        --arg kept "$(count_jobs '.state == "RUNNING" and .attempt == 1')" \
        '{name: "hosts_1000_restart_\($policy)_s", value: ($ended - $began), unit: "s", limit: null,
          note: "from SIGKILL until every agent has registered again; \($kept) of 101 jobs continue their first attempt"}'
    all_run && wafer cancel --now --yes $(seq 101) >/dev/null && within 60 all_free >&2
}

[ $# -gt 0 ] || set -- default p384
for policy; do
    OPENSSL_CONF=/dev/null && export OPENSSL_CONF
    [ "$policy" = default ] || OPENSSL_CONF=$top_srcdir/tests/peers/$policy.cnf
    remote_site 127.0.0.1 '' && enroll h1 "$controller_key" wafer || exit 1 # one key serves them all
    for i in $(seq 2 1000); do cp "$folder/hosts/h1.yaml" "$folder/hosts/h$i.yaml"; done
    site_systems --host local --pool gpu=h100x8:1:g --spool "$folder/spool"
    "$top_builddir/tests/bench/hosts" "$listen" "$controller_key" "$folder/state/controller.key" \
        "$top_srcdir/policies/platforms" 1000 2>"$folder/hosts.log" &
    simulators="$simulators $!"
    within 120 have_registered 1000 >&2 || exit 1
    [ "$policy" != default ] || idle_cpu
    restart "$policy" || { cat "$folder/err" >&2 && exit 1; }
    stop_all
    for simulator in $simulators; do kill "$simulator" && wait "$simulator" 2>/dev/null; done
    simulators=
    rm -rf "$folder/state" "$folder/vault" "$folder/hosts" "$folder/spool"
done
