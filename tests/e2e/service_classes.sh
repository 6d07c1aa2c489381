#!/bin/sh
# The classes of service in examples/scheduling, in a controller and in a replay.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

speed=1
mkdir "$folder/state" "$folder/vault" "$folder/policies"
cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
policy=$folder/policies/scheduling.yaml serial=1
{
    site_places
    echo "policies_dir: $folder/policies"
    echo 'pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8}]'
} >"$folder/site.yaml"
rules() {
    serial=$((serial + 1))
    printf 'apiVersion: wafer/v1\nkind: Scheduling\nserial: %s\nquotas:\n' "$serial" >"$policy"
    printf '  - {%s}\n' "$@" >>"$policy"
}
example() {
    serial=$((serial + 1))
    sed "s/^serial: .*/serial: $serial/" "$top_srcdir/examples/scheduling/$1.yaml" >"$policy"
}
is_valid() { "$top_builddir/waferd" --config "$folder/site.yaml" --check-config >"$folder/out" 2>&1; }
refuses() { # MESSAGE RULE...
    message=$1 && shift && rules "$@" && ! is_valid && out_has "$message"
}
out_like() { grep -q -e "$1" "$folder/out"; }
reason_is() { same "$(field "$1" .reason.code)" "$2"; }
has_systems() { field "$1" .state | grep -q 'STARTING\|RUNNING'; }
is_idle() { [ "$(wafer quota show -o json | jq '[.items[] | .running + .pending] | add')" = 0 ]; }
end_jobs() { wafer -q cancel --now --yes "$@" && within 60 is_idle; }

p1='only: {priorities: [p1]}'
refuses 'requires pools, priorities, projects or qos' 'every: user, only: {pools: []}' &&
    refuses "unknown pool 'gpus' in only.pools" 'every: user, only: {pools: [gpus]}' &&
    refuses 'not a priority' 'every: user, only: {priorities: [debug]}' &&
    refuses 'either pools or only.pools' 'every: user, only: {pools: [gpu]}, pools: [gpu], systems: 1' &&
    refuses 'selects no job' 'queue: wafer, only: {pools: [gpu]}' &&
    refuses 'storage is not counted by pool' "every: user, $p1, storage: 1G" &&
    refuses 'without only.priorities' "every: user, $p1, max_priority: p2" &&
    refuses 'cannot be a default' 'project: a, default_priority: p0' &&
    refuses 'not be higher than the maximum' 'project: a, default_priority: p1, max_priority: p2' &&
    refuses 'minimum number of systems must not exceed' 'project: a, min_systems: 2, max_systems: 1' &&
    refuses 'minimum time limit must not exceed' 'project: a, min_limit: 2h, max_limit: 1h' &&
    refuses 'requires window, since or both' 'project: a, system_hours: {max: 1}' &&
    refuses 'since must be a date' 'project: a, system_hours: {max: 1, since: 2026-02-30}' &&
    refuses "quotas[0], with the same 'only'" 'project: a, only: {pools: [gpu, wafer]}' 'project: a, only: {pools: [wafer, gpu]}'
ok 'an invalid rule is refused with its cause'

example debug
site_begin
site_systems --pool wafer=cs3:4 --pool gpu=h100x8:1
file=$folder/job.yaml
job "$file" 30000000 && sed -i /^limit:/d "$file" && within 20 are_up 5 &&
    first=$(submit --priority p1 "$file") && has_systems "$first" && same "$(field "$first" .limit_s)" 600 &&
    plain=$(submit "$file") && has_systems "$plain" && same "$(field "$plain" .limit_s)" 14400 &&
    run 65 submit --priority p1 --limit 1h "$file" && err_has 'its user at p1' && err_has 'quotas[1]' &&
    run 65 submit --priority p1 --systems 3 "$file"
ok 'debug: p1 has its own time limits and size'
second=$(submit --priority p1 "$file") && reason_is "$second" QuotaUser && run 0 explain "$second" &&
    out_has '1 of 1 jobs allowed for its user at p1' && out_has 'quotas[1]' && field "$second" .reason.est_start | grep -q T &&
    run 2 plan --priority p1 "$file" && out_has '1 -> 2 of 1 running jobs' &&
    run 65 update "$plain" --set priority=p1 && run 75 update "$plain" --set priority=p1 --set limit=30m
