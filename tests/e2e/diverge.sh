#!/bin/sh
# Trainings that go wrong: they go back by themselves, and end as one does that never saw what spoilt them.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

# On a busy machine, catch_new can stop the agent for longer than the default lease.
{ site_places && printf 'lease: 10m\npools: [{name: wafer, platform: cs3}]\n'; } >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:4:s && dir=$folder && echo $! >"$dir/wafersim.pid" && within 10 are_up 4
ok 'the controller is ready'
job "$folder/plain.yaml" 5000

# Off since step 2001, given up after 50 steps: batches from 1901 on are left out.
spiked=$(submit --set 'workload.input={bad: [{batch: 2000, effect: spike}]}' "$folder/plain.yaml") && run 0 wait "$spiked" &&
    is "$spiked" '.rollbacks[0].cause' DIVERGED && is "$spiked" '.rollbacks[0].onset_step' 2001 &&
    is "$spiked" '.rollbacks[0].first_batch' 1901 && is "$spiked" '.rollbacks[0].last_batch' 2050
ok 'a loss that does not come back: the job does, and finishes'
told=$(submit --set 'workload.input={skip: [{first: 1901, count: 150}]}' "$folder/plain.yaml") && run 0 wait "$told" &&
    same "$(digest "$spiked")" "$(digest "$told")"
ok 'with the digest of a run that was told to leave out the same batches'
run 0 show "$spiked" && out_has 'lineage     0 --> 2,051, DIVERGED at step 2,001' &&
    out_has 'skipped batches 1,901 to 2,050' && [ "$(field "$spiked" '.rollbacks[0].to_step')" -le 1901 ]
ok 'show draws its lineage'

healed=$(submit --set 'workload.input={bad: [{batch: 2000, effect: spike, steps: 30}]}' "$folder/plain.yaml") &&
    run 0 wait "$healed" && is "$healed" .attempt 1 && plain=$(submit "$folder/plain.yaml") && run 0 wait "$plain" &&
    same "$(digest "$healed")" "$(digest "$plain")"
ok 'a spike that heals by itself is left alone'

# B22, https://github.com/Lightning-AI/pytorch-lightning/issues/1008: a second one at the same step is the end.
nan=$(submit --set 'workload.input={bad: [{batch: 2000, effect: nan}]}' "$folder/plain.yaml") && run 1 wait "$nan" &&
    is "$nan" .cause NAN_LOSS && is "$nan" .attempt 2 && run 0 show "$nan" && out_has 'check the data and the code' &&
    run 0 ckpt ls "$nan" && ! out_has 2001
ok 'no loss twice at one step: the data, and the job has failed; nothing of it was saved'

# The same: what has no number is never the best, whether or not the job goes on from there.
job "$folder/last.yaml" 1500 1 300 '{last: 1, best: {n: 1, metric: eval_loss, mode: max}}'
saved() { wafer -o json ckpt ls "$1" | jq -c '[.items[] | select(.state == "VERIFIED") | [.step, .metric != null]]'; }
saved_are() { [ "$(saved "$1")" = "$2" ]; }
kept=$(submit --set 'workload.input={bad: [{batch: 1499, effect: nan}]}' --set 'divergence={nan: ignore}' \
    --set 'quality={metric: eval_loss, every: {steps: 300}}' "$folder/last.yaml") && run 0 wait "$kept" &&
    within 10 saved_are "$kept" '[[300,true],[1200,true],[1500,false]]'
ok 'a checkpoint without a number does not take the place of the best'

# By hand, to a system: the steps are run again elsewhere, and nothing is wrong with them.
struck() { # struck KIND JOB: at one of its systems
    wafer system fault "$(field "$2" '.systems.allocated[-1]')" "$1" >/dev/null
}
job "$folder/long.yaml" 40000
sick=$(catch_new is_under_way 700 "$folder/long.yaml") && struck nan "$sick" && go_on && run 0 wait --timeout "$patience" "$sick" &&
    is "$sick" '.rollbacks[0].cause' NAN_LOSS && has_event "$sick" 'JOB_CLEARED.*NaN loss at step' && whole=$(submit "$folder/long.yaml") &&
    run 0 wait "$whole" && same "$(digest "$sick")" "$(digest "$whole")"
ok 'no loss once: it was the system'
odd=$(catch_new is_under_way 700 --set systems.count=3 "$folder/long.yaml") && struck outlier "$odd" && go_on &&
    run 0 wait --timeout "$patience" "$odd" && is "$odd" '.rollbacks[0].cause' GRADIENT_OUTLIER && same "$(digest "$odd")" "$(digest "$whole")"
ok 'a system whose gradients are not like those of the others: nothing of it stays'
lone=$(catch_new is_under_way 700 "$folder/long.yaml") && struck outlier=5 "$lone" && go_on &&
    run 0 wait --timeout "$patience" "$lone" && is "$lone" '.rollbacks[0].cause' DIVERGED &&
    same "$(wafer -o json report "$lone" | jq -c '.items[0].attempts | [length, .[0].systems == .[1].systems]')" '[2,false]'
ok 'nor with one system, which has only its own steps to be compared with: the job ends on another'
finish
