#!/bin/sh
# wafer simulate --trace applies the controller's limits and prices to each job's QOS, CPUs and memory.
# shellcheck disable=SC1091,SC2154 # from lib.sh
. "$top_srcdir/tests/simulate/lib.sh"

# Four jobs of one GPU and one hour arrive together, and all fit into the pool.
cat >jobs.txt <<'END'
JobIDRaw|User|Account|Partition|QOS|Submit|Elapsed|Timelimit|NNodes|AllocTRES
1|anna|a|gpu|normal|2026-10-31T20:00:00|01:00:00|02:00:00|1|cpu=32,gres/gpu=1,mem=256G,node=1
2|anna|b|gpu|long|2026-10-31T20:00:00|01:00:00|7-00:00:00|1|cpu=32,gres/gpu=1,mem=16G,node=1
3|anna|c|gpu|Long|2026-10-31T20:00:00|01:00:00|7-00:00:00|1|cpu=8,gres/gpu=1,mem=16G,node=1
4|ben|d|gpu|premium|2026-10-31T20:00:00|01:00:00|02:00:00|1|cpu=8,gres/gpu=1,mem=16G,node=1
END
qos='qos: {normal: p2, long: p2, premium: {priority: p1, factor: 2}}'
under() { # QUOTA OPTION...
    scheduling rule "$qos
quotas: [$1]" && shift && on_gpus jobs.txt --policies rule "$@"
}
waits() { figures "[.projects[].mean_wait_s | values | round] == $1"; }

under '{every: user, held: {cpus: 64}}' && waits '[0, 0, 3600, 0]' && holds '.warnings == []' &&
    under '{every: user, held: {memory: 256G}}' && waits '[0, 3600, 3600, 0]' &&
    under '{every: user, held: {gpus: 2}}' && waits '[0, 0, 3600, 0]' &&
    under '{every: user, each: {memory: 64G}}' && figures '[.projects[].refused.jobs] == [1, 0, 0, 0]'
ok 'limits on CPUs, memory and GPUs delay or refuse recorded jobs'

under '{every: user, only: {qos: [long]}, held: {jobs: 1}}' && waits '[0, 0, 3600, 0]' &&
    figures '[.priorities[] | [.name, .jobs]] == [["p1", 1], ["p2", 3]]' &&
    under '{every: user, only: {qos: [normal, premium]}, each: {time: 1h}}' &&
    figures '[.projects[].refused.jobs] == [1, 0, 0, 1] and .priorities[0].refused.jobs == 1'
ok 'two QOS of one priority have different limits'

cut -d '|' -f 1-4,6- jobs.txt >no_qos.txt
scheduling default_qos 'qos: {normal: p2, long: p3}
quotas: [{every: queue, default: {qos: [normal, long]}}, {every: user, only: {qos: [normal]}, each: {time: 1d}}]'
on_gpus no_qos.txt --policies default_qos && figures '[.priorities[] | [.name, .jobs]] == [["p2", 2], ["p3", 2]]'
ok 'a job without a QOS gets the first default QOS that admits it'

scheduling urgent 'qos: {normal: p2, long: p2, premium: {priority: p0, factor: 3}}'
sed 's/^4\(.*\)T20:00/4\1T20:30/' jobs.txt >late.txt
simulate --trace late.txt --per-gpu --pool h100x8:3 --policies urgent &&
    figures '(.priorities[0] | .name == "p0" and .jobs == 1) and (project("d").cost | about(9))' &&
    under '' --priorities premium=p3 && figures '.priorities[-1].name == "p3" and (project("d").cost | about(3))'
ok 'an operator gives a job its QOS of p0, and --priorities overrides a QOS'

# Job 1 uses 32 CPU-hours by 21:00, and the others arrive at 22:00.
sed '3,$s/T20:00/T22:00/' jobs.txt >month.txt
scheduling month 'quotas: [{every: user, used: {cpus: 31, per: month}}]'
sed -i '3d' month.txt && on_gpus month.txt --policies month && waits '[0, 7200, 0]'
ok 'CPU-hours renew on the first day of the next month of the trace'

