"""Keeps the paths in the state of ModelCheckpoint valid after a restart or a move."""

from __future__ import annotations

import contextlib
import os
import shutil
from typing import Any

from . import facts

PATH_FIELDS = (
    *("dirpath", "best_k_models", "best_model_path", "kth_best_model_path"),
    *("last_model_path", "_last_checkpoint_saved"),
)


def rebase(value: Any, old: str, new: str) -> Any:
    """A save names the best saves by their paths, which a move or a new directory changes."""
    if isinstance(value, dict):
        return {rebase(key, old, new): rebase(each, old, new) for key, each in value.items()}
    return new + value[len(old) :] if isinstance(value, str) and facts.is_within(value, old) else value


def copy_kept_saves(state: dict[str, Any], directory: str) -> None:
    """The script looks for its best save in the directory that it has named, which may have a new time stamp."""
    for path in {*state["best_k_models"], state["best_model_path"], state["last_model_path"]}:
        target = rebase(path, str(state["dirpath"]), directory)
        if os.path.exists(path) and not os.path.exists(target):
            os.makedirs(os.path.dirname(target), exist_ok=True)
            (shutil.copytree if os.path.isdir(path) else shutil.copy2)(path, target + ".part")
            os.rename(target + ".part", target)


def link_directory(new: str, old: str) -> None:
    """A script may look for its saves below a directory that is new in each run, such as that of a run of W&B."""
    new, old = os.path.realpath(new), os.path.realpath(old)
    if new != old and not os.path.lexists(new):
        with contextlib.suppress(OSError):  # some file systems have no links
            os.makedirs(os.path.dirname(new), exist_ok=True)
            os.symlink(os.path.relpath(old, os.path.dirname(new)), new)


def adopt_directory(saver: Any, state: dict[str, Any], root: str, is_named: bool, rank: int) -> dict[str, Any]:
    """Returns a saver's state with valid paths. ModelCheckpoint forgets its best score if its directory differs.

    `root` was the output directory at the save. `is_named`: the script has named the saver's directory.
    """
    state = rebase(state, root, facts.ROOT)
    if not is_named:
        if rank == 0 and saver.dirpath:
            link_directory(str(saver.dirpath), str(state["dirpath"]))
        saver.dirpath = state["dirpath"]
    elif rank == 0:
        copy_kept_saves(state, str(saver.dirpath))
    state = rebase(state, str(state["dirpath"]), str(saver.dirpath))
    return {**state, "dirpath": saver.dirpath}  # the script may have assigned a Path
