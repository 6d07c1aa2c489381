#!/bin/sh
# Pilots of a real program, from the file in docs/evaluate/pilot.md, and the site's cost rates.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
example=$PWD/pilot.yaml
sed -n '/^```yaml$/,/^```$/{/^```/!p}' "$top_srcdir/docs/evaluate/pilot.md" >"$example"

program train <<'END'
first=1
[ -z "$GROWS" ] || echo row >>"$GROWS/rows"
[ -z "$WAFER_RESUME_FROM" ] || [ -n "$FORGETS" ] || first=31
echo "seed $2 on ${DEVICE:-wafer}"
for step in $(seq "$first" 40); do
    echo "wafer: step=$step total=40 eval_loss=2.$((80 - step))$2 top5_accuracy=1 accuracy=0.$((50 + step))$2"
    if [ "$step" = 30 ] && [ -z "$WAFER_RESUME_FROM" ]; then
        echo state >"$4/state" && wafer ckpt announce "$4/state" --step 30
        case $WAFER_JOB_NAME in *-drill-*) await never ;; esac
    fi
    [ -z "$FORGETS" ] || [ -z "$WAFER_RESUME_FROM" ] || [ "$step" != 5 ] || await go
done
END

umask 022
mkdir "$folder/policies" && install -m 644 "$top_srcdir/policies/roles.yaml" "$top_srcdir/policies/costs.yaml" "$folder/policies"
echo "  - {role: admin, uids: [$(id -u)]}" >>"$folder/policies/roles.yaml"
{ site_places && echo "policies_dir: $folder/policies
pools: [{name: wafer, platform: cs3, hardware: true}, {name: gpu, platform: h100x8, hardware: true}]"; } >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:4:s --pool gpu=h100x8:2:g --spool "$folder/spool" && within 20 are_up 6
limits='thresholds={time_ratio: 1000, cost_ratio: 1000, error_rate: 0.5}'

new real runs=5 "$limits" planned_runs=100 'job.fallback={program: {env: {DEVICE: cuda}}}' && completes real &&
    logged 3 'seed 2 on wafer' && logged 4 'seed 2 on cuda' && logged 12 'seed 1 on cuda'
ok 'each run gets its seed and the program of its pool'

is 11 .result.target_met true
ok "a run has the pilot's target, which registering its model requires"

reports real '.verdict == "CONDITIONAL" and (.simulated | not) and .costs[1].candidate == null and
    .candidate.mean.compile_s == null and .bounds_caveat == null and
    .runs[0].steps_to_target == 31 and .runs[0].values.quality + 0 == 2.401 and .runs[10].resumed_step == 30'
ok 'unknown costs make the verdict conditional'

costs=$folder/policies/costs.yaml
sed -n 's/^serial: 1/serial: 2/; /^[a-z]/p; /^# pools/,/supply_path/s/^# //p' "$top_srcdir/policies/costs.yaml" >"$costs"
sed -n '/pool: wafer/,$ {s/^# //; s/pool: wafer/pool: gpu/; p}' "$top_srcdir/policies/costs.yaml" >>"$costs"
run 0 policy reload && reports real '.verdict == "APPROVE" and .costs[1].candidate == 200 and .break_even[2].cost == null'
ok "with the template's rates it is approved"

run 0 pilot close real && sed -i 's/serial: 2/serial: 3/; s/20000/90000/' "$costs" && run 0 policy reload &&
    reports real '.costs[1].candidate == 200'
ok 'closing freezes the rates'

sed -i 's/serial: 3/serial: 4/; s/, note: included in the lease//' "$costs" && run 78 policy check "$folder/policies"
ok 'a rate of zero needs a note'

run 0 data delete -y 2 && within 20 reports real '.verdict == "EXTEND" and .runs[1].outcome == "UNMEASURED"' &&
    reports real '.reasons[-1] | test("The metrics of 1 of .* jobs have been deleted")'
ok "deleting a run's metrics does not drop it"

mkdir corpus && run 0 data register corpus --class internal --path "$PWD/corpus" &&
    new growing runs=1 'job.data={inputs: [{id: corpus}]}' "job.program.env.GROWS=$PWD/corpus" && run 0 pilot run -d growing &&
    within 60 reports growing 'any(.warnings[]; test("^Dataset corpus differs between attempt"))' && run 0 pilot close -y growing
ok 'the report names a dataset that has changed between runs'

new forgets runs=1 job.program.env.FORGETS=1 && run 0 pilot run -d forgets &&
    within 30 has_event "$(job_of forgets 2)" JOB_WARNING && touch go && completes forgets &&
    reports forgets '.verdict == "REJECT" and .checks[4].result == "FAIL"'
ok 'a program that ignores its checkpoint fails the drill'

program sparse <<'END'
[ -z "$WAFER_RESUME_FROM" ] || echo 'loaded other.pt'
echo "wafer: step=30 total=40 eval_loss=2.5" && echo state >"$D/state" && wafer ckpt announce "$D/state" --step 30
case $WAFER_ATTEMPT/$WAFER_JOB_NAME in 1/*-drill-*) await never ;; esac
echo "wafer: step=40 total=40 eval_loss=2.4"
END
new sparse runs=1 'job.program.command=[./sparse]' && completes sparse && reports sparse '.checks[4].text | test("without loading")'
ok 'so does one that reports only when it saves'
echo '{apiVersion: wafer/v1, kind: Framework, name: own, output_options: [-o], loaded: "^loaded (.*)"}' >own.yaml &&
    new other runs=1 'job.program.command=[./sparse, -o, "${WAFER_CKPT_DIR}"]' job.program.framework=own.yaml && completes other &&
    reports other '.checks[4].text | test("did not continue")'
ok 'so does one whose framework names another save'
program cache <<'END'
echo "wafer: step=1 total=40 eval_loss=2.5" && echo 1 >"$D/cache_7.bin"
until wafer ckpt ls "$WAFER_JOB_ID" | grep -qi verified; do sleep 0.1; done
echo "wafer: step=40 total=40 eval_loss=2.4"
END
new guess runs=1 'job.program.command=[./cache]' && completes guess && reports guess '.checks[4].text | test("before it could be killed")'
ok 'one guessed save proves no recovery'

run 65 pilot new "$example" --set quality.metric=accuracy && err_has quality.direction &&
    new exact runs=2 "$limits" 'quality={metric: accuracy, direction: above, target: 0.85, margin: 0.05}' && completes exact &&
    reports exact '.runs[0].steps_to_target == 35 and .runs[0].values.quality + 0 == 0.901 and .checks[2].result == "PASS"' &&
    is "$(job_of exact 0)" .result.target_met true
ok 'quality can be an accuracy that must rise'

mkdir files && { echo 'job_file: job.yaml' && sed '/^job:/,/data:/d' "$example"; } >files/pilot.yaml && example=files/pilot.yaml
echo '{apiVersion: wafer/v1, kind: Job, name: j, program: {command: ["false"]}, data: {class: public}}' >files/job.yaml
new broken runs=2 && completes broken && reports broken '.verdict == "INVALID" and all(.runs[]; .outcome == "FAILED")'
ok 'job_file is read, and failed runs are reported'
finish
