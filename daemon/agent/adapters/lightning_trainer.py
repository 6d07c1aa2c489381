"""The adapter for PyTorch Lightning, under both of its package names.

It adds no callback, because Lightning pickles those for ddp_spawn and lists them in its saves.
A Call (call.py) covers one Trainer._run, which each rank enters after Lightning has started the ranks.
lightning_epochs.py adds the state that Lightning omits to the saves at the end of an epoch.
lightning_saves.py makes the private saves, and lightning_logs.py continues the loggers.
"""

from __future__ import annotations

import contextlib
import fractions
import functools
import inspect
import math
import os
import sys
import zipfile
from typing import Any, Callable

from . import facts
from . import lightning_loaders as loaders
from . import lightning_logs as logs
from .call import Call
from .choose import Situation
from .guards import guarded, require_release
from .holds import require_consent
from .lightning_epochs import KEY, RELEASES, EpochState, has_loader_state, is_supported
from .lightning_paths import adopt_directory
from .lightning_saves import FitSaves
from .loads import is_refused_by_torch
from .loop_hooks import watch_files
from .ranks import Ranks
from .releases import parse_release
from .tensors import describe_data, describe_model
from .turns import describe_turn

OLDEST_RELEASES = {2: 0}
OWN_RESUME = "take --ckpt_path and pass it to Trainer.fit()"
KEPT_METRICS = 50
DEFAULT_MARK = "_waferd_has_default_directory"  # on a ModelCheckpoint, until its next call

fits: dict[int, Fit] = {}  # by the id of the trainer


def numbers(mapping: Any) -> list[tuple[str, float]]:
    """Texts are left out, because they often contain a time stamp or a path that a move changes."""
    items = mapping.items() if hasattr(mapping, "items") else []
    return sorted((str(name), value) for name, value in items if type(value) in (int, float))


def describe_source(source: Any) -> Any:
    """`source` is a DataLoader, a collection of them, or a module that has the data among its attributes."""
    kinds = sys.modules["torch"].utils.data
    if isinstance(source, kinds.DataLoader):
        return describe_data(source)
    if isinstance(source, (list, tuple)):
        source = dict(enumerate(source[:9]))
    members = source if isinstance(source, dict) else getattr(source, "__dict__", {})
    splits = [describe_data(each) for each in members.values() if isinstance(each, (kinds.Subset, kinds.DataLoader))]
    return splits, numbers(members), numbers(getattr(source, "hparams", None))


def find_obstacle(version: str, path: str) -> str:
    """Before 2.4, Lightning calls torch.load() without options. Its hyperparameters may be of any class."""
    torch = sys.modules["torch"]
    find_unsafe = getattr(torch.serialization, "get_unsafe_globals_in_checkpoint", None)
    if parse_release(version) >= (2, 4) or not find_unsafe or not zipfile.is_zipfile(path):
        return ""
    with contextlib.suppress(Exception):  # the load itself judges a damaged file
        if is_refused_by_torch(fractions.Fraction()) and find_unsafe(path):
            return (
                f"Lightning {version} cannot load this training's saves under PyTorch {torch.__version__}; "
                "install PyTorch 2.5 or earlier, or Lightning 2.4 or later"
            )
    return ""


def find_private_obstacle(trainer: Any, version: str) -> str:
    if not version.startswith(RELEASES):
        return f"the adapter does not know the loops of Lightning {version}"
    return "" if is_supported(trainer.strategy) else f"its strategy is {type(trainer.strategy).__name__}"


