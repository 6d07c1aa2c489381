# lib.sh - the site that record.sh writes and upgrade.sh opens.
# shellcheck shell=sh
. "${top_srcdir:=$(cd "$(dirname "$0")/../.." && pwd)}/tests/e2e/lib.sh"

start_controller() {
    {
        site_places | grep -v '^platforms_dir:'
        echo "platforms_dir: $folder/policies/platforms"
        echo "policies_dir: $folder/policies"
        echo 'snapshot_every: 1000'
        echo 'pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8}]'
    } >"$folder/site.yaml"
    site_begin
}

start_systems() {
    "$top_builddir/wafersim" --socket "$folder/agent.sock" --vault "$folder/vault" --host h1 \
        --platforms "$folder/policies/platforms" --pool wafer=cs3:4:s --filler 0 \
        >>"$folder/wafersim.log" 2>&1 </dev/null &
    simulators=$!
}

# save_answers DIR: output that does not depend on when it is asked for, and all schemas.
save_answers() {
    mkdir -p "$1/answers" "$1/schemas" || return
    wafer -o json show 1 | jq '.item | {id, name, uid, state, attempt, submitted_at, total_run_s, result}' >"$1/answers/job"
    wafer -o json events 1 | jq '[.items[] | {sequence, at, kind, job, uid, cause}]' >"$1/answers/events"
    wafer -o json ckpt ls 1 | jq .items >"$1/answers/checkpoints"
    wafer logs 1 | jq -R -s . >"$1/answers/log"
    for name in $(wafer schema); do
        wafer schema "$name" >"$1/schemas/$(echo "$name" | tr / .)" || return
    done
}
