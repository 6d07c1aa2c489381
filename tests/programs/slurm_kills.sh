#!/bin/sh
# Kill waferd and each Slurm daemon at seeded random moments. Every job must run exactly once.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/slurm_lib.sh"
patience=$((400 * slowness))s

slurm_cluster && slurm_site
ok 'the site starts'
set -- waferd slurmctld slurmrestd n1
for pause in $(awk -v seed="${SEED:-1}" 'BEGIN { srand(seed); for (i = 0; i < 20; i++) print rand() * 2 }'); do
    start --queue gpu sh -c 'sleep 1; echo $WAFER_JOB_ID >>finished' >/dev/null
    sleep "$pause"
    if [ "$1" = waferd ]; then kill_daemon && site_begin; else slurm_kill "$1" KILL && slurm_daemon "$1"; fi
    set -- "$2" "$3" "$4" "$1"
done
run 0 wait --timeout "$patience" $(seq 20)
ok 'all 20 jobs succeed'
same "$(sort -n finished)" "$(seq 20)"
ok 'each program ran to its end once'
within 120 slurm_is_empty && [ -z "$(squeue -h -t all -o %j | sort | uniq -d)" ]
ok 'no attempt was submitted twice, and nothing is left in Slurm'
finish
