#!/bin/bash
# The CPU time and memory of `wafer simulate` on all cores, for 20 jobs of examples/simulate with the default faults,
# for a backlog, and for the year of KTH where WAFERD_ORACLE_DIR has it. Prints figures for main.sh.
set -euo pipefail
: "${top_builddir:=.}" "${top_srcdir:=$(cd "$(dirname "$0")/../.." && pwd)}"

# usage_of ARGUMENT...: "SECONDS MEGABYTES" of wafer.
usage_of() {
    python3 -c '
import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(used.ru_utime + used.ru_stime, used.ru_maxrss * 1024 / 1e6)
' "$top_builddir/wafer" "$@"
}

# measure COPIES: the usage for 100 seeds of that many times the 20 jobs.
measure() {
    local files=()
    for _ in $(seq "$1"); do files+=("$top_srcdir"/examples/simulate/{pretrain,tune}.yaml); done
    usage_of simulate --pool cs3:16 --seeds 100 "${files[@]}"
}

write_policy() { # DIR LINE
    printf '%s\n' 'apiVersion: wafer/v1' 'kind: Scheduling' 'serial: 1' "$2" >"$1/scheduling.yaml"
    chmod 644 "$1/scheduling.yaml"
}

# write_backlog JOBS: a trace in which four users submit that many jobs within four hours, to 64 systems.
# A job has 1, 2, 4 or 8 systems and takes 10 to 60 minutes. Its limit is up to twice that.
write_backlog() {
    python3 -c '
import random, sys
dice = random.Random(1)
print("; MaxProcs: 64")
for number, at in enumerate(sorted(dice.randrange(4 * 3600) for _ in range(int(sys.argv[1]))), 1):
    run, systems = dice.randint(600, 3600), dice.choice([1, 2, 4, 8])
    print(number, at, -1, run, systems, -1, -1, systems, dice.randint(run, 2 * run), -1, 1, dice.randint(1, 4), 1, *[-1] * 5)
' "$1"
}

# Backlogs of 2,000 and 20,000 jobs: simulated and replayed with fair share, and simulated with a quota.
measure_backlog() {
    local dir=$1
    for jobs in 2000 20000; do
        write_backlog "$jobs" >"$dir/backlog.swf"
        write_policy "$dir" 'order: policy'
        usage_of simulate --trace "$dir/backlog.swf" --pool 64 --policies "$dir"
        usage_of replay --order policy "$dir/backlog.swf"
        write_policy "$dir" 'quotas: [{every: user, systems: 12}]'
        usage_of simulate --trace "$dir/backlog.swf" --pool 64 --policies "$dir"
    done
}

# The year, and ten such years in a row, each under EASY and with fair share. Replays of the year show the machine's speed.
measure_trace() {
    local dir=$1 year=$2
    write_policy "$dir" 'order: policy'
    for n in $(seq 0 9); do
        zcat "$year" | awk -v n="$n" '!/^ *;/ && NF { $1 += n * 100000; $2 += n * 340 * 86400; print }'
    done >"$dir/decade.swf"
    for trace in "$year" "$dir/decade.swf"; do
        usage_of simulate --trace "$trace" --pool 100
        usage_of simulate --trace "$trace" --pool 100 --policies "$dir"
    done
    usage_of replay "$year"
    usage_of replay --policies "$dir" "$year"
}

{ measure 1 && measure 10; } | jq -cs '
    {name: "simulate_month_s", value: .[0], unit: "s", limit: null, note: "CPU time of 100 seeds of 20 jobs on 16 CS-3; target: under 10"},
    {name: "simulate_month_mb", value: .[1], unit: "MB", limit: null, note: "its peak memory; target: under 100"},
    {name: "simulate_tenfold_ratio", value: (.[2] / .[0]), unit: "x", limit: null, note: "CPU time of 200 jobs over that of 20; target: at most 15"}'

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
measure_backlog "$scratch" | jq -cs '
    {name: "simulate_backlog_tenfold_ratio", value: (.[6] / .[0]), unit: "x", limit: null, note: "CPU time of --trace with fair share for 20,000 jobs over that for 2,000: \(.[6]) and \(.[0]); target: at most 15"},
    {name: "replay_backlog_tenfold_ratio", value: (.[8] / .[2]), unit: "x", limit: null, note: "the same for a replay: \(.[8]) and \(.[2]); target: at most 15"},
    {name: "simulate_backlog_quota_tenfold_ratio", value: (.[10] / .[4]), unit: "x", limit: null, note: "the same for a simulation with a user quota of 12 systems: \(.[10]) and \(.[4])"}'

kth=$(dirname "${WAFERD_ORACLE_DIR:-/none/oracle}")/KTH-SP2-1996-2.swf.gz
[ -f "$kth" ] || exit 0
measure_trace "$scratch" "$kth" | jq -cs '
    {name: "simulate_kth_s", value: .[0], unit: "s", limit: null, note: "CPU time of --trace for a year of KTH; a replay takes \(.[8]); target: under 15"},
    {name: "simulate_kth_fair_s", value: .[2], unit: "s", limit: null, note: "with fair share; a replay takes \(.[10]); target: under 90"},
    {name: "simulate_kth_mb", value: .[1], unit: "MB", limit: null, note: "the peak memory without fair share"},
    {name: "simulate_kth_tenfold_ratio", value: (.[4] / .[0]), unit: "x", limit: null, note: "CPU time of ten such years over that of one; target: about 10"},
    {name: "simulate_kth_fair_tenfold_ratio", value: (.[6] / .[2]), unit: "x", limit: null, note: "the same with fair share"},
    {name: "simulate_kth_tenfold_mb_ratio", value: (.[5] / .[1]), unit: "x", limit: null, note: "peak memory of ten such years over that of one; target: at most 10"}'
