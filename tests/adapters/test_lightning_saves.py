"""Lightning's private and extra saves. Each job is killed between its own saves, and compared with a plain run.

An epoch has 6 batches. Every shape shuffles, and draws random numbers in its data set and in its model.
"""

import gc
import importlib
import json
import os
import random
import shutil
import sys
from pathlib import Path

import numpy
import torch
import torch._dynamo  # the first optimizer imports it, which each child would repeat
import torchmetrics
from supervisor import DEVICE, Case, crash, main, make_private_save_due, request_save, stop_once_settled
from torch.utils.data import DataLoader

lightning = importlib.import_module(os.environ.get("LIGHTNING_PACKAGE", "pytorch_lightning"))
callbacks = lightning.callbacks
torch.set_num_threads(1)
HISTORY = []
sys.modules["supervisor"].__file__ = None  # a job's record is no state of the script


class Points(torch.utils.data.Dataset):
    def __init__(self):
        self.points, self.noise = torch.randn(24 * int(os.environ.get("WORLD_SIZE", 1)), 3), 0.1

    def __len__(self):
        return len(self.points)

    def __getitem__(self, index):
        return self.points[index] + self.noise * (random.random() + numpy.random.rand() + torch.rand(3))


class Model(lightning.LightningModule):
    def __init__(self, rate=0.05):
        super().__init__()
        first = torch.nn.Linear(3, 8), torch.nn.BatchNorm1d(8), torch.nn.Dropout(0.2)
        self.layers, self.data, self.rate = torch.nn.Sequential(*first, torch.nn.Linear(8, 1)), Points(), rate

    def loss(self, batch):
        loss = (self.layers(batch).squeeze(1) - batch.sum(1)).square().mean()
        self.log("loss" if self.training else "score", loss, on_step=self.training, on_epoch=True, sync_dist=True)
        return loss

    def training_step(self, batch, _):
        return self.loss(batch)

    def validation_step(self, batch, _):
        self.loss(batch)

    def configure_optimizers(self):
        optimizer, kinds = torch.optim.Adam(self.parameters(), self.rate), torch.optim.lr_scheduler
        plateau = kinds.ReduceLROnPlateau(optimizer, factor=0.5, patience=0, threshold=0.5)
        stepwise = {"scheduler": kinds.ExponentialLR(optimizer, 0.99), "interval": "step"}
        return [optimizer], [{"scheduler": plateau, "monitor": "loss_epoch"}, stepwise, kinds.StepLR(optimizer, 1, 0.9)]

    def train_dataloader(self):
        return DataLoader(self.data, 4, shuffle=True)

    def val_dataloader(self):
        return DataLoader(self.data, 12)


class Counting(Model):
    """It keeps state in a closure, a global variable, a file and a metric, and in its data set."""

    def __init__(self, rate):
        super().__init__(rate)
        total, self.worst = 0.0, torchmetrics.MaxMetric()

        def add(loss):
            nonlocal total
            total += loss
            return total

        self.add, self.path = add, os.devnull if os.environ.get("RANK") == "1" else "out/steps.txt"
        Path(self.path).write_text("step\n")

    def on_train_epoch_start(self):
        self.data.noise = random.random()

    def training_step(self, batch, _):
        loss = self.loss(batch)
        self.worst(loss.detach())
        self.log("worst", self.worst, on_epoch=True)
        HISTORY.append(self.add(loss.item()))
        with open(self.path, "a") as file:
            print(self.global_step, file=file)
        return loss


class Watcher(lightning.Callback):
    """Lists the calls of its hooks."""

    def on_train_start(self, trainer, _):
        HISTORY.append(f"start {trainer.global_step}")

    def on_train_epoch_start(self, trainer, _):
        HISTORY.append(f"epoch {trainer.global_step}")

    def on_save_checkpoint(self, trainer, *_):
        HISTORY.append(f"save {trainer.global_step}")

    def state_dict(self):
        HISTORY.append("state")
        return {"some": "state"}

    def load_state_dict(self, _):
        raise AssertionError("a private save has no state for it")


class Stream(torch.utils.data.IterableDataset):
    def __iter__(self):
        return (torch.randn(3) for _ in range(24))


class Streaming(Model):
    workers = 1

    def train_dataloader(self):
        return DataLoader(Stream(), 4, num_workers=self.workers)


