# gpu_cluster_lib.sh - sourced: hosts of eight stand-in GPUs, as a fabric of Waferd and as nodes of a real Slurm.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
. "$top_srcdir/tests/programs/lib.sh"
. "$top_srcdir/tests/peers/slurm.sh"
needs 'Slurm (scripts/install-deps slurm)' slurm_is_installed
trap 'slurm_stop; clean' EXIT
ours=$(wafer slurm-path) theirs=$(dirname "$(command -v sbatch)")
export WAFER_RUN_NVIDIA_SMI="$PWD/nvidia-smi"
cp "$top_srcdir/tests/peers/nvidia-smi" . && for gpu in 0 1 2 3 4 5 6 7; do echo 0 >used-$gpu; done

# slurm_gpu_cluster HOSTS LINES: nodes n1 and so on. slurmd only checks that a GPU's file is a device.
slurm_gpu_cluster() {
    slurm_node='Gres=gpu:8 RealMemory=256000'
    mkdir "$folder/slurm" && for gpu in 0 1 2 3 4 5 6 7; do ln -s /dev/null "$folder/slurm/gpu$gpu"; done &&
        echo "Name=gpu File=$folder/slurm/gpu[0-7] Flags=nvidia_gpu_env" >"$folder/slurm/gres.conf" &&
        slurm_start "$folder/slurm" "$1" 64 "GresTypes=gpu
${2-}"
}

# gpu_agent NAME OPTION...: a host of the fabric.
gpu_agent() {
    name=$1
    shift
    "$top_builddir/wafersim" --host "$name" --controller "$listen" --controller-key "$controller_key" --key-file "$folder/$name.key" \
        --spool "$folder/$name.spool" --platforms "$top_srcdir/policies/platforms" "$@" >>"$folder/$name.log" 2>&1 </dev/null &
    simulators="$simulators $!"
    within 20 key_of "$name" >/dev/null && enroll --fabric one "$name" "$(key_of "$name")" gpu amd cpu >/dev/null
}

# waferd_gpu_cluster HOSTS: hosts n1 and so on, with the systems n1-1 to n1-8.
waferd_gpu_cluster() {
    listen=127.0.0.1:$(free_port)
    { site_places && echo "remote: {listen: '$listen', hosts_dir: $folder/hosts}
pools: [{name: gpu, platform: h100x8, per_gpu: true}, {name: amd, platform: h100x8, per_gpu: true}, {name: cpu, platform: cpu}]"; } \
        >"$folder/site.yaml" && site_begin && controller_key=$(enroll) || return
    for host in $(seq "$1"); do
        gpu_agent "n$host" --pool "gpu=h100x8:auto:n$host-" && within 30 are_up $((8 * host)) || return
    done
}