ok 'debug: one job runs at a time, and an update does not avoid that'
run 0 quota show && out_like 'user .* at p1 *1 of 2 *1 of 1 *1 of 2' &&
    same "$(wafer quota show "user:$(id -u)" -o json | jq -c '[.items[], .selective[] | [.rule, .running, .running_max]]')" '[[null,2,null],[1,1,1]]' &&
    run 0 quota set "user:$(id -u)" --set running=5 && out_has '2 of 5' && reason_is "$second" QuotaUser &&
    run 65 quota set "user:$(id -u)" --set 'only.pools=[gpu]' --set running=5 && end_jobs "$second" "$first" "$plain"
ok 'quota show lists selective quotas apart, and quota set changes only the plain one'

example scavenger && run 0 policy reload && first=$(submit --project nlp --systems 2 "$file") &&
    second=$(submit --project nlp --systems 2 --limit 8h "$file") && reason_is "$second" QuotaProject &&
    run 0 explain --fix "$second" && out_has "wafer update $second --set priority=p3" &&
    run 0 update "$second" --set priority=p3 && has_systems "$second" &&
    run 0 quota show nlp && out_like 'nlp at p0/p1/p2 *2 of 2 .* of 5000 since 2026-10-01'
ok 'scavenger: explain offers p3, which runs beyond the allocation'
third=$(submit --project vision "$file") && within 60 has_systems "$third" && same "$(field "$second" .state)" PENDING &&
    end_jobs "$second" "$first" "$third"
ok 'scavenger: a job within its allocation preempts it'
kill_daemon && site_begin && within 20 are_up 5 && run 0 quota show project:nlp && out_has 'of 5000 since 2026-10-01' &&
    run 2 quota show project:nlpp
ok 'scavenger: an idle project shows its balance'
printf '#!/bin/sh\n#SBATCH --signal=B:USR1@36000\ntrue\n' >"$folder/warned.sh"
run 65 submit --priority p3 --set checkpoint.grace=10h "$file" && err_has 'maximum grace period' &&
    run 65 submit --priority p3 --queue gpu "$folder/warned.sh" && err_has 'maximum grace period'
ok 'scavenger: a job cannot request a long grace period'

priority_is() { same "$(field "$1" .priority)" "$2"; }
example owners && run 0 policy reload && guest=$(submit --project vision --queue gpu "$file") && has_systems "$guest" &&
    priority_is "$guest" 399 && same "$(field "$guest" .limit_s)" 14400 && run 65 update "$guest" --set priority=p2 &&
    run 65 submit --project vision --queue gpu --limit 5h "$file" &&
    plain=$(submit --project nlp --limit 9d "$file") && priority_is "$plain" 299
ok 'owners: a guest gets four hours at p3, and the shared pool is unchanged'
owner=$(submit --project nlp --queue gpu --limit 9d "$file") && priority_is "$owner" 199 && within 60 has_systems "$owner" &&
    run 0 update "$owner" --set priority=p2 && run 0 update "$owner" --set priority=null && priority_is "$owner" 199 &&
    end_jobs "$guest" "$owner" "$plain"
ok 'owners: their jobs have p1 by default, and preempt the guest'

# After the QoS table of the ARCHER2 user guide, scaled down: p1 is short, p2 is largescale, and p3 is long.
p2='only: {priorities: [p2]}' p3='only: {priorities: [p3]}'
rules "every: user, $p1, max_systems: 1, running: 2, submitted: 3, max_limit: 20m" \
    "every: user, $p2, min_systems: 3, running: 1, max_limit: 12h" "every: user, $p3, max_systems: 2, min_limit: 1d, max_limit: 4d" &&
    run 0 policy reload && run 65 submit --priority p1 --systems 2 "$file" && err_has 'maximum number of systems per job' &&
    run 65 submit --systems 2 "$file" && err_has 'minimum number of systems per job' &&
    run 65 submit --priority p3 --limit 23h "$file" && err_has 'minimum time limit' &&
    long=$(submit --priority p3 --limit 1d "$file") && run 65 update "$long" --set limit=23h &&
    run 65 update "$long" --set priority=p2 --set limit=1h && run 65 submit --priority p1 --array 1-4 "$file"
