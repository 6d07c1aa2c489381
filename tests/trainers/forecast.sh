#!/bin/sh
# The forecast of a restart, for a real Trainer and a real loop with right, missing and wrong flags.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/lib.sh"
. "$top_srcdir/tests/programs/forecast_lib.sh"
python=${WAFERD_TORCH_PYTHON-}
needs 'PyTorch and Transformers in WAFERD_TORCH_PYTHON' "$python" -c 'import torch'
forecast_site 8

cat >stages.py <<'END'
import os, pathlib, time

def begin(step):
    print(f"attempt {os.environ['WAFER_ATTEMPT']} begins at {step}, given []", flush=True)

def wait_for_crash():
    if os.environ["WAFER_ATTEMPT"] == "1":
        pathlib.Path("trained").touch()
        time.sleep(999)
END
cat >trainer.py <<'END'
import sys, torch, stages
from transformers import Trainer, TrainerCallback, TrainingArguments

class Model(torch.nn.Linear):
    def forward(self, x):
        return {"loss": super().forward(x).square().mean()}

class Stages(TrainerCallback):
    def on_train_begin(self, args, state, control, **rest):
        stages.begin(state.global_step)

    def on_step_end(self, args, state, control, **rest):
        if state.global_step == 25:
            stages.wait_for_crash()

arguments = TrainingArguments("out", max_steps=30, save_steps=10, logging_steps=1, use_cpu=True, report_to=[],
                              save_only_model="weights" in sys.argv)
Trainer(Model(2, 1), arguments, train_dataset=[{"x": torch.ones(2)}] * 400, callbacks=[Stages()]).train()
END
# It saves after each epoch. The parameter of the model counts the epochs.
cat >loop.py <<'END'
import time, torch, waferd, stages

model = torch.nn.Linear(1, 1, bias=False)
model.weight.data.zero_()
for epoch in waferd.resumable(range(4)):
    stages.begin(int(model.weight.item()))
    if epoch == 2:
        stages.wait_for_crash()
    model.weight.data += 1
    print(f"epoch {epoch} loss 1.0", flush=True)
    time.sleep(1.5)
END
trainer=$PWD/trainer.py loop=$PWD/loop.py

row trainer-right RESUMES/null/20 20 --framework transformers --save-every never --output-dir out "$python" "$trainer"
row trainer-none FROM_BEGINNING/NO_DIRECTORY/null 0 "$python" "$trainer"
row trainer-directory SAME_COMMAND/NO_RESUME_OPTION/20 0 --output-dir out "$python" "$trainer"
row trainer-weights FROM_BEGINNING/NO_TRAINER_SAVE/null 0 --framework transformers --save-every never --output-dir out "$python" "$trainer" weights
row trainer-typo FROM_BEGINNING/OTHER_DIRECTORY/null 20 --framework transformers --save-every never --output-dir uot "$python" "$trainer"
row trainer-other FROM_BEGINNING/FOREIGN_SAVES/null 0 --framework lightning --output-dir out "$python" "$trainer"
row loop-none RESUMES/null/2 2 --save-every 1s "$python" "$loop"
row loop-typo RESUMES/null/2 2 --save-every 1s --output-dir uot "$python" "$loop"
compare_rows

finish
