#!/bin/sh
# Scripts without code for resuming end with a plain run's weights. They use the real Transformers Trainer.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/lib.sh"

python=${WAFERD_TORCH_PYTHON-}
needs 'PyTorch; set WAFERD_TORCH_PYTHON' test -x "$python"
site_with ''
cp "$top_srcdir/examples/programs/train.py" . && "$python" train.py >plain.log 2>&1 && mv out plain
ok "the README's first job runs without Waferd"
has_plain_weights() { cmp plain/model.safetensors out/model.safetensors; }

interrupted checkpoint-100/trainer_state.json checkpoint-150/trainer_state.json start --fallback gpu \
    --set "$short_grace" --framework transformers --output-dir out -- "$python" train.py
survives 50 100
{ logged "$id" 'resuming from the private save of step 50' && has_plain_weights && is "$id" '.progress | "\(.step)/\(.max_steps)"' 200/200; } || print_log
ok "it has used a private save, and ends with a plain run's weights"

# This script would reject the resume arguments, and tee would hide that. It waits for a preemption at step 70.
{ cat <<'END' && sed -n '/^import torch/,$p' train.py; } >strict.py
import argparse, os, time, transformers
argparse.ArgumentParser().parse_args()
steps, step = open("steps", "a", buffering=1), transformers.Trainer.training_step

def training_step(trainer, *args, **options):
    number = trainer.state.global_step + 1
    print(number, file=steps)
    if number == 70 and not os.path.exists("paused"):
        open("paused", "w").close()
        while not os.path.exists(os.environ["WAFER_ADAPTER_DIR"] + "/save"):
            time.sleep(0.01)
    return step(trainer, *args, **options)

transformers.Trainer.training_step = training_step
END
rm -r out paused && id=$(start --priority p3 --systems 4 --launch plain --framework transformers --output-dir out -- \
    sh -c "$python strict.py \"\$@\" 2>&1 | tee log" sh)
{ pauses && preempt && ends 0 "$id" && has_plain_weights && same "$(xargs <steps)" "$(seq 200 | xargs)" &&
    same "$(cd out && echo checkpoint-*)" "$(cd plain && echo checkpoint-*)"; } || print_log
ok 'a preempted script with its own parser repeats no step, and leaves the saves of a plain run'
finish
