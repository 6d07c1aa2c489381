"""The model files that a loop writes, such as best.pt. A save has a copy of the newest ones.

A restored best score is wrong without its file. The set-up may delete that file, a later fold may overwrite it,
and another host may lack it.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
from typing import Any, Dict, NamedTuple

from .facts import is_within
from .loop_saves import HOME

SUFFIXES = ".pt", ".pth", ".ckpt", ".bin", ".pkl", ".npy", ".npz", ".safetensors", ".tar"
MARKERS = "config.json", "adapter_config.json"  # save_pretrained() writes the weights beside them, unseen by Python
MOST_COPIES = 4
MOST_NAMES = 200

Places = Dict[Any, str]  # the set-up's strings by their paths, and the job's directories


class Name(NamedTuple):
    """A file's name in terms of the set-up, which may put a time stamp into it."""

    base: Any  # the place that contains it, or None
    rest: str
    part: Any  # the place whose text is left out of `rest`, or None


def name_for(path: str, places: Places) -> tuple[Any, ...]:
    bases = {os.path.abspath(text): key for key, text in places.items()}
    base = max((each for each in bases if is_within(path, each)), key=len, default="")
    rest = path[len(base) :]
    parts = [key for key, text in places.items() if len(text) >= 8 and text in rest]
    part = max(parts, key=lambda key: len(places[key]), default=None)
    return tuple(Name(bases.get(base), rest if part is None else rest.replace(places[part], "\0"), part))


def path_for(fields: tuple[Any, ...], places: Places) -> str | None:
    name = Name(*fields)
    if not {name.base, name.part} - {None} <= places.keys():
        return None
    base = "" if name.base is None else os.path.abspath(places[name.base])
    return base + name.rest.replace("\0", places.get(name.part, ""))


def version_of(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)
    except OSError:
        return None
    return (status.st_size, status.st_mtime_ns) if os.path.isfile(path) else None


def copy(source: str, target: str) -> None:
    os.makedirs(os.path.dirname(target), exist_ok=True)
    shutil.copy2(source, target + ".tmp")
    os.replace(target + ".tmp", target)


def link(source: str, target: str) -> None:
    """For the files of saves, which never change. Some file systems have no hard links."""
    with contextlib.suppress(FileNotFoundError):
        os.unlink(target)
    try:
        os.link(source, target)
    except OSError:
        copy(source, target)


class Files:
    def __init__(self) -> None:
        self.written: dict[str, None] = {}  # the newest last
        self.copies: dict[tuple[str, Any], str] = {}  # in the last save, by path and version

    def note(self, path: Any, is_model: bool = False) -> None:
        text = os.fspath(path) if isinstance(path, (str, os.PathLike)) else None
        if isinstance(text, str) and (is_model or text.endswith(SUFFIXES) or os.path.basename(text) in MARKERS):
            text = os.path.abspath(text)
            if is_within(text, HOME):
                return
            self.written.pop(text, None)
            self.written[text] = None
            if len(self.written) > MOST_NAMES:
                del self.written[next(each for each in self.written if "best" not in each or each == text)]

    def choose(self) -> list[str]:
        """Of epoch_1.pt and epoch_2.pt, only the newer gets a copy."""
        series = {re.sub(r"[\d.]+", "0", path): path for path in list(self.written) if version_of(path)}
        order = list(self.written)
        chosen = sorted(series.values(), key=lambda path: ("best" in path, order.index(path)))[-MOST_COPIES:]
        for directory in [os.path.dirname(path) for path in chosen if os.path.basename(path) in MARKERS]:
            names = [name for name in sorted(os.listdir(directory)) if name.endswith(".safetensors")]
            chosen += [os.path.join(directory, name) for name in names]
        return list(dict.fromkeys(chosen))

    def size(self) -> int:
        return sum((version_of(path) or [0])[0] for path in self.choose())

    def store(self, prefix: str, places: Places) -> list[tuple[Any, ...]]:
        """Copy the chosen files to names with that prefix. Returns the name, version and copy of each file."""
        copies = {}
        for at, path in enumerate(self.choose()):
            key = path, version_of(path)
            copies[key] = f"{prefix}{at}"
            is_known = os.path.exists(self.copies.get(key, ""))
            link(self.copies[key], copies[key]) if is_known else copy(path, copies[key])
        self.copies = copies
        keys = dict.fromkeys([*((path, version_of(path)) for path in list(self.written)), *copies])
        return [(name_for(key[0], places), key[1], os.path.basename(copies.get(key, ""))) for key in keys if key[1]]

    def restore(self, rows: list[tuple[Any, ...]], directory: str, places: Places) -> list[str]:
        """Give each file with a copy its saved version. Returns the files that are missing."""
        missing = []
        for name, version, copy_name in rows:
            path, source = path_for(name, places), os.path.join(directory, copy_name)
            is_restored = False
            with contextlib.suppress(OSError):
                if path and copy_name and version_of(path) != version:
                    copy(source, path)
                is_restored = bool(path and version_of(path))
            if path and is_restored:
                self.note(path, is_model=True)
                self.copies.update({(path, version_of(path)): source} if copy_name else {})
            else:
                missing.append(path or Name(*name).rest.replace("\0", "*"))
        return missing
