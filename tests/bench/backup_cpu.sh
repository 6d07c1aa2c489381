#!/bin/sh
# backup_cpu.sh: the CPU time of the controller, the agent and the supervisor for the backup of a running program's save,
# as one JSON figure. It is the median of 3 saves of 1 GiB, with their verification. PERF names a file for a profile.
# shellcheck disable=SC1091,SC2154,SC2016
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

cpu_s() { for pid; do cat "/proc/$pid/stat"; done | awk -v hz="$(getconf CLK_TCK)" '{ sum += $14 + $15 } END { print sum / hz }'; }
program saves <<'END'
echo "$PPID" >"supervisor.$WAFER_JOB_ID" && await "save.$WAFER_JOB_ID"
touch state && ln state "$D/step-1.pt" && echo 'wafer: step=2' && await never
END
site_with '' && head -c 1G /dev/urandom >state && sync state || exit

for _ in 1 2 3; do
    id=$(start ./saves) && within 30 test -s "supervisor.$id" || exit
    # shellcheck disable=SC2086 # one word for each process
    set -- "$daemon" $simulators "$(cat "supervisor.$id")"
    [ -z "${PERF-}" ] || perf record -q -g -o "$PERF" -p "$(echo "$@" | tr ' ' ,)" >&2 &
    before=$(cpu_s "$@") && touch "save.$id" || exit
    until has_verified "$id" 1; do sleep 1; done
    echo "$before $(cpu_s "$@")" | awk '{ print $2 - $1 }' >>seconds
    [ -z "${PERF-}" ] || { kill -INT $! && wait $!; }
    run 0 cancel --now "$id" && within 60 is "$id" .state CANCELLED && run 0 data delete --yes "$id" || exit
done
jq -cn --argjson value "$(sort -g seconds | sed -n 2p)" --arg note "all: $(xargs <seconds)" \
    '{name: "backup_cpu_per_gib", $value, unit: "s", limit: null, $note}'
