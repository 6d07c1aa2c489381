"""The Lightning adapter with the real Trainer. An epoch has 6 steps.

LIGHTNING_PACKAGE=lightning.pytorch tests the other package.
"""

import gc
import importlib
import os
import sys
from pathlib import Path

import torch
import torch._dynamo  # the first optimizer imports it, which each child would repeat
from supervisor import DEVICE, RELEASED, Case, crash, main, option, request_save

lightning = importlib.import_module(os.environ.get("LIGHTNING_PACKAGE", "pytorch_lightning"))
ModelCheckpoint, EarlyStopping = lightning.callbacks.ModelCheckpoint, lightning.callbacks.EarlyStopping
torch.set_num_threads(1)


class Model(lightning.LightningModule):
    def __init__(self, rate, actions):
        super().__init__()
        self.layer, self.rate, self.actions = torch.nn.Linear(3, 1), rate, actions
        self.trained = bytearray()  # the steps of this attempt; a list would return from the save

    def training_step(self, batch, _):
        self.trained.append(self.global_step + 1)
        action = self.actions.get(self.global_step + 1)
        if callable(action):
            action()
        loss = (self.layer(batch).squeeze(1) - batch.sum(1)).square().mean()
        self.log("loss", loss)
        return loss * float("nan") if action == "nan" else loss

    def on_train_epoch_end(self):
        self.log("score", float(abs(self.current_epoch - 1)))  # epoch 1 is the best

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters(), self.rate)


def fit(at=None, rate=0.05, resume=None, callbacks=list, before=None, **options):
    """Returns the weights, the number of steps that it made, the best save and the last score."""
    torch.manual_seed(0)
    model, data = Model(rate, at or {}), torch.utils.data.DataLoader(torch.randn(24, 3), batch_size=4)
    quiet = {"accelerator": DEVICE, "devices": 1, "enable_progress_bar": False, "enable_model_summary": False}
    trainer = lightning.Trainer(
        callbacks=callbacks(), **{"default_root_dir": "out", "max_epochs": 4, **quiet, **options}
    )
    if before:
        before(trainer, model, data)
        model.trained.clear()
    trainer.fit(model, data, ckpt_path=resume() if callable(resume) else resume)
    best = trainer.checkpoint_callback.best_model_path
    assert not best or os.path.exists(best)
    score = float(trainer.callback_metrics.get("score", -1))
    return {
        "weights": model.layer.weight.tolist(),
        "steps": len(model.trained),
        "best": Path(best).name,
        "score": score,
    }


def save_of(version, epoch):
    return f"lightning_logs/version_{version}/checkpoints/epoch={epoch}-step={6 * epoch + 6}.ckpt"


def describe_files(job):
    """The name of each file and directory, with the lines of each table."""
    return {name: name.endswith(".csv") and (job.out / name).read_text().splitlines() for name in job.names("**/*")}


