#!/bin/sh
# gpu_cluster.sh [JOBS]: the time that Slurm needs for a mix of sleeping GPU jobs, divided by Waferd's, as a JSON figure.
# There are four hosts of eight GPUs. Both schedulers have their default settings, and get the same sbatch
# commands in the same order. The time runs from the first submission to the last job's end.
# shellcheck disable=SC1091,SC2154 # the libraries have the variables
: "${top_srcdir:=$(dirname "$0")/../..}"
jobs=${1:-200}
. "$top_srcdir/tests/peers/slurm.sh"
slurm_is_installed || { echo '# Slurm is missing: gpu_cluster_vs_slurm is skipped' >&2 && exit; }
. "$top_srcdir/tests/slurm/gpu_cluster_lib.sh"
{ slurm_gpu_cluster 4 && waferd_gpu_cluster 4; } >&2 || exit

# Each line is SECONDS NODES GPUS. Jobs of 1, 2, 4, 8 and 16 GPUs are 45%, 20%, 15%, 15% and 5%.
seed=1
for _ in $(seq "$jobs"); do
    draw 9 && seconds=$((drawn + 2)) && draw 100
    echo "$seconds" $((drawn < 95 ? 1 : 2)) $((drawn < 45 ? 1 : drawn < 65 ? 2 : drawn < 80 ? 4 : 8))
done >mix
# shellcheck disable=SC2016 # the job expands it
printf '#!/bin/sh\nsleep "$1" && date +%%s.%%N >>ended\n' >job.sh

seconds_under() { # DIRECTORY
    : >ended && began=$(date +%s.%N)
    while read -r seconds nodes gpus; do
        "$1/sbatch" -Q -t 1 -o /dev/null -N "$nodes" --gres=gpu:"$gpus" job.sh "$seconds" </dev/null || return
    done <mix
    until [ "$(wc -l <ended)" = "$jobs" ]; do
        sleep 1
        [ $(($(date +%s) - ${began%.*})) -lt 900 ] || return
    done
    sort -g ended | awk -v began="$began" 'END { printf "%.1f", $1 - began }'
}

bound=$(awk '{ sum += $1 * $2 * $3 / 32 } END { printf "%.1f", sum }' mix)
slurm=$(seconds_under "$theirs") && waferd=$(seconds_under "$ours") || exit
jq -cn --argjson jobs "$jobs" --argjson slurm "$slurm" --argjson waferd "$waferd" --argjson bound "$bound" '
    def ratio: . * 100 | round / 100;
    {name: "gpu_cluster_vs_slurm", value: ($slurm / $waferd | ratio), unit: "x", limit: ($slurm / $bound | ratio),
     note: ("\($jobs) jobs of 2 to 10 s: \($waferd) s, Slurm \($slurm) s; Waferd takes \($waferd / $bound | ratio) times the lower bound of \($bound) s, " +
        "at which no GPU is ever idle; the times include the start latency of each scheduler, so long jobs gain less")}'
