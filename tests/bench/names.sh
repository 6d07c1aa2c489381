#!/bin/bash
# names.sh: the time of a command with a job's name, divided by its time with the ID, as JSON figures.
# The user has 50,000 jobs. Half are in arrays and half are single, and half of each have ended.
# shellcheck disable=SC1091,SC2154
: "${top_srcdir:=$(dirname "$0")/../..}"
. "$top_srcdir/tests/programs/lib.sh"
site_with '' >&2 || exit
PATH=$("$top_builddir/wafer" slurm-path):$top_builddir:$PATH quarter=$((${BENCH_JOBS:-50000} / 4))
unset -f wafer

submit_half() { # NAME
    wafer run -q -d --hold --name "$1-sweep" --array "1-$quarter" true &&
        seq "$quarter" | xargs -P 8 -I{} wafer run -q -d --hold --name "$1-{}" true
}
{ submit_half ended && wafer cancel -q --yes --mine && submit_half run; } >/dev/null || exit
id_of() { wafer -o json show "$1" | jq .item.id; }
active=$(id_of run-17) ended=$(id_of ended-17) ten=$(for i in {1..10}; do id_of "run-$i"; done | xargs)

timed() { # FILE COMMAND...
    began=${EPOCHREALTIME/./} && "${@:2}" >/dev/null && echo $((${EPOCHREALTIME/./} - began)) >>"$1"
}
compare() { # FIGURE COMMAND_WITH_NAME COMMAND_WITH_ID
    rm -f name id
    # shellcheck disable=SC2086 # several words
    for _ in $(seq 101); do timed name $2 && timed id $3 || exit; done
    jq -cn --arg figure "$1" --slurpfile name name --slurpfile id id '[$name, $id | sort[length / 2 | floor] / 1000] |
        {name: $figure, value: (.[0] / .[1] * 100 | round / 100), unit: "x", limit: 2, note: "medians: \(.[0]) ms, by ID \(.[1]) ms"}'
}

compare name_show_vs_id 'wafer show run-17' "wafer show $active"
compare name_show_ended_vs_id 'wafer show ended-17' "wafer show $ended"
compare name_show_ten_vs_id "wafer show $(echo run-{1..10})" "wafer show $ten"
compare name_ls_vs_id 'wafer ls --all --name run-17' "wafer show $active"
compare name_squeue_vs_id 'squeue -n run-17' "squeue -j $active"
compare name_sacct_vs_id 'sacct -S now-1day --name ended-17' "sacct -j $ended"
