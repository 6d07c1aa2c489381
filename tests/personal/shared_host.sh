#!/bin/sh
# CPUs, memory and fractions of a GPU under `wafer up`.
# shellcheck disable=SC1091,SC2154,SC2016 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/personal/shared_host_lib.sh"
out_is() { same "$(cat "$folder/out")" "$1"; }
have_started() { same "$(wafer -o json ls | jq '[.items[] | select(.state != "PENDING")] | length')" "$1"; }
host() { wafer -o json system ls | jq -r ".hosts[0] | $1"; }
is_empty() { [ "$(wafer -o json ls | jq '.items | length')" = 0 ]; }
let_end() { touch go && within 30 is_empty && rm go; }
echo 'echo "$CUDA_VISIBLE_DEVICES" >"gpu-$WAFER_JOB_ID"; await go' | program waits

shared_host_up && out_has 'cpu: 64 CPUs' && same "$(host '"\(.cpus) \(.memory_bytes / 1073741824)"')" '64 250'
ok 'up offers the CPUs and memory of the host'

run 0 run -q --gpus 0 -c 4 --launch per_rank sh -c 'echo "[${CUDA_VISIBLE_DEVICES-all}] $WORLD_SIZE"' && out_is '[] 1' &&
    "$ours/sbatch" -Q -W -o cpu.out -n 3 -c 2 --wrap 'echo "$SLURM_JOB_PARTITION [$CUDA_VISIBLE_DEVICES] $SLURM_CPUS_ON_NODE"' &&
    same "$(cat cpu.out)" 'cpu [] 6'
ok 'a job without GPUs is one process in the pool cpu, and sees no GPU'

