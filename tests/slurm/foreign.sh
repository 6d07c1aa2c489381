#!/bin/sh
# Jobs of `wafer up --slurm` on a cluster that shares nothing with the workstation.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"

on_cluster() { start --snapshot --queue cluster --gpus 1 "$@"; }

foreign_start 2 && run 0 up && printf '%s: %ss\n' lease $((8 + slack_s)) program_lease $((8 + slack_s)) >>"$site" &&
    foreign_up && run 0 run -q --snapshot --queue cluster --gpus 1 \
    sh -c 'echo "$(id -un) $HOME $(hostname) $CUDA_VISIBLE_DEVICES"; ls /home/ada /opt/waferd 2>&1 | grep -c "No such"' &&
    out_has 'grace /u/grace n1 0' && out_has 2 && within 30 has_left "$(last_job)" && same "$(ls -A "$folder/cluster/n1")." .
ok "a job runs under the cluster's account, sees no path of the submitter, and leaves nothing on its node"

run 0 run -q --snapshot --queue cluster bash -c 'module load gcc; echo "loaded $LOADEDMODULES"' && out_has 'loaded gcc'
ok 'a program gets the exported functions of the login shell'

# The cluster's login profile puts /site/bin first in PATH.
for name in site_tool basename; do printf '%s\n' '#!/bin/sh' 'echo "from the cluster"' | install /dev/stdin "$folder/cluster/site/bin/$name"; done
printf '%s\n' '#!/bin/sh' 'echo "$(site_tool), $(basename /own), $CUDA_VISIBLE_DEVICES."' >tools.sh &&
    run 0 submit --snapshot --queue cluster tools.sh && id=$(last_job) && cp "$folder/err" "$folder/notes" && ends 0 "$id" && logged "$id" 'from the cluster, own,' &&
    install /bin/true "$ada/venv/bin/site_tool" && run 0 run -q --snapshot --queue cluster site_tool && out_has 'from the cluster'
ok "a job finds the programs of the cluster's PATH, after those of its own"
rm "$folder/cluster/site/bin/basename" "$ada/venv/bin/site_tool"

grep -q 'takes all 4 GPUs.*#SBATCH --gres=gpu:1' "$folder/notes" && logged "$id" ' 0,1,2,3\.' &&
    run 0 submit --hold --queue gpu tools.sh && ! err_has 'takes all' && run 0 cancel "$(last_job)" &&
    as_ada one sh -c '"$(wafer slurm-path)/sbatch" -H -p cluster tools.sh' >/dev/null 2>"$folder/err" && ! err_has 'takes all' && run 0 cancel "$(last_job)" &&
    sed -i '1a#SBATCH --gres=gpu:1' tools.sh && run 0 submit --snapshot --queue cluster tools.sh && ! err_has 'takes all' &&
    id=$(last_job) && ends 0 "$id" && logged "$id" ', [0-3]\.'
ok 'the submission notes that a script without a GPU request takes a whole node, and gives the remedy'

printf '%s\n' '#!/bin/sh' 'echo "after $(cat chain.pt)."; echo first >chain.pt' >chain.sh &&
    first=$(submit --queue cluster --set program.workdir=/u/grace chain.sh) &&
    run 0 submit --queue cluster --set program.workdir=/u/grace --dependency="afterok:$first" chain.sh && ! err_has 'will not find' &&
    id=$(last_job) && ends 0 "$id" && logged "$id" 'after first\.'
ok 'a chain of scripts without snapshots shares its files in a directory on the cluster'

first=$(submit --snapshot --queue cluster chain.sh) && ends 0 "$first" && run 0 fetch "$first" &&
    id=$(submit --snapshot --queue cluster chain.sh) && ends 0 "$id" && logged "$id" 'after first\.' && rm chain.pt
ok 'a snapshot job that is submitted after a fetch has the files of the job before it'

# The `setup` of docs/site/slurm-pool.md, and more. Its activation exports PS1.
setup=$(sed -n 's/^ *setup: //p' "$top_srcdir/docs/site/slurm-pool.md")
printf '%s\n' '#!/bin/bash' 'module load gcc; greet; echo "$LOADEDMODULES $(command -v python) $LINES_2"' >setup.sh &&
    foreign_up --set nodes=4 --setup "set -eu; $setup; greet() { echo hello; }; export LINES_2=\$'a b\\nc'" &&
    id=$(submit --snapshot --queue cluster setup.sh) && ends 0 "$id" && logged "$id" hello &&
    logged "$id" 'cuda:gcc /u/grace/venv/bin/python a b$' && logged "$id" ' c$\|^c$'
ok 'a script gets the variables and functions that setup leaves'

# ---- settings ----

