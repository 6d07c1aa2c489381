#!/bin/sh
# GPUs, health checks, hooks, quarantine, and the limits that need no cgroup.
# shellcheck disable=SC1091,SC2154,SC2016,SC2030,SC2031
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

cp "$top_srcdir/tests/peers/nvidia-smi" .
for hook in health prolog epilog; do
    cat >$hook <<END
#!/bin/sh
cd $PWD
[ $hook = health ] || echo "$hook \$WAFER_JOB_ID \$WAFER_SYSTEMS \$CUDA_VISIBLE_DEVICES" >>calls
echo "\$SLURM_SCRIPT_CONTEXT \$SLURM_JOB_ID \$SLURM_JOB_USER \$SLURM_JOB_UID \$SLURM_UID \$SLURM_JOB_GPUS \$SLURMD_NODENAME" >$hook.slurm
[ ! -e $hook-hangs-\$WAFER_SYSTEMS ] || sleep 999
[ ! -e $hook-fails-\$WAFER_SYSTEMS ] || { echo ECC errors; exit 3; }
END
    chmod +x $hook
done
agent() { "$top_builddir/wafersim" --socket "$folder/agent.sock" --vault "$folder/vault" --spool "$folder/spool" \
    --platforms "$top_srcdir/policies/platforms" --pool gpu=h100x8:auto:g >"$folder/out" 2>&1; }
system_has() { wafer -o json system show "$1" | jq ".item | $2" | grep -q true; }
count() { wafer -o json ls --all | jq "[.items[] | select(.array_id == $1 and $2)] | length"; }
quarantined() { wafer -o json system ls | jq -c '[.items[] | select(.quarantined).name]'; }

(export WAFER_RUN_NVIDIA_SMI=/bin/false && ! agent) && out_has 'no GPU was found: nvidia-smi exited with code 1' &&
    (export WAFER_RUN_MEMORY=lots && ! agent) && out_has 'host.conf: WAFER_RUN_MEMORY=lots'
ok 'an agent does not start without its GPUs, or with a wrong setting'

export WAFER_RUN_NVIDIA_SMI="$PWD/nvidia-smi" WAFER_RUN_HEALTH="$PWD/health" WAFER_RUN_HEALTH_INTERVAL=1s \
    WAFER_RUN_PROLOG="$PWD/prolog" WAFER_RUN_EPILOG="$PWD/epilog" WAFER_RUN_SCRATCH=80M WAFER_RUN_LOGS=10M
