#!/bin/sh
# sweep.sh: the time that task-spooler needs for a sweep on one slot, divided by Waferd's, as a JSON figure.
# Each job sleeps, and then writes a save to its own output directory. The time runs from the first program's start to
# the last one's end, and every job of Waferd must end with a verified backup. All jobs are queued before the first starts.
# The defaults need 17 GiB in BENCH_DIR. SWEEP_JOBS, SWEEP_SECONDS and SWEEP_MIB change them.
# shellcheck disable=SC2016 # the job expands its own variables
set -eu
command -v tsp >/dev/null || { echo '# task-spooler is missing: sweep_vs_tsp is skipped' >&2 && exit; }
jobs=${SWEEP_JOBS:-8} seconds=${SWEEP_SECONDS:-10} mib=${SWEEP_MIB:-1024}
top_builddir=$(realpath "${top_builddir:-.}")
dir=$(mktemp -d "${BENCH_DIR:-/var/tmp}/waferd-bench.XXXXXX")
export WAFER_SOCKET="$dir/dev/waferd.sock" PATH="$top_builddir:$PATH" TS_SOCKET="$dir/tsp.sock" TMPDIR="$dir" TS_SLOTS=1
cd "$dir"
waferd --dev "$dir/dev" --speed 1 --pool wafer=cs3:1 2>waferd.log &
daemon=$!
trap 'set +e; tsp -K 2>/dev/null; kill $daemon; wait $daemon; rm -rf "$dir"' EXIT
trap 'exit 130' INT TERM
timeout 60 sh -c 'until wafer run -q true; do sleep 0.1; done' 2>/dev/null

head -c "${mib}M" /dev/urandom >weights
cat >job.sh <<'END'
began=$(date +%s.%N)
mkdir -p "out-$1" && sleep "$2" && dd if=weights of="out-$1/step-1.pt" bs=1M status=none || exit
echo "$began $(date +%s.%N)" >>times
END
# The sweep's seconds, and the mean seconds for which the slot was idle between two programs.
measured() {
    [ "$(wc -l <./times)" = "$jobs" ] &&
        awk 'NR == 1 { first = $1 } NR > 1 { idle += $1 - last } { last = $2 } END { printf "%.2f %.3f", last - first, idle / (NR - 1) }' times
}

sync && tsp sh -c 'until [ -e go ]; do sleep 0.1; done' >/dev/null
for i in $(seq "$jobs"); do tsp sh job.sh "$i" "$seconds" >/dev/null; done
touch go && tsp -w
theirs=$(measured)

rm -r times out-* && sync && wafer queue stop -q wafer >/dev/null
ids=$(for i in $(seq "$jobs"); do wafer run -q --detach --output-dir "out-$i" sh job.sh "$i" "$seconds" 2>/dev/null; done)
wafer queue start -q wafer >/dev/null
for id in $ids; do
    wafer wait -q "$id" >/dev/null
    wafer -o json show "$id" | jq -e '.item | .checkpoint.verified and .unstored_files == null' >/dev/null ||
        { echo "job $id has no verified backup" >&2 && exit 1; }
done
ours=$(measured)

echo "$ours $theirs" | jq -cs --arg sweep "$jobs jobs of $seconds s that save $mib MiB" '
    {name: "sweep_vs_tsp", value: (.[2] / .[0] * 1000 | round / 1000), unit: "x", limit: null,
     note: "\($sweep): \(.[0]) s, task-spooler \(.[2]) s; the slot idles \(.[1]) s between two jobs, task-spooler \(.[3]) s"}'
