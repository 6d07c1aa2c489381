#!/bin/sh
# Pilots whose arms are imported: two files, ModelZoo logs, and the prices of imported runs.
# shellcheck disable=SC1091,SC2154,SC2034
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
speed=2000
{ site_places && echo 'pools: [{name: gpu, platform: h100x8}]'; } >"$folder/site.yaml"
site_begin && site_systems --pool gpu=h100x8:2:g && within 20 are_up 2
modelled=$example example=$top_srcdir/examples/trial.yaml
trial=$top_srcdir/examples/trial.csv gpus=$top_srcdir/examples/baseline.csv

new two && out_has 'next: wafer pilot import two FILE --arm candidate' &&
    reports two '.verdict == "EXTEND" and (.next_step | test("import two FILE --arm candidate"))' &&
    run 64 pilot import two "$trial" && run 64 pilot import two "$trial" --arm wafer &&
    run 64 pilot import two "$trial" "$trial" --arm candidate &&
    run 0 pilot import two "$trial" --arm candidate && out_has 'import two FILE --arm baseline' &&
    reports two '.next_step | test("--arm baseline")'
ok 'a pilot without a pool names the arm that it lacks'

run 0 pilot import two "$gpus" --arm baseline && reports two '.verdict == "CONDITIONAL" and (.simulated | not) and
    [.checks[].result] == ["PASS", "PASS", "PASS", "PASS", "NOT_TESTED", "NOT_TESTED"] and
    (.checks[0].estimate * 100 | round) == 59 and (.candidate.price_per_hour | round) == 90 and all(.warnings[]; test("baseline.systems=2"))' &&
    run 0 pilot report two && out_has 'assumed energy' && ! out_has 'spends n/a' &&
    run 0 pilot report two --format html && out_has '<svg' && run 0 -o json ls --all && holds '.total == 0'
ok 'two files give a report, and no job runs'

run 0 pilot import two "$trial" --arm candidate --map cost= && reports two '.verdict == "EXTEND" and
    (.reasons[0] | test("candidate has no compute cost. Import cost")) and .pilot.imported_candidate.replaced == 1' &&
    run 0 pilot import two "$trial" --arm candidate --map time_to_target_s= --map duration_s= --map step_latency_ms= &&
    reports two '.reasons[0] | test("candidate runs have no time")'
ok 'a missing measurement is named, and a replaced import is counted'

run 0 pilot import two "$trial" --arm candidate && run 0 pilot import two "$gpus" --arm baseline --map cost= &&
    reports two '(.baseline.price_per_hour * 100 | round) == 979 and any(.warnings[]; test("different bases"))'
ok 'the default price is that of plan, and a rent beside it gets a warning'

new gpu 'baseline.costs=[{category: compute, per_system_hour: 2.50 EUR}]' &&
    run 0 pilot import gpu "$gpus" --arm baseline --map cost= && reports gpu 'any(.warnings[]; test("one GPU"))' &&
    new idle baseline.utilisation=0.6 'baseline.costs=[{category: compute, per_system_hour: 10 EUR}]' &&
    run 0 baseline import idle "$gpus" && reports idle '.warnings | tostring | test("replaces its compute rate.*utilisation: 1")'
ok 'the price of one GPU, a replaced rate and idle cost on a rent get warnings'

# The job waits 30 minutes in the queue, and reaches the target 21 minutes after its start.
log() {
    sed 's/^\(..:..\) /2026-01-05 \1:00,000 INFO:   /' <<END
10:00 Effective batch size is 120.
10:01 Poll ingress status: Waiting for job running, current job status: Queueing, msg: job is queueing.
10:31 Preparing to execute using 2 CSX
10:40 | Train Device=CSX, Step=100, Loss=3.10000, Rate=20.00 samples/sec
10:50 | Train Device=CSX, Step=200, Loss=2.30000, Rate=20.00 samples/sec
10:50 Training completed successfully!
10:50 | Eval Device=CSX, GlobalStep=200, Batch=1, Loss=1.00000
10:51 Avg Eval Loss: 2.25
10:52   - eval/accuracy = 0.5
END
}
log >"$folder/a.log" && log | head -n 4 >"$folder/cut.log" && { log && log; } >"$folder/both.log"
new logs && run 0 -o json pilot import logs "$folder/a.log" "$folder/cut.log" --arm candidate &&
    holds '.item.imported_candidate.runs | .[1].failed and (.[0] | [.failed, .duration_s, .time_to_target_s, .quality,
        .steps, .batch, .systems, .step_latency_ms] == [false, 1320, 1260, 2.25, 200, 120, 2, 6000])' &&
    run 0 -o json pilot import logs "$folder/a.log" --arm candidate --map quality=loss &&
    holds '.item.imported_candidate.runs[0].quality == 2.3' &&
    run 65 pilot import logs "$folder/a.log" --arm candidate --map quality=bleu && err_has 'no bleu' &&
    run 65 pilot import logs "$folder/both.log" --arm candidate && err_has 'one file for each run'
ok 'a ModelZoo log is one run, without its time in the queue'
planned() { echo "2026-01-05 10:00:00,000 INFO:   for a total of $1 train steps." && log; }
planned 500 >"$folder/killed.log" && planned 250 >"$folder/whole.log" && new loops &&
    run 0 -o json pilot import loops "$folder/killed.log" "$folder/whole.log" --arm candidate &&
    holds '[.item.imported_candidate.runs[].failed] == [true, false]'
