"""The real disk, for the choice of a save. This module is a choose.Disk."""

from __future__ import annotations

import errno
import os
import shutil
from os.path import exists, lexists

from . import facts
from .choose import aside_directory
from .facts import name_of

__all__ = ["exists", "lexists", "name_of", "set_aside"]


def set_aside(name: str) -> None:
    """A save outside the output directory stays on its own disk."""
    path, aside = facts.path_of(name), aside_directory(facts.RUN)
    if not lexists(path):  # it was inside another save
        return
    if facts.is_within(path, facts.ROOT):
        target = os.path.join(facts.ROOT, aside, name)
    else:
        target = os.path.join(os.path.dirname(path), aside, os.path.basename(path))
    while lexists(target + ".aside"):
        target += "+"
    os.makedirs(os.path.dirname(target), exist_ok=True)
    try:
        os.rename(path, target + ".aside")
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        shutil.move(path, target + ".aside")
