# shared_host_lib.sh - sourced: `wafer up` on a host with 64 CPUs, 250 GiB and four stand-in GPUs.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
. "$top_srcdir/tests/programs/lib.sh"
needs 'a host without an installed controller' test ! -e /run/waferd/waferd.sock
unset WAFER_SOCKET XDG_STATE_HOME XDG_RUNTIME_DIR
trap 'wafer -q down --yes; clean' EXIT
sed 's/in 0 1 2 3 4 5 6 7/in 0 1 2 3/' "$top_srcdir/tests/peers/nvidia-smi" >nvidia-smi && chmod +x nvidia-smi
export WAFER_RUN_NVIDIA_SMI="$PWD/nvidia-smi"
ours=$(wafer slurm-path)

has_cpus() { [ "$(wafer -o json queue show cpu | jq .item.free)" = "$1" ]; }
shared_host_up() {
    run 0 up && site=$(echo "$folder"/config/waferd/*/waferd.yaml) &&
        sed -i 's/^\( *\)- "\{0,1\}--pool=cpu=.*/&\n\1- --cpus=64\n\1- --memory=250G/' "$site" && run 0 up && within 20 has_cpus 64
}

# The same host as one node of Slurm. Without --mem, a job there would take all memory.
shared_host_slurm() {
    . "$top_srcdir/tests/peers/slurm.sh"
    needs 'Slurm (scripts/install-deps slurm)' slurm_is_installed
    trap 'slurm_stop; wafer -q down --yes; clean' EXIT
    theirs=$(dirname "$(command -v sbatch)") slurm_node='Gres=gpu:4 RealMemory=256000'
    mkdir "$folder/slurm" && printf 'Name=gpu File=/dev/%s\n' null zero full random >"$folder/slurm/gres.conf" &&
        slurm_start "$folder/slurm" 1 64 "GresTypes=gpu
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=1
${1-}"
}
