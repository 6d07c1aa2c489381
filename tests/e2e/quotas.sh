#!/bin/sh
# Quotas of users, projects and queues, by a policy file, a reload and a restart.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

speed=1000 # 90 hours are five minutes
mkdir "$folder/state" "$folder/vault" "$folder/policies"
cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
me=$(id -u)
rules() { # rules SERIAL RULE...
    printf 'apiVersion: wafer/v1\nkind: Scheduling\nserial: %s\n' "$1" >"$folder/policies/scheduling.yaml"
    shift
    [ $# -eq 0 ] || echo 'quotas:' >>"$folder/policies/scheduling.yaml"
    for rule; do echo "  - {$rule}" >>"$folder/policies/scheduling.yaml"; done
}
{
    site_places
    echo "policies_dir: $folder/policies"
    echo 'pools: [{name: wafer, platform: cs3}]'
} >"$folder/site.yaml"
out_like() { grep -q -e "$1" "$folder/out"; }
is_reloaded() { grep -q 'serial 1 -> 2' "$folder/waferd.log"; }
reason_is() { same "$(field "$1" .reason.code)" "$2"; }

rules 1 'every: user, uid: 3' 'queue: gpu, systems: 1' 'user: nobody-of-this-name' 'project: a' 'project: a, array: 2' \
    'every: queue, max_limit: 1h, default_limit: 2h' 'project: b, budget: {soft: "1.00 USD", window: 90m}'
"$top_builddir/waferd" --config "$folder/site.yaml" --check-config >"$folder/out" 2>&1
[ $? -eq 78 ] && out_has 'exactly one of every, user' && out_has "unknown queue 'gpu'" &&
    out_has 'nobody-of-this-name' && out_has 'duplicates the user, project or queue of quotas[3]' &&
    out_has 'the default time limit must not exceed the maximum' && out_has 'no pool is priced in USD' &&
    out_has 'whole number of days'
ok 'rules that make no sense are refused, each by its place'

sed 's/^pools: .*/pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8}, {name: cpu, platform: cpu}]/' \
    "$folder/site.yaml" >"$folder/mixed.yaml"
check_mixed() { "$top_builddir/waferd" --config "$folder/mixed.yaml" --check-config >"$folder/out" 2>&1; }
rules 1 'every: user, systems: 2' 'project: a, pools: [wafer, gpu], systems: 2' 'project: b, pools: [gpu], pending: 1' \
    'project: c, pending: 1' 'every: queue, systems: 2' && check_mixed &&
    out_like "quotas.0.*CPU pool cpu.*'pools: .wafer, gpu.'" && out_like 'quotas.2.*no effect' && ! out_like 'quotas.[134].*pool' &&
    rules 1 'every: user, pools: [gpus], systems: 2' 'queue: gpu, pools: [gpu], systems: 2' && ! check_mixed &&
    out_has "unknown pool 'gpus'" && out_has 'one queue cannot have pools'
ok 'a rule that adds CPUs to accelerators gets a warning, and its pools must exist'

rules 1 "every: user, systems: 3, pending: 2" 'project: nlp, systems: 1, max_limit: 100h, default_limit: 90h' \
    'queue: wafer, array: 4'
site_begin
site_systems --pool wafer=cs3:4
within 20 are_up 4
ok 'the controller starts, with four systems'

job "$folder/job.yaml" 30000000 && sed -i /^limit:/d "$folder/job.yaml"
first=$(submit --set project=nlp "$folder/job.yaml") && within 20 runs "$first" && same "$(field "$first" .limit_s)" 324000
ok 'a job without a limit has that of its project'
second=$(submit --set project=nlp "$folder/job.yaml") && reason_is "$second" QuotaProject &&
    run 0 explain "$second" && out_has '1 of 1 systems allowed for project nlp are in use; the job needs 1' &&
    out_like "blocked by *job $first" && out_has 'wafer quota show project:nlp' && field "$second" .reason.est_start | grep -q T
ok 'the next of the project waits, and is told why'
third=$(submit --systems 2 "$folder/job.yaml") && within 20 runs "$third"
ok 'and blocks nobody'
fourth=$(submit "$folder/job.yaml") && reason_is "$fourth" QuotaUser && run 0 explain "$fourth" &&
    out_has '3 of 3 systems allowed for its user are in use'
ok 'a user has so many systems, and no more'
run 75 submit "$folder/job.yaml" && err_has '2 pending jobs; the maximum is 2'
ok 'more than may wait is refused for now'
run 65 submit --set project=nlp --limit 110h "$folder/job.yaml" && err_has 'time limit for project nlp is 4-04:00:00' &&
    run 65 submit --array 0-9 "$folder/job.yaml" && run 65 update "$second" --set limit=200h
ok 'what may never be is refused for good'
run 0 quota show && out_like 'user .* 3 of 3 .* 2 of 2' && out_like 'project *nlp *1 of 1' && out_has '4-04:00:00' &&
    run 0 quota show nlp && run 0 quota show "$me" &&
    out_like 'user .* 3 of 3'
ok 'quota show tells what is used of what'
takes_its_names() {
    wafer quota show -o name >"$folder/names" && [ -s "$folder/names" ] || return
    while read -r party; do same "$(wafer quota show "$party" -o name)" "$party" || return; done <"$folder/names"
}
run 0 quota show wafer && out_like 'queue *wafer' && run 0 quota show queue:wafer && out_like 'queue *wafer' &&
    run 2 quota show project:wafer && err_has "'wafer' is not a project that has jobs or its own limits" &&
    run 2 quota show nlpp && err_has "'nlpp' is not a user, a queue or" && run 2 quota show queue:gpu &&
    run 2 quota show user:nobody-of-this-name && run 64 quota show users:root && takes_its_names
ok 'who is named as it names them is shown, and a name that nobody has is told'
run 0 whoami && out_has '3 systems' && run 0 queue show wafer && out_has 'at most 4 tasks'
ok 'and so do whoami and queue show'

kill -9 "$daemon" && wait "$daemon" 2>/dev/null
site_begin
reason_is "$fourth" QuotaUser && reason_is "$second" QuotaUser && run 0 quota show && out_like '3 of 3 .* 2 of 2'
ok 'a restart counts the same'
rules 2 "every: user, systems: 1" 'project: nlp, systems: 1' && kill -HUP "$daemon" &&
    within 10 is_reloaded && runs "$third" && runs "$first"
ok 'lower limits disturb nobody who runs'
rules 3 "every: user, systems: 4" 'project: nlp, systems: 1' && kill -HUP "$daemon" && within 20 runs "$fourth"
ok 'higher ones let the next one start'
run 0 cancel --yes --now "$first" && within 20 runs "$second"
ok 'when the job of its project ends, the other starts'
run 0 cancel --yes --now "$second" "$third" "$fourth"
ok 'all is cancelled'

# ---- budgets ----

tells() { wafer events | grep QUOTA_CHANGED | grep -q -e "$1"; }
budget() { # budget SERIAL HARD
    rules "$1" "project: vision, budget: {soft: \"10.00 EUR\", hard: \"$2 EUR\", window: 400d}" \
        'every: user, system_hours: {max: 100000, window: 30d}'
    kill -HUP "$daemon"
}
budget 4 1000.00 && within 20 all_free
first=$(submit --set project=vision --systems 4 "$folder/job.yaml") && within 20 tells 'warning threshold of 10.00'
ok 'a soft budget is told of'
second=$((first + 1))
run 0 submit --set project=vision "$folder/job.yaml" && err_has 'of 1000.00 EUR spent in 400 days' &&
    reason_is "$second" Resources
ok 'also to whom hands in a job, which may start nevertheless'
budget 5 20.00 && within 20 is "$second" .reason.code BudgetSpent && within 20 is "$first" .reason.code BudgetSpent &&
    within 20 tells 'of 20.00 EUR spent'
ok 'a hard budget blocks pending jobs and stops running ones'
kill -9 "$daemon" && wait "$daemon" 2>/dev/null
site_begin
run 0 cancel --yes --now "$first" && within 20 all_free && run 0 explain "$second" && out_has 'BudgetSpent' &&
    same "$(wafer events | grep -c 'QUOTA_CHANGED.*of 20.00 EUR spent')" 1
ok 'over a restart as well, and that is told once'
run 2 plan --set project=vision --limit 2h "$folder/job.yaml" && out_like 'would wait: BudgetSpent' &&
    out_like 'quota  *user .*: .* -> .* of 100000 system-hours in 30d' && out_like 'project vision: .* of 20.00 EUR in 400d' &&
    run 2 plan --set project=vision "$folder/job.yaml" -o json &&
    same "$(jq -r '[.item.quotas[] | .name] | join(" ")' "$folder/out")" "$(id -un) vision"
ok 'plan tells what would come of it, and what is used'
run 0 quota show vision && out_like 'vision .* of 20.00 EUR in 400d' && run 0 -o json quota show
ok 'quota show says how much'
budget 6 100000.00 && within 20 runs "$second" && run 0 cancel --yes --now "$second"
ok 'with a higher budget it starts'

# ---- B36: a reload that fails changes nothing, and what is counted is what there is ----

used() { wafer -o json quota show "$me" | jq '.items[0].systems_used'; }
rules 7 'every: user, systems: 4' && kill -HUP "$daemon" && within 20 all_free
running=$(for _ in 1 2 3; do submit "$folder/job.yaml"; done)
# shellcheck disable=SC2086 # three of them
set -- $running
within 20 runs "$3" && same "$(used)" 3
ok 'three of four are used'
rules 8 'every: user, systems: many' && kill -HUP "$daemon" && within 10 grep -q 'scheduling.yaml:.*systems' "$folder/waferd.log" &&
    "$top_builddir/waferd" --config "$folder/site.yaml" --check-config >"$folder/out" 2>&1
[ $? -eq 78 ] && same "$(used)" 3 && run 0 quota show "$me" && out_like '3 of 4'
ok 'a broken file is 78, and the old limits and counts hold'
run 0 cancel --yes --now "$@" && within 20 all_free && same "$(used)" 0
ok 'when the jobs have ended, nothing is used'
running=$(for _ in 1 2 3 4; do submit "$folder/job.yaml"; done)
within 20 runs "${running##*[!0-9]}" && same "$(used)" 4
ok 'and four new ones fit'

# ---- by hand ----

most() { wafer -o json quota show "$me" | jq -c '.items[0] | [.systems_max, .by_hand]'; }
most_is() { [ "$(most)" = "$1" ]; }
run 0 quota set "user:$me" --set systems=3 --set pending=7 --reason 'a course' && out_has 'overridden' && most_is '[3,true]' &&
    same "$(used)" 4 && run 0 events && out_has "user $me: overridden manually, systems 3, pending 7: a course"
ok 'a quota that an operator changes holds at once, takes nothing away, and is on record'
rules 7 'every: user, systems: 4' && kill_daemon && site_begin && most_is '[3,true]'
ok 'also after a kill, with the same file'
run 0 policy diff "$folder/policies" && ! err_has override && rules 9 'every: user, systems: 4' && run 0 policy diff "$folder/policies" &&
    err_has "ends the quota override of user $me, systems 3"
ok 'a comparison names the overrides that a new file would end'
kill -HUP "$daemon" && within 10 most_is '[4,false]' && wafer events | grep -q 'override cleared' &&
    within 10 grep -q "ended the quota override of user $me" "$folder/waferd.log"
ok 'until the file has another serial'
id=$(submit --hold "$folder/job.yaml") && urgent=$(submit --hold --priority p1 "$folder/job.yaml") && run 0 cancel -y "$id" "$urgent" &&
    run 0 queue set wafer --set max_priority=p3 && run 0 quota show queue:wafer && out_has 'maximum priority is p3' &&
    run 65 resume "$urgent" && err_has 'maximum priority for queue wafer is p3' && run 0 -o json resume "$id" && err_has 'resumes as p3'
ok 'a maximum priority applies to resumed jobs'
run 0 queue set wafer --set max_limit=2h && run 65 submit --limit 3h "$folder/job.yaml" && err_has 'time limit for queue wafer is 2h' &&
    run 0 queue set wafer --reset && run 0 submit -q --limit 3h "$folder/job.yaml"
ok 'a queue has limits by hand too, and loses them again'
lists() { wafer quota show -o name | grep -q "^$1\$"; }
run 0 quota set project:rare --set systems=1 && lists project:rare && run 0 quota show project:rare &&
    run 0 quota set project:rare --reset && ! lists project:rare && run 2 quota show project:rare
ok 'who has limits by hand is listed before his first job'
run 64 quota set "$me" --set systems=1 && run 64 quota set "user:$me" && run 65 quota set "user:$me" --set sytems=1 && err_has systems &&
    run 65 quota set queue:gpu --set systems=1 && run 65 quota set project: --set systems=1 &&
    run 64 quota set queue:wafer --set queue=gpu && run 65 quota set "user:$me" --set 'budget={hard: "1.00 EUR", window: 30d}' && most_is '[4,false]'
ok 'what makes no sense is refused, and changes nothing'

# Each reload changes one value of the rule.
limits() { wafer -o json quota show project:each | jq -c '.items[0]'; }
serial=10 values='systems: 1, pending: 1, array: 1, max_limit: 8h, default_limit: 1h, max_priority: p1, storage: 1G, system_hours: {max: 1, window: 1d},
    budget: {soft: "1.00 EUR", hard: "8.00 EUR", window: 3d}, submitted: 5, min_systems: 0, max_systems: 5, min_limit: 5m, max_grace: 7m'
reloads() { # OLD/NEW...
    for change; do
        before=$(limits 2>/dev/null) values=$(echo "$values" | sed "s/$change/")
        rules $((serial += 1)) "project: each, $values" && run 0 policy reload && [ "$(limits)" != "$before" ] || return
    done
}
reloads x/x 'systems: 1/systems: 2' 'pending: 1/pending: 2' 'array: 1/array: 2' 8h/9h 1h/2h p1/p2 1G/2G 'max: 1/max: 2' 1d/2d 1.00/2.00 8.00/9.00 3d/4d \
    'submitted: 5/submitted: 6' 'systems: 0/systems: 1' 'systems: 5/systems: 6' 5m/6m 7m/8m
ok 'a reload applies each key of a quota'

sets_quietly() { run 0 quota set "$@" && [ ! -s "$folder/err" ]; }
sets_quietly project:vison --set systems=3 --set max_limit=1h --set pending=4 &&
    run 0 quota set project:vison --set pending=5 &&
    err_has 'drops these keys: systems, max_limit;' &&
    sets_quietly project:vison --set pending=6 --set systems=1 &&
    sets_quietly project:vison --reset
ok 'an override names the keys of the previous one that it drops'
sed -i 's/^serial: .*/serial: 99/; /^bindings:/a\  - {role: engineer, uids: [5001], projects: [vision]}' "$folder/policies/roles.yaml"
run 0 policy reload &&
    run 0 quota set project:vison --set systems=3 &&
    err_has "unknown project 'vison'" &&
    sets_quietly project:vision --set systems=3 &&
    sets_quietly project:each --set systems=3
ok 'an unknown project gives a warning once roles.yaml names projects'
finish
