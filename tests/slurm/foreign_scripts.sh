#!/bin/sh
# Scripts that were written for the foreign cluster itself: its nodes, GPU types, partitions and job IDs.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"

# script_runs BODY OPTION...: a script of one GPU succeeds as the job $id. $folder/notes has the submission's messages.
script_runs() {
    body=$1 && shift && { echo '#!/bin/sh' && printf '#SBATCH %s\n' --gres=gpu:1 "$@" && echo "$body"; } >job.sh &&
        run 0 submit --snapshot --queue cluster job.sh && cp "$folder/err" "$folder/notes" && id=$(last_job) && ends 0 "$id"
}
runs_on() { node=$1 && shift && script_runs 'echo "on $(hostname)."' "$@" && logged "$id" "on $node\.\$"; } # NODE OPTION...
is_quiet() { ! grep -q 'warning\|no such node' "$folder/notes" && ! has_event "$id" WARNING; }

slurm_gpu_types=rtx,rtx,v100
foreign_start 3 'PartitionName=gpu Nodes=n3' && foreign_up && runs_on n2 --gres=gpu:rtx:1 --exclude=n1,far7 --partition=main && is_quiet
ok "a script's exclude list reaches Slurm"

runs_on n3 --gres=gpu:v100:1 && is_quiet && runs_on n3 --partition=gpu && is_quiet && runs_on n2 --nodelist=n2 && is_quiet
ok 'a GPU type, another partition and a node list reach Slurm'

printf '%s\n' '#!/bin/sh' '#SBATCH --partition=gpu' '#SBATCH --gres=gpu:1' '. ./helpers' '[ "$WAFER_POOL" = cluster ] || await never' 'echo "on $(hostname)."' >moves.sh &&
    id=$(submit --snapshot --fallback cluster moves.sh) &&
    within 60 runs "$id" &&
    run 0 fallback "$id" &&
    ends 0 "$id" &&
    same "$(cluster_run squeue -h -t all -j "$(slurm_id "$id")" -o %P)" main
ok "a partition that has chosen the workstation's queue does not choose the cluster's"

cluster_run scontrol update NodeName='n[1-2]' AvailableFeatures=ib ActiveFeatures=ib &&
    cluster_run scontrol update NodeName=n2 AvailableFeatures=ib,fast ActiveFeatures=ib,fast &&
    cluster_run scontrol update NodeName=n3 AvailableFeatures=big ActiveFeatures=big &&
    foreign_up --set 'sbatch_options=[--constraint=ib, "--nodelist=n2"]' &&
    runs_on n2 '--constraint="fast|big"' &&
    same "$(cluster_run squeue -h -t all -j "$(slurm_id "$id")" -o %f)" 'ib&(fast|big)' &&
    sed -i '1a#SBATCH -w n1' job.sh &&
    id=$(submit --snapshot --queue cluster job.sh) &&
    within 60 has_event "$id" 'another --nodelist than the script' &&
    run 0 cancel "$id" &&
    foreign_up --set 'sbatch_options=[]'
ok "Slurm gets the constraints of both the pool and the script, and a conflict refuses the job"

script_runs 'sbatch job.sh; squeue; exit 0' && logged "$id" 'sbatch submitted no job' && logged "$id" 'squeue.*no controller' && ! logged "$id" 'wafer up\($\|[^ ]\| [^-]\)'
ok "a job's commands do not advise starting a controller"

printf '%s\n' '#!/bin/sh' '#SBATCH --gres=gpu:1' '#SBATCH --array=1-2%1' 'cd "$SLURM_SUBMIT_DIR" && echo "$PWD $SLURM_ARRAY_TASK_ID" >>state' >chain.sh &&
    run 0 submit --queue cluster --set program.workdir=/u/grace --wait chain.sh && ! err_has 'task before it' &&
    same "$(tr '\n' , <"$far/state")" '/u/grace 1,/u/grace 2,'
ok "SLURM_SUBMIT_DIR is the job's directory on the cluster, which the tasks of a restart array share"

variables="$variables WAFER_UP_NAME=desktop"
foreign_up && script_runs 'echo "job $SLURM_JOB_ID."' && test "$id" -ge 100000 && logged "$id" "job $id\." && is_quiet &&
    run 0 down && come_back && same "$(start --hold true)" $((id + 1))
ok "a second controller skips the IDs of the first, and keeps its own after a restart"

id=$(submit --snapshot --queue cluster --hold job.sh) && ln -sfT another "$far/.cache/waferd/job-ids/1" &&
    run 0 release "$id" && ends 0 "$id" && has_event "$id" 'WARNING.*may have had a job with this ID'
ok "a script gets a warning if its ID is in another controller's block"

# Release 0.7.0 claims no IDs.
run 0 down --yes && rm -r "$far/.cache/waferd/job-ids" && variables="$variables WAFER_UP_NAME=third" && foreign_up && test "$(start --hold true)" -ge 100000
ok "a controller also skips the IDs of one that has left only its relay's file"
finish
