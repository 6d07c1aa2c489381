#!/bin/sh
# wafer plan and wafer import, and the simulator's agreement with the plan.
# shellcheck disable=SC1091,SC2154,SC2015 # lib.sh defines the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

config=$top_srcdir/examples/config-8b.json
seeds=$top_srcdir/tests/fuzz/corpus/import
holds() { same "$(plain_jq "$1" <"$folder/out")" true; }
export WAFER_SOCKET="$folder/none.sock"

run 0 plan "$config" --compare --limit 90d -o json && holds '.parameters == 8030261248 and (.rows | length) == 8' &&
    holds '.recommended == (.rows | map(select(.calibrated)) | min_by(.cost).platform) and all(.rows[]; .energy_kwh > 0)'
ok '--compare needs no controller, and recommends the cheapest calibrated platform'
rents=--price=cs3=36,h100=24
run 0 plan "$config" --sweep systems=1..4 --platform h100,cs3 $rents && out_has 'Use GPUs or wafer systems' &&
    run 0 plan "$config" --sweep systems=1 --limit 1d --platform h100,cs3 && out_has 'could be the fastest' &&
    run 0 plan "$config" --compare --platform h100,cs2 -o json && holds '.alternative == null'
ok 'the recommendation names each platform that could win if an assumed time is wrong'
sed 's/^price_per_hour:.*/price_per_hour: 15 EUR/' "$top_srcdir/policies/platforms/cs3.yaml" >"$folder/cheap.yaml"
sed -e '/^assumed:/d' -e '/^hardware:/,/^phases:/{/^phases:/!d;}' "$folder/cheap.yaml" >"$folder/bare.yaml"
run 0 plan "$config" --platform "$folder/bare.yaml" -o json && holds 'any(.rows[0].assumed[]; . == "time")'
ok 'the time of a platform without a hardware section is assumed'
run 0 plan "$config" --platform cs2 --systems 500 && out_has '192 systems' &&
    run 1 plan "$config" --platform cs2 --sweep systems=500 && out_has '192 systems' &&
    run 0 plan "$config" --compare --deadline now+2d && out_has 'deadline is ignored' &&
    run 65 plan "$config" --compare --set 'cost.cap=10 USD' && err_has cost.cap
ok 'too many systems, a deadline and a foreign currency are reported'
run 0 plan "$config" --compare --platform h100 --limit 3d -o json && holds '.rows[0].time_s <= 3 * 86400' &&
    run 0 plan "$config" --platform h100 --limit 3d && out_has 'too short'
ok 'it uses enough systems to meet the time limit'
run 0 plan "$config" --sweep systems=1..4,8 --platform CS-3,a100 --plot "$folder/a.svg" -o json &&
    holds '[.rows[].systems] == [1, 2, 3, 4, 8, 1, 2, 3, 4, 8]' && same "$(grep -c '<path' "$folder/a.svg")" 4
ok 'a sweep draws time and cost for each platform'
run 64 plan "$config" --sweep systems=9..1 && run 64 plan "$config" --platform cs && run 64 plan "$config" --plot "$folder/a.png" &&
    run 73 plan "$config" --plot "$folder/no/a.svg" && run 69 plan "$config" && err_has --compare
ok 'wrong options are rejected'
sed 's/devices: 8/devices: 0/' "$top_srcdir/policies/platforms/h100x8.yaml" >"$folder/own.yaml"
run 65 plan "$config" --platform "$folder/own.yaml" && err_has hardware.devices
ok 'a platform file is checked'

begin plan
job "$folder/small.yaml" 20000 1 5000
sed 's/model: .*/model: {params: 175B}/' "$folder/small.yaml" >"$folder/large.yaml"
run 1 plan --queue gpu "$folder/large.yaml" && out_has '2.8 TB' && out_has '640 GB' && ! out_has 'start now' &&
    run 1 submit --wait --queue gpu "$folder/large.yaml" && err_has 'warning: the job is expected to fail' &&
    run 0 show 1 && out_has 'out of memory'
ok 'a job that does not fit: plan fails, submit warns, and the simulator runs out of memory'
run 1 plan --set workload.precision=fp32 "$folder/small.yaml" && out_has 'fp32 is not' &&
    run 1 plan --set 'workload.operators=[conv3d]' "$folder/small.yaml" && out_has conv3d &&
    run 0 plan --set 'workload.operators=[conv3d]' --set 'fallback={pool: gpu, when: [UNSUPPORTED_OPERATOR]}' "$folder/small.yaml"
ok 'an unsupported precision or operator fails the plan, unless the job falls back'
run 0 plan --set workload.precision=fp16 --set workload.model.params=7 "$folder/small.yaml" && out_has 'loss scaling' && out_has 7B
ok 'likely mistakes get warnings'
run 0 plan "$config" --deadline now+10d && out_has 'deadline is too early' &&
    run 0 plan "$config" --deadline now+100d && ! out_has 'too early'
ok 'a deadline before the expected end gets a warning'
run 0 plan -o json "$folder/small.yaml" && step=$(LC_ALL=C printf %.4f "$(jq .item.estimate.step_s "$folder/out")") &&
    plain=$(submit "$folder/small.yaml") && run 0 wait "$plain" && run 0 logs "$plain" && out_has "step $step s"
ok 'the simulator takes the planned time for a step'
wafer import "$seeds/trainer.yaml" >"$folder/imported.yaml" && first=$(submit "$seeds/trainer.yaml") &&
    second=$(submit "$folder/imported.yaml") && run 0 wait "$first" "$second" && same "$(digest "$first")" "$(digest "$second")"
ok 'a ModelZoo file runs like the job file that import prints'

run 0 submit --hold "$seeds/trainer.yaml" && err_has 'trains no model' && run 0 submit --hold "$folder/imported.yaml" && ! err_has 'trains no model'
ok "the submission of a trainer's own file says that the job is simulated"

capped=$(submit --set 'cost={center: lab-7, cap: 10 EUR}' "$folder/small.yaml") && run 0 wait "$capped" &&
    is "$capped" .cost.center lab-7 && has_event "$capped" 'cost.cap reached' &&
    run 65 submit --set 'cost.cap=10 USD' "$folder/small.yaml" && err_has cost.cap
ok 'cost.cap stops a job, and cost.center is reported'
job "$folder/long.yaml" 400000 1 50000
reference=$(submit "$folder/long.yaml") && moved=$(submit --set 'cost.cap=350 EUR' --set 'fallback={pool: gpu, when: [BUDGET]}' "$folder/long.yaml") &&
    run 0 wait "$moved" "$reference" && is "$moved" .pool gpu && has_event "$moved" BUDGET && same "$(digest "$moved")" "$(digest "$reference")"
ok 'a job that would exceed its cap finishes in the cheaper pool'
stays=$(submit --queue gpu --set 'cost.cap=40 EUR' --set 'fallback={pool: wafer, when: [BUDGET]}' "$folder/long.yaml") &&
    run 0 wait "$stays" && is "$stays" .pool gpu
ok 'it does not move to a pool where it would cost more'
run 0 import "$seeds/train.sbatch" && out_has 'srun -l echo'
ok 'an imported sbatch script is unchanged'
finish
