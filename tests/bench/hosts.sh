#!/bin/sh
# The controller's CPU use with 1,000 idle hosts connected over TLS on loopback, as one JSON figure.
# shellcheck disable=SC1091,SC2154
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
prlimit --pid $$ --nofile="$(prlimit -n -o HARD --noheadings --raw):"
ticks() { awk '{ print $14 + $15 }' "/proc/$daemon/stat"; }

remote_site 127.0.0.1 '' && enroll h1 "$controller_key" wafer || exit 1 # one key serves them all
for i in $(seq 2 1000); do cp "$folder/hosts/h1.yaml" "$folder/hosts/h$i.yaml"; done
"$top_builddir/tests/bench/hosts" "$listen" "$controller_key" "$folder/state/controller.key" \
    "$top_srcdir/policies/platforms" 1000 2>"$folder/hosts.log" &
simulators="$simulators $!"
within 60 are_up 1000 >&2 || exit 1
before=$(ticks) && sleep 30
jq -cn --argjson ticks $(($(ticks) - before)) --argjson hz "$(getconf CLK_TCK)" \
    --arg silent "$(wafer events --limit 10000 | grep -cE 'HOST_SILENT|LOST')" \
    '{name: "hosts_1000_cpu_percent", value: ($ticks / $hz / 0.3), unit: "%", limit: null,
      note: "of one core over 30 s; \($silent) hosts went silent or lost a lease"}'
