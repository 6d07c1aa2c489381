"""Lets a resumed call of Trainer.fit continue the version and the rows of Lightning's CSV and TensorBoard loggers.

A logger takes the next free version before the call is known. It returns to its earlier version afterwards, unless the
script has named the version or has asked for it, and may thus keep that path. The new directory then gets the rows.

A position is stored in the record, with one for each of trainer.loggers or None:
    directory  The name of the logger's directory.
    version    Its version.
    lines      How many lines of metrics.csv precede a resume. Missing for a start from zero, and for TensorBoard.
"""

from __future__ import annotations

import atexit
import contextlib
import csv
import functools
import os
import re
import shutil
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any, Iterable

from . import facts, process
from .guards import guarded
from .lightning_classes import PACKAGES, is_of_class
from .lightning_paths import rebase
from .record import Record

if TYPE_CHECKING:
    from .facts import Fact

TABLE, EARLIER_TABLE = "metrics.csv", ".waferd-metrics.csv"
LOGGER_FILES = re.compile(r"/(metrics\.csv|hparams\.yaml|events\.out\.tfevents\.[^/]*)$")
GETTERS = "version", "log_dir", "experiment", "get_experiment"  # their result reveals the version
MOVABLE_MARK = "_waferd_is_movable"  # on a logger whose version only Lightning knows

continued: set[str] = set()  # the real paths of the directories whose rows belong to this process


def is_local(logger: Any) -> bool:
    return is_of_class(logger, "CSVLogger", "TensorBoardLogger") and "://" not in str(logger.save_dir)


def directory_of(logger: Any) -> str:
    """Without the `sub_dir` of TensorBoard."""
    version = logger.version if isinstance(logger.version, str) else f"version_{logger.version}"
    return os.path.join(os.path.expanduser(os.path.expandvars(logger.root_dir)), version)


def find_own_files(trainer: Any, paths: Iterable[str]) -> list[str]:
    """Those of the real `paths` that a logger writes. A restart continues them without a copy in a save."""
    directories = [os.path.realpath(directory_of(each)) for each in filter(is_local, trainer.loggers)]
    named = [path for path in paths if LOGGER_FILES.search(path)]
    return [path for path in named if any(facts.is_within(path, each) for each in directories)]


def read_lines(path: Path) -> list[bytes]:
    """A crash may have torn the last line."""
    lines = path.read_bytes().splitlines(keepends=True) if path.exists() else []
    return [line for line in lines if line.endswith(b"\n")]


def describe_positions(trainer: Any, coming_rows: int | None = None) -> list[Fact | None]:
    """In rank 0. Lightning logs `coming_rows` after a save, and not again after a resume. None: there is no save."""
    positions: list[Fact | None] = []
    for logger in trainer.loggers:
        position = None
        if is_local(logger):
            position = {"directory": facts.name_of(directory_of(logger)), "version": logger.version}
            if coming_rows is not None and is_of_class(logger, "CSVLogger"):
                logger.experiment.save()
                table = Path(directory_of(logger), TABLE)
                position["lines"] = (table.read_bytes().count(b"\n") if table.exists() else 1) + coming_rows
        positions.append(position)
    return positions


def keep_earlier_rows(directory: str) -> None:
    """A new writer deletes the table. Several calls may share one logger, so all rows stay until one of them trains."""
    table, earlier = Path(directory, TABLE), Path(directory, EARLIER_TABLE)
    if table.exists() and not earlier.exists() and os.path.realpath(directory) not in continued:
        table.rename(earlier)


def drop_earlier_rows(directory: str) -> None:
    Path(directory, EARLIER_TABLE).unlink(missing_ok=True)


def restore_rows(writer: Any, source: str, count: int) -> None:
    """`source` is the directory of the earlier attempt."""
    target, is_same = Path(writer.metrics_file_path), os.path.realpath(source) == os.path.realpath(writer.log_dir)
    earlier = Path(source, EARLIER_TABLE)
    lines = read_lines(earlier if earlier.exists() or is_same else Path(source, TABLE))[:count]
    if len(lines) > 1:
        target.write_bytes(b"".join(lines))
        with open(target, newline="") as file:
            reader = csv.DictReader(file)
            if hasattr(writer, "metrics_keys"):
                writer.metrics, writer.metrics_keys = [], list(reader.fieldnames or ())
            else:  # Lightning 2.0 writes all rows each time
                writer.metrics = list(reader)


