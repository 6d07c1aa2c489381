# foreign_lib.sh - sourced: the ordinary user ada on a workstation with two GPUs, and the foreign cluster of
# tests/peers/cluster.sh. `wafer` and `run` act as ada in ~/project, which the test sees as $project, its own directory.
# $far is the home directory on the cluster. With with_torch=1, `python` has PyTorch on both sides.
#
#   foreign_start 2 && foreign_up --setup 'source ~/venv/bin/activate'
#   id=$(start --snapshot --gpus 2 --fallback cluster python train.py) && run 0 fallback "$id"
#
# The workstation's pool is `gpu`, and the cluster's is `cluster`. $variables adds to ada's environment.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
. "$top_srcdir/tests/programs/lib.sh"
cluster_peers=$top_srcdir/tests/peers
. "$cluster_peers/cluster.sh"
needs 'Slurm and OpenSSH (scripts/install-deps slurm ssh)' cluster_is_installed
# A sanitized agent cannot be copied, so only the controller comes from a sanitized build.
if grep -q '__[at]san_init' "$top_builddir/wafer"; then
    [ -d "${WAFERD_PLAIN_BUILD-}" ] || { echo '1..0 # SKIP WAFERD_PLAIN_BUILD names no build without sanitizers' && exit; }
    mkdir -p "$folder/mixed/policies" "$folder/mixed/examples/programs" &&
        find "$WAFERD_PLAIN_BUILD/" -maxdepth 1 -type f -name 'wafer*' -executable -exec cp -t "$folder/mixed" {} + &&
        cp -RP "$WAFERD_PLAIN_BUILD/slurm-bin" "$top_builddir/waferd" "$folder/mixed" &&
        cp "$WAFERD_PLAIN_BUILD/examples/programs/charlm" "$folder/mixed/examples/programs" || exit 99
    top_builddir=$folder/mixed
fi
if [ -n "${with_torch-}" ]; then
    needs 'PyTorch (WAFERD_TORCH_PYTHON)' test -n "${WAFERD_TORCH_PYTHON-}"
    cluster_python=$WAFERD_TORCH_PYTHON patience=$((300 * slowness))s
    cluster_shares=$("$cluster_python" -c 'import sys; print(*{sys.prefix, sys.base_prefix} - {"/usr"})')
    machine_shares=$cluster_shares
fi
. "$cluster_peers/machine.sh"
# The logs of the controller and of the last Slurm jobs, for a failed script.
describe_cluster() {
    [ "$1" != 0 ] || return 0
    cluster_run squeue -t all -o '%i %j %T %r' && find "$far/.cache/waferd/inbox" "$far/.cache/waferd/outbox" ! -type d
    [ -z "${slurm_cloud-}" ] || { tail -n 30 "$cluster_dir/site/cloud/log" && cluster_run scontrol -o show node; }
    find "$far/.cache/waferd/outbox" -name log -exec tail -n 20 {} +
    find "$far/.cache/waferd/output" -type f | sort -V | tail -n 4 | xargs tail -n 20 "$ada"/.local/state/waferd/one/waferd.log
} 2>&1
trap 'describe_cluster $? | sed "s/^/# /"; cluster_stop; machines_off; clean' EXIT
machine_new one 61235
ada=$folder/one/home/ada far=$folder/cluster/home workdir=/home/ada/project
project=$ada/project site=$ada/.config/waferd/one/waferd.yaml
mkdir "$project" && cp helpers "$project" && chown -R 61235:61235 "$project" && cd "$project" || exit 99
variables=PATH=/home/ada/venv/bin:/opt/waferd:/opt/driver:/usr/bin:/bin

# The scripts kill and restart the controller, so they would not notice its crash.
# Nor would they notice that of an agent whose attempt has ended. The batch script's shell reports it.
finish() {
    documents_match
    ! describe_crashes "$ada/.local/state/waferd" | grep .
    ok "the controller's log has no sanitizer report or failed assertion"
    ! grep -rsE '^(Segmentation fault|Aborted|Bus error)' "$far/.cache/waferd/output" | grep .
    ok 'no agent has crashed in a Slurm job'
    end_report
}

