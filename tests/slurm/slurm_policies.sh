#!/bin/sh
# Slurm pools on a cluster that enforces QOS, association and submit limits.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"
needs 'slurmdbd (scripts/install-deps slurm)' slurm_has_accounting

pool() { # NAME KEYS [DIRECTORY], which is searched first for Slurm's commands
    echo "- {name: $1, platform: h100x8, backend: slurm, slurm: {nodes: 3, gres: 'gpu:8', agent: $top_builddir/wafersim,
        output_dir: $folder, poll: 1s, env: {SLURM_CONF: $SLURM_CONF, PATH: '${3:+$3:}$PATH'}, $2}}"
}
script() { printf '#!/bin/sh\n#SBATCH %s\necho "QOS $SLURM_JOB_QOS" >qos.$SLURM_JOB_ID\n' "$1" >job.sh && run 0 submit job.sh && last_job; } # OPTIONS
# got JOB FORMAT TEXT: the job succeeds in a single Slurm job, which squeue describes as TEXT.
got() { ends 0 "$1" && same "$(squeue -h -t all -j "$(slurm_ids "$1")" -o "$2" | sed 's,gres[:/],,')" "$3"; }
each_system() { for system in s1 s2; do run 0 system "$1" $system ${2:+"$2"} || return; done; }
is_in() { is "$1" ' | "\(.state) \(.pool)"' "$2"; }

mkdir "$folder/slurm" blind && ln -s /bin/false blind/sacctmgr
for gpu in 0 1 2 3 4 5 6 7; do ln -s /dev/null "$folder/slurm/gpu$gpu"; done
echo "Name=gpu File=$folder/slurm/gpu[0-7] Flags=nvidia_gpu_env" >"$folder/slurm/gres.conf"
slurm_policies=1 slurm_node='Gres=gpu:8 RealMemory=2000'
slurm_start "$folder/slurm" 2 16 'GresTypes=gpu,accel
AccountingStorageTRES=gres/gpu
SchedulerParameters=batch_sched_delay=0,sched_interval=1,bf_interval=1' &&
    slurm_admin modify qos normal set MaxTRES=gres/gpu=6 && slurm_admin modify account grant2 set GrpTRES=gres/gpu=3 &&
    slurm_admin add qos strict MaxWall=1-0 MaxTRES=gres/gpu=2 Flags=DenyOnLimit && slurm_admin modify user "$(id -un)" set QOS+=strict &&
    slurm_site "$(pool mine 'partition: main')
$(pool fixed 'sbatch_options: [-A, grant2], qos: long')
$(pool blind 'sbatch_options: [--comment=kept]' "$PWD/blind")
$(slurm_pool rest "$slurm_url" "nodes: 2, partition: main")
single_user: true"
ok 'the cluster and the site start'

free=$(start --queue mine sh -c 'echo "devices $CUDA_VISIBLE_DEVICES."') && exact=$(script '-p mine -t 2-0 --gres=gpu:1') &&
    got "$free" '%l %b' '2-00:00:00 gpu:6' && logged "$free" 'devices \(.,\)\{5\}.\.' && got "$exact" '%l %b' '2-00:00:00 gpu:1'
ok 'the time and the GPUs that Waferd chooses fit the QOS'

own=$(script '-p mine -A grant2 --qos=long') && ! grep -i qos "$folder/err" && through_rest=$(script '-p rest -t 5 -A grant2 -q long') &&
    script '-p mine' >/dev/null && run 0 submit --project unknown job.sh && got "$(last_job)" %a research &&
    got "$own" '%a %q %l %b' 'grant2 long 5-00:00:00 gpu:3' && got "$through_rest" '%a %q' 'grant2 long' && same "$(cat "qos.$own")" 'QOS long'
ok "a script's account and QOS apply with their limits, but a project is not an account"
id=$(script '-p fixed -A research -q normal') && err_has 'account=research is not passed to Slurm, because pool fixed uses grant2' &&
    err_has 'qos=normal is not passed' && got "$id" '%a %q' 'grant2 long' && script '-p wafer -q long' >/dev/null && err_has 'no effect outside'