ok 'ARCHER2: each class has a range of sizes and time limits'
first=$(submit --priority p1 "$file") && second=$(submit --priority p1 "$file") && third=$(submit --priority p1 "$file") &&
    has_systems "$second" && reason_is "$third" QuotaUser && run 0 explain --fix "$third" && ! out_like priority= &&
    run 75 submit --priority p1 "$file" && err_has '3 pending and running jobs; the maximum is 3 (quotas[0]' &&
    large=$(submit --systems 3 "$file") && run 0 explain "$large" && ! out_like systems.count &&
    end_jobs "$large" "$third" "$second" "$first" "$long"
ok 'ARCHER2: two short jobs run and one waits, and explain offers nothing that a rule rejects'

# After the queues of ALCF's Polaris, scaled down: p1 is debug, p2 is debug-scaling, and p3 is preemptable.
rules "every: queue, $p1, max_systems: 2, systems: 3, max_limit: 1h" "every: user, $p2, submitted: 1, max_limit: 1h" \
    "every: project, $p3, submitted: 2, max_limit: 3d, max_grace: 1s" && run 0 policy reload &&
    run 65 submit --priority p1 --systems 3 "$file" && first=$(submit "$file") && has_systems "$first" && run 75 submit "$file" &&
    second=$(submit --priority p1 "$file") && has_systems "$second" && run 75 update "$second" --set priority=p2 &&
    third=$(submit --project a --priority p3 --array 1-2 "$file") && run 75 submit --project a --priority p3 "$file" &&
    run 0 quota show project:a && out_has 'at most 2 pending and running' && end_jobs "$first" "$second" "$third" && end_jobs "$(submit "$file")"
ok 'Polaris: a limit counts pending and running jobs together'

rules "every: user, $p3, pending: 0" "project: a, $p1, system_hours: {max: 0, since: 2200-01-01}" && is_valid && out_has 'rejects every job' &&
    run 0 policy reload && run 75 submit --priority p3 "$file" && err_has 'may not submit jobs' && err_has 'quotas[0]'
ok 'pending: 0 gives a warning, and its refusal names the rule'
run 0 quota set project:a --set max_grace=1m && err_has 'still apply: quotas[1] (no system-hours left)' &&
    out_has 'maximum grace period' && out_has 'of 0 in 400d' && out_has 'returns to 0 on 2200-01-01'
ok 'quota set names the rules that still apply, and a future date is shown as a renewal'

rules 'every: user, default_priority: p3' 'project: a, default_priority: p1' 'queue: gpu, max_priority: p2' \
    "every: user, $p1, max_limit: 1h" && run 0 policy reload && first=$(submit --project a "$file") &&
    priority_is "$first" 199 && same "$(field "$first" .limit_s)" 3600 && priority_is "$(submit "$file")" 399 &&
    priority_is "$(submit --project a --queue gpu "$file")" 299 &&
    priority_is "$(submit --project a --set fallback.pool=gpu "$file")" 199
ok "a project's default priority comes before a user's, within every maximum"
reloads() { # SED_PATTERN...: each edit alone changes the quota
    for edit; do
        before=$(wafer quota show project:z -o json | jq -c '.selective') && serial=$((serial + 1)) &&
            sed -i "s/$edit/; s/^serial: .*/serial: $serial/" "$policy" && run 0 policy reload &&
            [ "$before" != "$(wafer quota show project:z -o json | jq -c '.selective')" ] || return
    done
}
rules 'project: z, only: {pools: gpu}, running: 1, default_priority: p3, system_hours: {max: 1, since: 2026-01-01}' "project: z, $p1" &&
    run 0 policy reload && reloads gpu/wafer 'running: 1/running: 2' p3/p2 01-01/02-01 p1/p0 &&
    same "$(wafer quota show -o name | grep -c project:z)" 1
ok 'a reload applies each of these keys'