class Disturber(lightning.Callback):
    """It reads its plan from the environment, which no save restores. The batches count from 1 in each call."""

    def on_train_batch_start(self, trainer, model, *_):
        plan = json.loads(os.environ.get("PLAN", "{}")) if model.rate == 0.05 else {}
        action = plan.get(str(trainer.fit_loop.total_batch_idx + 1))
        if action:
            trainer.strategy.barrier()
            ACTIONS[action]()


def preempt():
    stop_once_settled()
    request_save()


ACTIONS = {"save": make_private_save_due, "crash": crash, "preempt": preempt}


def fit(kind=Model, extra=list, rate=0.05, **options):
    """Returns all that a script would keep."""
    lightning.seed_everything(0)
    savers = [callbacks.ModelCheckpoint(monitor="score", save_top_k=2, save_last=True)]
    ranks = {"devices": 2, "strategy": "ddp"} if "RANK" in os.environ else {"devices": 1}
    usual = {"accelerator": DEVICE, "max_epochs": 3, "log_every_n_steps": 2, "enable_model_summary": False}
    logger = lightning.loggers.CSVLogger("out", str(rate))
    everyone = [Disturber(), *extra(), *(savers if options.get("enable_checkpointing", True) else [])]
    model, trainer = kind(rate), lightning.Trainer(callbacks=everyone, logger=logger, **{**usual, **ranks, **options})
    trainer.fit(model)
    return {
        "weights": [each.tolist() for each in model.state_dict().values()],
        "best": Path(savers[0].best_model_path).name,
        "metrics": {name: float(each) for name, each in trainer.callback_metrics.items()},
        "steps": trainer.global_step,
        "history": HISTORY,
        "next": torch.rand(1).item(),
    }


def describe_files(job):
    """The name of each file, with the rows of each table and the step of each checkpoint."""

    def read(path):
        if path.suffix == ".ckpt":
            return torch.load(path, weights_only=False)["global_step"]
        return path.read_text().splitlines() if path.is_file() else None

    return {name: read(job.out / name) for name in job.names("**/*") if not name.startswith(".waferd")}


