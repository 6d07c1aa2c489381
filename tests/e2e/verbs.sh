#!/bin/sh
# The verbs beside submit and show, on a controller with simulated systems.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

# alone_on_systems JOB: it runs, and no system is another's.
alone_on_systems() {
    runs "$1" && [ "$(wafer -o json system ls | jq -c '[.items[].job | select(. != null)]')" = "[$1]" ]
}

drained_and_up() {
    [ "$(wafer -o json system show s1 | jq -r '.item | "\(.state) \(.drained) \(.drain_reason)"')" = 'UP true NaN suspect' ]
}

begin verbs
ok 'the controller is ready'
job "$folder/long.yaml" 1000000
job "$folder/short.yaml" 3000

# ---- update ----

held=$(submit --hold "$folder/short.yaml")
version=$(field "$held" .version)
run 0 update "$held" --set priority=p1 --set labels.team=nlp --if-version "$version" &&
    same "$(field "$held" .priority) $(field "$held" .labels.team)" "199 nlp"
ok 'a waiting job gets another priority and a label'
run 75 update "$held" --set limit=1h --if-version "$version" && err_has "has version $((version + 1)), not $version"
ok 'who saw an older version is told the newer one'
run 65 update "$held" --set workload.steps=5 && err_has workload.steps
ok 'what a job computes does not change'
run 0 show --spec "$held" && out_has 'priority: p1'
ok 'the spec is the new one'
kill_daemon && begin verbs && same "$(field "$held" .priority)" 199
ok 'an update survives a kill of the controller'
run 0 release "$held" && run 0 wait "$held" && run 0 show --spec "$held" && out_has 'team: nlp'
ok 'history has the spec as it was at the end'

# ---- what clocks show somewhere ----

run 0 submit -q --begin '2035-01-15T08:00 Europe/Berlin' "$folder/short.yaml" && early=$(cat "$folder/out") &&
    run 0 show --spec "$early" && out_has '2035-01-15T07:00:00Z' && run 0 cancel --now "$early"
ok 'a job begins at a time that clocks show in a zone'
run 65 submit --deadline '2035-03-25T02:30 Europe/Berlin' "$folder/short.yaml" &&
    err_has 'deadline: in Europe/Berlin, 2035-03-25T02:30:00 does not exist' && err_has '2035-03-25T01:30:00Z or 2035-03-25T00:30:00Z' &&
    run 65 plan --begin '2035-10-28T02:30 Europe/Berlin' "$folder/short.yaml" && err_has twice &&
    run 65 submit --begin '2035-10-28T02:30 Europe/Berlinn' "$folder/short.yaml" && err_has 'unknown time zone Europe/Berlinn'
ok 'one that they never show, or twice, is refused with both readings'

# ---- queues and drained systems (B04) ----

run 0 queue stop wafer --reason upgrade && run 0 system drain s1 --reason 'NaN suspect' && run 0 queue stop wafer &&
    run 0 system drain s1 && out_has 'NaN suspect'
ok 'a queue is stopped, a system is drained; who does it again without a reason leaves the one that there is'
waits=$(submit "$folder/short.yaml") && is "$waits" .reason.code QueueStopped && run 0 explain "$waits" &&
    out_has 'queue wafer is stopped: upgrade'
ok 'a job of a stopped queue waits, and says so, with the reason that the operator gave'
run 0 system fault s1 crash --for 1s && within 10 drained_and_up
ok 'a system that fails and heals stays drained, with the reason'
kill_daemon && begin verbs && run 0 queue ls && out_has upgrade && drained_and_up &&
    is "$waits" .reason.code QueueStopped
ok 'both survive a kill of the controller'
run 0 queue start wafer && run 0 system undrain s1 && run 0 wait "$waits"
ok 'and end when somebody says so'
run 2 queue stop nowhere && run 2 system drain nowhere && run 2 ls --queue nowhere && err_has "unknown queue 'nowhere'" &&
    run 2 top --queue nowhere && err_has "unknown queue 'nowhere'" && run 0 top --queue wafer