foreign_start() { # NODES [LINES of slurm.conf]
    venv_new "${cluster_python:-/usr/bin/python3}" "$ada/venv" && machine_boot one one &&
        cluster_network="nsenter -t $(machine_init one) -n" && cluster_start "$folder/cluster" "$@" && cluster_admit "$ada"
}

foreign_up() { run 0 up --timeout "$patience" --slurm cluster --set poll=1s "$@"; } # FLAG...

# The laptop is closed, and opened again.
go_away() { controller=$(pgrep -x -P "$(machine_init one)" waferd) && kill -KILL "$controller" && within 20 is_gone "$controller"; }
come_back() { run 0 up; }
# The laptop sleeps, so its ssh connection stays open but silent.
fall_asleep() { sleepers=$(pgrep -u 61235 --ns "$(machine_init one)" --nslist pid) && for process in $sleepers; do kill -STOP "$process" 2>/dev/null || :; done; }
wake_up() { for process in $sleepers; do kill -CONT "$process" 2>/dev/null || :; done; }

as_grace() { cluster_run setpriv --reuid 7001 --regid 7001 --clear-groups env HOME=/u/grace USER=grace bash -lc "$1"; } # COMMAND
is_idle() { queue=$(cluster_run squeue -h) && [ -z "$queue" ]; }
has_node() { cluster_run squeue -h -o %j | grep -q "^wafer-$1-"; } # JOB: Slurm has it
has_left() { ! has_node "$1"; }
slurm_id() { cluster_run squeue -h -t all -S i -o '%i %j' | sed -n "s/ wafer-$1-.*//p" | tail -n 1; } # JOB

with() ( # ASSIGNMENTS COMMAND...: with more variables in ada's environment
    variables="$variables $1" && shift && "$@"
)
is_on_cluster() { grep -rqsF -D skip "$1" "$far" "$folder"/cluster/n? "$folder/cluster/login" "$folder/cluster/site/slurm"; } # TEXT: in a file
has_no_run_dir() { [ -z "$(find "$far/.cache/waferd/runs" -mindepth 2 -type d)" ]; }
has_empty_boxes() {
    [ -z "$(find "$far/.cache/waferd" -path '*/waferd/outbox/*' -o -path '*/waferd/inbox/*/*')" ]
    checked 'the inbox and the outbox are empty' "find $far/.cache/waferd/inbox $far/.cache/waferd/outbox"
}
in_slurm() { [ "$(cluster_run squeue -h -j "$(slurm_id "$1")" -o %T)" = "$2" ]; } # JOB STATE
have_left() { for job; do has_left "$job" || return; done; }
partition() { cluster_run scontrol update PartitionName=main State="$1"; }

# The login node is out of reach, and then answers again.
cut_ssh() {
    printf '#!/bin/sh\nexit 255\n' >"$ada/venv/bin/ssh" && chmod +x "$ada/venv/bin/ssh" || return
    for process in $(pgrep -x ssh --ns "$(machine_init one)" --nslist pid); do kill "$process" 2>/dev/null || :; done
}
mend_ssh() { rm "$ada/venv/bin/ssh"; }

# Slurm requeues a preempted job of main, and lets it start again after 6 s in place of two minutes.
requeuing='AuthInfo=socket=/site/slurm/munge.sock,cred_expire=5
PreemptType=preempt/partition_prio
PreemptMode=REQUEUE
PartitionName=urgent Nodes=ALL PriorityTier=9'
preempt_all() { cluster_run sbatch -Q -p urgent -N "${1:-1}" --exclusive -t 1 -o /dev/null -D / --wrap true; } # NODES

attempts_are() { # JOB FILTER VALUE
    [ "$(wafer -o json report "$1" | plain_jq -r ".items[0].attempts | $2")" = "$3" ]
    checked "the attempts of job $1 have '$2' = $3" "wafer show --attempts $1"
}
stored() { exported "$1" ../copy && same "$(find ../copy -name "$2" -exec cat {} +)" "$3"; } # JOB FILE CONTENT

types() { # STATUS ARGUMENTS: run wafer on a terminal
    as_ada one script -qec "wafer $2" /dev/null </dev/null >"$folder/out"
    same "$?" "$1"
}
