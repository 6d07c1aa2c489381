#!/bin/sh
# Limits on CPUs, memory and cost, and QOS, for real programs and Slurm's commands.
# shellcheck disable=SC1091,SC2154,SC2016 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/personal/shared_host_lib.sh"
echo 'await go' | program waits
is_empty() { [ "$(wafer -o json ls | jq '.items | length')" = 0 ]; }
let_end() { touch go && within 30 is_empty && rm go; }
batch() { "$ours/sbatch" --parsable -o /dev/null "$@" --wrap ./waits 2>"$folder/err"; }
qos_of() { "$ours/squeue" -h -j "$1" -o %q; }
has_systems() { field "$1" .state | grep -q 'STARTING\|RUNNING'; }
waits_for() { is "$1" .reason.code "$2" && run 0 explain "$1" && out_has "$3"; }
used() { wafer -o json quota show "$1" | jq -c "[.items[], .selective[] | .limits[] | select(.measure == \"$2\") | .used]"; }
serial=1
policy() { printf 'apiVersion: wafer/v1\nkind: Scheduling\nserial: %s\n%s\n' $((serial += 1)) "$1" >"$policies/scheduling.yaml"; }
refuses() { policy "$2" && run 78 policy check "$policies" && out_has "$1"; } # MESSAGE POLICY
warns() { policy "$2" && run 0 policy reload && err_has "$1"; }

