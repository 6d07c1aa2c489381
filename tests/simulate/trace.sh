#!/bin/sh
# wafer simulate --trace gives the waits and costs that follow from the rules.
# A GPU of h100x8 costs 3 EUR an hour. A save takes 8 s, and a restart 90 s.
# shellcheck disable=SC1091,SC2154 # from lib.sh
. "$top_srcdir/tests/simulate/lib.sh"

# Job  arrives  starts  ends    why
#   a        0       0  1808    b preempts it at 1800, and it saves for 8 s
#   b     1800    1808  5408
#   c     2400    2400  3600    it fits beside b
#   d     3000    5408  6008    it needs all GPUs, and comes before a
#   a             6008 11498    90 s to restart, and its remaining 5400 s
jobs_in paper.txt 'anna a gpu low 0 02:00:00 UNLIMITED 8' 'ben b gpu high 30 01:00:00 01:00:00 4' \
    'olga c gpu normal 40 00:20:00 00:30:00 2' 'ben d gpu normal 50 00:10:00 00:10:00 8'
scheduling preempt 'qos: {HIGH: p1, low: p3}
preempt: {by: p1, of: p3}'
on_gpus paper.txt --policies preempt &&
    figures '[.projects[].mean_wait_s | round] == [0, 8, 0, 2408] and (project("a").mean_requeued_s | about(4200))' &&
    figures '.all | (.mean_wait_s | about(604)) and (.wait_95_s | about(2408)) and .restarts == 1' &&
    figures '[.priorities[] | [.name, .jobs]] == [["p1", 1], ["p2", 2], ["p3", 1]] and .queues[0].name == "gpu"'
ok 'a preemption gives the waits on paper'
figures '[.projects[].cost * 100 | round] == [4865, 1200, 200, 400]' && # a has 8 GPUs for 7298 s
    holds 'row | (.result.cost.mean * 100 | round) == 6665 and (.total_cost.mean * 100 | round) == 7665' &&
    figures '(.utilisation * 1000 | round) == 870 and ([.all | .refused, .timed_out, .unfinished | .jobs] | add) == 0'
ok 'each GPU costs its share of the node, and the job without a limit completes'

on_gpus paper.txt --policies preempt --price h100x8=48 && figures 'project("b").cost | about(24)' &&
    on_gpus paper.txt --policies preempt --price h100x8=3 && holds '.warnings | any(test("price of one GPU"))' &&
    on_gpus paper.txt --policies preempt --set platform.phases.save_s_per_1e9=100 &&
    figures 'project("b").mean_wait_s | about(100)' &&
    on_gpus paper.txt --policies preempt --vary checkpoint.on_stop=false,true &&
    holds '[.items[].result.end_s.mean | round] == [13290, 11498]'
ok 'the price, the time of a save and the keys of checkpoint can be changed'

run 0 simulate --trace paper.txt --per-gpu --pool h100x8:8,4 --policies preempt &&
    grep -Eq '^h100x8:8 +00:10:04 +00:40:08 +87.0% +66.65 +76.65 .*0 +0$' out && grep -Eq '^h100x8:4 .* 2 \(78.8%\) +0$' out &&
    err_has 'first refused: job 1: it needs more systems than the pool has' &&
    run 0 simulate --trace paper.txt --per-gpu --pool h100x8:8 --policies preempt -o wide && grep -Eq ' p3 +1 +00:00:00 ' out &&
    run 0 simulate --trace paper.txt --per-gpu --pool h100x8:8 --policies preempt -o plain &&
    same "$(cut -f 1,2,5,6 out | xargs)" 'h100x8:8 604.0 66.65 76.65'
ok 'the table has a row for each alternative, with the share of the refused hours'

# ---- limits ----

jobs_in limited.txt 'anna a gpu low 0 02:00:00 02:00:00 8' 'ben b gpu high 30 02:00:00 03:00:00 8'
on_gpus limited.txt && figures '.all.timed_out.jobs == 0' &&
    on_gpus limited.txt --policies preempt && figures '.all.timed_out | .jobs == 1 and .hours_share == 0.5'
ok 'a job that ran until its limit times out only if a restart delays it'

# The third job may start at once only if the scheduler expects it to end before the first.
jobs_in backfill.txt 'anna a gpu normal 0 01:00:00 UNLIMITED 4' 'ben b gpu normal 1 01:00:00 UNLIMITED 8' \
    'olga c gpu normal 2 00:30:00 UNLIMITED 4'
on_gpus backfill.txt && figures '[.projects[].mean_wait_s | round] == [0, 3540, 0]' && holds '.trace.without_limit == 3'
ok 'without a limit, the run time is the estimate'

# The crash loses the 30 minutes since the hourly save, and the repair takes 10.
jobs_in one.txt 'anna a gpu normal 0 02:00:00 UNLIMITED 8'
on_gpus one.txt --inject s1,crash,at=90m,for=10m &&
    figures '.all | .restarts == 1 and .timed_out.jobs == 0 and .unfinished.jobs == 0 and (.system_hours / 8 * 3600 | round) == 9090'
ok 'a crash does not make that estimate a limit'

scheduling default_limit 'quotas: [{every: user, default_limit: 1h}]'
on_gpus one.txt --policies default_limit && figures '.all.timed_out.jobs == 1'
ok "the policy's default limit applies to a job without one"

# ---- users, projects and priorities ----

jobs_in teams.txt 'no-account-1 a gpu normal 0 01:00:00 01:00:00 4' 'no-account-1 a gpu normal 0 01:00:00 01:00:00 4' \
    '4002 b gpu normal 0 01:00:00 01:00:00 2'
