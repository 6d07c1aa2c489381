"""Resumes a ModelZoo configuration with several phases in the phase that wrote the save.

ModelZoo always starts with the first phase, and gives --checkpoint_path to all of them. A step does not identify
its phase, because a phase may count from zero again. So the file RECORD, beside the saves, has the phase of each.
sitecustomize.py runs this file for --framework modelzoo. A configuration with one phase runs unchanged.
"""

import json
import os
import sys
from importlib.machinery import ModuleSpec, PathFinder
from typing import Any, NamedTuple

RECORD = "waferd-phases.json"  # also in format.c
SAVE = os.environ.get("WAFER_RESUME_FROM", "")
RESUME_ARGS = ["--checkpoint_path", SAVE, "--load_checkpoint_states", "all"]  # as in modelzoo.yaml


class Position(NamedTuple):
    phase: int  # the first is 1
    step: int
    first_step: int  # at which the phase began
    earlier_steps: int  # those of earlier phases that `step` does not include


def has_phases(params: Any) -> bool:
    return isinstance(params, dict) and isinstance(params.get("trainer"), list)


def read_record(directory: str) -> "dict[str, dict[str, int]]":
    try:
        with open(os.path.join(directory, RECORD)) as file:
            return json.load(file)
    except FileNotFoundError:
        return {}


def add_to_record(save: str, position: Position) -> None:
    directory, name = os.path.split(save)
    os.makedirs(directory or ".", exist_ok=True)
    temporary = os.path.join(directory, RECORD + ".tmp")
    with open(temporary, "w") as file:
        json.dump({**read_record(directory), name: position._asdict()}, file, indent=1)
        file.flush()
        os.fsync(file.fileno())
    os.replace(temporary, os.path.join(directory, RECORD))


def saved_position() -> "Position | None":
    for directory in os.path.dirname(SAVE), os.environ.get("WAFER_OUTPUT_DIR"):  # the save may be a copy
        entry = read_record(directory).get(os.path.basename(SAVE)) if directory else None
        if entry:
            return Position(**entry)
    return None


class Phases:
    """One run through the phases. modelzoo.yaml reads the lines that it prints."""

    def __init__(self) -> None:
        self.saved = saved_position()
        self.phase = 0
        self.trained_steps = 0  # at the end of the previous phase
        self.position = Position(0, 0, 0, 0)  # at the start of this phase

    def begin(self, position: Position) -> None:
        self.position = position
        phase, step, _, earlier_steps = position
        print(f"Waferd: phase {phase} is at step {step}, after {earlier_steps} earlier steps", flush=True)

    def attach(self, trainer: Any) -> None:
        fit, on_fit_start, get_path = trainer.fit, trainer.loop.on_fit_start, trainer.checkpoint.get_checkpoint_path
        saved = self.saved if self.saved and self.saved.phase == self.phase else None

        def on_loaded(*args: Any) -> None:
            on_fit_start(*args)
            step = trainer.global_step
            self.begin(saved or Position(self.phase, step, step, max(self.trained_steps - step, 0)))

        def record_path(step: int) -> Any:
            """The entry precedes its save, so that no save lacks one."""
            path = get_path(step)
            if os.environ.get("RANK", "0") == "0" and "://" not in str(path):
                add_to_record(str(path), self.position._replace(step=step))
            return path

        def fit_or_resume(train_loader: Any, validation_loaders: Any, ckpt_path: Any) -> None:
            if saved:
                # num_steps and num_epochs count from the loaded step, and the user may have extended the phase.
                trainer.global_step = saved.first_step
                on_fit_start(trainer, train_loader, validation_loaders, trainer.loop)
                trainer.loop.max_steps = saved.first_step + trainer.loop.total_steps
                trainer.checkpoint.save_initial_checkpoint = False
                for callback in trainer.all_callbacks:
                    if hasattr(callback, "load_checkpoint_states"):
                        callback.load_checkpoint_states = "all"
            if saved and saved.step >= trainer.loop.max_steps:
                self.begin(saved)
                if trainer.loop.eval_frequency:  # the last evaluation follows the last save
                    trainer.validate_all(validation_loaders, SAVE)
            else:
                fit(train_loader, validation_loaders, SAVE if saved else ckpt_path)
            self.trained_steps = self.position.earlier_steps + max(trainer.global_step, self.position.step)

        trainer.fit = fit_or_resume
        trainer.loop.on_fit_start = on_loaded
        trainer.checkpoint.get_checkpoint_path = record_path


def drop_resume_args() -> None:
    """Start again without them, because they have overridden the same options of the user's command."""
    words = getattr(sys, "orig_argv", [sys.executable, *sys.argv])
    for at in range(len(words)):
        if words[at : at + len(RESUME_ARGS)] == RESUME_ARGS:
            os.execv(sys.executable, [sys.executable, *words[1:at], *words[at + len(RESUME_ARGS) :]])


def adapt(utils: Any) -> None:
    inject, run = utils.inject_cli_args_to_trainer_params, utils.run_trainer
    configure = utils.configure_trainer_from_config

    def inject_arguments(arguments: Any, params: Any, *args: Any, **options: Any) -> Any:
        if has_phases(params):
            drop_resume_args()
        return inject(arguments, params, *args, **options)

    def run_phases(mode: str, params: Any) -> Any:
        if not has_phases(params) or not mode.startswith("train"):
            return run(mode, params)
        phases = Phases()
        if phases.saved and phases.saved.phase > len(params["trainer"]):
            sys.exit(f"Waferd: {SAVE} is from phase {phases.saved.phase}, which the configuration no longer has")

        def configure_phase(*args: Any) -> Any:
            trainer = configure(*args)
            phases.attach(trainer)
            return trainer

        utils.configure_trainer_from_config = configure_phase
        try:
            for config in utils.validate_trainer_params(params):
                phases.phase += 1
                if not phases.saved or phases.phase >= phases.saved.phase:
                    run(mode, config)
        finally:
            utils.configure_trainer_from_config = configure
        return None

    utils.inject_cli_args_to_trainer_params, utils.run_trainer = inject_arguments, run_phases


class Finder:
    """Adapts ModelZoo when the program imports it."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> "ModuleSpec | None":
        spec: Any = PathFinder.find_spec(name, path) if name == "cerebras.modelzoo.trainer.utils" else None
        if not spec:
            return None
        execute = spec.loader.exec_module

        def execute_and_adapt(module: Any) -> None:
            execute(module)
            if hasattr(module, "configure_trainer_from_config"):  # old releases have no such function
                adapt(module)

        spec.loader.exec_module = execute_and_adapt
        return spec


sys.meta_path.insert(0, Finder())
