"""slow_pool.py OUTPUT [LAST_STEP]: a Transformers training that takes seconds for each step in the pool gpu.

A job's first attempt waits at step 30 for its crash. LAST_STEP stops the training before its total.
"""

import os
import sys
import time
from pathlib import Path

import torch
import transformers


class SlowPool(transformers.TrainerCallback):
    def on_step_begin(self, args, state, control, **_):
        if os.environ.get("WAFER_POOL") == "gpu":
            time.sleep(3)
        elif os.environ.get("WAFER_ATTEMPT") == "1" and state.global_step == 30:
            Path("paused").touch()
            time.sleep(3600)

    def on_step_end(self, args, state, control, **_):
        control.should_training_stop |= sys.argv[2:3] == [str(state.global_step)]


transformers.set_seed(1)
tokens = torch.randint(64, (256, 16))
config = transformers.GPT2Config(vocab_size=64, n_positions=16, n_embd=16, n_layer=1, n_head=2)
arguments = transformers.TrainingArguments(sys.argv[1], max_steps=400, save_steps=25, report_to=[], use_cpu=True)
rows = [{"input_ids": row, "labels": row} for row in tokens]
model = transformers.GPT2LMHeadModel(config)
trainer = transformers.Trainer(model, arguments, train_dataset=rows, callbacks=[SlowPool])
trainer.train()
trainer.save_model()