scheduling named 'quotas: [{user: no-account-1, systems: 4}, {uid: 4002, systems: 1}]'
on_gpus teams.txt --policies named && holds '.warnings == []' &&
    figures '(project("a").mean_wait_s | about(1800)) and project("b").refused.jobs == 1 and (.all.refused.example | test("at most 1"))'
ok 'quotas apply to the names and the IDs of the trace'

scheduling budget 'quotas: [{project: a, budget: {hard: 15 EUR, window: 2d}}]'
on_gpus teams.txt --policies budget && figures 'project("a").mean_requeued_s > 86400 and project("b").mean_wait_s < 3600'
ok 'a budget delays the jobs of its project'

# The hours are spent when the second job comes at 10:00, and they renew at midnight.
jobs_in renewed.txt 'anna a gpu normal 0 01:10:00 02:00:00 4' 'anna b gpu normal 120 00:10:00 00:10:00 4'
scheduling renewed 'quotas: [{every: user, system_hours: {max: 4, since: 2026-10-06}}]'
on_gpus renewed.txt --policies renewed && figures 'project("b").mean_wait_s / 3600 | about(14)'
ok "an allocation renews on the trace's calendar"

# Both projects have used an hour when their second jobs compete.
jobs_in shares.txt 'anna a gpu normal 0 01:00:00 01:00:00 4' 'ben b gpu normal 0 01:00:00 01:00:00 4' \
    'anna a gpu normal 1 01:00:00 01:00:00 8' 'ben b gpu normal 2 01:00:00 01:00:00 8'
scheduling shares 'order: policy
shares: [{project: b, shares: 10}]'
on_gpus shares.txt --policies default,shares &&
    holds '[.items[].recorded.projects | map(.wait_95_s | round)] == [[3540, 7080], [7140, 3480]]'
ok 'the shares of projects change the order'

scheduling no_qos 'preempt: {by: p1, of: p3}'
on_gpus paper.txt --policies no_qos && holds '.warnings | any(test("can preempt another")) and any(test("QOS low has the default"))' &&
    on_gpus paper.txt --policies no_qos --priorities high=p0,low=p3 && holds '.warnings == []' &&
    figures '.all.restarts == 1 and .priorities[0].name == "p0"' &&
    sed 's/|low|/|p3|/; s/|high|/|p1|/' paper.txt >levels.txt && on_gpus levels.txt --policies no_qos && figures '.all.restarts == 1'
ok 'priorities come from --priorities or a name such as p1, and their absence gives a warning'

cut -d'|' -f 1,6- teams.txt >anonymous.txt
scheduling every 'quotas: [{every: user, systems: 4}, {every: project, systems: 4}]'
on_gpus anonymous.txt --policies every && holds '.warnings | any(test("names no user")) and any(test("names no project"))' &&
    sed 's/|a|/|a b\/c|/' teams.txt >odd.txt && on_gpus odd.txt && figures '.all.refused.jobs == 0 and .projects[0].name == "a b/c"'
ok 'a missing column gives a warning, and any account is accepted'

# ---- pools and job files ----

jobs_in two.txt 'anna a big normal 0 01:00:00 01:00:00 8' 'ben b gpu normal 0 01:00:00 01:00:00 8'
on_gpus two.txt && figures 'project("b").mean_wait_s | about(3600)' &&
    simulate --trace two.txt --per-gpu --pool big=h100x8:8 --pool gpu=a100x8:8 && figures '.all.wait_95_s == 0' &&
    simulate --trace two.txt --per-gpu --pool big=h100x8:8 --pool gpu=a100x8:8 --queue gpu && figures '.all.wait_95_s | about(3600)'
ok 'a partition gets its own pool only if the command names that pool'

printf '%s\n' 'apiVersion: wafer/v1' 'kind: Site' 'pools: [{name: gpu, platform: h100x8, price_per_hour: 16 EUR}]' \
    'agent_options: [--pool, gpu=h100x8:2]' >site.yaml
simulate --trace two.txt --per-gpu --site site.yaml && holds 'row.pools[0] | .systems == 16 and .price_per_hour == 2'
ok "the nodes of a site file are divided into GPUs"

echo '1 0 -1 3600 4 -1 -1 4 3600 -1 1 1 1 1 1 1 -1 -1' >one.swf
calm --pool 4 job.yaml && alone_s=$(jq '.items[0].result.end_s.mean' out) &&
    simulate --trace one.swf --pool 4 job.yaml && figures ".all.mean_wait_s | near($alone_s; 0.001)" &&
    holds 'row.jobs[0].result.finished == 1 and .jobs == 1 and .trace.jobs == 1' &&
    run 0 simulate --trace one.swf --pool 4 job.yaml && grep -Eq '^train +1 +100%' out
ok 'a job file runs beside the trace'

on_gpus paper.txt --failures mtbf=1d,repair=10m --seeds 4 && figures '.all.restarts > 0' && cp out first.json &&
    on_gpus paper.txt --failures mtbf=1d,repair=10m --seeds 4 && cmp out first.json
ok 'the same seeds give the same faults'

printf '%s\n' '1 0 -1 40000000 1 -1 -1 1 40000000 -1 1 1 1 1 1 1 -1 -1' '2 86400 -1 60 1 -1 -1 1 60 -1 1 1 1 1 1 1 -1 -1' >endless.swf
simulate --trace endless.swf --pool 1 && figures '.all | .unfinished.jobs == 2 and (.system_hours | about(401 * 24))'
ok 'the simulation stops 400 days after the last arrival'
finish
