#!/bin/sh
# record_pilots.sh ARCHIVE - write a release's fixture of pilots, with their reports. Run it as record.sh.
# They have no jobs, because a job's metrics expire.
# shellcheck disable=SC1091,SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../pilot/lib.sh"
must() { "$@" || { tail "$folder/err" >&2; exit 1; }; }
archive=$(realpath "$1") port=$(free_port) speed=1
python3 "$(dirname "$0")/../pilot/hosted_api.py" "$port" &
server=$!
trap 'kill "$server"; stop_all; clean' EXIT
compare_apis() { # NAME SERVER KEY=VALUE...
    name=$1 kind=$2 && shift 2
    must new "$name" serving.ttft=1m serving.rate=200 serving.duration=0.7s 'candidate.per_million_tokens=0.01 EUR' "$@"
    wafer serve bench "http://127.0.0.1:$port/$kind/v1" --pilot "$name" --arm candidate
    must wafer serve bench "http://127.0.0.1:$port/slow/v1" --pilot "$name" --arm baseline
}

mkdir "$folder/state" "$folder/vault" "$folder/released" && cp -r "$top_srcdir/policies" "$folder/policies"
must start_controller
must within 20 curl -sf --noproxy '*' -o /dev/null "http://127.0.0.1:$port/fast/v1/models"
example=$top_srcdir/examples/trial.yaml
must new imported
must cd "$top_srcdir/examples"
must wafer pilot import imported trial.csv --arm candidate
must wafer pilot import imported baseline.csv --arm baseline
example=$top_srcdir/examples/inference.yaml
compare_apis cheap fast
compare_apis dear fast serving.cost_ratio=0.1
compare_apis flaky flaky
compare_apis short brief
compare_apis fee fast 'candidate.costs=[{category: support, per_system_month: 20000 EUR}]'
for name in imported cheap dear flaky short fee; do
    wafer -o json pilot report "$name" >"$folder/released/$name"
done
stop_all
tar -C "$folder" --format=posix --sparse --numeric-owner --sort=name --warning=no-file-ignored \
    -czf "$archive" state vault policies released
