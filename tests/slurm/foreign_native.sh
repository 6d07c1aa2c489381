#!/bin/sh
# A native pool: scripts get the foreign cluster's own Slurm, and are compared with plain sbatch there.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"
needs "Open MPI and Slurm's headers (scripts/install-deps slurm)" sh -c 'command -v mpicc >/dev/null && test -e /usr/include/slurm/spank.h'

# The site's plugin adds the option --flavour to sbatch and srun. A task gets its value in SITE_FLAVOUR.
mkdir -p "$folder/cluster/site" "$far/plain" "$far/native" && cc -shared -fPIC -o "$folder/cluster/site/flavour.so" -x c - <<'END'
#include <slurm/spank.h>
#include <string.h>
SPANK_PLUGIN(flavour, 1)
static char *flavour;
static int take(int id, const char *value, int is_remote) { flavour = strdup(value); return 0; }
static struct spank_option option = { "flavour", "NAME", "a setting of this site", 1, 0, take };
int slurm_spank_init(spank_t spank, int argc, char **argv) { return spank_option_register(spank, &option); }
int slurm_spank_task_init(spank_t spank, int argc, char **argv) { return flavour ? spank_setenv(spank, "SITE_FLAVOUR", flavour, 1) : 0; }
END
echo 'required /site/flavour.so' >"$folder/cluster/site/plugstack.conf"
mpicc -o "$far/ranks" -x c - <<'END'
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
int main(void)
{
    int rank, size, sum;
    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    printf("rank %d of %d on %s: sum %d, %s\n", rank, size, getenv("SLURMD_NODENAME"), sum, getenv("SITE_FLAVOUR"));
    return MPI_Finalize();
}
END

script() { body=$1 && shift && { echo '#!/bin/bash' && printf '#SBATCH %s\n' "$@" && printf '%s\n' "$body"; } | tee "$far/plain/job.sh" >job.sh; } # BODY OPTION...
submits() { run 0 submit --queue cluster --set program.workdir=/u/grace/native "$@" job.sh && cp "$folder/err" "$folder/notes" && id=$(last_job); } # FLAG...
is_quiet() { ! grep 'warning\|not translated\|takes all' "$folder/notes" && is "$id" .warning_count null; }
# Both ways write the same file `result`. Each starts on an idle cluster, so Slurm assigns the same nodes and GPUs.
is_as_plain() {
    within 60 is_idle && submits && ends 0 "$id" && within 60 is_idle && as_grace 'cd ~/plain && sbatch -Q --wait job.sh' &&
        diff "$far/plain/result" "$far/native/result" >&2 && is_quiet
}
result_has() { grep -q -e "$1" "$far/native/result"; checked "the result has '$1'" "cat $far/native/result"; }
slurm_has() { cluster_run scontrol show job "$(slurm_id "$id")" | grep -q -e "$1"; } # PATTERN: in the Slurm job of $id
variables_body='env | grep -E "^(SLURM|SRUN|ENVIRONMENT|CUDA|GLOO)" | grep -Ev "^SLURM_(JOB_?ID|JOB_DEPENDENCY|TASK_PID|SUBMIT_DIR)=" | sort >result'

cluster_gres=nvme:100
foreign_start 2 'PartitionName=gputest Nodes=n2 MaxTime=7
MpiDefault=pmix
AuthInfo=socket=/site/slurm/munge.sock,cred_expire=5
PlugStackConfig=/site/plugstack.conf' && foreign_up && script 'srun -n 2 --mpi=pmix true' --nodes=2 && submits --snapshot --set program.workdir=. &&
    err_has 'wafer up --native' && ends 0 "$id" && logged "$id" 'no PMI.*wafer up --native' && script true --flavour=mint && run 65 submit --queue cluster job.sh
ok 'a pool that is not native names the flag, and refuses an option of the site'

printf '%s: 8s\n' lease program_lease >>"$site" && run 0 up --native && grep -q 'native: true' "$site" && foreign_up --account other && grep -q 'native: true' "$site" && grep -q 'nodes: 64' "$site"
ok 'wafer up --native changes an existing pool, and --slurm keeps the key'

script 'echo "script: $SITE_FLAVOUR" >result
export OMPI_MCA_btl=self,tcp OMPI_MCA_btl_tcp_if_include=lo OMPI_MCA_pml=ob1 OMPI_MCA_mpi_yield_when_idle=1 PMIX_MCA_gds=hash
set -o pipefail
srun --flavour=lemon ~/ranks | sort >>result' --nodes=2 --ntasks-per-node=2 '--flavour mint' && is_as_plain && result_has '^script: mint$' &&
    result_has '^rank 3 of 4 on n2: sum 6, lemon$' && run 65 submit --queue gpu job.sh && err_has 'flavour=mint is not supported'