settings='LR=3e-4 DATA=/data/set DB_PASS=hunter2 OTHER_TOKEN=kept-at-home HF_TOKEN=named-secret NAMED=/named/path'
program settings.sh <<'END'
echo "got ${LR-},$(printenv DATA),${DB_PASS-},${OTHER_TOKEN-},${NAMED-},$(echo "$HF_TOKEN" | rev)."
await ~/go
END
with "$settings" run 0 submit --snapshot --queue cluster --secret HF_TOKEN --export ALL,NAMED settings.sh && id=$(last_job) &&
    err_has 'not sent to pool cluster' && err_has ' DATA DB_PASS OTHER_TOKEN' && ! err_has NAMED &&
    within 60 logged "$id" 'got 3e-4,,,,/named/path,terces-deman\.' && ! is_on_cluster named-secret && touch "$far/go" && ends 0 "$id"
ok 'named variables, secrets and plain settings reach the cluster, and no file there has a secret'

cat >reads.py <<'END'
import os
print("got", os.environ.get("MODEL", "gpt2"), os.environ.get("SETS"), os.getenv("HF_TOKEN"), os.getenv("MPI_ROOT"))
END
reads() { with 'MODEL=meta-llama/Llama-3-8B SETS=/home/ada/sets HF_TOKEN=hf_x MPI_ROOT=/opt/mpi' run "$@" python3 reads.py; }
id=$(last_job) &&
    reads 65 run --snapshot --queue cluster &&
    err_has 'the job reads MODEL, SETS, which pool cluster does not get' &&
    reads 65 run --snapshot --gpus 1 --fallback cluster --env MODEL &&
    err_has 'the job reads SETS, which' &&
    same "$(last_job)" "$id" &&
    reads 0 run --gpus 1 &&
    foreign_up --set nodes=4 --setup "$setup; export SETS=/scratch/sets" &&
    reads 0 run --snapshot --queue cluster --env MODEL &&
    out_has 'got meta-llama/Llama-3-8B /scratch/sets None None'
ok 'a job that reads a setting which stays at home is rejected, unless the cluster has its own value'
rm reads.py

id=$(with "$settings" start --hold --queue cluster --set program.workdir=/tmp sh -c 'echo "got ${LR-}."') &&
    wafer show --spec "$id" | grep -v WAFER_SENDS_SETTINGS >old.yaml && run 0 cancel "$id" && mv "$site" site.yaml &&
    id=$(with "WAFER_SOCKET=/home/ada/.local/state/waferd/one/waferd.sock" submit old.yaml) && mv site.yaml "$site" && ends 0 "$id" && logged "$id" 'got \.'
ok 'a job of an earlier release sends nothing'

# ---- scripts ----

program again.sh <<'END'
echo "part ${SLURM_RESTART_COUNT:-0} after $(cat step-1.pt)"
[ -z "${SLURM_RESTART_COUNT-}" ] || { sbatch again.sh; exit 0; }
echo first >step-1.pt
scontrol requeue "$SLURM_JOB_ID"
END
id=$(submit --snapshot --queue cluster --systems 2 again.sh) && ends 0 "$id" && logged "$id" 'part 1 after first' &&
    has_event "$id" 'requeued itself' && logged "$id" 'sbatch: error: sbatch submitted no job' && has_event "$id" 'WARNING.*sbatch submitted no job'
ok 'a script requeues itself through its agent, and sbatch fails with a warning'

printf '%s\n' '#!/bin/sh' '[ -z "$SLURM_RESTART_COUNT" ] || exit 0' "trap 'scontrol requeue \$SLURM_JOB_ID' TERM" 'sleep 999 & wait' >limit.sh &&
    id=$(submit --snapshot --queue cluster --limit $((5 + slack_s))s limit.sh) && ends 0 "$id" && is "$id" .attempt 2
ok 'a script that requeues itself at its time limit gets that limit again'

features_of() { cluster_run squeue -h -t all -j "$(slurm_id "$1")" -o %f; } # JOB
cluster_run scontrol update NodeName=n2 AvailableFeatures=a100,ib ActiveFeatures=a100,ib && run 0 down && come_back &&
    printf '%s\n' '#!/bin/sh' '#SBATCH -C a100&ib' hostname >wants.sh && run 0 submit --snapshot --queue cluster wants.sh &&
    ! err_has 'is ignored' && id=$(last_job) && ends 0 "$id" && ! has_event "$id" 'is ignored' &&
    same "$(features_of "$id")" 'a100&ib' && logged "$id" n2 && sed -i s/ib/nvlink/ wants.sh &&
    id=$(submit --snapshot --queue cluster wants.sh) && within 60 has_event "$id" 'Invalid feature' && is "$id" .attempt 0 &&
    { wafer cancel "$id" || true; } >/dev/null 2>&1
ok "a script's constraint reaches Slurm, which rejects an unknown feature"

# ---- the run directory ----

