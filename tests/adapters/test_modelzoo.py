"""The ModelZoo adapter with the real Trainer on a CPU. tests/checkpoints/phases.sh has more cases with phases."""

import contextlib
import os
import shutil
import sys

import cerebras.pytorch as cstorch
import h5py
import numpy
import torch
import yaml
from cerebras.modelzoo.cli.main import main as cszoo
from cerebras.modelzoo.trainer import utils
from cerebras.modelzoo.trainer.callbacks import Callback, register_global_callback
from supervisor import Case, crash, main, request_save

torch.set_num_threads(1)
MODEL = {"name": "gpt2", "vocab_size": 16, "hidden_size": 4, "num_hidden_layers": 1, "num_heads": 1, "filter_size": 8}
MODEL.update(max_position_embeddings=8, dropout_rate=0.0, attention_dropout_rate=0.0, embedding_dropout_rate=0.0)
DATA = {"data_processor": "GptHDF5MapDataProcessor", "data_dir": "data", "batch_size": 2, "shuffle": False}


def phase(loop=None, ckpt_path=None, **init):
    usual = {"seed": 1, "backend": {"backend_type": "CPU"}, "model": MODEL, "optimizer": {"AdamW": {"lr": 0.01}}}
    init = {**usual, "loop": loop or {"max_steps": 30}, "checkpoint": {"steps": 10}, **init}
    return {"init": init, "fit": {"train_dataloader": DATA, **({"ckpt_path": ckpt_path} if ckpt_path else {})}}


def fit(trainer, at=None):
    """Returns the weights and the number of steps that it made."""
    result = {"steps": 0}

    class Events(Callback):
        def on_train_batch_start(self, trainer, *_):
            result["steps"] += 1
            (at or {}).get(result["steps"], int)()

        def on_fit_end(self, trainer, loop):
            result["weights"] = torch.cat([each.flatten() for each in trainer.model.parameters()]).tolist()

    os.makedirs("data", exist_ok=True)
    with h5py.File("data/tokens.h5", "w") as file:
        tokens = numpy.random.RandomState(0).randint(0, 16, (200, 8), dtype="i4")
        file["data"], file.attrs["n_examples"] = numpy.stack([tokens, tokens * 0 + 1, tokens], 1), 200
    with open("params.yaml", "w") as file:
        yaml.safe_dump({"trainer": trainer}, file)
    register_global_callback(Events())
    sys.argv = ["cszoo", "fit", "params.yaml", "--model_dir", "out"]
    cszoo()
    return result


class ModelZoo(Case):
    framework = "modelzoo"

    def test_a_damaged_save_gives_way_to_an_older_one(self):
        self.job.crash(fit, phase(), {25: crash})
        (self.job.out / "checkpoint_20.mdl").write_text("damaged")
        for _ in range(2):
            self.assertEqual(self.job.run(fit, phase(), status=1).field("refused", "path"), ["checkpoint_20.mdl"])
        self.assertEqual(self.job.run(fit, phase()).loaded, [10])

    def test_a_script_without_options_resumes_exactly(self):
        first = self.job.crash(fit, phase(), {12: request_save, 25: crash})
        self.assertEqual(first.field("start", "call"), ["modelzoo 3e43e25d2c58049c 0ed4e242"])  # a stored format
        self.assertEqual(first.field("saved", "path"), ["checkpoint_10.mdl", "checkpoint_20.mdl"])
        self.assertEqual((first.field("loaded", "total"), len(first.facts("settled"))), ([30], 1))
        self.assertGreater(first.field("step", "loss")[0], 0)
        second = self.job.run(fit, phase(), given="checkpoint_20.mdl")
        self.assertEqual(second.value, {**self.plain(fit, phase()), "steps": 10})
        self.assertEqual((second.loaded, second.field("step", "step")[-1], second.warnings), ([20], 30, ""))
        finished = self.job.run(fit, phase(), given="checkpoint_30.mdl")
        self.assertEqual((finished.value, finished.loaded, len(finished.facts("returned"))), ({"steps": 0}, [30], 1))

    def test_a_finished_training_repeats_only_its_last_evaluation(self):
        evaluated = phase({"max_steps": 10, "eval_steps": 1})
        evaluated["fit"]["val_dataloader"] = DATA
        self.job.run(fit, evaluated)
        attempt = self.job.run(fit, evaluated, given="checkpoint_10.mdl")
        self.assertEqual((attempt.value, attempt.output.count("Avg Eval Loss")), ({"steps": 0}, 1))

    def test_a_fine_tuning_resumes_with_all_of_its_state_and_keeps_its_length(self):
        base = self.new_job()
        base.run(fit, phase({"max_steps": 10}), adapted=False)
        only_weights = [{"LoadCheckpointStates": {"load_checkpoint_states": "model"}}]
        tuning = phase({"num_steps": 25}, str(base.out / "checkpoint_10.mdl"), callbacks=only_weights)
        self.job.crash(fit, tuning, {15: crash})
        self.job.record.pop()  # the host died before it stored the fact of the save
        attempt = self.job.run(fit, tuning, given="checkpoint_10.mdl")
        self.assertEqual(attempt.value, {**self.plain(fit, tuning), "steps": 15})
        self.assertEqual(cstorch.load(str(self.job.out / "checkpoint_25.mdl"))["global_step"], 25)

    def test_a_script_that_clears_its_directory_continues(self):
        self.job.crash(fit, phase(), {15: crash})
        self.job.back_up()
        shutil.rmtree(self.job.out)
        attempt = self.job.run(fit, phase(), given="checkpoint_10.mdl")
        self.assertEqual(attempt.value, {**self.plain(fit, phase()), "steps": 20})

    def test_a_compilation_does_not_train_on_gpus(self):
        compiling = phase(backend={"backend_type": "CSX", "compile_only": True})
        attempt = self.job.run(fit, compiling, variables={"WAFER_ADAPTER_GPUS": "1"}, status=1)
        self.assertEqual((attempt.loaded, "did nothing on the GPUs" in attempt.warnings), ([], True))

    def test_a_configuration_with_phases_resumes_in_its_phase(self):
        only_weights = [{"LoadCheckpointStates": {"load_checkpoint_states": "model"}}]
        second = phase({"num_steps": 15}, "out/checkpoint_30.mdl", callbacks=only_weights, checkpoint={"steps": 7})
        phases = [{"trainer": phase()}, {"trainer": second}]
        first = self.job.crash(fit, phases, {39: crash})
        self.assertEqual((first.loaded, first.field("saved", "step")), ([0, 30], [10, 20, 30, 37]))
        self.job.back_up()
        shutil.rmtree(self.job.out)
        attempt = self.job.run(fit, phases, given="checkpoint_7.mdl")
        self.assertEqual(attempt.value, {**self.plain(fit, phases), "steps": 8})
        self.assertIn("Waferd: phase 2 is at step 7, after 30 earlier steps", attempt.output)
        self.assertEqual((attempt.loaded, attempt.field("loaded", "total")), ([37], [45]))


# The first validation imports much, which each child would repeat.
with contextlib.suppress(ValueError):
    utils.validate_trainer_params({"trainer": phase()})
main()