on_terminal() { python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$@" >"$folder/out" </dev/null; }
on_terminal "$ours/sbatch" -W -o /dev/null --wrap true && out_has 'gets no GPU in queue cpu' &&
    on_terminal "$ours/sbatch" -W -o /dev/null -p cpu --wrap true && out_has Submitted && ! out_has 'no GPU' &&
    on_terminal "$ours/sbatch" -W -o /dev/null --gres=gpu:1 --wrap true && out_has Submitted && ! out_has 'no GPU' &&
    [ -z "$("$ours/sbatch" -W -o /dev/null --wrap true 2>&1 >/dev/null)" ]
ok 'a terminal is told that a script without a GPU request gets none'

start --gpus 0 -c 24 --mem 8G --array 1-3 ./waits >/dev/null && start --gpus 1 ./waits >/dev/null && within 30 have_started 3 &&
    same "$(host .cpus_allocated)" 48 && has_cpus 16 && run 0 ls && out_has 'Resources' && let_end
ok 'CPU jobs run while their CPUs last, beside a GPU job that requests none'

first=$(start --gpus 1 --mem 200G --limit 1h ./waits) && id=$(start --gpus 1 --mem 200G ./waits) && within 30 have_started 1 &&
    within 30 is "$id" .reason.detail 'needs 200G of memory; currently available: 50G' && is "$id" '.reason.blockers[0].id' "$first" &&
    is "$id" ' | .reason.est_start != null' true && let_end
ok 'a job waits for memory, and knows for which job and how long'

run 0 run --detach --gpus 0 -c 500 --mem 10T ./waits && err_has 'requests 500 CPUs and 10T of memory, but the largest host of pool cpu has 64 CPUs and 250G' &&
    same "$(host '"\(.cpus_allocated) \(.memory_allocated_bytes / 1073741824)"')" '64 250' && let_end
ok 'a request beyond the host gets all of it, with a warning'

run 65 run --gpus 5 --launch per_rank true && err_has 'needs 5 GPUs, but pool gpu has 4' && run 65 run --gpus 0 --queue gpu true &&
    run 64 run --gpus 0.1 true && run 64 run --gpus 1.5 true && run 64 run --gpus 1/0 true && run 64 run --gpus=-1 true &&
    run 65 run --set program.gpu_fraction=0.5 --queue cpu true && err_has 'has no GPUs' &&
    run 65 submit --queue cpu "$top_srcdir/tests/bench/null.yaml" && err_has 'runs only programs'
ok 'impossible requests are rejected'

"$ours/sbatch" -Q --exclusive -p cpu ./waits && id=$(start --gpus 1 ./waits) && within 30 have_started 1 &&
    within 30 is "$id" .reason.detail 'an exclusive job has the host' && let_end
ok 'an exclusive job is alone on the host'

exclusive_gets() {
    expected=$1 && shift && "$ours/sbatch" -Q -W -o all.out --exclusive "$@" --wrap 'echo $SLURM_JOB_PARTITION $SLURM_GPUS_ON_NODE $CUDA_VISIBLE_DEVICES' &&
        same "$(cat all.out)" "$expected"
}
exclusive_gets 'gpu 4 0,1,2,3' && exclusive_gets 'gpu 4 0,1,2,3' --gres=gpu:1 && exclusive_gets cpu -p cpu && exclusive_gets 'gpu 2 0,1' -N 2 &&
    exclusive_gets cpu -N 5 && run 0 system drain g2 --reason test && exclusive_gets 'gpu 3 0,2,3' && run 0 system undrain g2
ok 'and gets its usable GPUs, unless it names the queue of CPUs'
"$ours/sbatch" -Q -W -o all.out --exclusive -n 1 --gpus-per-task 2 --wrap 'srun printenv SLURM_GPUS_ON_NODE CUDA_VISIBLE_DEVICES' &&
    same "$(xargs <all.out)" '2 0,1'
ok 'its step counts only the GPUs of its tasks, as under Slurm'
exclusive_cpus() { "$ours/sbatch" -Q -W -o all.out --exclusive "$@" --wrap 'echo $SLURM_CPUS_ON_NODE $SLURM_JOB_CPUS_PER_NODE' && cat all.out; }
same "$(exclusive_cpus), $(exclusive_cpus -N 2), $(exclusive_cpus -p cpu)" '64 64, 32 32(x2), 64 64'
ok 'its nodes share the CPUs of the host, however many GPUs they have'

policies=${site%/*}
quota() {
    printf 'apiVersion: wafer/v1\nkind: Scheduling\nserial: %s\nquotas: [%s]\n' "$1" "$2" >"$policies/scheduling.yaml" && run 0 policy reload
}
each_gpu() { for gpu in g1 g2 g3 g4; do run 0 system "$@" $gpu || return; done; }
run 0 run --queue wafer --fallback cpu true && err_has 'moves to pool cpu after 10m'
ok 'a new personal controller falls back by itself'
quota 2 '{every: user, pools: [gpu], systems: 0}' && exclusive_gets cpu && quota 3 '{every: user, systems: 2}' &&
    printf 'apiVersion: wafer/v1\nkind: Fallback\nserial: 1\nafter: 1s\n' >"$policies/fallback.yaml" && run 0 policy reload &&
    id=$("$ours/sbatch" --parsable -H -o all.out --exclusive --wrap 'srun echo $SLURM_JOB_PARTITION $SLURM_NNODES $SLURM_GPUS_ON_NODE $CUDA_VISIBLE_DEVICES' 2>said) &&
    [ ! -s said ] && is "$id" .queue gpu && each_gpu drain --reason test && run 0 release "$id" && ends 0 "$id" &&
    same "$(cat all.out)" 'cpu 1' && each_gpu undrain && quota 4 '{every: user, storage: 10G}'
ok 'without a GPU request, it runs on CPUs if the GPUs are forbidden, or become unusable while it waits'
same "$("$ours/sinfo" -h -o %C)" 0/64/0/64
ok "sinfo counts the host's CPUs once"

"$ours/sbatch" -Q --mem=0 ./waits && id=$(start --gpus 1 --mem 1G ./waits) && within 30 have_started 1 &&
    same "$(host '.memory_allocated_bytes / 1073741824')" 250 && let_end
ok 'a script with --mem=0 has all of the memory'

sees() { "$ours/sbatch" -Q -W -o sees.out "$@" --wrap 'echo "[$CUDA_VISIBLE_DEVICES] $SLURM_CPUS_ON_NODE"' 2>/dev/null && cat sees.out; }
same "$(sees --gres gpu/h100:1)" '[0] 1' &&
    same "$(sees --gres shard:2), $(sees --gres mps:25), $(sees --gres shard:0)" '[0] 1, [0] 1, [] 1' &&
    same "$(sees --gres gpu:2 --cpus-per-gpu 6)" '[0,1] 12'
ok 'a script that requests a part of a GPU gets a GPU, and --cpus-per-gpu sets its CPUs'

id=$(start --gpus 3 --launch per_rank -c 2 --mem 10G ./waits) &&
    same "$("$ours/sacct" -nXP -j "$id" -o ReqTRES)" billing=6,cpu=6,gres/gpu=3,mem=10G,node=1 && let_end
ok "Slurm's commands show a program on three GPUs as one node"

all_wrote() { [ "$(cat gpu-* | wc -l)" = "$1" ]; }
rm gpu-* && start --gpus 1/3 --array 1-4 ./waits >/dev/null && start --gpus 1 ./waits >/dev/null && id=$(start --gpus .5 ./waits) &&
    within 30 all_wrote 6 && same "$(sort gpu-* | xargs)" '0 0 0 1 1 2' && is "$id" .gpu_fraction 0.5
ok 'fractions fill the used GPUs first, and a whole GPU is not shared'

agent=$(cut -d ' ' -f 1 "$folder"/.local/state/waferd/*/wafersim.pid) && kill "$agent" && within 30 is_gone "$agent" &&
    start --gpus 0.125 ./waits >/dev/null && within 60 all_wrote 7 && same "$(sort gpu-* | xargs)" '0 0 0 1 1 1 2' && let_end &&
    same "$(wafer -o json ls --all | jq -c '[.items[].state] | unique')" '["SUCCEEDED"]'
ok 'jobs that share a GPU survive a restart of the agent'

"$ours/sbatch" -Q -W -o /dev/null --array 1-60%4 --wrap 'echo x >>runs; [ $((SLURM_ARRAY_TASK_ID % 20)) -lt 12 ]'
within 30 is_empty && same "$(wc -l <runs)" 60 && same "$(wafer -o json system ls | jq '[.items[] | select(.quarantined)] | length')" 0
ok 'a run of failed tasks does not make a CPU look broken'

# As release 0.4.0 wrote it.
rm "${site%/*}/.cpu-pool" && sed -i '/--pool=cpu=/d; /name: "\{0,1\}cpu/d; /platform: "\{0,1\}cpu/d' "$site" && cp "$site" without.yaml &&
    run 0 up && err_has 'added the pool cpu' && out_has 'cpu: 64 CPUs' &&
    "$ours/sbatch" -Q -W -o kept.out --wrap 'echo $SLURM_JOB_PARTITION $CUDA_VISIBLE_DEVICES' && same "$(cat kept.out)" 'gpu 0' &&
    "$ours/sinfo" -h -o %P | grep -qx 'gpu\*' && run 0 run -q --gpus 0 printenv WAFER_POOL && out_is cpu &&
    cp without.yaml "$site" && run 0 up && ! grep -q 'cpu:' "$folder/out" && run 65 run --gpus 0 true && err_has 'no pool of CPUs' &&
    "$ours/sbatch" -Q -W -o gpu.out --wrap 'echo $SLURM_JOB_PARTITION' && same "$(cat gpu.out)" gpu
ok 'up adds the pool to an older site once, and scripts there keep their GPU'

# As release 0.4.0 wrote it on a host without a driver.
sed -i '/--pool=gpu=/d; /name: "\{0,1\}gpu/d; /platform: "\{0,1\}h100/d; /per_gpu:/d' "$site" && ! grep -q gpu "$site" && rm "${site%/*}/.cpu-pool" &&
    echo '{apiVersion: wafer/v1, kind: Labels, serial: 1, zones: [{name: lab, pools: [wafer]}], export_zone: lab}' >"${site%/*}/labels.yaml" &&
    run 0 up && err_has 'pool cpu was not added' && err_has 'is in no zone' && err_has 'pool gpu was not added' && run 0 run true
ok 'a site with zones starts without the pools that are in none'
run 0 down --yes && rm "${site%/*}/labels.yaml" &&
    run 0 up && out_has 'gpu (default): 4 GPUs' && run 0 run -q printenv WAFER_POOL && out_is gpu
ok 'up adds the pool gpu to a site without it, as the default'

# 1 EUR for each second.
sed -i 's/^\( *\)per_gpu:.*/&\n\1price_per_hour: 3600 EUR/' "$site" && run 0 up && id=$(start --gpus 0.25 sleep 1) && ends 0 "$id" &&
    is "$id" '.cost.amount | tonumber | . >= 0.25' true
ok "a pool's price_per_hour gives its jobs a cost"

finish