ok 'what is not there is said'
run 0 submit --name vast --systems 99 "$folder/short.yaml" && err_has 'cannot start as submitted: needs 99' && run 0 cancel vast
ok 'who asks for more than there is hears so at once'

# ---- report ----

seconds() { wafer -o json report "$1" | jq "$2"; }
broken=$(submit "$folder/long.yaml") && within 20 has_reached "$broken" 400
run 0 report "$broken" && out_has 'in progress'
ok 'report of a job that runs has its attempt so far'
run 0 system fault "$(field "$broken" '.systems.allocated[0]')" crash --for 10s &&
    within 20 is "$broken" .attempt 2 && begun=$(field "$broken" .progress.step) &&
    within 20 has_reached "$broken" $((begun + 300))
run 0 cancel "$broken" && run 3 wait "$broken"
[ "$(seconds "$broken" '.items[0] | [.attempts[].time.execute_s] | length == 2 and all(. > 0)')" = true ] &&
    [ "$(seconds "$broken" '.items[0].attempts[0].steps_lost')" = "$(field "$broken" .steps_lost)" ]
ok 'both attempts are accounted for, with the steps that were lost'
[ "$(seconds "$broken" '.items[0].time | .total_s - (.held_s + .queue_s + .backoff_s + .launch_s + .compile_s + .load_s + .execute_s + .checkpoint_s + .cleanup_s + .unknown_s) | . >= 0 and . < 12')" = true ]
ok 'the causes add up to all of the time'
kill_daemon && begin verbs && [ "$(seconds "$broken" '.items[0].attempts | length')" = 2 ]
ok 'history keeps them'

# ---- whoami ----

run 0 -o json whoami && same "$(jq -c '[.item.uid, (.item.roles | index("operator") != null)]' "$folder/out")" "[$(id -u),true]"
ok 'whoami is who runs the controller: an operator'

# ---- explain ----

run 0 system drain s1 --reason 'NaN suspect'
for system in s2 s3 s4; do submit --limit 100-0 --set workload.steps=100000000 "$folder/long.yaml" >>"$folder/running"; done
waits=$(submit --systems 1..2 "$folder/long.yaml")
within 10 is "$waits" .reason.code Resources
run 0 explain "$waits" && out_has 'Resources: needs 2 systems' && out_has '1 drained (s1: NaN suspect' &&
    out_has 'wafer system undrain s1' && out_has 'position    1 of 1'
ok 'explain says why a job waits, and what would help'
run 0 explain "$waits" --system s1 && out_has 'obstacles   it is drained: NaN suspect' &&
    out_has 'the job needs 2 systems on one host, and dev has 0 free' &&
    run 0 explain "$waits" --system s2 && out_has "job $(head -n 1 "$folder/running") is using it until" &&
    run 0 explain "$waits" --system g1 && out_has 'the job is in pool wafer' &&
    run 0 explain "$(head -n 1 "$folder/running")" --system s2 && out_has 'the job is running on this system' &&
    run 0 explain "$held" --system s2 && out_has 'the job has ended' &&
    run 0 explain "$(submit --hold "$folder/long.yaml")" --system s2 && out_has 'the job is held'
ok 'explain --system says all that keeps a job from one'
run 2 explain "$waits" --system nowhere && run 64 explain "$waits" --system s1 --fix && err_has 'only one of'
ok 'and what makes no sense is refused'
run 0 explain "$waits" --fix && sh -c "$(sed -n "s|^wafer|'$top_builddir/wafer'|p" "$folder/out" | head -n 1)" >/dev/null &&
    run 0 update "$waits" --set systems.count=1 && within 10 runs "$waits"
ok 'and doing so helps'
run 0 explain "$broken" && out_has 'cause       CANCELLED' && out_has 'SYSTEM_FAILED' && out_has "wafer resume $broken"
ok 'explain of an ended job has its attempts'
# shellcheck disable=SC2046 # ids are words
run 0 cancel -y --now "$waits" $(cat "$folder/running") && within 10 all_free
ok 'all are cancelled'