mkdir "$folder/policies" && cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
echo '{apiVersion: wafer/v1, kind: Scheduling, serial: 1, quotas: [{project: small, storage: 3M}]}' >"$folder/policies/scheduling.yaml"
{ site_places && echo "policies_dir: $folder/policies
lease: $((4 * slowness))s
pools: [{name: gpu, platform: h100x8, per_gpu: true}, {name: node, platform: h100x8}, {name: wafer, platform: cs3}]"; } >"$folder/site.yaml"
touch health-fails-g1
start_agent() {
    site_systems --pool gpu=h100x8:auto:g --pool node=h100x8:2:n --env node:CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6,7 \
        --spool "$folder/spool" && agent_pid=$!
}
rm -rf "$folder/spool" && site_begin && start_agent && within 30 are_up 10 &&
    within 20 system_has g1 '.drain_reason == "health check: health exited with code 3: ECC errors"'
ok 'the agent offers one system for each GPU, and the health program drains one'

touch lost-2 && rm health-fails-g1 && run 0 system drain g4 --reason mine &&
    within 20 system_has g3 .drained && within 20 system_has g1 '.drained == false' && rm lost-2 &&
    within 20 system_has g3 '.drained == false' && system_has g4 .drained && run 0 system undrain g4
ok "a lost GPU is drained; a passed check ends only its own drain"

same "$(wafer -o json run --plan --gpus 8 --launch per_rank --limit 1h true | jq -r .item.cost_at_most.amount)" \
    "$(wafer -o json run --plan --queue node --limit 1h true | jq -r .item.cost_at_most.amount)"
ok 'eight GPUs cost as much as their server'

run 0 run --gpus 3 --launch per_rank sh -c 'echo $WORLD_SIZE/$CUDA_VISIBLE_DEVICES' && out_has 3/0,1,2 &&
    same "$(xargs <calls)" 'prolog 1 g1,g2,g3 0,1,2 epilog 1 g1,g2,g3 0,1,2'
ok 'a rank starts on each GPU, between the prolog and the epilog'
expected="1 $(id -un) $(id -u) $(id -u) 0,1,2 $(uname -n | cut -d. -f1)"
same "$(cat prolog.slurm epilog.slurm | xargs)" "prolog_slurmd $expected epilog_slurmd $expected"
ok "the hooks get Slurm's variables"

run 0 run --queue node true && has_event 2 'holds 8 GPUs on this host but starts 1 rank' &&
    run 0 run --queue node --ranks-per-system gpu printenv WORLD_SIZE && out_has 8 && ! has_event 3 holds
ok 'unused GPUs cause a warning, which --ranks-per-system gpu avoids'

run 65 run --queue node --gpus 9 true && err_has evenly && run 65 run --queue wafer --gpus 1 true && err_has 'no GPUs' &&
    run 65 run --gpus 0 true && run 65 run --cpus-per-task 0 true && run 65 run --mem lots true &&
    run 0 run --mem 100 -c 2 printenv OMP_NUM_THREADS && out_has 2 && has_event 4 'does not enforce'
ok 'impossible requests are rejected, and one that is not enforced says so'

printf '#!/bin/sh\n#SBATCH --gres=gpu:4\nsrun sh -c "echo $SLURM_NNODES/\\$CUDA_VISIBLE_DEVICES"\n' >job.sh
run 0 submit --wait job.sh && same "$(cat slurm-5.out)" 1/0,1,2,3
ok "four systems form a batch script's node with four GPUs"
printf '#!/bin/sh\n#SBATCH -N 1 --gpus=9\ntrue\n' >job.sh && run 65 submit --queue gpu job.sh && err_has 'queue gpu have 8'
ok 'such a node has at most the GPUs of one host'

chooses() { echo "$2" >choice && run 0 run --gpus 1 "$1" choice && err_has 'sets CUDA_VISIBLE_DEVICES itself'; }
chooses sh 'CUDA_VISIBLE_DEVICES=7 true' && chooses python3 'import os; os.environ["CUDA_VISIBLE_DEVICES"] = "6, 7"' &&
    ! chooses python3 'import os  # CUDA_VISIBLE_DEVICES=7
os.environ["CUDA_VISIBLE_DEVICES"] = "7," + str(1)
os.environ["CUDA_VISIBLE_DEVICES"] == "7"' && is "$(last_job)" .state SUCCEEDED
ok "a script that chooses a GPU gets a warning, unless it computes the choice"

run 0 run --gpus 1 CUDA_VISIBLE_DEVICES=7 true && has_event "$(last_job)" 'sets CUDA_VISIBLE_DEVICES itself' &&
    run 0 run --gpus 1 --env CUDA_VISIBLE_DEVICES=7 true && has_event "$(last_job)" 'is ignored, because the job holds GPU' &&
    (export CUDA_VISIBLE_DEVICES=7 HIP_VISIBLE_DEVICES=1 && run 0 run sh -c 'echo "[$HIP_VISIBLE_DEVICES]"') && out_has '[]' &&
    has_event "$(last_job)" 'is ignored' && (export CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6 && run 0 run true) &&
    ! has_event "$(last_job)" VISIBLE
ok "a job's own choice of GPUs causes a warning, unless it includes the GPUs that the job holds"

program busy <<'END'
python3 -c 'import time
held = b"x" * (60 << 20)
while time.process_time() < 0.2: pass'
await measured
END
id=$(start --gpus 2 --launch per_rank ./busy) && within 30 is "$id" '.use | .gpu_percent == 15 and .cpu_ms > 0' true && run 0 top && out_has 15% &&
    touch measured && ends 0 "$id" && run 0 show "$id" && out_has 'GPU 15%' && run 0 report "$id" && out_has 'CPU cores' &&
    is "$id" '.use | .cpu_ms >= 390 and .peak_memory_bytes > 60e6 and .peak_memory_bytes < 400e6 and .peak_gpu_memory_bytes == 2147483648' true
ok 'CPU, memory and GPU use are measured'

program idles <<'END'
trap 'exit 0' TERM
echo kept >"$D/file" && sleep 999 & wait
END
id=$(start --gpus 2 --launch per_rank --max-idle 30s --set stop.idle_gpus.below=21 ./idles) && within 30 runs "$id" &&
    other=$(start --gpus 2 --launch per_rank --max-idle 30s --set stop.idle_gpus.below=36 ./idles) && within 180 is "$id" .state HELD &&
    has_event "$id" 'below 21% load for 30s' && exported "$id" idled && test -s idled/file &&
    within 60 is "$other" '.use.run_ms > 55000' true && runs "$other" && run 0 cancel -y "$id" "$other" && ends 3 "$other" &&
    run 65 run --max-idle 5s true && run 65 run --max-idle 5m --set stop.idle_gpus.below=0 true
ok 'a job is held with its files if all its GPUs stay below its threshold'
same "$(wafer -o json metrics --load "$id" | jq -c '.points[-1] | [.gpus[][], .gpu_capacity_bytes / 1073741824]')" '[10,1,20,3,80]'
ok 'its load has each GPU'

touch lost-0 && run 0 run --set 'systems={count: 1, names: [g2]}' printenv CUDA_VISIBLE_DEVICES && out_has GPU-00000001- &&
    has_event "$(last_job)" 'vLLM' &&
    within 20 system_has g1 .drained && rm lost-0 && within 20 system_has g1 '.drained == false'
ok 'after the loss of a GPU, a job gets its own by UUID, with a warning'

restart_agent() { kill "$agent_pid" && { wait "$agent_pid" || :; } && start_agent; }
on() { name=$1 && shift && wafer run -q --set "systems={count: 1, names: [$name]}" "$@"; }
gpu_of() { on "$1" --timeout "$patience" printenv CUDA_VISIBLE_DEVICES | grep -x '[0-9]*'; } # as nvidia-smi counts now
echo 'await restarted' | program waiter
id=$(on g2 --detach ./waiter) && within 30 is "$id" .use.gpu_percent 20 && run 0 system drain g3 --reason faulty &&
    touch lost-0 && restart_agent && within 30 system_has g1 '.drain_reason // "" | test("missing when the agent started")' &&
    same "$(gpu_of g4) $(gpu_of g8)" '2 6' && system_has g3 .drained &&
    touch restarted && ends 0 "$id" && is "$id" ' | [.attempt, .use.gpu_percent] == [1, 20]' true
ok 'systems, drains and jobs keep their GPUs when the agent restarts without one'
touch restarted new-0 && rm lost-0 && restart_agent && within 30 system_has g1 '.drained == false' && run 0 system undrain g3 &&
    same "$(gpu_of g1) $(gpu_of g3)" '0 2' && are_up 10
ok 'a replacement takes over the system of the lost GPU'

touch prolog-fails-g1 epilog-fails-g2
run 0 run sh -c 'echo $WAFER_SYSTEM >>ran' && same "$(cat ran)" g2 && system_has g1 '.drain_reason | test("prolog exited")' &&
    system_has g2 '.drain_reason | test("epilog exited")' && rm ./*-fails-* && run 0 system undrain g1 g2
ok 'a failed prolog drains and requeues; a failed epilog only drains'

run 1 run sh -c 'echo weights >$WAFER_CKPT_DIR/model; head -c 9M /dev/zero >$TMPDIR/big; sleep 999' && id=$(last_job) &&
    run 0 explain "$id" && out_has 'scratch limit of 8 MiB' && is "$id" .attempt 1 && exported "$id" kept && [ -s kept/model ] &&
    run 1 run sh -c 'exec 3>$TMPDIR/big; rm $TMPDIR/big; head -c 9M /dev/zero >&3; sleep 999'
ok 'a job beyond its scratch limit is stopped and keeps its outputs'

run 0 run sh -c 'cd $WAFER_CKPT_DIR; head -c 6M /dev/urandom >model; wafer ckpt announce --step 1 model; [ $(du -sm .. | cut -f1) -le 8 ]'
ok 'the cache does not take a job beyond its limit'

stored() { wafer -o json quota show | jq '[.items[] | select(.name == "small").storage_bytes][0] // 0 | . / 1048576 | floor'; }
id=$(start --set project=small seq 100000) && ends 0 "$id" && has_event "$id" 'its share of the host' && logged "$id" 100000 &&
    same "$(stored)" 1 && run 1 run --set project=small sh -c 'head -c 3M /dev/zero >$TMPDIR/big; sleep 999' &&
    err_has 'storage quota' && run 0 data delete --yes "$id" && same "$(stored)" 0
ok 'logs are bounded; they and TMPDIR count towards the storage quota'

id=$(start --name broken --array 1-24 false) && ends 1 "$id" &&
    same "$(count "$id" '.state == "FAILED" and .attempt == 1')/$(quarantined)" '24/[]'
ok 'a broken script is not retried and quarantines nothing'

run 0 run --gpus 8 --launch per_rank true && id=$(start --array 1-40 sh -c '[ $CUDA_VISIBLE_DEVICES != 0 ] && sleep 1') && ends 0 "$id" &&
    same "$(count "$id" '.state == "SUCCEEDED"')/$(quarantined)" '40/["g1"]'
ok 'one bad device loses none of 40 tasks, and is quarantined'

run 0 system undrain g1 && id=$(start --array 1-14 sh -c '[ $WAFER_ARRAY_INDEX -le 7 ] && sleep 2') && ends 1 "$id" &&
    same "$(count "$id" '.state == "FAILED" and .attempt <= 2')/$(quarantined)" '7/[]'
ok 'tasks with bad parameters quarantine nothing, even if all fail on one system'

for launch in plain per_rank; do
    run 0 run --gpus 8 --launch per_rank true && id=$(start --gpus 2 --launch $launch --array 1-16 sh -c 'case $CUDA_VISIBLE_DEVICES in *1*) exit 1;; esac; sleep 1') &&
        ends 0 "$id" && same "$(count "$id" '.state == "SUCCEEDED"')/$(quarantined | sed 's/"g2"//')" '16/[]' &&
        wafer events -n 10000 | grep -q 'failed at once on g1,g2 '
    ok "tasks with two GPUs are retried, and the healthy GPU is not quarantined ($launch)"
    run 0 system undrain g1 g2
done

touch health-hangs-w1
export WAFER_RUN_HOOK_TIMEOUT=1s
site_systems --host h2 --pool wafer=cs3:1:w --spool "$folder/spool2" && within 30 system_has w1 '.drain_reason | test("timed out")'
ok 'a hook that hangs has failed'
rm health-hangs-w1

finish