shared_host_up && policies=${site%/*} &&
    sed -i 's/^\( *\)\(.*\)per_gpu: true/\1\2price_per_hour: {gpus: 32 EUR, memory: 0.25 EUR}@\1\2per_gpu: true/' "$site" &&
    sed -i '/@/ { /{name/ s/@.*per_gpu/, per_gpu/; s/@/\n/; }' "$site" && run 0 up && within 20 has_cpus 64 || exit 99

refuses "unknown QOS 'long' in only.qos" 'quotas: [{every: user, only: {qos: [long]}}]' &&
    refuses "unknown QOS 'long' in default.qos" 'quotas: [{every: user, default: {qos: [long]}}]' &&
    refuses 'cannot be a default' 'qos: {top: p0}
quotas: [{every: user, default: {qos: [top]}}]' &&
    refuses 'either a default priority or a default QOS' 'qos: {a: p1}
quotas: [{every: user, default: {qos: [a], priority: p1}}]' &&
    refuses 'without only.priorities and only.qos' 'qos: {a: p1}
quotas: [{every: user, only: {qos: [a]}, default: {qos: [a]}}]' &&
    refuses 'factor must be from 0 to 1000' 'qos: {a: {priority: p1, factor: -1}}' &&
    refuses 'omits project b' 'quotas: [{project: b, only: {projects: [a]}}]' &&
    refuses 'invalid project name' 'quotas: [{every: user, only: {projects: [a/b]}}]' &&
    refuses 'minimum number of CPUs must not exceed' 'quotas: [{every: user, each: {cpus: 4..2}}]' &&
    refuses 'threshold for warnings' 'quotas: [{every: user, used: {gpus: 1, warn: {gpus: 2}, per: year}}]' &&
    refuses 'quotas[0].held.cpus' 'quotas: [{every: user, held: {cpus: many}}]'
ok 'policy check names the cause of an invalid rule'
warns "use 'held: {cpus: N}'" 'quotas: [{every: user, only: {pools: [cpu]}, systems: 4}]' &&
    warns 'has GPUs' 'quotas: [{queue: cpu, held: {gpus: 4}}]' &&
    warns 'requests no memory counts as none' 'quotas: [{every: user, held: {memory: 4G}}]' &&
    warns "list 'normal: p2'" 'qos: {long: p2}
quotas: [{every: user, only: {qos: [long]}, running: 1}]'
ok 'a reload warns of a rule that limits less than it seems to'

policy 'qos: {normal: p2, long: p2, premium: {priority: p1, factor: 2}}
quotas:
  - {every: queue, default: {qos: [normal, long], time: 1h, memory: 2G, cpus: 2}, each: {nodes: 1..2}}
  - {every: user, only: {qos: [normal]}, each: {time: 2h}}
  - {every: user, only: {qos: [long]}, each: {time: 7d}, held: {cpus: 24}}
  - {project: lab, held: {memory: 100G}, used: {gpus: 100, cost: 5000 EUR, per: year}}'
run 0 policy reload && first=$(batch -t 3:00:00 -n 4 -c 4) && second=$(start --qos long --gpus 1 -c 16 ./waits) && third=$(batch -c 16) &&
    has_systems "$first" && has_systems "$third" && same "$(qos_of "$first") $(qos_of "$third")" 'long normal' &&
    waits_for "$second" QuotaUser '16 of 24 CPUs allowed for its user in QOS long are in use; the job needs 16 (quotas[2] of scheduling.yaml)' &&
    field "$second" .reason.est_start | grep -q T && run 0 show "$second" && out_has 'QOS long' &&
    run 0 quota show && grep -q 'in QOS long .* 16 of 24 *-$' "$folder/out" && out_has 'the default QOS is normal, or else long' &&
    run 2 run --plan --qos long -c 16 ./waits && out_has '16 of 24 CPUs in use'
ok 'a limit on CPUs spans pools, and a long job gets the QOS long'
"$ours/scontrol" update JobId="$second" QOS=normal && has_systems "$second" && same "$(qos_of "$second")" normal &&
    run 75 update "$third" --set qos=long && err_has 'would use 32 CPUs, but the maximum is 24' &&
    run 65 run --qos lang true && err_has 'normal, long, premium' && ! batch -t 8-0 >/dev/null && err_has 'QOS long is 7-00:00:00' &&
    ! batch -q long --exclusive >/dev/null && err_has '64 CPUs requested' && let_end && same "$("$ours/sacct" -nPX -j "$first" -o QOS)" long
ok 'an update or an exclusive script does not avoid the limit'

run 0 run -q --gpus 0 sh -c 'echo $OMP_NUM_THREADS' && is "$(last_job)" ' | [.cpus, .memory_bytes] | tostring' '[2,2147483648]' &&
    "$ours/scontrol" show partition cpu >"$folder/out" && out_has 'MaxNodes=2' && out_has 'MinNodes=1' && out_has 'DefMemPerNode=2048' &&
    same "$("$ours/sinfo" -h -p cpu -o %s)" 1-2
ok 'a job gets the default CPUs and memory, and the partition shows its limits'

first=$(batch -A lab --gres=gpu:1 --mem=80G) && second=$(batch -A lab --gres=gpu:1 --mem=40G) && has_systems "$first" &&
    waits_for "$second" QuotaProject '80G of 100G of memory allowed for project lab' &&
    ! batch -A lab --mem=0 >/dev/null && err_has '250G of memory requested' &&
    within 30 runs_attempt "$first" 1 && run 0 quota set project:lab --set held.memory=120G && has_systems "$second" &&
    same "$(used project:lab held)" '[120]' && let_end
ok "a project's memory limit blocks a job although GPUs are free, until an operator raises it"
before=$(used project:lab used) && [ "$(echo "$before" | jq min)" != 0 ] && run 0 down --yes && run 0 up && same "$(used project:lab used)" "$before" &&
    run 0 quota show project:lab && out_has "of 100 GPU-hours used since $(date -u +%Y)-01-01"
ok 'a restart changes no counter'

cost_is() { expected=$1 && shift && wafer -o json plan --limit 1h "$@" | jq -r '.. | .cost_at_most? // empty | .amount' | grep -qx "$expected"; }
printf '#!/bin/sh\n#SBATCH --gres=gpu:1 --mem=200G\ntrue\n' >large.sh && printf '#!/bin/sh\n#SBATCH --gres=gpu:1\ntrue\n' >small.sh &&
    cost_is 50.00 large.sh && cost_is 32.00 small.sh && cost_is 100.00 --qos premium large.sh && cost_is 64.00 --priority p1 small.sh
ok "a job costs its largest product, times its QOS's factor"
finish
