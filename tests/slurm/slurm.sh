#!/bin/sh
# A pool on a real Slurm: submission, the causes that Slurm reports, and faults of slurmrestd.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"

slurm_cluster && slurm_site "$(slurm_pool typo "$slurm_url" 'nodes: 1, partition: nowhere')
$(slurm_pool daily "$slurm_url" 'nodes: 1, partition: daily')
- {name: local, platform: h100x8, backend: slurm, slurm: {nodes: 1}}
- {name: fixed, platform: h100x8, backend: slurm, slurm: {nodes: 1, cpus: 2, sbatch_options: [--mem-per-cpu=70]}}"
ok 'the site starts'
program waits <<'END'
echo "rank $RANK of $WORLD_SIZE in attempt $WAFER_ATTEMPT"
await "go.$WAFER_JOB_ID"
END
waiting() { id=$(start --queue gpu --launch per_rank "$@" ./waits) && within 60 logged "$id" 'rank 0'; }
finishes() { touch "go.$id" && ends 0 "$id"; }
is_completed() { [ "$(squeue -h -t all -j "$(slurm_id "$id")" -o %T)" = COMPLETED ]; }

waiting --systems 2 --limit 30m && within 60 logged "$id" 'rank 1 of 2' && within 20 detail_has "$id" "Slurm job $(slurm_id "$id"): RUNNING" &&
    scontrol -o show job "$(slurm_id "$id")" >"$folder/out" && out_has Account=research && out_has NumNodes=2 &&
    out_has accel:2 && out_has Requeue=0 && out_has TimeLimit=00:41:00 && finishes && within 20 is_completed
ok 'a job runs on two nodes with the configured resources, and its Slurm job completes'
run 0 run --timeout "$patience" --queue daily --limit 24h true && same "$(squeue -h -t all -p daily -o %l)" 1-00:00:00
ok "a job requests no more than the partition's MaxTime"
run 0 run --timeout "$patience" --queue local echo hello && out_has hello
ok 'a pool without url or ssh runs sbatch on this host'
run 1 doctor --probe --timeout "$patience" gpu && grep -q '^ok  *ckpt  *pool gpu: .*restored' "$folder/out" &&
    grep -q "^ok  *rename  *pool gpu: .*$PWD" "$folder/out" && grep -q '^fail gpus  *pool gpu: ' "$folder/out" &&
    same "$(slurm_ids "$(last_job)" | wc -l)" 1
ok 'the probe runs in Slurm jobs, restores its checkpoint, and finds that the node has no GPUs'
requests() { # QUEUE OPTIONS CPUS_AND_MEMORY
    printf '#!/bin/sh\n#SBATCH %s\ntrue\n' "$2" >job.sh && id=$(submit --queue "$1" job.sh) && ends 0 "$id" &&
        same "$(squeue -h -t all -j "$(slurm_id "$id")" -o '%C %m')" "$3"
}
requests local '-c 8 --mem=500M' '8 500M' && requests gpu '-N 2 -n 2 -c 3 --gres=gpu:8 --mem-per-cpu=100' '6 300M' &&
    requests fixed '-c 8 --mem=500M' '2 70M'
ok "Slurm gets a script's CPUs and memory, unless the pool sets its own"
run 1 run --queue gpu sh -c 'echo "it'\''s $((6 * 7))"; exit 7' && is "$(last_job)" .state FAILED && out_has "it's 42"
ok 'a failing program fails with its output'

scontrol update partition=main state=down && id=$(start --queue gpu true) && within 30 detail_has "$id" PartitionDown &&
    run 0 explain "$id" && out_has "Slurm job $(slurm_id "$id")" && kill_daemon && site_begin &&
    within 30 detail_has "$id" PartitionDown && same "$(slurm_ids "$id" | wc -l)" 1
ok 'explain shows the Slurm id and pending reason, also after a restart'
run 0 cancel "$id" && within 20 is "$id" .state CANCELLED && within 20 slurm_is_empty
ok 'cancel removes a pending Slurm job'
scontrol update partition=main state=up

waiting && scancel "$(slurm_id "$id")" && within 60 is "$id" .state CANCELLED
ok 'scancel cancels the job'
waiting && srun -Q -p urgent -N 2 -c 16 true && within 60 runs_attempt "$id" 2 && has_event "$id" PREEMPTED && finishes
ok 'a preempted job runs again'
id=$(start --queue typo true) && within 30 has_event "$id" 'nvalid partition' && run 0 cancel "$id"
ok 'a rejected submission names the cause'

waiting && running=$id && slurm_kill slurmrestd KILL && id=$(start --queue gpu true) && within 20 error_has gpu 'no reply from slurmrestd' &&
    { wafer doctor --config "$folder/site.yaml" >"$folder/out" 2>&1 || :; } && out_has 'no reply from slurmrestd'
ok 'queue show and doctor report that slurmrestd is down'
mkdir -p www/slurm/v0.0.38 && echo '<html>' >www/slurm/v0.0.38/partitions
python3 -m http.server -d www -b 127.0.0.1 "${slurm_url##*:}" >/dev/null 2>&1 &
server=$!
within 30 error_has gpu 'cannot decode'
ok 'an undecodable reply is reported'
kill $server && wait $server 2>/dev/null
cp -p "$folder/slurm/token" token && sed -i 's/......$/AAAAAA/' "$folder/slurm/token" && slurm_daemon slurmrestd && within 30 error_has gpu token
ok 'a rejected token is reported'
runs_attempt "$running" 1 && is "$id" .state STARTING && cp token "$folder/slurm/token" && patience=300s && ends 0 "$id" &&
    same "$(slurm_ids "$id" | wc -l)" 1 && error_has gpu '^null$'
ok 'no job changed state meanwhile, and a renewed token applies without a reload'

id=$running && kill_daemon && touch "go.$id" && site_begin && ends 0 "$id" && is "$id" .attempt 1
ok 'a program that exits while the controller is down succeeds in one attempt'
finish