site() { printf '%s\n' 'apiVersion: wafer/v1' 'kind: Site' "pools: [{name: gpu, platform: h100x8, price_per_hour: $1}]" >site.yaml; }
costs() { figures "[.projects[].cost | round] == $1"; }
site '{gpus: 32 EUR, memory: 0.25 EUR}' && under '' --site site.yaml && costs '[64, 32, 32, 64]' &&
    under '' --site site.yaml --price gpu=80 && costs '[10, 10, 10, 20]' &&
    site '{nodes: 80 EUR, cpus: 0.5 EUR}' && under '' --site site.yaml && costs '[16, 16, 10, 20]' &&
    site '{systems: 80 EUR, cpus: 0.5 EUR}' && under '' --site site.yaml && costs '[16, 16, 10, 20]'
ok "a job costs the largest product of an amount and its price, times its QOS's factor"

sed '2,4d; s/01:00:00|02:00:00/500-00:00:00|500-00:00:00/' jobs.txt >endless.txt
site '{cpus: 0.5 EUR}' && on_gpus endless.txt --policies rule --site site.yaml &&
    figures '.all | .unfinished.jobs == 1 and (.cost | near(400 * 24 * 8; 0.0001))'
ok 'a job that is running at the end is charged in the same way'

# ---- what the trace lacks ----

cut -d '|' -f 1-9 jobs.txt >nodes.txt
stops() { # TEXT OPTION...
    text=$1 && shift && run 65 simulate --pool gpu=h100x8:8 "$@" && err_has "$text"
}
scheduling cpus 'quotas: [{every: user, running: 9}, {every: user, only: {pools: [gpu]}, held: {cpus: 64}}]'
scheduling nodes 'quotas: [{every: user, held: {nodes: 2}}]'
echo '1 0 -1 60 2 -1 -1 2 60 -1 1 1 1 1 1 1 -1 -1' >one.swf
stops 'with policies cpus, quotas[1] of scheduling.yaml limits cpus, but the trace has no CPUs' --trace nodes.txt --policies cpus &&
    site '{memory: 1 EUR}' && stops 'pool gpu has a price for memory, but the trace has no memory' --trace nodes.txt --site site.yaml &&
    stops 'the trace has no memory' --trace one.swf --site site.yaml &&
    stops 'limits nodes, but a simulation of single GPUs has no nodes' --trace jobs.txt --per-gpu --policies nodes
ok 'a limit or a price that the trace cannot serve is an error'

simulate --trace nodes.txt --pool other=h100x8:8 --policies cpus &&
    simulate --trace nodes.txt --pool gpu=h100x8:8 --site site.yaml --price gpu=24 &&
    simulate --trace nodes.txt --pool gpu=h100x8:8 --policies nodes && waits '[0, 0, 3600, 0]' &&
    sed 's/ -1 1 1 / 1048576 1 1 /' one.swf >memory.swf && simulate --trace memory.swf --pool gpu=h100x8:8 --site site.yaml &&
    figures '.all.cost * 60 | about(2)'
ok 'it is no error in another pool, with --price, or if the trace has the resource'

sed -i '2s/cpu=32,//' jobs.txt && under '{every: user, held: {cpus: 64}}' &&
    holds '.warnings | any(test("limits cpus, but 1 of the 4 recorded jobs in pool .* have no CPUs"))' &&
    scheduling gpus 'quotas: [{every: user, held: {gpus: 2}}]' && simulate --trace nodes.txt --pool cs3:4 --policies gpus &&
    holds '.warnings | any(test("4 of the 4 recorded jobs in pool .* have no GPUs"))'
ok 'a warning counts the jobs that lack a limited resource'

scheduling typo 'quotas: [{every: user, only: {projects: [visoin]}, running: 1}]'
on_gpus jobs.txt --policies typo && holds '.warnings | any(test("names project visoin, which has no"))' &&
    cut -d '|' -f 1,2,4- jobs.txt >no_project.txt && on_gpus no_project.txt --policies typo &&
    holds '.warnings | any(test("names no project"))'
ok 'a selector of projects gives the same warnings as a rule for a project'
finish
