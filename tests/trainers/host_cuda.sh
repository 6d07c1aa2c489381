#!/bin/sh
# `wafer up` finds this host's GPUs, and a job trains on one. With the stand-in CUDA devices, nvidia-smi is a stand-in too.
# shellcheck disable=SC1091,SC2154 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/cuda/lib.sh"
. "$top_srcdir/tests/programs/lib.sh"
needs 'PyTorch; set WAFERD_TORCH_PYTHON' test -x "${WAFERD_TORCH_PYTHON-}"
needs 'a host without an installed controller' test ! -e /run/waferd/waferd.sock
use_cuda "$WAFERD_TORCH_PYTHON"
unset WAFER_SOCKET XDG_STATE_HOME XDG_RUNTIME_DIR WAFER_RUN_NVIDIA_SMI
export WAFER_RUN_HEALTH_INTERVAL=1s OMP_NUM_THREADS=1
patience=$((300 * slowness))s
trap 'wafer -q down --yes; clean' EXIT
if [ "$cuda_python" != "$WAFERD_TORCH_PYTHON" ]; then
    mkdir driver && sed 's/in 0 1 2 3 4 5 6 7/in 0 1/' "$top_srcdir/tests/peers/nvidia-smi" | install /dev/stdin driver/nvidia-smi
    PATH=$PWD/driver:$PATH
    unset CUDA_VISIBLE_DEVICES
fi
nvidia-smi -L | sed -n 's/^GPU .*UUID: \(.*\))$/\1/p' | sort >listed
finds_gpus() {
    wafer -o json system ls | jq -r '.items[].gpus[]?.uuid' | sort -u >found && [ -s found ] && same "[$(comm -23 found listed)]" '[]' &&
        { [ -n "${CUDA_VISIBLE_DEVICES-}" ] || cmp found listed; }
}

run 0 up && within 60 finds_gpus
ok 'wafer up offers the GPUs that nvidia-smi lists'

cat >train.py <<'END'
import os, time, torch, waferd
torch.distributed.init_process_group("nccl")
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Sequential(torch.nn.Linear(2, 1)).cuda())
ballast = torch.empty(64 << 20, dtype=torch.uint8, device="cuda")
model(torch.ones(1, 2, device="cuda")).sum().backward()
print("trained on", torch.cuda.device_count(), "GPU", flush=True)
while not os.path.exists("measured"):
    time.sleep(0.05)
del ballast
for step in waferd.resumable(range(1)):
    model[0]
END
id=$(start --gpus 1 --launch per_rank --set retry.max=0 "$cuda_python" train.py) && within 300 logged "$id" 'trained on\|Error' && logged "$id" 'trained on 1 GPU' &&
    within 60 is "$id" '.use.peak_gpu_memory_bytes >= 64 * 1048576' true
ok 'a job sees only its GPU, and its memory there is measured'
touch measured && ends 1 "$id" && logged "$id" 'not subscriptable' && logged "$id" 'try --launch plain'
ok 'if its only rank fails at the wrapper of the model, the log names --launch plain'
finish
