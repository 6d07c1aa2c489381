"""Lightning's own part of a private save. private_state.py has the model, the callbacks and the rest of the script.

A restart gives Lightning no checkpoint, so the training begins as in the first attempt. This state then replaces that
of the loops, and Lightning's own rules for a restart never apply. No hook of the script runs here.
"""

from __future__ import annotations

import sys
import time
from typing import Any, Iterator

from .lightning_classes import PACKAGES, callbacks_of, is_of_class, pick
from .lightning_loaders import find_lasting_obstacle, has_persistent_workers
from .lightning_workers import is_running, workers_of
from .loop_kinds import SHARDED, SIMPLE_TYPES, derives_from, get_state, is_project_module, set_state
from .loop_start import Unsavable
from .plain_data import NUMBERS
from .private_state import Roots

OPENED = tuple(
    f"{package}.{name};"
    for package in ("pytorch_lightning", "lightning.pytorch")
    for name in ("callbacks.callback.Callback", "core.datamodule.LightningDataModule")
)
LOOP_SETTINGS = "max_epochs", "min_epochs", "max_steps", "min_steps"
LOOP_FIELDS = "_batches_that_stepped", "_has_run", "_seen_batches_per_dataloader"
RESULT_FIELDS = "has_reset", "_forward_cache", "_computed", "_update_count", "_update_called"
SYNC_FIELDS = "_should", "rank_zero_only", "_op"


def loops_of(loop: Any) -> Iterator[Any]:
    yield loop
    for member in vars(loop).values():
        if is_of_class(member, "_Loop"):
            yield from loops_of(member)


def optimizers_of(trainer: Any) -> list[Any]:
    """With those that an optimizer wraps, as SAM and Lookahead do."""
    found, kind = list(trainer.optimizers), sys.modules["torch"].optim.Optimizer
    for optimizer in found:
        found += [each for each in vars(optimizer).values() if isinstance(each, kind) and each not in found]
    return found


def schedulers_of(trainer: Any) -> list[Any]:
    return [each.scheduler for each in trainer.lr_scheduler_configs]


def validation_loaders(trainer: Any) -> list[Any]:
    combined = trainer.fit_loop.epoch_loop.val_loop._combined_loader
    return [] if combined is None else combined.flattened


def loaders_of(trainer: Any) -> list[Any]:
    combined = trainer.fit_loop._combined_loader
    return [*([] if combined is None else combined.flattened), *validation_loaders(trainer)]


def find_roots(trainer: Any) -> Roots:
    """Progress bars and timers belong to one process. A save may still refer to an object that it leaves out."""
    objects = {"model": trainer.lightning_module, "datamodule": trainer.datamodule}
    for callback in trainer.callbacks:
        siblings = [id(each) for each in trainer.callbacks if type(each) is type(callback)]
        objects[f"{type(callback).__name__}_{siblings.index(id(callback))}"] = callback
    if not trainer.reload_dataloaders_every_n_epochs:
        objects.update({f"loader_{at}": each for at, each in enumerate(loaders_of(trainer))})
    steppers = [*optimizers_of(trainer), *trainer.strategy._lightning_optimizers, *schedulers_of(trainer)]
    loggers = [each for each in trainer.loggers if not is_project_module(type(each).__module__)]
    left_out = [trainer, *loggers, *callbacks_of(trainer, "ProgressBar", "Timer"), *steppers]
    objects.update(trainer=read_settings(trainer)[0], loggers=list(trainer.loggers), steppers=steppers)
    restored = [
        name for name, each in objects.items() if type(each).__module__.partition(".")[0] in (*PACKAGES, "builtins")
    ]
    return Roots(objects, PACKAGES, OPENED, left_out, restored=tuple(restored))


def read_settings(trainer: Any) -> list[dict[str, Any]]:
    """What a callback may assign in the trainer and in each loop, such as accumulate_grad_batches."""
    public = {name: each for name, each in vars(trainer).items() if name[0] != "_" and name != "callbacks"}
    return [public, *(pick(loop, LOOP_SETTINGS) for loop in loops_of(trainer.fit_loop))]