ok "a two-node MPI script with an option of the site gives the result of plain sbatch; another pool refuses it"

script "$variables_body" '-p gputest' '-A lab' --gres=gpu:1,nvme:10 '-c 3' --mem-per-cpu=10M --time=7 --mail-type=NONE '-J "two words"' -wn2 && is_as_plain &&
    result_has '^SLURM_JOB_PARTITION=gputest' && slurm_has 'TresPerNode=gres:gpu:1,gres:nvme:10' && slurm_has TimeLimit=00:07:00 && slurm_has Account=lab
ok "a script's partition, gres, time and variables are those of plain sbatch"

script 'exit 3' '-p gputest' --time=15 && submits && grep -q 'time limit is reduced from 15 to 7 min' "$folder/notes" && ends 1 "$id" &&
    run 0 resume "$id" && out_has 'without a stored checkpoint' && err_has 'new SLURM_JOB_ID' && ends 1 "$(last_job)"
ok 'a submission reports a reduced time limit, and a resume the new Slurm job ID'

# The handler's save ends at a second SIGTERM.
cat >"$far/native/once.py" <<'END'
import os, signal, subprocess, sys, time
def save(*_):
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    time.sleep(2)
    print("saved", file=open("requeued", "w"), flush=True)
    sys.exit()
signal.signal(signal.SIGTERM, save)
array, task = os.environ["SLURM_ARRAY_JOB_ID"], os.environ["SLURM_ARRAY_TASK_ID"]
assert subprocess.call(["scancel", f"{array}_7"]) == 1
subprocess.Popen(["scontrol", "requeue", f"{array}_{task}"])
time.sleep(600)
END
script 'if [ "$SLURM_RESTART_COUNT" ]; then cp requeued result; else python3 once.py; fi' --array=3 && submits && ends 0 "$id" && is "$id" .attempt 2 &&
    result_has '^saved$' && logged "$id" "scancel: ${id}_7 is an ID of Waferd"
ok 'a task of an array requeues itself, and gets SIGTERM only once'

script "$variables_body" --ntasks=20 '-A other' && is_as_plain && result_has '^SLURM_JOB_NUM_NODES=2' && ! grep -q GPU "$far/native/result"
ok 'a script without a GPU request gets no GPU, and Slurm chooses its number of nodes'

script "$variables_body" --gpus=4 --gres=nvme:10 --mem-per-cpu=10M && submits --gpus 2 --mem 50M && ends 0 "$id" && result_has '^SLURM_GPUS_ON_NODE=2' &&
    result_has '^SLURM_MEM_PER_NODE=50' && slurm_has nvme:10 && script true '-p nowhere' && submits && err_has 'nvalid partition' &&
    within 60 has_event "$id" 'nvalid partition' && run 0 cancel "$id"
ok "a flag replaces the script's options for its resource, and Slurm judges the partition"

is_refused() { types 65 "submit --queue cluster $* job.sh" && out_has 'nvalid partition' && ! out_has submitted && within 20 is "$(last_job)" .state CANCELLED; }
is_refused && is_refused -q --wait --array 0-1 && types 0 'submit --queue cluster --fallback gpu job.sh' && run 0 cancel "$(last_job)" &&
    script true --mem=900G && types 0 'submit --queue cluster job.sh' && out_has 'Slurm does not have the job' && run 0 cancel "$(last_job)"
ok 'on a terminal, an invalid partition cancels a job without a fallback, and another refusal does not'

script 'squeue -h -j "$SLURM_JOB_ID" -o "%T %u" >result
for kind in afterok afternotok; do sbatch -Q --kill-on-invalid-dep=yes -d "$kind:$SLURM_JOB_ID" -o "$kind" --wrap "echo ran; cat /proc/\$\$/environ"; done
exit 3' --time=5 && submits && ends 1 "$id" && result_has '^RUNNING grace$' && within 60 grep -qs BASH_FUNC_module "$far/native/afternotok" &&
    grep -qzx "WAFER_JOB_ID=$id" "$far/native/afternotok" &&
    test ! -e "$far/native/afterok" && slurm_has ExitCode=3:0
ok "a script's squeue and sbatch are the real ones, and Slurm sees its exit status"