ok "the pool's account and QOS take precedence, with a warning"

late=$(script '-p blind -t 2-0 --gres=gpu:1') && wide=$(start --queue blind --limit 1h true) && denied=$(script '-p blind -q strict') &&
    through_rest=$(script '-p rest -t 2-0') && got "$late" '%l %k' '2-00:00:00 kept' && got "$wide" %b gpu:4 &&
    got "$denied" '%l %b %k' '1-00:00:00 gpu:2 kept' && got "$through_rest" %l 2-00:00:00 &&
    scontrol show job "$(slurm_id "$denied")" | grep -q Requeue=0
ok 'if the limits cannot be read, the request is reduced until Slurm accepts it'

echo '{apiVersion: wafer/v1, kind: Recovery, serial: 1, launch: {max: 1}}' >"$folder/policies/recovery.yaml" && run 0 policy reload &&
    id=$(script '-p mine -q strict --gres=gpu:4') && within 30 is "$id" .state HELD &&
    has_event "$id" 'LAUNCH_REFUSED.*QOSMaxGRESPerJob' && run 0 cancel "$id"
ok 'GPUs that the user requested are not reduced, and the refusal holds the job'

within 30 slurm_is_empty && sbatch -Q --hold --array=1-4 -J mine --wrap true && id=$(start --queue mine true) &&
    through_rest=$(start --queue rest --limit 5m true) && unwanted=$(start --queue mine true) &&
    within 30 detail_has "$id" 'waiting until Slurm accepts.*QOSMaxSubmitJob' && within 30 detail_has "$through_rest" 'waiting until Slurm' &&
    run 0 cancel "$unwanted" && within 30 is "$unwanted" .state CANCELLED && scancel -n mine && got "$id" '%l %b' '2-00:00:00 gpu:6' &&
    ends 0 "$through_rest" && ! has_event "$id" LAUNCH_REFUSED && ! has_event "$through_rest" LAUNCH_REFUSED
ok 'jobs wait under a submit limit, and use no retry'

within 30 slurm_is_empty && scontrol create reservation StartTime=now+5hours Duration=60 Flags=MAINT Nodes=ALL Accounts=grant2 >/dev/null &&
    kill_daemon && site_begin && run 0 run -q --queue wafer true && id=$(start --queue mine --output-dir out sleep 600) &&
    within 30 is "$id" .state RUNNING && cut=$(slurm_id "$id") && squeue -h -j "$cut" -o %l | grep -q '^4:..:00' &&
    scontrol update JobId="$cut" TimeLimit=1 && scontrol update JobId="$cut" EndTime=now+15 &&
    within 90 has_event "$id" 'continues in a new Slurm job' && run 0 cancel --now "$id"
ok 'a job with checkpoints runs until a maintenance, and continues even if that came before its first save'

echo '{apiVersion: wafer/v1, kind: Fallback, serial: 1, when: [NO_HEALTHY_SYSTEM], after: 1s, return_after: 1s}' >"$folder/policies/fallback.yaml" &&
    run 0 policy reload && each_system fault crash && id=$(start --queue wafer --fallback mine --limit 1d sleep 600) &&
    within 30 detail_has "$id" 'PENDING.*maintenance; reduced to 6 of' &&
    each_system heal && within 90 is_in "$id" 'RUNNING wafer' && within 30 slurm_is_empty &&
    same "$(squeue -h -t all -j "$(slurm_ids "$id")" -o %T)" CANCELLED && run 0 cancel --now "$id"
ok "a job that waits in Slurm's queue after a fallback returns, and its Slurm job is cancelled"

kill_daemon && sed -i /^single_user/d "$folder/site.yaml" && site_begin && id=$(script '-p mine -t 5 -A grant2 -q long') &&
    got "$id" '%a %q' 'research normal' && same "$(cat "qos.$id")" 'QOS normal'
ok "a shared site ignores a script's account and QOS"
finish