def compare_settings(old: dict[str, Any], now: dict[str, Any]) -> dict[str, Any]:
    """Raises Unsavable."""
    changed = {name: each for name, each in now.items() if name not in old or old[name] is not each}
    for name, each in changed.items():
        if type(each) not in SIMPLE_TYPES:
            raise Unsavable(f"it assigns an object to trainer.{name}")
    return changed


def describe_optimizer(optimizer: Any, names: dict[int, str]) -> dict[str, Any]:
    groups = [[names.get(id(each)) for each in group["params"]] for group in optimizer.param_groups]
    numbers = {name: each for name, each in vars(optimizer).items() if type(each) in NUMBERS}
    return {"groups": groups, "state": optimizer.state_dict(), "numbers": numbers}


def restore_optimizer(optimizer: Any, saved: dict[str, Any], parameters: dict[str, Any]) -> None:
    """A fine-tuning adds groups. The groups change in place, because a wrapped optimizer may share them."""
    groups = optimizer.param_groups
    groups += [{} for _ in saved["groups"][len(groups) :]]
    for group, names in zip(groups, saved["groups"]):
        if None not in names:
            group["params"] = [parameters[name] for name in names]
    optimizer.load_state_dict(saved["state"])
    for group, loaded in zip(groups, optimizer.param_groups):
        group.update(loaded)
    vars(optimizer).update(saved["numbers"], param_groups=groups)


def describe_result(result: Any) -> dict[str, Any]:
    """One name of self.log(), with its sums. An object of TorchMetrics is a part of the model."""
    if result.meta.sync.group is not None:
        raise Unsavable("it logs a metric with sync_dist_group")
    meta = {name: each for name, each in vars(result.meta).items() if name != "_sync"}
    fields = pick(result, (*RESULT_FIELDS, *result._defaults))
    return {"meta": meta, "sync": pick(result.meta.sync, SYNC_FIELDS), "is_tensor": result.is_tensor, "fields": fields}


def make_result(trainer: Any, saved: dict[str, Any]) -> Any:
    module = sys.modules[type(trainer.fit_loop.epoch_loop._results).__module__]
    meta = module._Metadata(**saved["meta"])
    meta.sync = module._Sync(fn=trainer.strategy.reduce, **saved["sync"])
    result = module._ResultMetric(meta, saved["is_tensor"])
    vars(result).update(place(trainer, saved["fields"]))
    if not result.is_tensor:
        result.value = trainer.lightning_module.get_submodule(meta.metric_attribute)
    return result


def place(trainer: Any, values: dict[str, Any]) -> dict[str, Any]:
    torch, device = sys.modules["torch"], trainer.strategy.root_device
    return {name: each.to(device) if torch.is_tensor(each) else each for name, each in values.items()}