class Fit:
    """Watches one call of Trainer.fit."""

    def __init__(self, trainer: Any, package: Any) -> None:
        connector = trainer._checkpoint_connector
        self.trainer = trainer
        loads = [connector._restore_modules_and_callbacks, connector.restore_training_state]
        self.obstacle = find_private_obstacle(trainer, package.__version__)
        can_save = bool(facts.PRIVATE_ROOT) and not self.obstacle
        self.call = Call(loads, saves_on_request=can_save, packages={"Lightning": package.__name__, "PyTorch": "torch"})
        self.private: FitSaves | None = None  # None: it makes no private saves
        self.find_obstacle = functools.partial(find_obstacle, package.__version__)
        # Lightning fills in the others later, with a directory that is new in each run.
        named = [each for each in self.savers() if not vars(each).pop(DEFAULT_MARK, False) and each.dirpath]
        self.own_directories = {id(each): str(each.dirpath) for each in named}
        self.is_loading = False
        self.own_argument: Any = None  # the save that the script itself names
        self.epoch_state: EpochState | None = None  # None: a resume of this fit is not exact
        self.loaded_key: dict[str, Any] = {}  # what the adapter had added to the loaded save
        self.has_loader_state = False  # the loaded save has the state_dict() of a loader
        self.hook = ""  # the callbacks' hook that is running
        self.is_after_epoch = False  # the script's own on_train_epoch_end hooks have run, and the savers' are running
        self.strings: list[list[str]] | None = None  # the string tables of the save that is being written

    def savers(self) -> list[Any]:
        return [each for each in self.trainer.checkpoint_callbacks if hasattr(each, "best_k_models")]

    def choose(self, bound: inspect.BoundArguments) -> None:
        trainer, argument = self.trainer, bound.arguments.get("checkpoint_path")

        def describe() -> Situation:
            model, data = trainer.lightning_module, describe_source(trainer.fit_loop._data_source.instance)
            seed = os.environ.get("PL_GLOBAL_SEED")  # from seed_everything()
            settings = describe_model(model), numbers(vars(model)), numbers(model.hparams), data, seed
            directory = next(iter(self.own_directories.values()), trainer.default_root_dir)
            turn = describe_turn(directory, "fit")
            return Situation(settings, directory, argument, is_shared=True, find_obstacle=self.find_obstacle, turn=turn)

        self.call.require_joined(trainer.world_size, "match its devices and num_nodes to the job, or submit one rank")
        ranks = Ranks(trainer.global_rank, trainer.world_size)
        bound.arguments["checkpoint_path"] = self.call.choose(ranks, argument, describe)
        if self.call.is_private:
            bound.arguments["checkpoint_path"] = None
        if self.call.is_private or self.call.saves_on_request:
            self.private = FitSaves(self.call, trainer, self.on_saved)
        elif facts.PRIVATE_ROOT and self.obstacle and ranks.rank == 0:
            facts.report("unsaved", text=self.obstacle)
        self.own_argument = None if self.call.is_appended(argument) else argument
        if self.call.save and "weights_only" in bound.signature.parameters:
            bound.arguments["weights_only"] = False  # the job wrote this file
        if is_supported(trainer.strategy) and not self.call.is_trial:
            self.epoch_state = EpochState(trainer, ranks)
        positions = self.find_log_positions(bound.arguments["checkpoint_path"])
        logs.follow_moves(trainer, ranks.broadcast("logs", lambda: logs.continue_files(trainer, positions)) or [])

    def find_log_positions(self, source: Any) -> list[Any]:
        """A start from zero replaces only the rows of an attempt that has left no save and no result."""
        call = self.call
        if call.save:
            return call.save.get("logs", [])
        return [] if source or call.own_saves or call.earlier_result else call.notes.get("logs", [])

    def after_restore(self, _: None) -> None:
        if self.epoch_state and self.call.save and "strings" in self.call.save:
            self.epoch_state.take_from(self.loaded_key, self.call.save)

    def after_train_start(self, _: None) -> None:
        """Both note the state at this point, before either restores a save."""
        if self.private:
            self.private.begin_training()
        if facts.INTERVAL_SECONDS and not self.call.is_trial and (not self.private or self.private.state.problem):
            facts.warn("--save-every has no effect, because Lightning can make no private saves of this training")
        if self.epoch_state:
            self.epoch_state.begin_training()
        if self.private and self.private.saved and not self.private.resumes_within_epoch:
            self.private.resume()

    def after_epoch_start(self, _: None) -> None:
        if self.private and self.private.saved:
            self.private.resume()

    def after_batch(self, _: None) -> None:
        loop = self.trainer.fit_loop
        is_last = loop.epoch_loop._is_training_done or (self.trainer.should_stop and loop._can_stop_early)
        if self.private and not is_last and not loop._should_accumulate():
            self.private.on_boundary(is_within_epoch=True)

    def after_epoch(self, _: None) -> None:
        if self.private:
            self.private.on_boundary(is_within_epoch=False)

    def after_dump(self, checkpoint: dict[str, Any]) -> None:
        is_wanted = self.is_after_epoch and "optimizer_states" in checkpoint
        self.strings = self.epoch_state.add_to(checkpoint) if self.epoch_state and is_wanted else None

    @guarded
    def restore_directories(self, checkpoint: dict[str, Any]) -> None:
        states = checkpoint.get("callbacks") or {}
        for saver in self.savers():
            if self.call.save and states.get(saver.state_key):
                root, is_named = self.call.save["root"], id(saver) in self.own_directories
                states[saver.state_key] = adopt_directory(
                    saver, states[saver.state_key], root, is_named, self.call.rank
                )

    def report_loaded(self) -> None:
        trainer = self.trainer
        size = getattr(trainer.train_dataloader, "batch_size", None)
        batch = size * trainer.accumulate_grad_batches * trainer.world_size if isinstance(size, int) else None
        places = [str(each.dirpath) for each in self.savers() if each.dirpath]
        step = self.call.save["step"] if self.call.save and self.call.is_private else trainer.global_step
        # Lightning estimates the batches, but counts a step of each optimizer.
        total = trainer.estimated_stepping_batches if len(trainer.optimizers) < 2 else max(trainer.max_steps, 0)
        self.call.loaded(trainer.lightning_module, step, total, batch, places)
        if trainer.loggers and self.call.rank == 0:
            self.call.note(logs=logs.describe_positions(trainer))

    def check_position(self) -> None:
        """Lightning reads a resumed epoch from its start. Unless another pass follows, some data is never used."""
        trainer, save = self.trainer, self.call.save or {}
        if self.call.rank or not save.get("is_within_epoch") or self.has_loader_state:
            return
        problem = "Lightning resumes within an epoch, but does not restore its position in the data"
        remedy = "give the loader a state_dict(), or let ModelCheckpoint save only with save_on_train_epoch_end=True"
        batches = trainer.max_steps * trainer.accumulate_grad_batches / max(len(trainer.optimizers), 1)
        has_one_pass = trainer.max_epochs == 1 or 0 < batches <= trainer.num_training_batches
        is_resized = save.get("ranks", trainer.world_size) != trainer.world_size  # no position would fit
        if has_one_pass and not is_resized:
            require_consent(f"{problem}, so its only epoch repeats and omits samples", f"{remedy} and submit it again")
        else:
            facts.warn(f"{problem}; for an exact resume, {remedy}")

    def read_loss(self, loss: Any) -> float | None:
        if not isinstance(loss, sys.modules["torch"].Tensor) or loss.numel() != 1:
            return None
        return float(loss.detach()) * self.trainer.accumulate_grad_batches  # Lightning has divided it

    def on_batch_end(self, outputs: Any) -> None:
        call, step = self.call, self.trainer.global_step
        if step == (call.first_step if call.step is None else call.step):
            return  # it accumulates gradients
        if call.step is None and call.rank == 0 and not (call.save and call.earlier_result):
            logs.begin_rows(self.trainer)
        if call.step is None and call.save:
            # ModelCheckpoint never deletes the save that this names, so each restart would leave one more behind.
            self.trainer._checkpoint_connector._ckpt_path = self.own_argument
        loss = outputs.get("loss") if isinstance(outputs, dict) else outputs  # the other outputs may be large
        call.stepped(step, lambda: self.read_loss(loss), self.trainer.lightning_module)

    @guarded
    def before_hook(self, name: str, arguments: tuple[Any, ...]) -> None:
        trainer, call = self.trainer, self.call
        if name == "on_train_batch_end":
            self.on_batch_end(arguments[0])
        elif name == "on_train_start":
            self.report_loaded()
            self.check_position()
        elif name == "on_train_end" and self.private:
            self.private.end_training()
        elif name == "on_fit_start" and call.save:
            trainer.should_stop |= any(each.stopped_epoch for each in trainer.early_stopping_callbacks)
        elif name == "on_fit_end" and call.first_step is None:  # its save had finished
            self.report_loaded()
            if self.epoch_state:
                self.epoch_state.restore()  # for the code and the calls that follow
            metrics = (call.earlier_result or {}).get("metrics", {}) if call.save else {}
            trainer.callback_metrics.update({key: sys.modules["torch"].tensor(each) for key, each in metrics.items()})

    @guarded
    def after_hook(self) -> None:
        """One hook may write both the best save and the last. With private saves, the next boundary answers."""
        if not (self.private and self.private.can_all_save()):
            self.call.settle()

    def count_coming_rows(self) -> int:
        """Lightning logs the metrics of a step or an epoch after the hook in which ModelCheckpoint saves."""
        results = self.trainer.fit_loop.epoch_loop._results
        metas = [each.meta for _, each in results.valid_items() if each.meta.logger]
        if self.hook == "on_train_batch_end":
            return int(self.trainer._logger_connector.should_update_logs and any(each.on_step for each in metas))
        return int(self.hook == "on_train_epoch_end" and any(each.on_epoch for each in metas))

    @guarded
    def on_saved(self, path: Any, is_full: bool, **fields: Any) -> None:
        trainer = self.trainer
        progress = trainer.fit_loop.epoch_loop.batch_progress
        is_within_epoch = 0 < progress.current.ready < trainer.num_training_batches and not progress.is_last_batch
        fields.update({"root": facts.ROOT, **({"is_within_epoch": True} if is_within_epoch else {})})
        fields.update({"strings": self.strings} if self.strings else {"is_inexact": True})
        if is_full and trainer.loggers and self.call.rank == 0:
            fields["logs"] = logs.describe_positions(trainer, self.count_coming_rows())
        has_full = not all(each.save_weights_only for each in self.savers())
        step, model = trainer.global_step, trainer.lightning_module
        if self.call.saved(os.fspath(path), step, model, is_full, has_full, **fields) and self.private:
            self.private.note_checkpoint(os.fspath(path))
        obstacle = self.find_obstacle(os.fspath(path)) if is_full and self.call.rank == 0 else ""
        if obstacle and not self.call.makes_private_saves:
            facts.warn(f"a restart cannot resume, because {obstacle}")

    @guarded
    def on_error(self) -> None:
        if self.epoch_state and self.epoch_state.is_on_trial:
            self.call.doubt_save()

    @guarded
    def finish(self) -> None:
        scalars = [(key, float(each)) for key, each in self.trainer.callback_metrics.items() if each.numel() == 1]
        metrics = {key: each for key, each in scalars[:KEPT_METRICS] if math.isfinite(each)}
        self.call.finished(self.trainer.lightning_module, {"metrics": metrics})

    @guarded
    def end(self) -> None:
        if self.private:
            self.private.end()