cat >"$folder/trace.csv" <<END
JobID,Submit,Elapsed,Timelimit,NNodes,User,Account,QOS
1,0,100,100,4,bob,vision,normal
2,1,100,100,2,anna,nlp,normal
3,2,100,100,1,anna,nlp,debug
4,3,100,100,1,anna,nlp,debug
5,4,100,7200,1,anna,nlp,debug
END
starts_are() { # JOB,START... FLAG...
    expected=$1 && shift &&
        run 0 replay --systems 4 --policies "$folder/policies" --schedule "$folder/starts.csv" "$@" "$folder/trace.csv" &&
        same "$(sed 1d "$folder/starts.csv" | cut -d, -f1,3 | xargs)" "$expected"
}
example debug && starts_are '1,0 2,100 3,100 4,100 5,200' && starts_are '1,0 2,200 3,100 4,100 5,100' --priorities debug=p1 &&
    starts_are '1,0 2,100 3,100 4,200' --quotas wafer --priorities debug=p1 && out_has 'skipped 1: rejected by a quota'
ok 'replay: the debug class runs one job at a time'
rules 'project: nlp, only: {pools: [gpu]}, systems: 2' "user: anna, $p1, max_limit: 1h" &&
    starts_are '1,0 2,200 3,100 4,100' --quotas gpu --priorities debug=p1 &&
    starts_are '1,0 2,100 3,100 4,100' --quotas wafer --priorities debug=p1 &&
    run 0 replay --systems 4 --policies "$folder/policies" --quotas gpu --priorities debug=p1 -o json --checkpoints 10s \
        --failures mtbf=5m,repair=10s --backfill easy,conservative --order fcfs,policy --ties end-first "$folder/trace.csv" &&
    same "$(jq -c '[.items[] | [.over_quota, .restarts > 0]] | unique' "$folder/out")" '[[1,true]]'
ok "replay: rules match the trace's users and accounts, and a higher priority takes over a share"
rules 'every: user, max_systems: 2, submitted: 2' && starts_are '2,1 3,2' --quotas gpu &&
    rules 'every: user, min_limit: 1h' && starts_are 5,4 --quotas gpu
ok 'replay: it applies the limits of one job, and submitted'
run 64 replay --systems 4 --quotas gpu "$folder/trace.csv" && err_has 'requires --policies' &&
    run 64 replay --systems 4 --priorities debug "$folder/trace.csv" && err_has NAME=PRIORITY &&
    run 64 replay --systems 4 --priorities debgu=p1 "$folder/trace.csv" && err_has "QOS or queue 'debgu'" &&
    rules 'every: user, uid: 1' && run 65 replay --systems 4 --policies "$folder/policies" --quotas gpu "$folder/trace.csv" &&
    example owners && run 0 replay --systems 4 --policies "$folder/policies" --quotas gpu "$folder/trace.csv" &&
    err_has 'preempt, max_grace'
ok 'replay: it refuses bad input, and names what it does not simulate'
replay_in() { run "$1" replay --systems 4 --policies "$folder/policies" --quotas "$2" "$folder/trace.csv"; } # STATUS POOL
example scavenger && replay_in 65 gpu && err_has 'quotas[0]: a replay cannot apply used.systems' &&
    example allocation && replay_in 65 gpu && err_has 'cannot apply default.qos' && err_has 'cannot apply only.qos, held.cpus, held.memory' &&
    rules 'queue: gpu, held: {cpus: 1}' && replay_in 65 gpu && replay_in 0 wafer &&
    rules 'every: user, only: {projects: [nlp]}, each: {systems: 1}' && starts_are '1,0 3,100 4,100 5,100' --quotas gpu
ok 'replay: it rejects a rule for its pool that it cannot apply'
cut -d, -f1-5 "$folder/trace.csv" >"$folder/anonymous.csv"
rules 'every: user, max_systems: 2' &&
    run 0 replay --systems 4 --policies "$folder/policies" --quotas gpu --priorities debug=p2 --priorities debug=p1 "$folder/trace.csv" &&
    err_has 'only the last --priorities counts' &&
    ! err_has 'the quotas for' &&
    run 0 replay --systems 4 --policies "$folder/policies" --quotas gpu "$folder/anonymous.csv" &&
    err_has 'the quotas for users do not apply to 5 of 5 jobs' &&
    ! err_has projects
ok 'replay: it warns of a dropped list, and of rules for users that the trace does not name'
finish