class TrainerState:
    """Create it after on_train_start, and before any saved state is restored."""

    def __init__(self, trainer: Any) -> None:
        self.trainer, self.settings = trainer, read_settings(trainer)
        self.steppers = [*trainer.optimizers, *schedulers_of(trainer)]
        self.group_sizes = self.count_foreign_parameters()

    def name_parameters(self) -> dict[int, str]:
        return {id(each): name for name, each in self.trainer.lightning_module.named_parameters()}

    def count_foreign_parameters(self) -> list[int]:
        """The size of each group that has a parameter outside the model. A restart cannot rebuild such a group."""
        names = self.name_parameters()
        groups = [group["params"] for each in optimizers_of(self.trainer) for group in each.param_groups]
        return [len(group) for group in groups if any(id(each) not in names for each in group)]

    def find_obstacle(self) -> str:
        trainer = self.trainer
        if list(map(id, self.steppers)) != list(map(id, [*trainer.optimizers, *schedulers_of(trainer)])):
            return "it replaces an optimizer or a scheduler during the training"
        if self.group_sizes != self.count_foreign_parameters():
            return "it gives its optimizer new parameters that are not in the model"
        if any(derives_from(type(each), *SHARDED) for each in trainer.optimizers):
            return "its optimizer is sharded"
        if any(getattr(trainer.strategy, name, None) for name in ("_ddp_comm_state", "_model_averager")):
            return "its ranks communicate through a hook that has state"
        if has_persistent_workers(trainer) and find_lasting_obstacle(trainer):
            return f"it has persistent workers, and {find_lasting_obstacle(trainer)}"
        if trainer.reload_dataloaders_every_n_epochs > 1:
            return "it keeps its reloaded data for several epochs"
        return ""

    def capture(self) -> dict[str, Any]:
        """Raises Unsavable."""
        trainer, obstacle, names = self.trainer, self.find_obstacle(), self.name_parameters()
        if obstacle:
            raise Unsavable(obstacle)
        epoch_loop, scaler = trainer.fit_loop.epoch_loop, getattr(trainer.precision_plugin, "scaler", None)
        progress = [
            {name: each.state_dict() for name, each in vars(loop).items() if is_of_class(each, "_BaseProgress")}
            for loop in loops_of(trainer.fit_loop)
        ]
        return {
            "progress": progress,
            "loops": [pick(loop, LOOP_FIELDS) for loop in loops_of(trainer.fit_loop)],
            "settings": list(map(compare_settings, self.settings, read_settings(trainer))),
            "has_validation_data": epoch_loop.val_loop._combined_loader is not None,
            "validation_workers": [
                is_running(each) and bool(workers_of(each, False)) for each in validation_loaders(trainer)
            ],
            "optimizers": [describe_optimizer(each, names) for each in optimizers_of(trainer)],
            "schedulers": [each.state_dict() for each in schedulers_of(trainer)],
            "scaler": scaler and get_state(scaler),
            "results": {key: describe_result(each) for key, each in epoch_loop._results.items()},
            "metrics": {name: each for name, each in vars(trainer._logger_connector).items() if name != "trainer"},
            "seconds": [each.time_elapsed() for each in callbacks_of(trainer, "Timer")],
            "wrapper": pick(trainer.model, ("require_forward_param_sync",)),  # whether DDP sends the buffers next
        }

    def prepare(self, saved: dict[str, Any]) -> None:
        """Before the script's state is restored. Lightning may ask for the validation data only when it needs them."""
        trainer, loop = self.trainer, self.trainer.fit_loop.epoch_loop.val_loop
        if saved["has_validation_data"] and loop._combined_loader is None:
            trainer.validating = True
            loop.setup_data()
            trainer.training = True
        for loader, has_started in zip(validation_loaders(trainer), saved["validation_workers"]):
            if has_started and not is_running(loader):
                iter(loader)  # only the first pass draws a seed

    def restore(self, saved: dict[str, Any]) -> None:
        """After the script's state is restored, because that may add parameters and metrics to the model."""
        trainer, model, loops = self.trainer, self.trainer.lightning_module, list(loops_of(self.trainer.fit_loop))
        for loop, progress, fields in zip(loops, saved["progress"], saved["loops"]):
            vars(loop).update(fields)
            for name, state in progress.items():
                getattr(loop, name).load_state_dict(state)
        for owner, settings in zip([trainer, *loops], saved["settings"]):
            vars(owner).update(settings)
        for optimizer, state in zip(optimizers_of(trainer), saved["optimizers"]):
            restore_optimizer(optimizer, state, dict(model.named_parameters()))
        for scheduler, state in zip(schedulers_of(trainer), saved["schedulers"]):
            scheduler.load_state_dict(state)
        if saved["scaler"] and getattr(trainer.precision_plugin, "scaler", None):
            set_state(trainer.precision_plugin.scaler, saved["scaler"])
        vars(trainer.model).update(saved["wrapper"])
        self.restore_metrics(saved)
        self.restore_clocks(saved["seconds"])

    def restore_metrics(self, saved: dict[str, Any]) -> None:
        trainer, results = self.trainer, self.trainer.fit_loop.epoch_loop._results
        results.clear()
        results.update({key: make_result(trainer, each) for key, each in saved["results"].items()})
        for name, each in saved["metrics"].items():
            setattr(trainer._logger_connector, name, place(trainer, each) if isinstance(each, dict) else each)
        trainer.lightning_module._metric_attributes = None  # a cache with the ids of another process

    def restore_clocks(self, seconds: list[float]) -> None:
        for timer, elapsed in zip(callbacks_of(self.trainer, "Timer"), seconds):
            timer._offset = elapsed
        for saver in callbacks_of(self.trainer, "ModelCheckpoint"):
            saver._last_time_checked = time.monotonic()