script 'echo "task $SLURM_ARRAY_TASK_ID of $SLURM_ARRAY_TASK_COUNT"; echo "$SLURM_JOB_ID" >&2' --array=1-2 '-J sweep' --output=%x-%a.out --error=%j.err &&
    submits --wait && same "$(cat "$far"/native/sweep-[12].out | tr '\n' ,)" 'task 1 of 2,task 2 of 2,' &&
    same "$(cat "$far/native/$(slurm_id "$id").err")" "$(slurm_id "$id")"
ok "an array writes its --output files in the job's directory, with Slurm's job ID"

script 'echo "$PWD $SLURM_SUBMIT_DIR"; srun ls job.sh' --nodes=2 --output=synced.out && run 0 submit --queue cluster --sync synced --wait job.sh &&
    same "$(tr '\n' , <"$far/synced/synced.out")" '/u/grace/synced /u/grace/synced,job.sh,job.sh,'
ok 'with --sync, a script runs as after cd and sbatch'

# Slurm looks for due signals every 30 s, so the next cases run in the meantime.
# The limit is shortened only when the script has its trap, because the signal is then due at once.
script 'trap "echo warned with \$(squeue -h -j $SLURM_JOB_ID -o %T)" USR1; echo ready; while :; do sleep 0.1; done' --time=30 --signal=B:USR1@55 &&
    submits && warned=$id && within 60 logged "$id" ready && cluster_run scontrol update JobId="$(slurm_id "$id")" TimeLimit=1
# This one must not be stopped for its grace period in the last case.
script 'until [ -e ~/go-late ]; do sleep 0.1; done' --time=30 && submits --output-dir early --set checkpoint.grace=1h && timed=$id

# For a moment after each signal, squeue shows a running job as SIGNALING. Here, the job always sees that.
printf '%s\n' '#!/bin/sh' '[ -e ~/"signaling.$SLURM_JOB_ID" ] || exec /usr/bin/squeue "$@"' '/usr/bin/squeue "$@" | sed s/RUNNING/SIGNALING/' |
    install /dev/stdin "$folder/cluster/site/bin/squeue"
script 'touch ~/"signaling.$SLURM_JOB_ID"; trap "echo got TERM" TERM; trap "echo got USR2; exit" USR2; echo ready; while :; do sleep 0.1; done' --time=5 && submits && within 60 logged "$id" ready &&
    cluster_run scancel --batch --signal=TERM "$(slurm_id "$id")" && within 20 logged "$id" 'got TERM' &&
    cluster_run scancel --full --signal=USR2 "$(slurm_id "$id")" && ends 0 "$id" && logged "$id" 'got USR2' && is "$id" .attempt 1
ok "scancel's signals reach the script, and do not stop the job"

script 'trap : USR1; srun bash -c "trap \"exit 0\" USR1; echo ready; while :; do sleep 0.1; done"' --time=5 &&
    submits &&
    within 60 logged "$id" ready &&
    cluster_run scancel --full --signal=USR1 "$(slurm_id "$id")" &&
    ends 0 "$id"
ok 'scancel --full reaches the tasks of srun'

script 'srun bash -c "trap \"sleep 1; echo saved on \\\$SLURMD_NODENAME; exit\" TERM; echo ready \$SLURM_PROCID; while :; do sleep 0.1; done"' --nodes=2 &&
    submits && within 60 logged "$id" 'ready 0' && within 60 logged "$id" 'ready 1' && run 0 cancel "$id" && within 60 is "$id" .state CANCELLED &&
    logged "$id" 'saved on n1' && logged "$id" 'saved on n2' && within 60 has_left "$id"
ok 'at a stop, the tasks of the real srun get SIGTERM and time to save'

id=$(start --snapshot --queue cluster --ranks-per-system 2 sh -c 'echo "sees $CUDA_VISIBLE_DEVICES."') && ends 0 "$id" && logged "$id" 'sees [0-3],[0-3]\.' &&
    id=$(start --snapshot --queue cluster --launch plain sh -c 'echo "sees $CUDA_VISIBLE_DEVICES."') && ends 0 "$id" && logged "$id" 'sees 0,1,2,3\.' &&
    run 0 run -d --hold --snapshot --queue wafer --fallback cluster python train.py && err_has '1 GPU on 1 node in pool cluster' &&
    run 0 run -d --hold --snapshot --queue wafer --fallback cluster torchrun train.py && err_has '4 GPUs on 1 node in pool cluster'
ok 'a program gets one GPU for each rank, unless it starts its own ranks'

