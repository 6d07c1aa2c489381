#!/bin/sh
# record_adapters.sh ARCHIVE - write a release's fixture of jobs that were interrupted under the Trainer's adapter.
# Run it as record.sh, with WAFERD_TORCH_PYTHON. Jobs store their submitter's environment, so the script starts with an empty one.
# shellcheck disable=SC2154
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$1" "$WAFERD_TORCH_PYTHON"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
must() { "$@" || { tail "$folder/err" /mnt/.local/state/waferd/desk/*.log >&2; exit 1; }; }
has_paused() { wafer logs "$1" | grep -q paused && is "$1" '.checkpoint | .verified and .last_good_step == 14' true; }

must enter_home
trap 'wafer -q down --yes; clean' EXIT
must wafer up
must ln -s "$3" python

# A sweep of two trainings. A save omits the bias, so that only waferd_weights.pt has it. The script has no resume option.
cat >train.py <<'END'
import os, sys, time
import torch
from transformers import PretrainedConfig, PreTrainedModel, Trainer, TrainerCallback, TrainingArguments

class Line(PreTrainedModel):
    config_class = PretrainedConfig
    _keys_to_ignore_on_save = ["bias"]

    def __init__(self):
        super().__init__(PretrainedConfig())
        self.slope, self.bias = torch.nn.Parameter(torch.zeros(1)), torch.nn.Parameter(torch.zeros(1))
        self.post_init()

    def forward(self, x, labels):
        return {"loss": ((self.slope * x + self.bias - labels) ** 2).mean()}

class Watch(TrainerCallback):
    def on_train_begin(self, args, state, control, **_):
        print(f"rate {args.learning_rate} starts at {state.global_step}", flush=True)

    def on_step_end(self, args, state, control, **_):
        if args.learning_rate == 0.2 and state.global_step == 5 and sys.argv[2] != "plain" and not os.path.exists("go"):
            print("paused", flush=True)
            time.sleep(999)

for rate in 0.1, 0.2:
    args = TrainingArguments(
        f"{sys.argv[2]}/{rate}", learning_rate=rate, max_steps=10, save_steps=4, save_total_limit=1, use_cpu=True,
        per_device_train_batch_size=1, report_to="none", disable_tqdm=True)
    model = Line()
    Trainer(model, args, train_dataset=[{"x": 1.0, "labels": 3.0}] * 16, callbacks=[Watch()]).train()
    print(f"result {rate}: {model.slope.item():.3f} {model.bias.item():.3f}")
END
must ./python train.py --output_dir plain >plain.log

# Both jobs stop in the second training. Job 1 is cancelled, so its successor gets the record from a checkpoint's index.
# Job 2 is held, and has the record in its scratch directory.
for out in one two; do must wafer run -d --gpus 0 --framework transformers --output-dir $out -- ./python train.py --output_dir $out; done
for id in 1 2; do must within 120 has_paused $id; done
must wafer cancel --now 1
must wafer queue stop "$(field 2 .queue)" --reason fixture
must wafer requeue 2
must within 60 is 2 .state PENDING
must wafer hold 2
must wafer queue start "$(field 2 .queue)"
must within 30 is 1 .state CANCELLED
must wafer down --yes
rm -r driver python plain
tar -C "$folder" --format=posix --xattrs --sparse --numeric-owner --sort=name --warning=no-file-ignored --exclude 'wafer*.log' \
    -czf "$archive" home
