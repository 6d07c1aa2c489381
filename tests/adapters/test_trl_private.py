"""Private saves of the Trainer's subclasses, with real architectures. Each is killed twice."""

import gc

import datasets
import peft
import tokenizers
import torch
import transformers
import trl
from supervisor import Case, crash, main, make_private_save_due

torch.set_num_threads(1)
datasets.disable_progress_bars()
WORDS = ["<pad>", "<end>", "<mask>", *map(str, range(40))]
TEXTS = [" ".join(str((at * 7 + word) % 40) for word in range(4 + at % 5)) for at in range(24)]
COMMON = {
    "output_dir": "out",
    "max_steps": 9,
    "per_device_train_batch_size": 4,
    "learning_rate": 0.01,
    "logging_steps": 4,
}
COMMON.update(use_cpu=True, bf16=False, report_to=[], disable_tqdm=True, save_strategy="no")
SIZE = {"vocab_size": len(WORDS), "hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1}
SIZE.update(num_attention_heads=2, pad_token_id=0, eos_token_id=1)


class Events(transformers.TrainerCallback):
    def __init__(self, actions):
        self.actions = actions

    def on_step_begin(self, args, state, control, **_):
        self.actions.get(state.global_step + 1, bool)()


def make_tokenizer():
    tokenizer = tokenizers.Tokenizer(tokenizers.models.WordLevel({word: at for at, word in enumerate(WORDS)}, "<pad>"))
    tokenizer.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
    special = {"pad_token": "<pad>", "eos_token": "<end>", "mask_token": "<mask>"}
    return transformers.PreTrainedTokenizerFast(tokenizer_object=tokenizer, **special)


def make_llama():
    return transformers.LlamaForCausalLM(transformers.LlamaConfig(**SIZE, attention_dropout=0.1))


def lora():
    data, config = datasets.Dataset.from_dict({"text": TEXTS}), peft.LoraConfig(r=2, lora_dropout=0.1)
    return trl.SFTTrainer(
        make_llama(), trl.SFTConfig(**COMMON), None, data, processing_class=make_tokenizer(), peft_config=config
    )


def preferences():
    data = datasets.Dataset.from_dict(
        {"prompt": [each + " " for each in TEXTS], "chosen": TEXTS[::-1], "rejected": TEXTS}
    )
    config = trl.DPOConfig(**COMMON, sync_ref_model=True, ref_model_sync_steps=2)
    return trl.DPOTrainer(make_llama(), make_llama(), config, train_dataset=data, processing_class=make_tokenizer())


def rewards():
    def length(completions, **_):
        return [float(len(set(each))) for each in completions]

    data = datasets.Dataset.from_dict({"prompt": TEXTS})
    config = trl.GRPOConfig(**COMMON, num_generations=2, num_iterations=2, max_completion_length=4)
    return trl.GRPOTrainer(make_llama(), length, config, train_dataset=data, processing_class=make_tokenizer())


def masks():
    tokenizer = make_tokenizer()
    data = datasets.Dataset.from_dict({"input_ids": tokenizer(TEXTS)["input_ids"]})
    model = transformers.BertForMaskedLM(transformers.BertConfig(**SIZE))
    collator = transformers.DataCollatorForLanguageModeling(tokenizer, mlm_probability=0.5)
    arguments = transformers.TrainingArguments(**COMMON, train_sampling_strategy="group_by_length")
    return transformers.Trainer(model, arguments, collator, data)


def translation():
    tokenizer = make_tokenizer()
    rows = tokenizer(TEXTS)["input_ids"]
    data = datasets.Dataset.from_dict({"input_ids": rows, "labels": rows[::-1]})
    model = transformers.T5ForConditionalGeneration(
        transformers.T5Config(
            vocab_size=len(WORDS), d_model=16, d_kv=8, d_ff=16, num_layers=1, decoder_start_token_id=0
        )
    )
    arguments = transformers.Seq2SeqTrainingArguments(
        **COMMON, eval_strategy="steps", eval_steps=2, predict_with_generate=True, eval_on_start=True
    )
    collator, score = (
        transformers.DataCollatorForSeq2Seq(tokenizer, model),
        lambda rows: {"sum": rows.predictions.sum()},
    )
    stream = data.to_iterable_dataset().repeat(9).shuffle(seed=1, buffer_size=9)
    return transformers.Seq2SeqTrainer(model, arguments, collator, stream, data.take(4), compute_metrics=score)


def train(make, actions=None):
    transformers.set_seed(0)
    trainer = make()
    trainer.add_callback(Events(actions or {}))
    trainer.train()
    timeless = [
        {key: float(x) for key, x in row.items() if "time" not in key and "second" not in key}
        for row in trainer.state.log_history
    ]
    return [each.sum().item() for each in trainer.model.parameters()], timeless


class Subclasses(Case):
    has_private_saves = True
    maxDiff = None

    def assert_exact(self, make):
        attempts = [self.job.crash(train, make, {step: make_private_save_due, step + 1: crash}) for step in (3, 7)]
        last = self.job.run(train, make)
        self.assertEqual((attempts[1].loaded, last.loaded), ([3], [7]), attempts[0].facts("unsaved"))
        self.assertEqual(last.value, self.plain(train, make))

    def test_lora(self):
        self.assert_exact(lora)

    def test_a_reference_model_that_follows_the_policy(self):
        self.assert_exact(preferences)

    def test_generations_that_serve_two_steps(self):
        self.assert_exact(rewards)

    def test_random_masks_and_groups_by_length(self):
        self.assert_exact(masks)

    def test_a_shuffled_stream_and_an_evaluation_that_generates(self):
        self.assert_exact(translation)


for name in "SFTTrainer", "DPOTrainer", "GRPOTrainer":
    getattr(trl, name)  # each child would repeat the import
gc.freeze()
main()