class Saves(Case):
    framework, has_private_saves, maxDiff = "lightning", True, 3000

    def disturb(self, job, plan, *words, script=fit, **options):
        attempt = job.crash(script, *words, variables={"PLAN": json.dumps(plan)}, **options)
        self.assertEqual(attempt.warnings, "")
        return attempt

    def assert_as_plain(self, job, *words, script=fit, **options):
        plain, last = self.new_job(), job.run(script, *words, **options)
        self.assertEqual(last.warnings, "")
        self.assertEqual(last.values, plain.run(script, *words, adapted=False, **options).values)
        self.assertEqual(describe_files(job), describe_files(plain))
        return last

    def assert_exact(self, *words, saves=(3, 9), steps=None, lag=None, **options):
        """A save is due after each of the batches `saves`, and a crash follows it. Returns the last attempt."""
        job, lag = self.new_job(), lag or options.get("ranks", 1)
        attempts = [self.disturb(job, {at: "save", at + lag + 1: "crash"}, *words, **options) for at in saves]
        attempts.append(self.assert_as_plain(job, *words, **options))
        reasons = [each.field("unsaved", "text") for each in attempts]
        for before, attempt in zip(attempts, attempts[1:]):
            self.assertIn("waferd-private", str(attempt.field("start", "source")[-1]), reasons)
            self.assertEqual(attempt.loaded[-1], before.field("private", "step")[-1])
        if lag == 1:
            self.assertEqual([each.loaded[-1] for each in attempts[1:]], list(steps or saves))
        return attempts[-1]

    def assert_declined(self, reason, *words, **options):
        attempt = self.disturb(self.new_job(), {2: "save", 3: "preempt", 5: "crash"}, *words, **options)
        self.assertRegex(" ".join(attempt.field("unsaved", "text")), reason)
        self.assertEqual((attempt.facts("private"), attempt.facts("saved")), ([], []))
        self.assertEqual(len(attempt.facts("settled")), 1)

    def test_within_an_epoch(self):
        self.assert_exact()

    def test_at_the_end_of_an_epoch_and_of_the_training(self):
        self.assert_exact(saves=(6, 12), enable_checkpointing=False)
        self.job.run(fit, enable_checkpointing=False, variables={"PLAN": json.dumps({18: "save"})})
        self.assertEqual(self.assert_as_plain(self.job, enable_checkpointing=False).loaded, [18])

    def test_two_ranks(self):
        self.needs_devices(2)
        self.assert_exact(Counting, saves=(2, 8), ranks=2)

    def test_the_state_of_the_script_returns_and_none_of_its_save_hooks_runs(self):
        self.assert_exact(Counting, lambda: [Watcher()], saves=(3, 5, 9))

    def test_a_save_has_what_a_checkpoint_had_loaded(self):
        class Loading(Model):
            def __init__(self, rate):
                super().__init__(rate)
                self.losses = HISTORY
                self.register_buffer("constant", torch.zeros(1))

            def on_train_epoch_start(self):
                if self.current_epoch == 0:
                    self.constant += 1

            def on_save_checkpoint(self, checkpoint):
                checkpoint["epochs"] = self.current_epoch + 1

            def on_load_checkpoint(self, checkpoint):
                self.losses[:] = range(checkpoint["epochs"])

            def on_train_epoch_end(self):
                self.losses.append(len(self.losses))

        self.job.has_private_saves = False
        self.disturb(self.job, {14: "crash"}, Loading)
        self.job.has_private_saves = True
        self.job.record = [line.replace('"strings"', '"unknown"') for line in self.job.record]  # the key stays unread
        other = self.new_job()
        shutil.copytree(self.job.out, other.out, dirs_exist_ok=True)
        other.record, other.count = self.job.record[:], self.job.count
        self.assertEqual(self.disturb(self.job, {14: "save", 16: "crash"}, Loading).loaded, [12])
        attempt = self.job.run(fit, Loading)
        self.assertEqual((attempt.loaded, attempt.value), ([14], other.run(fit, Loading).value))

    def test_accumulation_and_max_steps(self):
        self.assert_exact(saves=(3, 9), steps=(1, 3), accumulate_grad_batches=4, max_epochs=-1, max_steps=5)

    def test_validation_within_an_epoch_and_an_early_stop(self):
        def stopper():
            return [callbacks.EarlyStopping("score", min_delta=99, patience=5), callbacks.LearningRateMonitor()]

        last = self.assert_exact(Model, stopper, saves=(4, 8), val_check_interval=2)
        self.assertEqual(last.value["steps"], 12)

    def test_validation_data_that_is_loaded_late(self):
        class Late(Model):
            def val_dataloader(self):
                return DataLoader(torch.ones(4, 3) + 0 * torch.rand(1), 4)

        self.assert_exact(Late, saves=(3, 15), check_val_every_n_epoch=2, num_sanity_val_steps=0, max_epochs=4)

    def test_manual_optimization_keeps_its_pending_gradients(self):
        class Manual(Model):
            def __init__(self, rate):
                super().__init__(rate)
                self.automatic_optimization = False

            def training_step(self, batch, index):
                self.manual_backward(self.loss(batch))
                for period, optimizer in enumerate(self.optimizers(), 1):
                    if (index + 1) % period == 0:
                        optimizer.step(), optimizer.zero_grad()

            def configure_optimizers(self):
                return [torch.optim.Adam(layer.parameters()) for layer in self.layers[::3]]

        self.assertEqual(self.assert_exact(Manual, steps=(4, 13)).field("loaded", "total"), [0])

    def test_workers_and_a_shorter_loader_with_a_generator(self):
        class Loading(Model):
            def train_dataloader(self):
                short = DataLoader(torch.randn(8, 3), 4, shuffle=True, generator=torch.Generator().manual_seed(1))
                return [DataLoader(self.data, 4, shuffle=True, num_workers=2), short]

            def training_step(self, batch, _):
                return self.loss(batch[0] + batch[1])

        self.assert_exact(Loading)

    def test_persistent_workers_continue_their_random_numbers(self):
        class Persistent(Model):
            def train_dataloader(self):
                return DataLoader(self.data, 4, shuffle=True, num_workers=2, persistent_workers=True)

            def val_dataloader(self):
                return DataLoader(self.data.points, 12, num_workers=1, persistent_workers=True)

        self.assert_exact(Persistent, saves=(3, 9, 14))
        self.assert_exact(Persistent, saves=(6, 14), lag=2, num_sanity_val_steps=0)

    def test_persistent_workers_with_other_state_prevent_private_saves(self):
        class Noisy(Points):
            def __init__(self):
                super().__init__()
                self.generator = numpy.random.default_rng(0)

            def __getitem__(self, index):
                return self.points[index] + self.generator.random()

        class Training(Model):
            def train_dataloader(self):
                return DataLoader(Noisy(), 4, num_workers=1, persistent_workers=True)

        class Validating(Model):
            def val_dataloader(self):
                return DataLoader(self.data, 12, num_workers=1, persistent_workers=True)

        class Changing(Training):
            def train_dataloader(self):
                return DataLoader(self.data, 4, num_workers=1, persistent_workers=True)

            def on_train_batch_end(self, *_):
                self.data.noise += 1

        self.assert_declined("changes a data set", Training)
        self.assert_declined("changes a data set", Changing)
        self.assert_declined("validation has persistent workers", Validating)

    def test_a_later_checkpoint_is_used_unless_it_lacks_state(self):
        def script(kind, **options):
            if "waferd_adapters" in sys.modules:
                importlib.import_module("waferd_adapters.private_saves").least_interval = lambda *_: 10**5
            return fit(kind, **options)

        for kind, options, step in (Model, {}, 6), (Counting, {}, 3), (Model, {"val_check_interval": 3}, 3):
            job = self.new_job()
            self.disturb(job, {3: "save", 8: "crash"}, kind, script=script, **options)
            self.assertEqual(job.run(script, kind, **options).loaded, [step])

    def test_an_interval_without_effect_gives_a_warning(self):
        attempt = self.job.run(fit, reload_dataloaders_every_n_epochs=2, variables={"WAFER_ADAPTER_INTERVAL_US": "1"})
        self.assertIn("--save-every has no effect", attempt.warnings)

    def test_a_stream_with_a_worker(self):
        self.assert_exact(Streaming)

    def test_an_epoch_whose_workers_have_an_older_data_set_is_saved_at_its_end(self):
        class Changing(Model):
            def train_dataloader(self):
                return DataLoader(self.data, 4, num_workers=1)

            def on_train_batch_end(self, *_):
                self.data.noise += 0.1

        self.disturb(self.job, {3: "save", 8: "crash"}, Changing, enable_checkpointing=False)
        self.assertEqual(self.assert_as_plain(self.job, Changing, enable_checkpointing=False).loaded, [6])

    def test_reloaded_data_is_saved_at_the_end_of_an_epoch(self):
        self.assert_exact(saves=(5, 11), steps=(6, 12), reload_dataloaders_every_n_epochs=1)

    def test_callbacks_that_change_the_optimizer_and_the_trainer(self):
        class Tuning(callbacks.BaseFinetuning):
            def freeze_before_training(self, model):
                self.freeze(model.layers[0])

            def finetune_function(self, model, epoch, optimizer):
                if epoch == 1:
                    self.unfreeze_and_add_param_group(model.layers[0], optimizer)

        class Partial(Model):
            def configure_optimizers(self):
                return torch.optim.Adam(self.layers[1:].parameters(), self.rate)

        def extra():
            return [Tuning(), callbacks.GradientAccumulationScheduler({1: 2}), callbacks.Timer("01:00:00:00")]

        self.assert_exact(Partial, extra, saves=(3, 10), steps=(3, 8))

    def test_a_logger_of_the_script_and_attributes_of_the_trainer_return(self):
        class Memory(lightning.loggers.Logger):
            name, version = "memory", 0

            def __init__(self):
                self.rows = []

            def log_hyperparams(self, *_):
                pass

            def log_metrics(self, metrics, step):
                self.rows.append(step)

        class Noting(Model):
            def on_fit_start(self):
                self.trainer.steps = []
                self.trainer.loggers.append(Memory())

            def on_train_epoch_start(self):
                self.trainer.epochs, self.stepper = getattr(self.trainer, "epochs", 0) + 1, self.optimizers()

            def on_train_batch_end(self, *_):
                self.trainer.steps.append(self.stepper.param_groups[0]["lr"])

            def on_train_end(self):
                HISTORY.extend([self.trainer.steps, self.trainer.epochs, self.loggers[1].rows])

        self.assert_exact(Noting)

    def test_an_order_that_cannot_be_repeated_ends_the_attempt(self):
        class Weighing(Model):
            def train_dataloader(self):
                return DataLoader(self.data, 4, sampler=torch.utils.data.WeightedRandomSampler([1] * 24, 24))

            def on_train_batch_end(self, *_):
                self.trainer.train_dataloader.sampler.weights[self.global_step] = 99

        self.disturb(self.job, {3: "save", 5: "crash"}, Weighing)
        self.assertIn("does not repeat the order", self.job.run(fit, Weighing, status=1).output)
        self.assertEqual(self.assert_as_plain(self.job, Weighing).loaded, [0])

    def test_the_second_of_two_calls_resumes(self):
        def script():
            return [fit(rate=0.1), fit()]

        self.assert_exact(script=script)

    def test_a_moved_job_keeps_its_best_checkpoints(self):
        self.disturb(self.job, {9: "save", 11: "crash"})
        self.job.move()
        self.assertEqual(self.assert_as_plain(self.job).loaded, [9])

    def test_what_cannot_be_exact_is_declined(self):
        class Unread(Streaming):
            workers = 0

        class Replacing(Model):
            def on_train_epoch_start(self):
                self.trainer.optimizers = [torch.optim.SGD(self.parameters(), 0.1)]

        class Writing(Model):
            def on_fit_start(self):
                self.file = None

            def on_train_epoch_start(self):
                self.file = open(f"out/epoch{self.current_epoch}.txt", "w")  # noqa: SIM115

        class Strategy(lightning.strategies.SingleDeviceStrategy):
            pass

        self.assert_declined("IterableDataset without workers", Unread)
        self.assert_declined("replaces an optimizer", Replacing)
        self.assert_declined("model.file", Writing)
        self.assert_declined("several epochs", reload_dataloaders_every_n_epochs=2)
        attempt = self.disturb(self.job, {5: "crash"}, strategy=Strategy())
        self.assertEqual(attempt.field("unsaved", "text"), ["its strategy is Strategy"])
        self.assertEqual(attempt.field("loaded", "saves_on_request"), [False])

    def test_a_stop_by_the_script_is_not_saved(self):
        class Stopping(Model):
            def on_train_batch_end(self, *_):
                self.trainer.should_stop = self.global_step == 3 and "PLAN" in os.environ

        attempt = self.job.run(fit, Stopping, enable_checkpointing=False, variables={"PLAN": json.dumps({3: "save"})})
        self.assertEqual((attempt.value["steps"], attempt.facts("private")), (3, []))

    def test_a_stop_loses_one_step_and_leaves_a_checkpoint_for_the_next_job(self):
        first = self.disturb(self.job, {3: "preempt"})
        kinds = [fact["fact"] for fact in first.hosts[0] if fact["fact"] in ("private", "saved", "settled")]
        self.assertEqual(kinds, ["private", "saved", "settled"])
        extra = self.job.out / "0.05/version_0/checkpoints/waferd-epoch=0-step=3.ckpt"
        self.plain(lambda: Model.load_from_checkpoint(extra) and None)
        self.assertEqual(self.disturb(self.job, {4: "preempt"}).loaded, [3])
        self.assertEqual(self.job.names("**/*.ckpt"), ["0.05/version_0/checkpoints/waferd-epoch=0-step=4.ckpt"])
        self.assertEqual(self.disturb(self.job, {6: "preempt"}).loaded, [4])
        self.assertEqual(self.job.names("**/waferd-*"), [])  # the script's own save is of this step
        self.assertEqual(self.assert_as_plain(self.job).loaded, [6])

    def test_a_stop_of_two_ranks(self):
        self.needs_devices(2)
        first = self.disturb(self.job, {2: "preempt"}, ranks=2)
        self.assertEqual(first.field("private", "step"), first.field("saved", "step"))
        self.assertEqual(self.assert_as_plain(self.job, ranks=2).loaded, first.field("saved", "step"))

    def test_an_interval_makes_extra_saves_that_leave_no_trace(self):
        for options in {}, {"enable_checkpointing": False}:
            job = self.new_job()
            last = self.assert_as_plain(job, variables={"WAFER_ADAPTER_INTERVAL_US": "1"}, **options)
            self.assertEqual(sorted(set(last.field("saved", "step"))), list(range(1, 19)))
            self.assertEqual(job.run(fit, **options).loaded, [18])

    def test_a_hook_that_fails_in_an_extra_save_leaves_the_private_one(self):
        class Failing(Model):
            def on_save_checkpoint(self, checkpoint):
                checkpoint["score"] = self.trainer.callback_metrics["score"]

        first = self.job.crash(fit, Failing, variables={"PLAN": json.dumps({3: "preempt", 5: "crash"})})
        self.assertIn("could not write an extra checkpoint", first.warnings)
        self.assertTrue(first.facts("settled"))
        self.assertEqual(self.assert_as_plain(self.job, Failing).loaded, [3])


gc.freeze()  # the collections in each child would scan and copy the imported modules
main()