@guarded
def prepare(trainer: Any, package: Any) -> Fit | None:
    """Tuner and fast_dev_run call fit() too, but train no model that the script keeps."""
    is_tuning = any(getattr(each, "_early_exit", False) for each in trainer.callbacks)
    is_training = trainer.state.fn == "fit" and not trainer.fast_dev_run and not is_tuning
    if is_training and id(trainer) not in fits:
        return Fit(trainer, package)
    for saver in trainer.checkpoint_callbacks:
        if not getattr(saver, "dirpath", True):  # this run fills it in, as validate() before fit() does
            setattr(saver, DEFAULT_MARK, True)
    return None


def follow(owner: Any, name: str, action: Callable[[Fit, Any], None]) -> None:
    """Within a call, `action` gets the result of this method of a trainer's loop or connector."""
    method = getattr(owner, name)

    @functools.wraps(method)
    def adapted_method(self: Any, *words: Any, **options: Any) -> Any:
        result = method(self, *words, **options)
        if id(self.trainer) in fits:
            action(fits[id(self.trainer)], result)
        return result

    setattr(owner, name, adapted_method)


def makes_private_saves() -> bool:
    return any(fit.call.saves_on_request for fit in list(fits.values()))


def adapt_loops(loops: Any) -> None:
    begin_epoch = loops._FitLoop.on_advance_start

    @functools.wraps(begin_epoch)
    def adapted_begin_epoch(loop: Any) -> None:
        """A save within an epoch has the effects of on_train_epoch_start."""
        fit = fits.get(id(loop.trainer))
        if not (fit and fit.private and fit.private.resumes_within_epoch):
            begin_epoch(loop)

    loops._FitLoop.on_advance_start = adapted_begin_epoch
    follow(loops._TrainingEpochLoop, "on_run_start", Fit.after_epoch_start)
    follow(loops._TrainingEpochLoop, "on_advance_end", Fit.after_batch)
    follow(loops._FitLoop, "on_advance_end", Fit.after_epoch)
    loaders.watch(makes_private_saves)
    watch_files()


