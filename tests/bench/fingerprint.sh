#!/bin/sh
# The time of a dataset's fingerprint, for 10,000 and 100,000 empty files in directories of 1,000. Each
# figure is the median of 9 runs after one that fills the caches. The limit is the median time of
# `find -printf` for the same names, sizes and times, in alternate runs.
set -eu
: "${top_builddir:=.}"
dir=$(mktemp -d "${BENCH_DIR:-/var/tmp}/waferd-bench.XXXXXX")
trap 'rm -rf "$dir"' EXIT

find_s() {
    begun=$(date +%s%N)
    find "$dir/data" -printf '%P %s %T@\n' >/dev/null
    echo "$(($(date +%s%N) - begun))e-9"
}

for files in 10000 100000; do
    for part in $(seq $((files / 1000))); do
        mkdir -p "$dir/data/$part"
        seq -f "$dir/data/$part/sample-%06.0f.json" 1000 | xargs touch
    done
    sync -f "$dir"
    for _ in $(seq 10); do echo "[$("$top_builddir/tests/bench/data_check" "$dir/data"), $(find_s)]"; done >"$dir/times"
    jq -cs --argjson files $files 'def median_ms: sort | .[length / 2 | floor] * 1000;
        if any(.[0][1] != $files) then error("a fingerprint lacks files") else .[1:] end |
        {name: "fingerprint_\($files)_files", value: (map(.[0][0]) | median_ms), unit: "ms", limit: (map(.[1]) | median_ms),
         note: "median of 9, with warm caches; the limit is find -printf"}' "$dir/times"
done
