#!/bin/sh
# To the GPU pool and back: one job, one lineage, and the digest of a run that nobody disturbed.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

runs_in() { runs "$1" && is "$1" .pool "$2"; }

begin fallback
ok 'the controller is ready'
job "$folder/plain.yaml" 60000
undisturbed=$(submit "$folder/plain.yaml") && run 0 wait "$undisturbed"
ok 'a run that nobody disturbs'
# Until the last is read back, one more is there, which goes then.
plans_an_earlier() {
    earlier=$(wafer -o json ckpt ls "$undisturbed" | jq '[.items[] | select(.state == "VERIFIED") | .step] | sort | .[-2]')
    wafer resume --plan --from "$earlier" "$undisturbed" >"$folder/out"
}
within 10 plans_an_earlier && out_has 'steps to repeat, which took 0' && out_has 'until the first step'
ok 'resume --plan of a job that has ended says how long its steps took'

moved=$(catch_new is_under_way 700 --set 'fallback={pool: gpu}' "$folder/plain.yaml") &&
    run 2 fallback --plan "$moved" && out_has 'steps to repeat, which took 0' && out_has 'the running attempt must stop first' &&
    out_has 'queue gpu' && is "$moved" .pool wafer
ok 'fallback --plan says what is lost, and moves nothing'
# At full speed the job could end in the GPU pool before a busy machine has seen it run there.
restart_at() { kill_daemon && speed=$1 && begin fallback; }
run 0 queue stop gpu --reason test && run 0 fallback "$moved" --reason 'wafer is needed' && go_on && within 20 is "$moved" .state PENDING &&
    restart_at 20 && run 0 queue start gpu && within 20 runs_in "$moved" gpu && restart_at 20 &&
    runs_in "$moved" gpu && run 2 fallback "$moved" && err_has 'already in pool gpu'
ok 'it goes on in the GPU pool, also after a kill of the controller'
has_elapsed_time() { COLUMNS=200 wafer show --attempts "$1" | awk '/in progress/ && $7 ~ /^[0-9:]*[1-9][0-9:]*$/ && $8 != "to"' | grep -q .; }
within 20 has_elapsed_time "$moved"
ok 'show --attempts gives the time of the running attempt'
run 0 return "$moved" && restart_at 3000 && run 0 wait "$moved" && is "$moved" .pool wafer &&
    same "$(digest "$moved")" "$(digest "$undisturbed")"
ok 'and comes back, to the same end'
run 0 show --attempts "$moved" && out_has " g1 " && run 0 events --limit 9999 "$moved" && out_has 'to pool gpu: wafer is needed' &&
    out_has 'to pool wafer' && same "$(field "$moved" .lineage)" "$moved"
ok 'one job, one lineage, attempts in both pools'

lacks=$(submit --set 'fallback={pool: gpu, when: [UNSUPPORTED_OPERATOR]}' --set 'workload.operators=[conv3d]' \
    --set workload.precision=bf16 --set workload.steps=600 "$folder/plain.yaml") && run 0 wait "$lacks" && is "$lacks" .pool gpu
ok 'what the wafer cannot compile, the GPU pool runs'
run 65 submit --set 'fallback={pool: nowhere}' "$folder/plain.yaml" && err_has 'fallback.pool'
ok 'an impossible fallback is refused when the job is handed in'
run 2 return "$moved" && err_has 'has ended'
ok 'of a job that has ended nothing moves'
finish
