#!/bin/sh
# A table of sbatch scripts gives the same results under Slurm and under Waferd, on one and two nodes.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/batch_lib.sh"
batch_site
ok 'the site starts'
export SCRATCH=/some/where
row() { script && agrees 1 wafer && agrees 2 wafer hosts ${2:+"$2"}; ok "$1"; }

row 'the script runs once, with its arguments and variables' gpu <<'END'
#SBATCH -J "my job" --ntasks-per-node=2 -c 3
echo once >>count.out
printf '[%s]' "$@" "$SCRATCH" "$RANK" "$MASTER_ADDR" "$OMP_NUM_THREADS"
names='JOB_NAME|NNODES|JOB_NUM_NODES|NTASKS|NPROCS|N?TASKS_PER_NODE|CPUS_PER_TASK|PROCID|LOCALID|NODEID|GTIDS|SUBMIT_DIR'
env | grep -E "^SLURM_($names|CPUS_ON_NODE|JOB_CPUS_PER_NODE|JOB_USER)=" | sort
srun -l env | grep -E ": SLURM_($names|STEP_ID|STEP_NUM_.*)=" | sort
END
script <<'END'
#SBATCH -N 1 --ntasks-per-node=2 -c 2 -J old
echo $SLURM_{NNODES,NTASKS,NTASKS_PER_NODE,CPUS_PER_TASK,CPUS_ON_NODE,JOB_NAME}
srun printenv SLURM_PROCID | sort
END
set -- --nodes 2 --ntasks-per-node 3 --cpus-per-task 1 --job-name new job.sh
under_slurm "$@" && mv job.out expected && under_waferd "$@" && diff expected job.out >"$folder/out"
ok 'options on the command line override those in the script'
row 'srun places tasks' <<'END'
#SBATCH --ntasks-per-node=3
hosts=($(scontrol show hostnames "$SLURM_JOB_NODELIST"))
step() { echo step; srun "$@" sh -c 'echo $SLURM_PROCID/$SLURM_NTASKS $SLURM_NODEID $SLURM_LOCALID $SLURMD_NODENAME' |
    sed "s/ ${hosts[0]}$/ first/; s/ ${hosts[-1]}$/ last/" | sort; }
step
step -N1 -n1
step --nodes=1 --ntasks=2 -w "${hosts[-1]}"
step -n "${#hosts[@]}" --ntasks-per-node=1 --jobid "$SLURM_JOB_ID"
step -m cyclic --cpu-bind=none -u
step -N1 -n1 -r $((SLURM_NNODES - 1))
scontrol show hostnames 'a[08-10,3],b,c[1-2]d[1-2]'
END
row 'exit statuses' <<'END'
#SBATCH -n 2
srun sh -c 'exit $((3 + SLURM_PROCID))'; echo $?
srun sh -c 'kill -9 $$'; echo $?
srun ./missing; echo $?
printf '#!/bin/sh\nexit 5\n' | tee helper.sh >uname && chmod +x helper.sh uname
srun helper.sh; echo $?
srun uname; echo $?
rm helper.sh uname
srun -N 5 -n 5 true; echo $?
srun --kill-on-bad-exit=1 sh -c '[ $SLURM_PROCID = 0 ] && exec sleep 999' || echo killed
srun --wait=1 sh -c '[ $SLURM_PROCID = 0 ] || exec sleep 999' || echo killed
exit 7
END
row 'input, output files, directories and exported functions' <<'END'
#SBATCH -n 2 -J io -o %x-%u.out -e err.out
echo problem >&2
seq 1000 | srun cksum
srun -o task-%2t.out printenv SLURM_PROCID
greet() { echo "$A $B ${SCRATCH-unset} $PWD"; }
export -f greet; export A=1; unset SCRATCH
cd /usr && srun --export=ALL,B=2 bash -c greet
END
row 'concurrent steps get different nodes, and wait for each other' <<'END'
for _ in $(seq $((2 * SLURM_NNODES))); do
    srun -N1 -n1 --exclusive sh -c 'mkdir $SLURMD_NODENAME && sleep 0.2 && rmdir $SLURMD_NODENAME && echo alone' &
done
wait
END
script <<'END'
#SBATCH --exclusive --ntasks-per-node=1 -c 1
[ "$SLURM_CPUS_ON_NODE" -ge "$(nproc)" ] || [ "$SLURM_CPUS_ON_NODE" = 16 ] && echo 'all CPUs'
rm -f started asked
srun -n1 -c1 timeout 60 sh -c 'touch started; until [ -e asked ]; do sleep 0.05; done; echo served' &
until [ -e started ]; do sleep 0.05; done
srun -n1 -c1 touch asked
wait
END
[ "$(nproc)" = 1 ] || agrees 1 hosts
ok 'an exclusive job has all CPUs of its node, so a server runs beside its client'
sed -i '/all CPUs/d; s/-c \?1/-c8/' job.sh && { [ "$(nproc)" -ge 16 ] || agrees 1 wafer; }
ok 'also on a node with fewer CPUs than the script requests'
row 'arrays' <<'END'
#SBATCH --array=1,3,4 -o task-%a.out
echo $SLURM_ARRAY_TASK_{ID,COUNT,MIN,MAX}
END
row 'an array in brackets' <<'END'
#SBATCH --array=[1],[3-4]%2 -o task-%a.out
echo $SLURM_ARRAY_TASK_{ID,COUNT,MIN,MAX}
END
finish
