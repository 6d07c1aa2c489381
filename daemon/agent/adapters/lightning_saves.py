"""Makes the private saves and the extra saves of one call of Trainer.fit, and resumes from a private save.

A *boundary* follows each batch that leaves no accumulation pending, with its validation and its schedulers' steps.
After an epoch's last batch, it follows the end of that epoch instead.
An *extra save* is a checkpoint of Lightning for a planned stop or for checkpoint.max_interval. Another job can load it.
No ModelCheckpoint knows of it, and it is removed once a newer checkpoint exists or the training has finished.
"""

from __future__ import annotations

import contextlib
import os
from typing import Any, Callable, Iterator

from . import facts
from . import lightning_loaders as loaders
from . import lightning_logs as logs
from .call import Call
from .guards import guarded, is_from_program
from .history import save_name
from .lightning_classes import callbacks_of, pick
from .lightning_loads import Load
from .lightning_paths import PATH_FIELDS, adopt_directory
from .lightning_state import TrainerState, find_roots, loaders_of
from .lightning_workers import is_running
from .loop_changes import Capture
from .loop_level import explain
from .loop_tensors import get_random_states, set_random_states
from .private_saves import PrivateSaves
from .private_state import TrainerStart


def is_stopped_by_script(trainer: Any) -> bool:
    """The reason may be a time limit or a signal, which must not stop a restart too."""
    return trainer.should_stop and not any(each.stopped_epoch for each in trainer.early_stopping_callbacks)


