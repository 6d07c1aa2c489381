"""Finds the Trainer's best save, and removes an extra save. The script may keep its own files in that directory.

A part is the name of a directory entry without its digits, so that one part covers the files of all ranks.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil

from . import facts


def find_best(output_dir: str, name: str) -> str:
    """A move changes its path. Rotation spares it only if that path begins with the text of output_dir."""
    usual = os.path.join(output_dir, os.path.basename(name))
    return usual if facts.name_of(usual) == name else facts.path_of(name)


def part_of(name: str) -> str:
    return re.sub(r"\d+", "", name)


def list_entries(directory: str) -> set[tuple[str, int]]:
    """The name of each entry, and the time of its last change."""
    entries = set()
    with contextlib.suppress(OSError):
        for entry in list(os.scandir(directory)):
            with contextlib.suppress(FileNotFoundError):
                entries.add((entry.name, entry.stat(follow_symlinks=False).st_mtime_ns))
    return entries


def written_parts(directory: str, earlier_entries: set[tuple[str, int]]) -> list[str]:
    return sorted({part_of(name) for name, _ in list_entries(directory) - earlier_entries})


def remove_save(directory: str, parts: list[str] | None) -> None:
    """`parts` are what the Trainer and its callbacks wrote. If they are unknown, the whole directory is the save."""
    with contextlib.suppress(OSError):
        for entry in list(os.scandir(directory)):
            if parts is not None and part_of(entry.name) not in parts:
                continue
            if entry.is_dir(follow_symlinks=False):
                shutil.rmtree(entry.path, ignore_errors=True)
            else:
                os.unlink(entry.path)
        os.rmdir(directory)