ok 'a log that ends between two training loops is a failed run'

run 0 pilot import logs "$gpus" --arm baseline && reports logs '.verdict == "INVALID" and (.reasons[0] | test("30000 steps"))'
ok 'imported arms must have the same workload'

# Both runs take 2 s for each of 400 steps, and reach the target at step 200.
printf '%s\n' 'Wall time,Step,Value' 1759900000.5,100,3 1759900200.5,200,2.25 1759900600.5,400,2.2 >"$folder/board.csv"
printf '%s\n' _step,_runtime,eval/loss,wall_time 100,300,3,1 200,500,2.25,2 400,900,2.2,3 >"$folder/wandb.csv"
new board && run 0 pilot import board "$folder/wandb.csv" --arm candidate && err_has 'add --map global_step=_step' &&
    err_has "ignored column 'wall_time'" &&
    run 0 pilot import board "$folder/wandb.csv" --arm candidate --map global_step=_step &&
    run 0 pilot import board "$folder/board.csv" --arm baseline --map quality=Value && err_has 'without the start-up' &&
    reports board '.candidate.mean.outside_steps_s == 100 and .baseline.mean.time_to_target_s == 400 and .runs[1].time_estimated'
ok 'a TensorBoard download gives an estimated time, and a mapped _step counts steps'
resumed_at() { printf '%s\n' 'Wall time,Step,Value' 1759900000,100,3 1759900200,300,2.6 "1759900300,$1,2.8" 1759900600,400,2.2 >"$folder/board.csv"; }
new resumed && resumed_at 100 && run 65 pilot import resumed "$folder/board.csv" --arm baseline --map quality=Value && err_has 'the step goes back' &&
    resumed_at 200 && run 0 pilot import resumed "$folder/board.csv" --arm baseline --map quality=Value && err_has 'read 4 rows as the history of one run' &&
    reports resumed '.baseline.mean.step_latency_ms == 2000'
ok 'the download of a resumed run is one run, but two runs from the first step are not'

free=$(for category in porting data_movement storage networking monitoring support supply_path; do
    printf '{category: %s, per_run: 1 EUR},' "$category"
done)
drills() { printf 'run,quality,drill,duration_s\nkilled,2.25,crash,4500\nmoved,%s,fallback,\n' "$1" >"$folder/drills.csv"; }
priced() { pilot=$1 && shift && new "$pilot" "candidate.costs=[$free]" "baseline.costs=[$free]" "$@" &&
    run 0 pilot import "$pilot" "$gpus" --arm baseline; }
with_drills() { drills "$2" && run 0 pilot import "$1" "$trial" "$folder/drills.csv" --arm candidate; }
priced met && run 0 pilot import met "$trial" --arm candidate &&
    reports met '.reasons | length == 2 and (.[0] | test("restarts=1")) and (.[1] | test("drill=fallback"))' &&
    with_drills met 2.25 && reports met '.verdict == "APPROVE" and .candidate.runs == 5 and .pilot.data_class == "internal"' &&
    with_drills met 3 && reports met '.verdict == "REJECT" and (.reasons[0] | test("fallback drill .moved"))' &&
    run 65 pilot import met "$folder/drills.csv" --arm candidate && err_has 'only drills' &&
    sed '1s/$/,restarts/; 2s/$/,1/' "$trial" >"$folder/resumed.csv" && run 0 pilot import met "$folder/resumed.csv" --arm candidate &&
    err_has 'replaced the 7 rows of the candidate from' && err_has drills.csv &&
    reports met '.checks[4].result == "PASS" and .runs[0].restarts == 1'
ok 'each condition of an external candidate can be met'

new ported planned_runs=10 'baseline.costs=[]' 'candidate.costs=[{category: porting, once: 20000 EUR}]' &&
    run 0 pilot import ported "$trial" --arm candidate && run 0 pilot import ported "$gpus" --arm baseline &&
    reports ported '(.candidate | .planned_known_cost - .planned_cost | round) >= 20000' &&
    run 0 pilot report ported && out_has 'planned runs cost' && out_has 'With the costs that are known for only one pool' &&
    run 0 pilot report met && ! out_has 'known for only one pool'
ok 'a cost that only one arm has gives a second figure'

priced open 'job={project: trials}' && with_drills open 2.25 &&
    reports open '.verdict == "CONDITIONAL" and (.reasons | length == 1 and (.[0] | test("unclassified")))' &&
    run 0 pilot report open && out_has 'Data class: none' && run 0 pilot report met && out_has 'Data class: internal'
ok 'a report states the data class, and a missing one is a condition'

example=$modelled
new mixed runs=2 candidate.pool=trial candidate.platform=cs3 && completes mixed && run 2 baseline import mixed "$gpus" &&
    run 0 pilot import mixed "$trial" --arm candidate && run 2 pilot import mixed "$trial" --arm candidate &&
    reports mixed '.pilot.jobs_planned == 2 and .baseline.reached == 2 and .candidate.reached == 5'
ok 'an external candidate is compared with runs in a pool, and is imported once after they start'
finish