def merge_directory(new: str, old: str) -> None:
    """Of two files with one name, such as the config.yaml of LightningCLI, the first attempt's stays."""
    os.makedirs(old, exist_ok=True)
    for entry in list(os.scandir(new)) if os.path.isdir(new) else []:
        target = os.path.join(old, entry.name)
        if not os.path.lexists(target):
            shutil.move(entry.path, target)
        elif entry.is_dir(follow_symlinks=False):
            merge_directory(entry.path, target)
        else:
            os.unlink(entry.path)
    with contextlib.suppress(FileNotFoundError):
        os.rmdir(new)


def move_files(logger: Any, new: str, old: str) -> None:
    if is_of_class(logger, "CSVLogger"):
        keep_earlier_rows(old)
        logger.experiment.log_dir, logger.experiment.metrics_file_path = old, os.path.join(old, TABLE)
    elif logger._experiment is not None:
        logger._experiment.close()
        logger._experiment = None
    merge_directory(new, old)


def continue_files(trainer: Any, positions: list[Fact | None]) -> list[tuple[int, Any, str, str]]:
    """In rank 0. Returns the index, version, and new and old directory of each logger that returns to its version."""
    moves = []
    for at, (logger, position) in enumerate(zip(trainer.loggers, positions)):
        if position and is_local(logger):
            new, source = directory_of(logger), facts.path_of(position["directory"])
            old = os.path.join(os.path.dirname(new), os.path.basename(source))
            if getattr(logger, MOVABLE_MARK, False) and old != new and os.path.realpath(old) == source:
                move_files(logger, new, old)
                moves.append((at, position["version"], new, old))
            if "lines" in position and is_of_class(logger, "CSVLogger"):
                restore_rows(logger.experiment, source, position["lines"])
            if os.path.realpath(source) not in continued:
                continued.add(os.path.realpath(source))
                atexit.register(drop_earlier_rows, source)
    return moves


def follow_moves(trainer: Any, moves: list[Any]) -> None:
    """In each rank. Lightning has derived the default directories of saves and profiles from the new version."""
    for at, version, new, old in moves:
        for logger in trainer.loggers[at : at + 1]:  # a script may have a logger only in rank 0
            logger._version = version
        for user in [trainer.profiler, *trainer.checkpoint_callbacks]:
            if getattr(user, "dirpath", None):
                user.dirpath = rebase(user.dirpath, new, old)


def begin_rows(trainer: Any) -> None:
    """In rank 0, at the first step of a call, unless that repeats the end of a finished call."""
    for logger in filter(is_local, trainer.loggers):
        continued.add(os.path.realpath(directory_of(logger)))
        drop_earlier_rows(directory_of(logger))


@guarded
def before_writer(directory: str) -> None:
    """A logger with a fixed version creates its writer before the call is known."""
    if "://" not in str(directory) and os.path.exists(os.path.join(directory, TABLE)):
        calls = Record.get(process.framework).history.calls.values()
        positions = [each for past in calls for each in past.notes.get("logs", []) if each]
        if any(position["directory"] == facts.name_of(directory) for position in positions):
            keep_earlier_rows(directory)


def is_asked_by_script() -> bool:
    frame: Any = sys._getframe(2)
    while frame.f_code.co_name in GETTERS and str(frame.f_globals.get("__name__")).startswith(PACKAGES):
        frame = frame.f_back
    return str(frame.f_globals.get("__name__")).partition(".")[0] not in (*PACKAGES, __package__)


def watch_version(logger_class: Any) -> None:
    getter = logger_class.version.fget

    @functools.wraps(getter)
    def adapted_getter(logger: Any) -> Any:
        is_movable = logger._version is None or getattr(logger, MOVABLE_MARK, False)
        if is_movable:
            setattr(logger, MOVABLE_MARK, not is_asked_by_script())
        return getter(logger)

    logger_class.version = property(adapted_getter)


def adapt(package: Any) -> None:
    loggers = package.loggers
    writer_class = loggers.csv_logs.ExperimentWriter
    initialize = writer_class.__init__

    @functools.wraps(initialize)
    def adapted_initialize(writer: Any, log_dir: str, *words: Any, **options: Any) -> None:
        before_writer(log_dir)
        initialize(writer, log_dir, *words, **options)

    writer_class.__init__ = adapted_initialize
    watch_version(loggers.CSVLogger)
    watch_version(loggers.TensorBoardLogger)