# ---- diff ----

run 0 diff "$held" "$held" && run 1 diff "$held" "$broken" && out_has 'spec.workload.steps  3000 → 1000000'
ok 'diff: 0 for the same, 1 and what it is for others'

# ---- doctor, and a restore from a copy (ids are never given twice) ----

run 0 doctor "$dir" && ! grep -q '^fail' "$folder/out" && out_has 'is intact'
ok 'doctor finds nothing wrong'
survivor=$(submit "$folder/long.yaml") && within 20 has_reached "$survivor" 400
run 0 doctor "$dir" --backup "$folder/copy" && run 1 doctor "$dir" --backup "$folder/copy"
ok 'a copy is made of a controller that runs, and never over another'
lost=$(submit "$folder/long.yaml") && within 20 runs "$lost" && last=$(submit --hold "$folder/short.yaml")
ok 'work goes on, which the copy does not know'
kill_daemon
run 0 doctor "$dir" && out_has 'the controller is not running' && out_has 'waferd --dev DIR'
ok 'doctor works without a controller'
mkdir "$folder/gone" && mv "$dir/state.db" "$dir"/state.db-* "$dir/snapshots" "$folder/gone/" && cp "$folder/copy/state.db" "$dir/"
wafer -o json doctor "$dir" >"$folder/out" # with what retention has deleted since, this may fail
jq -e '[.items[] | select(.text | test("an unused backup"))] | length == 1' "$folder/out" >/dev/null
ok 'doctor knows a copy for one'
begin verbs && fresh=$(submit --hold "$folder/short.yaml") && [ "$fresh" -gt "$last" ]
ok "after the restore new ids are above all that were given"
run 77 show "$lost" && run 77 show "$last"
ok 'what the copy does not know is not there'
within 30 alone_on_systems "$survivor"
ok 'what it knows runs on, and nothing else does'
has_event "$survivor" 'STATE_RESTORED\|restored from a backup'
ok 'and its events say what happened'
kill_daemon && begin verbs && again=$(submit --hold "$folder/short.yaml") && [ "$again" -eq $((fresh + 1)) ]
ok 'a restart after that is like any other'
# It may be on its way back to a checkpoint that is still there: older ones went after the copy.
run 0 cancel --dry-run "$survivor" && out_has 'would be cancelled: it is ' && ! has_event "$survivor" CANCELLED
ok 'a cancel that is only tried changes nothing'
run 0 cancel -y --now "$survivor" && within 10 all_free
# All of them: the vault also has some that the restored state knows nothing of, or that are about to go.
find "$dir/vault/ckpt" -name manifest | while read -r manifest; do echo damage >"$manifest"; done 2>/dev/null
run 1 doctor "$dir" && grep -q '^fail vault' "$folder/out"
ok 'doctor finds a damaged manifest'
# B34: what was refused is in the journal when the answer comes, and no byte of it can be changed.
run 77 cancel 987654 -o json && event=$(jq -r .request_id "$folder/err") && kill_daemon && begin verbs &&
    wafer events -n 10000 | grep -q 'REFUSED.*cancel 987654' &&
    wafer events -n 10000 -o plain | grep "^$event	" | grep -q 'cancel 987654'
ok 'what was refused stays known over a kill -9 just after the answer'
kill "$daemon" && wait "$daemon" 2>/dev/null
daemon=
run 0 doctor "$dir" || ! grep -q '^fail journal' "$folder/out"
ok 'the chain of the journal is whole'
at=$(grep -abo 'cancel 987654' "$dir/state.db" | head -n 1 | cut -d: -f1)
printf 'hansel' | dd of="$dir/state.db" bs=1 seek="$at" conv=notrunc 2>/dev/null
run 1 doctor "$dir" && grep -q '^fail journal' "$folder/out"
ok 'and is not when one byte of what was refused is another'
run 78 doctor --config "$folder/nowhere.yaml" && err_has nowhere.yaml
ok 'a site file that is not there is said'

finish
