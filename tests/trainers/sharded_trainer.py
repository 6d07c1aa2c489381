"""The README's first job, sharded: a tiny Llama learns to count. It has no code for resuming.

Usage: sharded_trainer.py zero3-lora | fsdp2
"""

import os
import sys

import sharded
import torch
import transformers.training_args
from accelerate.state import DistributedType, PartialState
from transformers import LlamaConfig, LlamaForCausalLM, Trainer, TrainerCallback, TrainingArguments, set_seed

# Accelerate shards only on GPUs, so this script presents the CPUs as GPUs.
PartialState._prepare_backend = lambda *_, **__: ("gloo", DistributedType.MULTI_GPU)
transformers.training_args.is_torch_bf16_gpu_available = lambda: True
barrier = torch.distributed.barrier
torch.distributed.barrier = lambda *args, device_ids=None, **options: barrier(*args, **options)


def is_asked_to_save():
    return os.path.exists(os.environ["WAFER_ADAPTER_DIR"] + "/save")


class Faults(TrainerCallback):
    def on_step_begin(self, args, state, control, model, **_):
        sharded.before_step(state.global_step + 1, model, is_asked_to_save)


set_seed(0)
sequences = (torch.randint(64, (512, 1)) + torch.arange(16)) % 64
model = LlamaForCausalLM(
    LlamaConfig(vocab_size=64, hidden_size=16, intermediate_size=32, num_hidden_layers=1, num_attention_heads=2)
)
if sys.argv[1] == "zero3-lora":
    import peft

    sharded.skip_deepspeed_build()
    model = peft.get_peft_model(model, peft.LoraConfig(r=16, target_modules=["q_proj", "v_proj"]))
    automatic = {"train_micro_batch_size_per_gpu": "auto", "gradient_clipping": "auto", "bf16": {"enabled": "auto"}}
    sharding = {"deepspeed": sharded.zero_config(3) | automatic}
else:
    sharding = {"fsdp": True, "fsdp_config": {"version": 2, "state_dict_type": "SHARDED_STATE_DICT"}}

trainer = Trainer(
    model=model,
    train_dataset=[{"input_ids": tokens, "labels": tokens} for tokens in sequences],
    args=TrainingArguments(
        output_dir="out",
        max_steps=14,
        save_steps=4,
        logging_steps=1,
        learning_rate=0.005,
        optim="adamw_torch",
        bf16=True,
        report_to=[],
        **sharding,
    ),
    callbacks=[Faults()],
)
trainer.train()
sharded.write_hash(model)
