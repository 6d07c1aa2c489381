#!/bin/sh
# The examples under real PyTorch. WAFERD_TORCH_PYTHON names a Python that has it.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

needs 'PyTorch (WAFERD_TORCH_PYTHON)' test -n "${WAFERD_TORCH_PYTHON-}"
system_path=$PATH PATH=$(dirname "$WAFERD_TORCH_PYTHON"):$PATH patience=$((300 * slowness))s
export HF_HUB_OFFLINE=1 ACCELERATE_TORCH_DEVICE=cpu
cp "$top_srcdir"/examples/programs/*.py "$top_srcdir"/examples/programs/*.yaml "$top_srcdir"/tests/trainers/killed_while_saving.py .
site_with ''

succeeds() { ends 0 "$1" || { wafer logs -n 40 "$1" | sed 's/^/# /' && false; }; }
undisturbed() { id=$(submit "$1") && succeeds "$id" && is "$id" .attempt 1 && exported "$id" expected; }
# killed FORMAT RESUME_FLAG WEIGHTS PATH_PART SCRIPT...
killed() {
    format=$1 flag=$2 weights=$3
    shift 3
    id=$(start --systems 2 --checkpoint-format "$format" --resume-args "$flag \${WAFER_RESUME_FROM}" \
        python killed_while_saving.py "$@" --output_dir '${WAFER_CKPT_DIR}') && succeeds "$id" &&
        has_event "$id" 'signal 9' && has_event "$id" 'from step 50' && ! has_event "$id" JOB_WARNING &&
        is "$id" '.progress | .step == 200 and .loss > 0' true && exported "$id" got && cmp "expected/$weights" "got/$weights"
    ok "$format: two ranks, killed during a save, end with the weights of an undisturbed run"
}

undisturbed ddp.yaml
ok 'the DDP example runs'
id=$(start python train_ddp.py --output_dir alone --steps 10) && succeeds "$id" && test -s alone/model.pt
ok 'it also runs as one process without RANK'
killed file --resume model.pt step-100.pt train_ddp.py
killed dcp --resume model.pt step-100/.metadata.tmp train_ddp.py --dcp
id=$(start --systems 2 --launch per_host torchrun train_ddp.py --output_dir '${WAFER_CKPT_DIR}') && succeeds "$id" &&
    exported "$id" got && cmp expected/model.pt got/model.pt
ok 'torchrun starts the same two ranks'

undisturbed hf.yaml
ok 'the Trainer example runs'
killed hf --resume_from_checkpoint model.safetensors checkpoint-100/rng_state_1.pth train_hf.py

sed -i 's/--devices/--epochs, 99999, &/' lightning.yaml
id=$(submit --priority p3 --set checkpoint.grace=20s lightning.yaml) && within 300 has_verified "$id" 200 &&
    urgent=$(start --priority p1 --systems 4 sleep 999) && within 60 runs "$urgent" &&
    is "$id" ' | "\(.state)/\(.cause)"' PENDING/PREEMPTED
ok 'a preempted Lightning job is pending again'
step=$(field "$id" .progress.step) && run 0 cancel "$urgent" && within 300 has_verified "$id" $((step + 100)) &&
    logged "$id" 'resuming from the private save' && ! has_event "$id" JOB_WARNING && is "$id" '.progress.loss > 0' true && run 0 cancel --now "$id"
ok 'and resumes from its private save'
PATH=$system_path
finish
