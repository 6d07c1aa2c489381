#!/bin/sh
# Work and cost survive a restore and a power failure, and a hard budget stops a running job.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh defines and uses these
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

configure() { # configure SPEED
    speed=$1
    { site_places && echo "lease: $((2 * slowness))s" && echo 'pools: [{name: wafer, platform: cs3}]'; } >"$folder/site.yaml"
}
job "$folder/short.yaml" 9000 1 3000
job "$folder/long.yaml" 100000000 1 100000000

configure 1 && site_begin && site_systems --pool wafer=cs3:2 && within 20 are_up 2 &&
    id=$(submit "$folder/short.yaml" --limit 3h) && within 20 runs "$id" &&
    run 0 doctor --config "$folder/site.yaml" --backup "$folder/copy" && stop_all &&
    configure 1500 && site_begin && within 60 is "$id" .state SUCCEEDED && ended=$(field "$id" .ended_at) && stop_all &&
    rm -r "$folder/state" && mv "$folder/copy" "$folder/state" && site_begin &&
    within 60 is "$id" .state SUCCEEDED && is "$id" ".ended_at > \"$ended\"" true && is "$id" .cost.estimated true
ok 'cluster time continues after restoring a backup that predates a change of speed'

id=$(submit "$folder/long.yaml" --limit 1000h) && within 60 has_reached "$id" 30000 && run 0 queue stop wafer && kill_daemon
for simulator in $simulators; do kill -9 "$simulator" && wait "$simulator"; done 2>/dev/null
simulators=
site_begin && site_systems --pool wafer=cs3:2 && within 20 is "$id" .state PENDING &&
    is "$id" ' | .cost.estimated and .cost.system_s > 1800 and .progress.step > 15000 and .steps_lost == null' true &&
    run 0 -o json report "$id" && jq -e '.items[0].attempts[0] | .cost.estimated and .time.unknown_s > 0 and .time.execute_s > 0' "$folder/out" >/dev/null
ok 'after a power failure the cost is an estimate, and the lost steps are unknown'

run 0 queue start wafer && within 60 is "$id" ' | .state == "RUNNING" and .phase == "EXECUTE" and .progress.step > 0' true &&
    run 0 quota set queue:wafer --set 'system_hours={max: 1, window: 30d}' &&
    within 20 is "$id" ' | .state == "PENDING" and .cause == "BUDGET" and .checkpoint.last_good_step > 0' true
ok 'a running job checkpoints and returns to pending when its system-hours are spent'

finish
