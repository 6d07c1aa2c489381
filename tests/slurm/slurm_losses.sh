#!/bin/sh
# Slurm ends or forgets a job on its own.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"
patience=$((200 * slowness))s
printf '#!/bin/sh\nexec sleep 999\n' >silent && chmod +x silent
slurm_cluster && slurm_site "$(slurm_pool silent "$slurm_url" 'nodes: 1' | sed "s|agent: [^,]*|agent: $PWD/silent|")
program_lease: $((15 + slack_s))s" && silent=$(start --queue silent true)
waiting() { id=$(start --queue gpu sh -c 'echo up; [ $WAFER_ATTEMPT -gt 1 ] || sleep 999') && within 60 logged "$id" ' up$'; }

waiting && scontrol update job="$(slurm_id "$id")" EndTime=now+3 && within 120 is "$id" .state TIMEOUT
ok 'the time limit of Slurm ends the job'
within 90 has_event "$silent" 'no contact with the Slurm node' && run 0 cancel "$silent" && within 60 slurm_is_empty
ok 'a Slurm job whose agent never connects is given up'
waiting && scontrol update node="$(squeue -h -j "$(slurm_id "$id")" -o %N)" state=down reason=test && ends 0 "$id" &&
    has_event "$id" 'SYSTEM_LOST.*NODE_FAIL' && is "$id" .attempt 2
ok 'after a node failure the job runs on another node'
scontrol update partition=main state=down && id=$(start --queue gpu true) && within 30 detail_has "$id" PENDING &&
    slurm_kill slurmctld KILL && rm -r "$slurm_dir"/state/* && slurm_daemon slurmctld && ends 0 "$id" &&
    has_event "$id" 'Slurm has no record' && is "$id" .attempt 1
ok 'a pending job that Slurm has forgotten is submitted again'
finish
