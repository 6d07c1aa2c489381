#!/bin/sh
# Pilots of modelled workloads: membership, restarts, limits, imported baselines and the page.
# shellcheck disable=SC1091,SC2154,SC2034
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
# At this speed, a delay of one real second adds half an hour to a run. No check may depend on that time or its cost.
speed=2000
sed 's/^budget:.*/budget: 1000000 EUR/' "$example" >"$folder/pilot.yaml" && example=$folder/pilot.yaml
{ site_places && echo 'snapshot_every: 1000
pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8}]'; } >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:16:s --pool gpu=h100x8:8:g && within 20 are_up 24
queues() { run 0 queue "$1" wafer && run 0 queue "$1" gpu; }

new first thresholds.time_ratio=100 thresholds.cost_ratio=1000 thresholds.recovery=10d job.workload.steps=60000 \
    'question="<script>alert(1)</script>"' && reports first '.verdict == "EXTEND" and .candidate.total_cost == null' &&
    run 0 pilot report first --format html && run 65 pilot new "$example" --set name=first --set runs=9 &&
    status_is first '.spec.runs == 5'
ok 'a new pilot has no results and cannot be redefined'

for bad in runs=0 runs=201 baseline.pool=wafer baseline.pool=tpu end=2020-01-01T00:00:00Z job.array=1-2 \
    thresholds.error_rate=5 candidate.utilisation=0 'candidate.costs=[{category: storage, per_run: 0 EUR}]'; do
    run 65 pilot new "$example" --set "$bad" && err_has "${bad%%=*}"
    ok "$bad is rejected"
done

new dated end=2099-03-31 kind=pilot && status_is dated '.spec.end == "2099-03-31T23:59:59Z"' &&
    run 0 pilot report dated -o html && out_has '<html' && run 0 usage -o csv && out_has system_hours,
ok 'the end may be a date, and -o accepts html and csv'

queues stop && run 0 quota set queue:wafer --set pending=2 && ! wafer pilot run first 2>"$folder/err" &&
    status_is first '.runs | length == 4' && run 0 quota set queue:wafer --reset && kill_daemon && site_begin &&
    { wafer -q pilot run -d first & run 0 pilot run -d first && wait $!; } && run 0 -o json ls --all && holds '.total == 12'
ok 'an interrupted run continues without duplicates, also after a crash and from two clients'

job "$folder/other.yaml" 300
submit "$folder/other.yaml" --set labels.pilot=first --set run_class=pilot >/dev/null && run 0 update 1 --set labels.pilot=none &&
    within 20 are_up 24 && queues start && completes first && reports first '[.runs[].job] == [range(1; 13)]'
ok 'labels neither add nor remove runs'

holds '.verdict == "CONDITIONAL" and .simulated and [.checks[].result] - ["PASS"] == ["NOT_TESTED"] and (.costs | length == 9) and
    all(.break_even[]; .cost > 0) and .candidate.mean.peak_memory_gb == null' && is 11 .pool wafer && is 12 .pool gpu
ok 'the example passes its checks and drills, and is conditional because it is simulated'

holds '(.warnings | length == 1) and (.warnings[0] | test("faster and cheaper")) and (.pilot.setting.baseline_sizes | length > 0) and
    (.candidate | .energy_kwh > 0 and (.planned_cost / .compared_cost | round) == 2000 and (.price_per_hour | round) == 62)'
ok 'the report has the total, the hourly price and a baseline that is better'

holds '(.bounds_caveat | test("factor of 3.4")) and all(.candidate, .baseline; .mean | .compile_s > 0 and .checkpoint_s > 0)'
ok "the report has the model's uncertainty, and the compile and checkpoint times"

holds '.checks[2].text | test("no evidence")' && run 0 pilot report first && out_has 'modelled eval_loss' &&
    out_has 'checkpoint time' && out_has 'factor of'
ok 'the report says that a modelled loss does not test quality'

run 0 pilot report first && head -n 2 "$folder/out" | grep -q SIMULATED && run 0 pilot report first --format html &&
    same "$(grep -c '^<svg' "$folder/out")" 6 && out_has 'since the first evaluation' &&
    out_has '&lt;script' && ! grep -qE '<script|src=|href=|\bnan\b' "$folder/out"