def adapt(module: Any) -> None:
    package = sys.modules[module.__name__.rsplit(".", 2)[0]]
    trainer_class, hooks = module.Trainer, module.call
    connector = getattr(module, "_CheckpointConnector", None)
    run: Any = getattr(trainer_class, "_run", None)
    restore: Any = getattr(connector, "_restore_modules_and_callbacks", None)
    call_hooks: Any = getattr(hooks, "_call_callback_hooks", None)
    load_states: Any = getattr(hooks, "_call_callbacks_load_state_dict", None)
    save_checkpoint = trainer_class.save_checkpoint
    functions = {
        run: ["model"],
        restore: ["checkpoint_path"],
        call_hooks: ["trainer", "hook_name"],
        load_states: ["trainer", "checkpoint"],
        save_checkpoint: ["filepath", "weights_only"],
    }
    require_release("Lightning", package.__version__, OLDEST_RELEASES, functions, OWN_RESUME)

    @functools.wraps(run)
    def adapted_run(trainer: Any, *words: Any, **options: Any) -> Any:
        fit = prepare(trainer, package)
        if not fit:
            return run(trainer, *words, **options)
        with fit.call:
            fits[id(trainer)], fit.is_loading = fit, True
            try:
                result = run(trainer, *words, **options)
                fit.finish()
            except Exception:
                fit.on_error()
                raise
            finally:
                del fits[id(trainer)]
                fit.end()
            return result

    @functools.wraps(restore)
    def adapted_restore(self: Any, *words: Any, **options: Any) -> Any:
        bound, fit = inspect.signature(restore).bind(self, *words, **options), fits.get(id(self.trainer))
        if not (fit and fit.is_loading):  # a callback may run another loop within the call
            return restore(*bound.args, **bound.kwargs)
        fit.is_loading = False
        guarded(fit.choose)(bound)
        if fit.private and fit.call.is_private:
            fit.private.prepare_resume(set(fit.own_directories))
        is_watched = fit.private and bound.arguments.get("checkpoint_path")
        with fit.private.watching_load() if fit.private and is_watched else contextlib.nullcontext():
            return restore(*bound.args, **bound.kwargs)

    @functools.wraps(load_states)
    def adapted_load_states(trainer: Any, checkpoint: Any, *words: Any, **options: Any) -> Any:
        if id(trainer) in fits:
            fits[id(trainer)].loaded_key = checkpoint.get(KEY, {})
            fits[id(trainer)].has_loader_state = has_loader_state(checkpoint)
            fits[id(trainer)].restore_directories(checkpoint)
        return load_states(trainer, checkpoint, *words, **options)

    @functools.wraps(call_hooks)
    def adapted_call_hooks(trainer: Any, hook_name: str, *words: Any, **options: Any) -> Any:
        fit = fits.get(id(trainer))
        if not fit:
            return call_hooks(trainer, hook_name, *words, **options)
        fit.before_hook(hook_name, words)
        fit.is_after_epoch = hook_name == "on_train_epoch_end" and bool(options.get("monitoring_callbacks"))
        fit.hook = hook_name
        result = call_hooks(trainer, hook_name, *words, **options)
        fit.hook, fit.is_after_epoch = "", False
        fit.after_hook()
        return result

    @functools.wraps(save_checkpoint)
    def adapted_save_checkpoint(trainer: Any, *words: Any, **options: Any) -> Any:
        result = save_checkpoint(trainer, *words, **options)
        if id(trainer) in fits:
            arguments = inspect.signature(save_checkpoint).bind(trainer, *words, **options).arguments
            fits[id(trainer)].on_saved(arguments["filepath"], not arguments.get("weights_only"))
        return result

    trainer_class._run, trainer_class.save_checkpoint = adapted_run, adapted_save_checkpoint
    module._CheckpointConnector._restore_modules_and_callbacks = adapted_restore
    hooks._call_callback_hooks, hooks._call_callbacks_load_state_dict = adapted_call_hooks, adapted_load_states
    if package.__version__.startswith(RELEASES):
        follow(connector, "restore_training_state", Fit.after_restore)
        follow(connector, "dump_checkpoint", Fit.after_dump)
        follow(module._FitLoop, "on_run_start", Fit.after_train_start)
        logs.adapt(package)
        if facts.PRIVATE_ROOT:
            adapt_loops(package.loops)