class Lightning(Case):
    framework = "lightning"

    def assert_same(self, attempt, plain, steps):
        self.assertEqual(attempt.value, {**plain, "steps": steps})

    def test_a_script_without_options_resumes_and_reports_its_loss(self):
        first = self.job.crash(fit, {15: crash})
        self.assertEqual(first.field("saved", "path"), [save_of(0, 0), save_of(0, 1)])
        self.assertEqual(first.field("start", "call"), ["lightning 1874383c79110dd8 0ed4e242"])  # a stored format
        self.assertEqual([first.field("loaded", key) for key in ("total", "saves_on_request")], [[24], [False]])
        self.assertGreater(first.field("step", "loss")[0], 0)
        second = self.job.run(fit, given=save_of(0, 1))
        self.assert_same(second, self.plain(fit), 12)
        self.assertEqual((second.loaded, second.field("step", "step")[-1], second.warnings), ([12], 24, ""))

    def test_the_last_reported_loss_is_that_of_the_last_step(self):
        def last_loss():
            kept = []
            fit(before=lambda trainer, model, data: kept.append(trainer))
            return float(kept[0].callback_metrics["loss"])

        attempt = self.job.run(last_loss)
        self.assertEqual([attempt.field("step", key)[-1] for key in ("step", "loss")], [24, attempt.value])

    def test_an_old_release_warns_only_of_a_save_that_pytorch_refuses(self):
        def script(value, at=None):
            lightning.__version__ = "2.1.0"
            return fit(at, before=lambda trainer, model, data: model.hparams.update(data=value))

        for value, warning, step in ("data", "^$", 12), (Path("data"), "cannot resume.*Lightning 2.4 or later", 0):
            job = self.new_job()
            self.assertRegex(job.crash(script, value, {15: crash}).warnings, warning)
            self.assertEqual(job.run(script, value).loaded, [step])

    def test_a_restart_leaves_no_old_save_unless_the_script_names_it(self):
        for resume, kept in (None, []), (option, []), ("out/" + save_of(0, 1), [save_of(0, 1)]):
            job = self.new_job()
            job.crash(fit, {15: crash})
            job.run(fit, resume=resume, given=save_of(0, 1))
            self.assertEqual(job.names("**/*.ckpt"), [*kept, save_of(0, 3)])

    def test_the_best_score_survives_a_restart_and_a_move(self):
        for directory in None, "out/saves":

            def best(directory=directory):
                return [ModelCheckpoint(directory, monitor="score", save_last=True)]

            job = self.new_job()
            job.crash(fit, {15: crash}, callbacks=best)
            job.move()
            self.assert_same(job.run(fit, callbacks=best), self.plain(fit, callbacks=best), 12)
            self.assertEqual(len(job.names("**/epoch*.ckpt")), 1)

    def test_only_an_error_of_the_load_counts_against_a_save(self):
        class Unconnected(lightning.Callback):
            def on_fit_start(self, *_):
                raise RuntimeError("NCCL error")

        self.job.crash(fit, {15: crash})
        self.assertEqual(self.job.run(fit, callbacks=lambda: [Unconnected()], status=1).facts("refused"), [])
        (self.job.out / save_of(0, 1)).write_text("damaged")
        self.assertEqual(self.job.run(fit, status=1).field("refused", "path"), [save_of(0, 1)])

    def assert_same_logs(self, script, *crashes, **options):
        job, plain = self.new_job(), self.new_job()
        for step in crashes:
            job.crash(script, {step: crash}, **options)
        job.run(script, **options), plain.run(script, adapted=False, **options)
        self.assertEqual(describe_files(job), describe_files(plain))
        return job

    def test_a_restart_continues_the_version_and_the_rows(self):
        job = self.assert_same_logs(fit, 9, 16, log_every_n_steps=2)
        self.assertEqual(job.names("*/*"), ["lightning_logs/version_0"])
        self.assertEqual(len(describe_files(job)["lightning_logs/version_0/metrics.csv"]), 1 + 12 + 4)

    def test_a_start_from_zero_has_the_first_version_unless_that_has_finished(self):
        self.assert_same_logs(fit, 3, 5, log_every_n_steps=2)
        for _ in range(2):
            self.job.run(fit, callbacks=lambda: [ModelCheckpoint(save_top_k=0)])
        self.assertEqual(len(self.job.names("*/*/metrics.csv")), 2)

    def test_rows_survive_a_fixed_version_and_a_logger_that_two_calls_share(self):
        def script(at=None):
            logger = lightning.loggers.CSVLogger("out", version="fixed")
            for rate in 0.05, 0.1:
                savers = [ModelCheckpoint(f"out/{rate}")]
                fit(at if rate == 0.1 else None, rate, logger=logger, log_every_n_steps=2, callbacks=savers.copy)

        self.assert_same_logs(script, 9, 16)

    def test_a_script_that_has_asked_for_the_new_version_finds_rows_and_saves_there(self):
        def script(at=None):
            logger = lightning.loggers.CSVLogger("out")
            directory = Path(logger.log_dir)
            fit(at, logger=logger, log_every_n_steps=2)
            return (directory / "metrics.csv").read_text(), os.listdir(directory / "checkpoints")

        self.job.crash(script, {15: crash})
        self.assertEqual(self.job.run(script).value, self.plain(script))

    def test_two_jobs_in_one_directory_keep_their_versions(self):
        other, plain = self.new_job(), self.new_job()
        other.home, other.count = self.job.home, 10
        for job, rate in (self.job, 0.05), (other, 0.1):
            job.crash(fit, {15: crash}, rate, log_every_n_steps=2)
            plain.run(fit, None, rate, log_every_n_steps=2, adapted=False)
        other.run(fit, None, 0.1, log_every_n_steps=2), self.job.run(fit, log_every_n_steps=2)
        self.assertEqual(describe_files(self.job), describe_files(plain))

    def test_a_new_directory_gets_the_best_save(self):
        def script(directory, at=None):
            result = fit(at, callbacks=lambda: [ModelCheckpoint(directory, "best", monitor="score"), ModelCheckpoint()])
            return {**result, "best": torch.load(directory + "/best.ckpt")["global_step"]}

        self.job.crash(script, "out/monday", {21: crash})
        self.assert_same(self.job.run(script, "out/tuesday"), self.plain(script, "out/tuesday"), 6)

    def test_the_save_of_another_experiment_is_not_used(self):
        self.job.crash(fit, {15: crash})
        self.job.run(fit, rate=0.5, adapted=False)
        self.assert_same(self.job.run(fit, resume=option, given=save_of(1, 3)), self.plain(fit), 12)

    def test_nor_if_the_job_has_no_save_yet(self):
        self.job.crash(fit, {3: crash})
        self.job.run(fit, rate=0.5, adapted=False)
        self.assert_same(self.job.run(fit, resume=option, given=save_of(1, 3)), self.plain(fit), 24)

    def test_a_finished_call_has_its_metrics_and_does_not_train(self):
        def script(at=None):
            first = fit(max_epochs=9, callbacks=lambda: [EarlyStopping("score", patience=1)], resume=option)
            return [first, fit(None, 0.1, option), fit(at, 0.2, option)]

        self.job.crash(script, {9: crash})
        attempt, plain = self.job.run(script, given=save_of(2, 0)), self.plain(script)
        self.assertEqual(plain[0]["steps"], 18)
        self.assertEqual(
            attempt.value, [{**each, "steps": steps} for each, steps in zip(plain, [0, 0, 18], strict=True)]
        )
        self.assertEqual(attempt.loaded, [18, 24, 6])

    def test_a_save_without_an_optimizer_is_no_resume_point(self):
        def weights():
            return [ModelCheckpoint(save_weights_only=True)]

        first = self.job.crash(fit, {3: request_save, 15: crash}, callbacks=weights)
        self.assertEqual((first.facts("saved"), first.facts("settled")), ([], []))
        self.assertIn("without the optimizer", first.warnings)
        self.assert_same(self.job.run(fit, resume=option, given=save_of(0, 1), callbacks=weights), self.plain(fit), 24)

    def test_a_request_is_settled_by_the_next_save_of_the_script(self):
        attempt = self.job.crash(fit, {8: request_save, 13: crash}, callbacks=lambda: [ModelCheckpoint(save_last=True)])
        kinds = [fact["fact"] for fact in attempt.hosts[0] if fact["fact"] in ("saved", "settled")]
        self.assertEqual(kinds, ["saved"] * 4 + ["settled"])

    def test_a_resume_within_an_epoch_gives_a_warning(self):
        def often():
            return [ModelCheckpoint(every_n_train_steps=4)]

        self.job.crash(fit, {10: crash}, callbacks=often)
        attempt = self.job.run(fit, callbacks=often)
        self.assertEqual(attempt.loaded, [8])
        self.assertIn("within an epoch", attempt.warnings)

    def test_a_resume_within_the_only_epoch_holds_the_job(self):
        for length in {"max_epochs": 1}, {"max_steps": 6}:
            job, options = self.new_job(), {"callbacks": lambda: [ModelCheckpoint(every_n_train_steps=2)], **length}
            job.crash(fit, {4: crash}, **options)
            self.assertIn("its only epoch repeats and omits samples", job.run(fit, status=1, **options).hold)
            self.assertEqual(job.run(fit, variables=RELEASED, **options).loaded, [2])

    def test_a_loader_with_state_or_another_size_does_not_hold_that_resume(self):
        def stateful(at=None):
            loader = torch.utils.data.DataLoader
            loader.state_dict, loader.load_state_dict = lambda _: {"position": 1}, lambda *_: None
            return fit(at, **options)

        options = {"callbacks": lambda: [ModelCheckpoint(every_n_train_steps=2)], "max_epochs": 1}
        self.job.crash(stateful, {4: crash})
        self.assertEqual(self.job.run(stateful).warnings, "")
        job = self.new_job()
        job.crash(fit, {4: crash}, **options)
        job.record = [line.replace('"ranks": 1', '"ranks": 2') for line in job.record]
        self.assertIn("within an epoch", job.run(fit, **options).warnings)

    def test_other_ranks_hold_the_job_if_the_batch_is_unknown(self):
        self.job.crash(fit, {10: crash})
        self.job.record = [line.replace('"batch": 4, "ranks": 1', '"ranks": 2') for line in self.job.record]
        self.assertIn("the number of ranks is 1, but was 2", self.job.run(fit, status=1).hold)

    def test_ranks_that_lightning_does_not_join_hold_the_job(self):
        self.assertIn("has not joined the 2 ranks", self.job.run(fit, ranks=2, status=1).hold)

    def test_folds_resume_although_each_validates_before_it_trains(self):
        def validate(trainer, model, data):
            model.validation_step = lambda *_: None
            trainer.validate(model, data, verbose=False)
            del model.validation_step

        def folds(at=None):
            return [fit(before=validate), fit(at, 0.1, before=validate)]

        self.job.crash(folds, {15: crash})
        attempt, plain = self.job.run(folds), self.plain(folds)
        self.assertEqual(attempt.value, [{**plain[0], "steps": 0}, {**plain[1], "steps": 12}])

    def test_nan_weights_are_a_divergence(self):
        attempt = self.job.run(fit, {8: "nan"})
        self.assertEqual((len(attempt.facts("diverged")), attempt.field("saved", "step")), (1, [6]))

    def test_a_search_for_the_learning_rate_is_no_call(self):
        def tune(trainer, model, data):
            lightning.tuner.Tuner(trainer).lr_find(model, data, num_training=5, update_attr=False)

        self.assertEqual(len(self.job.crash(fit, {15: crash}, before=tune).facts("begun")), 1)
        self.assertEqual(self.job.run(fit, before=tune).loaded, [12])

    def test_a_fault_of_the_adapter_is_one_warning(self):
        def script(name):
            setattr(sys.modules["waferd_adapters.call"].Call, name, None)
            return fit()

        plain = self.plain(fit)
        for name in "__init__", "choose", "loaded", "stepped", "saved", "settle", "check_weights":
            job = self.new_job()
            job.may_decline = True
            attempt = job.run(script, name)
            self.assertEqual(
                (attempt.value, len(attempt.facts("warning")), len(attempt.facts("declined"))), (plain, 1, 1)
            )

    def test_two_ranks_resume(self):
        self.needs_devices(2)
        options = {"strategy": "ddp", "devices": 2, "ranks": 2}
        first = self.job.crash(fit, {8: crash}, **options)
        self.assertEqual((first.field("saved", "step"), len(first.facts("begun", 1))), ([3, 6], 1))
        second = self.job.run(fit, **options)
        self.assert_same(second, self.plain(fit, **options), 6)
        self.assertEqual(second.values[0], second.values[1])


gc.freeze()  # the collections in each child would scan and copy the imported modules
main()
