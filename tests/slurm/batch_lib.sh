# batch_lib.sh - sourced: runs sbatch scripts under a real Slurm and under Waferd, and compares them.
# shellcheck shell=sh disable=SC1091,SC2154
. "$top_srcdir/tests/slurm/slurm_lib.sh"

# Pool wafer has two systems on one host. Pool hosts has two hosts with one system each.
batch_site() {
    slurm_cluster && slurm_site '- {name: hosts, platform: cs3}' || return
    # shellcheck disable=SC2034 # for remote_agent
    listen=127.0.0.1:$((slurm_port + 14)) controller_key=$(enroll)
    for host in a b; do
        remote_agent $host hosts && enroll --fabric one $host "$(key_of $host)" hosts >/dev/null &&
            within 20 run 0 system show ${host}1 >/dev/null || return
    done
}

# sbatch --wait polls too slowly.
slurm_has_ended() { [ -z "$(squeue -h -j "$1")" ]; }
under_slurm() {
    slurm_job=$(sbatch --parsable "$@") && within 300 slurm_has_ended "$slurm_job" &&
        scontrol -o show job "$slurm_job" | sed 's/.* ExitCode=\([0-9]*\).*/\1/;q' >status.out
}

under_waferd() {
    job=$(submit "$@") || return
    wafer wait --propagate-exit --timeout "$patience" "$job" >/dev/null 2>>"$folder/err"
    echo $? >status.out
}

# On a busy machine, Slurm may not yet have recorded the end of one step when the next begins.
without_step_retries() { sed -E '/^srun: (Job [0-9]+ step creation .*disabled, retrying|Step created for )/d'; }

# agrees NODES QUEUE...: job.sh leaves the same *.out files and exit status in each queue as under sbatch.
agrees() {
    nodes=$1
    shift
    rm -f ./*.out && under_slurm -N "$nodes" job.sh --flag 'two words' && tail -n +1 ./*.out | without_step_retries >expected || return
    for queue; do
        rm -f ./*.out && under_waferd -N "$nodes" --queue "$queue" job.sh --flag 'two words' &&
            tail -n +1 ./*.out | diff expected - >"$folder/out" && continue
        echo "# on $nodes nodes of $queue" && tail -n 8 errors | sed 's/^/# /'
        return 1
    done
}

script() { { printf '#!/bin/bash\n#SBATCH -o job.out -e errors\n' && cat; } >job.sh; }
