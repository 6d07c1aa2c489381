"""A tiny GPT-2 under the Hugging Face Trainer. It knows nothing about Waferd; see hf.yaml."""

import argparse
import gc

import torch
from transformers import GPT2Config, GPT2LMHeadModel, Trainer, TrainingArguments, set_seed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--output_dir", required=True)
    parser.add_argument("--resume_from_checkpoint")
    parser.add_argument("--steps", type=int, default=200)
    parser.add_argument("--save_steps", type=int, default=50)
    args = parser.parse_args()

    set_seed(0)
    config = GPT2Config(vocab_size=64, n_positions=16, n_embd=32, n_layer=1, n_head=2)
    config.bos_token_id = config.eos_token_id = 0
    sequences = (torch.randint(64, (512, 1)) + torch.arange(16)) % 64  # the model learns to count
    trainer = Trainer(
        model=GPT2LMHeadModel(config),
        train_dataset=[{"input_ids": tokens, "labels": tokens} for tokens in sequences],
        args=TrainingArguments(
            output_dir=args.output_dir,
            max_steps=args.steps,
            save_steps=args.save_steps,
            save_total_limit=2,
            logging_steps=10,
            learning_rate=0.005,
            use_cpu=not torch.cuda.is_available(),
            report_to=[],
        ),
    )
    trainer.train(resume_from_checkpoint=args.resume_from_checkpoint)
    trainer.save_model()
    trainer.accelerator.wait_for_everyone()


if __name__ == "__main__":
    main()
    # Free the model first. If it holds the last reference to a Gloo group, PyTorch can deadlock.
    gc.collect()
    if torch.distributed.is_initialized():
        torch.distributed.destroy_process_group()
