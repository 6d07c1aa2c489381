#!/bin/sh
# mixed_host.sh: the time that Slurm needs for a mix of sleeping jobs, divided by Waferd's, as a JSON figure.
# The host has 64 CPUs, 250 GiB and four GPUs. Both schedulers have their default settings, and get the
# same sbatch commands in the same order. The time runs from the first submission to the last job's end.
# shellcheck disable=SC1091,SC2154,SC2086 # the libraries have the variables; options are split
: "${top_srcdir:=$(dirname "$0")/../..}"
. "$top_srcdir/tests/peers/slurm.sh"
{ slurm_is_installed && [ ! -e /run/waferd/waferd.sock ]; } ||
    { echo '# Slurm is missing, or this host has a controller: mixed_host_vs_slurm is skipped' >&2 && exit; }
. "$top_srcdir/tests/personal/shared_host_lib.sh"
{ shared_host_slurm '' && shared_host_up; } >&2 || exit

# Each line is SECONDS CPUS GIB GPUS. 15% of the jobs have one GPU and four CPUs.
seed=1
for _ in $(seq 300); do
    draw 9 && seconds=$((drawn + 2)) && draw 100
    if [ $drawn -lt 15 ]; then
        draw 3 && echo $seconds 4 $((16 << drawn)) 1
    else
        draw 5 && cpus=$((drawn ? 1 << (drawn - 1) : 1)) && draw 5 && echo $seconds $cpus $((1 << drawn)) 0
    fi
done >mix
# shellcheck disable=SC2016 # the job expands it
printf '#!/bin/sh\nsleep "$1" && date +%%s.%%N >>ended\n' >job.sh

seconds_under() { # DIRECTORY
    : >ended && began=$(date +%s.%N)
    while read -r seconds cpus gib gpus; do
        gres=''
        [ "$gpus" = 0 ] || gres=--gres=gpu:$gpus
        "$1/sbatch" -Q -t 1 -o /dev/null -c "$cpus" --mem "${gib}G" $gres job.sh "$seconds" </dev/null || return
    done <mix
    until [ "$(wc -l <ended)" = 300 ]; do
        sleep 1
        [ $(($(date +%s) - ${began%.*})) -lt 900 ] || return
    done
    sort -g ended | awk -v began="$began" 'END { printf "%.1f", $1 - began }'
}

bound=$(awk '{ c += $1 * $2 / 64; m += $1 * $3 / 250; g += $1 * $4 / 4 }
    END { most = c > m ? c : m; printf "%.1f", (most > g ? most : g) }' mix)
slurm=$(seconds_under "$theirs") && waferd=$(seconds_under "$ours") || exit
jq -cn --argjson slurm "$slurm" --argjson waferd "$waferd" --argjson bound "$bound" '
    {name: "mixed_host_vs_slurm", value: ($slurm / $waferd * 100 | round / 100), unit: "x", limit: ($slurm / $bound * 100 | round / 100),
     note: "300 jobs of 2 to 10 s: \($waferd) s, Slurm \($slurm) s; lower bound \($bound) s, at which the scarcest resource is never idle"}'