# Rank 1 reads what rank 0 has written, and each rank saves its own file.
program pair <<'END'
[ "$RANK" != 0 ] || echo "best of attempt $WAFER_ATTEMPT" >"best-$WAFER_ATTEMPT"
await "best-$WAFER_ATTEMPT"
[ -z "$WAFER_RESUME_FROM" ] || { cat "best-$WAFER_ATTEMPT" "$WAFER_RESUME_FROM"/* >"result-$RANK"; pwd; exit; }
mkdir -p step-5 && echo "rank $RANK" >"step-5/rank-$RANK.pt"
pwd
await never
END
id=$(start --snapshot --queue cluster --systems 2 ./pair) && within 60 has_verified "$id" 5 && run 0 requeue "$id" && ends 0 "$id" &&
    same "$(wafer logs "$id" | grep -c "\] /u/grace/.cache/waferd/runs/.*/$id/snapshot/workdir$")" 4 && exported "$id" copy &&
    same "$(cat copy/result-0 copy/result-1 | tr '\n' ,)" 'best of attempt 2,rank 0,rank 1,best of attempt 2,rank 0,rank 1,' &&
    rm -r copy && within 30 has_no_run_dir
ok 'the nodes of a snapshot job share one directory, which is removed once its files are stored'

# The file is no save, so the vault does not have it when the node fails.
program unstored <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec cat unstored.txt
echo taken over >unstored.txt && echo written
await never
END
# One of the processes may end before kill reaches it.
fail_node() { within 60 logged "$1" written && cluster_run sh -c 'pids=$(pgrep -f "[w]aferd-7001-.*-$0/") && { kill -KILL $pids || :; }' "$1"; } # JOB
run_dir_of() { echo "$far"/.cache/waferd/runs/*/"$1"; }
run 0 data register public-notes --class internal &&
    taken=$(on_cluster ./unstored) && deleted=$(on_cluster --set retry.max=0 ./unstored) &&
    erased=$(on_cluster --set retry.max=0 --data public-notes ./unstored) && fail_node "$taken" && fail_node "$deleted" && fail_node "$erased" &&
    ends 0 "$taken" && logged "$taken" 'taken over' && test ! -e "$(run_dir_of "$taken")"
ok 'the next attempt takes over the directory of a failed node'

# A process holds the lock, as the script of a lost attempt would.
id=$(on_cluster --hold pwd) && lock=$(dirname "$(run_dir_of "$deleted")")/$id.lock && install -o 7001 /dev/null "$lock" &&
    { flock 7 && run 0 release "$id" && ends 0 "$id"; } 7<"$lock" && logged "$id" /tmp/job && has_event "$id" 'still used by an earlier attempt'
ok 'an attempt keeps out of a directory that is still in use'

within 60 is "$deleted" .state HELD && within 60 is "$erased" .state HELD && run 0 cancel --yes "$deleted" "$erased" && test -d "$(run_dir_of "$deleted")" &&
    run 0 data delete --yes "$deleted" && within 60 test ! -e "$(run_dir_of "$deleted")" && test -d "$(run_dir_of "$erased")" &&
    chown root "$(run_dir_of "$erased")" && run 0 data erase public-notes --reason request --yes && run 0 data certificate public-notes &&
    out_has "not confirmed by the login node: /u/grace/.cache/waferd/runs/" && chown 7001 "$(run_dir_of "$erased")" && within 60 has_no_run_dir
ok "a directory is removed with its job's data, and a certificate names one that remains"

program large <<'END'
echo "in $PWD from ${WAFER_RESUME_FROM##*/}"
[ -e step-1.pt ] || { echo small >step-1.pt && wafer ckpt announce step-1.pt --step 1; }
head -c 20M /dev/zero >step-2.pt
END
# Release 0.7.0 wrote no such key.
sed -i '/share_run_dir/d' "$site" && foreign_up && id=$(start --snapshot --queue cluster --systems 2 sh -c 'mkdir conf && pwd') && ends 0 "$id" &&
    logged "$id" /tmp/job && id=$(on_cluster pwd) && ends 0 "$id" && logged "$id" /waferd/runs/
ok 'in an existing pool, each node of a job has its own copy, and a job on one node has a run directory'
foreign_up --set run_dir=/scratch/grace && cluster_run fallocate -l 246M /scratch/others &&
    id=$(on_cluster --set retry.max=0 ./large) && ends 0 "$id" && logged "$id" 'in /scratch/grace/.* from $' && logged "$id" 'in /tmp/job.* from step-' &&
    within 60 cluster_run fallocate -l 255M /scratch/others && # the first attempt's directory is removed after the job's end
    id=$(on_cluster ./large) && ends 0 "$id" && is "$id" .attempt 1 && has_event "$id" 'run_dir is full'
ok "a job continues on its node's disk if the shared one fills up, or starts there if it is full"

run 0 data register notes --class confidential && sed -i 's/^\( *\)backend: slurm/&\n\1classes: [internal, confidential]/' "$site" &&
    cluster_run rm /scratch/others && come_back && run 0 run -q --snapshot --queue cluster --data notes pwd && out_has /tmp/job
ok "a classified job stays on its node's disk"

# The job's time is reduced with scontrol update, until the maintenance. Slurm reserves no node that a job still has.
within 60 has_left "$(last_job)" && cluster_run scontrol update PartitionName=main Hidden=YES MaxTime=1-0 && cluster_run scontrol create reservation ReservationName=work \
    StartTime=now+3hours Duration=60 Users=root Flags=maint Nodes=ALL >/dev/null && run 0 down && come_back &&
    id=$(on_cluster --output-dir out true) && ends 0 "$id"
ok 'a pending job in a hidden partition is fitted to the limits'
finish