class FitSaves(PrivateSaves):
    """`note_save` records a checkpoint of Lightning, as Fit.on_saved() does."""

    def __init__(self, call: Call, trainer: Any, note_save: Callable[..., None]) -> None:
        super().__init__(call)
        self.trainer, self.note_save = trainer, note_save
        self.load: Load | None = None  # of a checkpoint, until the training begins
        self.trainer_state: TrainerState | None = None
        self.saved: dict[str, Any] = {}  # the result of capture_library() in the private save, until it is restored
        self.checkpoint_step = -1  # of the newest full checkpoint
        self.blocked_epoch = -1  # the rest of this epoch has no private save
        self.declines_requests = False  # the ranks have agreed on a save for a stop, and could not make it
        self.is_request_declined = False  # the present one

    def savers(self) -> list[Any]:
        return callbacks_of(self.trainer, "ModelCheckpoint")

    # ---- the start ----

    @contextlib.contextmanager
    def declining(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            if is_from_program(error):
                raise
            self.decline(explain(error))

    @contextlib.contextmanager
    def watching_load(self) -> Iterator[None]:
        start = None
        with self.declining():
            start = TrainerStart(find_roots(self.trainer)) if self.is_on and not self.state.problem else None
        yield
        with self.declining():
            self.load = Load(start) if start else None
        if self.load and self.load.has_foreign_changes:
            self.decline("its checkpoint has changed an object of a library")

    def prepare_resume(self, named: set[int]) -> None:
        """`named` has the ids of the savers whose directory the script has named."""
        self.saved, root = self.read(), self.call.source_fact["root"]
        with self.restoring("directories"):
            for saver, paths in zip(self.savers(), self.saved["savers"]):
                paths.update(adopt_directory(saver, paths, root, id(saver) in named, self.rank))

    @property
    def resumes_within_epoch(self) -> bool:
        return bool(self.saved.get("position"))

    @guarded
    def begin_training(self) -> None:
        """After on_train_start."""
        trainer, load, self.load = self.trainer, self.load, None
        self.trainer_state = TrainerState(trainer)
        obstacle = self.trainer_state.find_obstacle()
        if obstacle:
            self.decline(obstacle)
        with load.undone() if load else contextlib.nullcontext():
            self.begin(find_roots(trainer))
        if load and self.state.start:
            with self.state.held():
                load.mark_filled(self.state.start)
        if not self.reason and (trainer.max_epochs == 1 or trainer.num_training_batches == float("inf")):
            self.explain_absence(loaders.find_lasting_obstacle(trainer))

    def resume(self) -> None:
        """After an error here, the process ends, because a part of the state would be missing."""
        saved, self.saved, trainer = self.saved, {}, self.trainer
        with self.restoring("validation"):
            assert self.trainer_state
            self.trainer_state.prepare(saved["state"])
        self.restore()
        with self.restoring("library"):
            states = get_random_states()
            self.trainer_state.restore(saved["state"])
            for saver, paths in zip(self.savers(), saved["savers"]):
                vars(saver).update(paths)
            if saved["position"]:
                loaders.restore_position(trainer, saved["position"])
                for bar in callbacks_of(trainer, "ProgressBar"):
                    bar.on_train_epoch_start(trainer, trainer.lightning_module)
            set_random_states(states)

    # ---- a private save ----

    def capture_library(self, is_within_epoch: bool) -> dict[str, Any]:
        assert self.trainer_state
        return {
            "state": self.trainer_state.capture(),
            "position": loaders.describe_position(self.trainer) if is_within_epoch else None,
            "savers": [pick(each, PATH_FIELDS) for each in self.savers()],
        }

    def check(self, found: Capture) -> None:
        """lightning_workers.py has checked the persistent workers of the trainer's own loaders."""
        with self.state.held():
            owners = {path: self.state.started().objects.get(path[:-1]) for path in found.unsaved}
        known = set(map(id, loaders_of(self.trainer)))
        idle = [path for path, each in owners.items() if id(each) in known or not is_running(each)]
        unsaved = [path for path in owners if not (path[-1] == "persistent_workers" and path in idle)]
        super().check(found._replace(unsaved=unsaved))

    def forget_library_saves(self) -> None:
        super().forget_library_saves()
        for names in self.files.written, self.state.tables.others, self.state.tables.of_setup:
            for path in logs.find_own_files(self.trainer, names) if self.rank == 0 else []:
                del names[path]

    def find_needs(self) -> list[str]:
        """The repeated steps may not reach the score of a best checkpoint that Lightning has since deleted."""
        savers = [each for each in self.savers() if each.monitor and each.save_top_k > 0]
        return [facts.name_of(path) for each in savers for path in each.best_k_models if "://" not in path]

    def save_privately(self, is_within_epoch: bool) -> bool:
        """All ranks call this at the same boundary."""
        trainer = self.trainer
        if is_within_epoch and self.blocked_epoch == trainer.current_epoch:
            return False
        is_stopping = is_stopped_by_script(trainer) or trainer.received_sigterm
        is_able = not is_stopping and (not is_within_epoch or loaders.can_describe(trainer))
        if not trainer.strategy.reduce_boolean_decision(bool(is_able)):
            self.blocked_epoch = trainer.current_epoch
            return False
        fields: dict[str, Any] = {"root": facts.ROOT, "needs": self.find_needs()}
        if trainer.loggers and self.rank == 0:
            fields["logs"] = logs.describe_positions(trainer, 0)
        return self.save(trainer.global_step, lambda: self.capture_library(is_within_epoch), **fields)

    @guarded
    def on_boundary(self, is_within_epoch: bool) -> None:
        """The ranks communicate only after they have agreed on a save."""
        call, step = self.call, self.trainer.global_step
        is_able = self.can_all_save()
        if self.declines_requests or not is_able:
            self.decline_request(facts.is_save_requested())
        if not is_able or step in (self.step, call.first_step):  # manual optimization need not step in each batch
            return
        if not is_within_epoch and loaders.has_persistent_workers(self.trainer):
            return
        is_requested = not self.declines_requests and call.is_save_due(step)
        is_overdue, is_due = call.is_overdue(step), self.is_due(step)
        is_saved = (is_due or is_requested or is_overdue) and self.save_privately(is_within_epoch)
        if is_overdue and (is_saved or not is_within_epoch or self.blocked_epoch != self.trainer.current_epoch):
            call.reset_interval(step)
        if is_saved and (is_requested or is_overdue) and self.wait() and self.ensure_checkpoint():
            call.settle_request(is_requested)
        elif is_requested:
            self.declines_requests = True
            self.decline_request(True)

    def decline_request(self, is_requested: bool) -> None:
        if is_requested and not self.is_request_declined:
            self.call.decline_request()
        self.is_request_declined = is_requested

    # ---- an extra save ----

    def extra_path(self) -> str:
        """Its name matches neither the default of ModelCheckpoint nor `last`."""
        directories = [str(each.dirpath) for each in self.savers() if each.dirpath and "://" not in str(each.dirpath)]
        name = f"waferd-epoch={self.trainer.current_epoch}-step={self.trainer.global_step}.ckpt"
        return os.path.join(next(iter(directories), facts.ROOT), name)

    def write_extra(self, path: str) -> bool:
        """The script's hooks run for this save. One of them may fail, because a plain run would not save now."""
        trainer, states = self.trainer, get_random_states()
        try:
            trainer.strategy.save_checkpoint(trainer._checkpoint_connector.dump_checkpoint(False), path)
        except Exception as error:
            if is_from_program(error):
                raise
            facts.warn(f"Lightning could not write an extra checkpoint ({type(error).__name__})", f"{error!s:.200}")
            return False
        finally:
            set_random_states(states)
        return True

    def ensure_checkpoint(self) -> bool:
        """A script may save in rank 0 alone."""
        agree, path = self.trainer.strategy.reduce_boolean_decision, self.extra_path()
        if agree(self.checkpoint_step == self.trainer.global_step):
            return True
        with self.call.writing():
            is_written = agree(self.write_extra(path))
            if is_written:
                self.note_save(path, True, is_extra=True)
        return is_written

    def note_checkpoint(self, path: str) -> None:
        """It is a resume point, as far as this rank knows."""
        self.checkpoint_step = self.trainer.global_step
        self.call.reset_interval(self.checkpoint_step)
        self.remove_extras(kept=facts.name_of(path))

    def remove_extras(self, kept: str = "") -> None:
        for save in self.call.own_saves:
            if save.get("is_extra") and save_name(save) != kept:
                with contextlib.suppress(OSError):
                    os.unlink(facts.path_of(save_name(save)))

    def end_training(self) -> None:
        """Before on_train_end, in which a script may read all files in its directory of checkpoints."""
        if not (is_stopped_by_script(self.trainer) and facts.is_save_requested()):
            self.remove_extras()