script 'trap "echo got USR1" USR1; trap "echo got TERM; sleep 1; exit" TERM; echo ready; while :; do sleep 0.1; done' --time=60 --signal=B:USR1@2 && submits &&
    within 60 logged "$id" ready && cluster_run scancel "$(slurm_id "$id")" && within 60 is "$id" .state CANCELLED && logged "$id" 'got TERM' && ! logged "$id" 'got USR1'
ok 'scancel ends a script without the signal of --signal'

# The child sends Slurm's signals in the order of proctrack/linuxproc, and ends before the shell has SIGTERM.
script 'step=$PPID
(
    child=$BASHPID
    kill -CONT $step
    for _ in {1..500}; do [[ $(</proc/$$/stat) = *") T "* ]] && break; sleep 0.02; done
    { kill $child; sleep 0.1; kill $$ $step; } &
    wait
)
echo next command' --no-requeue && submits && ends 1 "$id" && ! logged "$id" 'next command' && within 60 slurm_has ExitCode=143:0 &&
    script 'kill -CONT $PPID; sleep 0.5' --time=5 && submits && ends 0 "$id"
ok "a script does not run its next command between Slurm's SIGCONT and SIGTERM, and continues after SIGCONT alone"

report='from waferd_adapters import facts; facts.warn(\"from $SLURMD_NODENAME.\")'
script "srun bash -c 'python3 -c \"$report\"' && sbatch --wait -o next.out --wrap 'python3 -c \"import waferd_adapters\"'" --nodes=2 &&
    submits --framework transformers --output-dir adapted && ends 1 "$id" && logged "$id" 'warning: from n1\.' && ! logged "$id" 'from n2' &&
    grep -q ModuleNotFoundError "$far/native/next.out"
ok "every node has the adapter, only the first reports, and a job of the real sbatch has none"

within 120 is "$warned" .state TIMEOUT && wafer logs "$warned" | grep -Eq 'warned with (RUNNING|SIGNALING)' &&
    same "$(wafer logs "$warned" | grep -c warned)" 1
ok '--signal=B:USR1 reaches the script once, before the time limit'

# Another job changes the output directory of the second job.
await='echo ready; until [ -e ~/go ]; do sleep 0.1; done'
script "$await; srun hostname | sort | xargs >result" --nodes=2 && run 0 submit --snapshot --queue cluster job.sh && copied=$(last_job) &&
    script "$await; mkdir -p out; echo first >out/step-1.pt" --time=5 && submits --output-dir out &&
    within 60 logged "$copied" ready && within 60 logged "$id" ready &&
    go_away && touch "$far/go" && within 120 has_left "$id" && touch "$far/go-late" &&
    within 60 has_left "$timed" && within 60 has_left "$copied" &&
    echo second job >"$far/native/out/step-1.pt" && come_back &&
    ends 0 "$timed" && is "$timed" .attempt 1 && ends 0 "$id" && run 0 show "$id" && out_has 'in place, in /u/grace/native/out' &&
    ends 0 "$copied" && run 0 fetch "$copied" && same "$(cat result)" 'n1 n2' && within 60 has_no_run_dir
ok "scripts end without the controller, and a snapshot's files come home"

names_run_dir() { wafer show "$id" | grep -q "files remain in /u/grace/.*/$id on "; }
script 'trap "" TERM; echo unsaved >result; echo ready; while :; do sleep 0.1; done' --time=60 &&
    run 0 submit --snapshot --queue cluster job.sh && id=$(last_job) && within 60 logged "$id" ready &&
    cluster_run scancel "$(slurm_id "$id")" && within 120 names_run_dir &&
    run 0 show "$id" && out_has 'the vault has no verified backup' &&
    kept=$(wafer fetch "$id" 2>&1 | sed -n 's/.*remain in \(.*\) on .*/\1/p') &&
    same "$(cluster_run find "$kept/snapshot" -name result -exec cat {} +)" unsaved &&
    run 0 resume --plan "$id" && grep -qF "without a backup remain in $kept" "$folder/err" &&
    cluster_run rm -r "$kept" && within 60 is "$id" .unstored_files null
ok 'if Slurm kills a job before its backup, show, fetch and resume name the run directory for as long as it exists'

echo 'export SBATCH_EXPORT=NONE' >>"$far/.profile" && go_away && come_back &&
    script 'srun /usr/bin/printenv WAFER_JOB_ID >result' --nodes=1 && submits && ends 0 "$id" && result_has "^$id$"
ok "under a profile with SBATCH_EXPORT=NONE, srun still passes on the job's variables"
finish
