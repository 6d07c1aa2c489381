# slurm.sh - sourced: a private Slurm cluster on loopback, run by the current user.
# shellcheck shell=sh
slurm_pids=

slurm_is_installed() { for tool in munged slurmctld slurmd sbatch; do command -v $tool >/dev/null || return; done; }

slurm_daemon() {
    "$@" >>"$slurm_dir/log" 2>&1 </dev/null &
    slurm_pids="$! $slurm_pids"
}

slurm_await() {
    for _ in $(seq 600); do
        "$@" 2>/dev/null && return
        sleep 0.1
    done
    tail "$slurm_dir/log" >&2
    return 1
}

slurm_is_idle() { [ "$(sinfo -h -t idle -r -o %D)" = "$1" ]; }

# slurm_start DIR NODES CPUS LINES: LINES are added to slurm.conf. Exports SLURM_CONF.
slurm_start() {
    slurm_dir=$1 slurm_port=$((30000 + $$ % 170 * 16))
    export SLURM_CONF="$1/slurm.conf"
    mkdir -p "$1/state"
    cat >"$SLURM_CONF" <<END
ClusterName=test
SlurmctldHost=$(hostname -s)(127.0.0.1)
SlurmctldPort=$slurm_port
CommunicationParameters=NoInAddrAny,NoCtldInAddrAny
SlurmUser=$(id -un)
SlurmdUser=$(id -un)
AuthInfo=socket=$1/munge.sock
StateSaveLocation=$1/state
SlurmdSpoolDir=$1/spool-%n
SlurmctldPidFile=$1/slurmctld.pid
SlurmdPidFile=$1/slurmd-%n.pid
SlurmctldDebug=error
SlurmdDebug=error
SlurmdParameters=config_overrides
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
MessageTimeout=60
ReturnToService=2
$(for n in $(seq "$2"); do
        echo "NodeName=n$n NodeHostname=$(hostname -s) NodeAddr=127.0.0.1 Port=$((slurm_port + n)) CPUs=$3"
    done)
PartitionName=main Nodes=ALL Default=YES
$4
END
    (umask 077 && head -c 128 /dev/urandom >"$1/munge.key")
    slurm_daemon munged --foreground --force --num-threads=4 --key-file="$1/munge.key" --socket="$1/munge.sock" \
        --pid-file="$1/munge.pid" --seed-file="$1/munge.seed"
    slurm_await test -S "$1/munge.sock" || return
    slurm_daemon slurmctld -D
    for n in $(seq "$2"); do slurm_daemon slurmd -D -N "n$n"; done
    slurm_await slurm_is_idle "$2"
}

slurm_stop() {
    for pid in $slurm_pids; do kill "$pid" && wait "$pid"; done 2>/dev/null
    slurm_pids=
}