ok 'the page has its plots, loads nothing and escapes user text'

stable() { wafer -o json pilot report first | jq -c 'del(.generated_at)'; }
has_snapshot() { ls "$folder"/state/snapshots/*.snap >/dev/null; }
before=$(stable) && run 0 cancel -y "$(submit "$folder/other.yaml" --hold --array 1-1000)" && within 20 has_snapshot &&
    stop_all && site_begin && same "$(stable)" "$before" && within 20 are_up 24
ok 'a restart from a snapshot does not change the report'

queues stop && new cut runs=2 thresholds.recovery=10d && run 0 pilot run -d cut && victim=$(job_of cut 0) && run 0 cancel -y "$victim" &&
    run 0 resume "$victim" && new moved runs=1 && run 0 pilot run -d moved && run 0 resume "$(job_of moved 0)" --pool gpu &&
    queues start && completes cut &&
    reports cut '.verdict == "EXTEND" and .runs[0].outcome == "CANCELLED" and .candidate.runs == 2 and .pilot.related == ["moved"]'
ok 'a cancelled run counts and is not replaced'

completes moved && reports moved '.verdict == "INVALID" and (.reasons[0] | test("pool gpu"))'
ok 'moving a run makes the workloads unequal'

new open 'job.data={inputs: [{id: notes}]}' && err_has INVALID && reports open '.verdict == "INVALID"' &&
    run 0 data register notes --class internal && queues stop && run 0 pilot run -d open && reports open '.verdict == "EXTEND"'
ok 'data must be classified before the first run'

run 2 pilot close open && run 0 pilot close -y open && status_is open '.state == "CLOSED" and .jobs_ended == 12' &&
    new unused && run 0 pilot close unused && run 2 pilot run unused && queues start
ok 'closing cancels jobs only when confirmed, and ends submissions'

new poor runs=1 job.workload.steps=1e9 job.checkpoint.every.steps=1e8 'budget=200 EUR' && queues stop &&
    run 0 pilot run -d poor && queues start && completes poor 3 && status_is poor '.state == "BUDGET_SPENT"'
ok 'the budget stops running jobs'

# On a busy machine, the first date can pass before all jobs are submitted.
expires() { new "late$1" "end=now+$1hours" && completes "late$1" 3 && status_is "late$1" '.state == "EXPIRED"'; }
queues stop && { expires 3 || expires 40; } && queues start
ok 'the end date cancels waiting jobs'

# The two files are examples/baseline.csv with number formats, as LibreOffice 7.4 saved it in two locales.
clean_csv=$top_srcdir/examples/baseline.csv
imported() { wafer -o json baseline import sheet "$@" | jq -c .item.imported.runs; }
iconv -t UTF-16 "$clean_csv" >"$folder/utf-16.csv"
new sheet
for file in "$top_srcdir"/tests/pilot/libreoffice-*.csv "$folder/utf-16.csv"; do
    same "$(imported "$file" --dry-run)" "$(imported "$clean_csv" --dry-run)" && status_is sheet '.imported == null'
    ok "${file##*/} reads like the clean file"
done

run 65 baseline import sheet "$top_builddir/wafer" && run 65 baseline import sheet /dev/zero &&
    run 66 baseline import sheet "$folder/none" && run 0 baseline import sheet "$clean_csv" --map steps=cost && err_has INVALID
ok 'bad files are rejected, and an unequal baseline gets a warning'

run 0 baseline import sheet "$clean_csv" && completes sheet && run 2 baseline import sheet "$clean_csv" &&
    reports sheet '.pilot.jobs_planned == 7 and .baseline.runs == 5 and .baseline.reached == 4 and .checks[1].upper > 0'
ok 'an imported baseline replaces the GPU arm and is fixed by the first run'

new dear runs=1 'candidate.costs=[{category: compute, per_run: 900000 EUR}]' && completes dear && run 0 pilot report dear &&
    out_has never && ! grep -q 'cheaper above' "$folder/out"
ok 'a pool that never breaks even is not called cheaper'
finish
