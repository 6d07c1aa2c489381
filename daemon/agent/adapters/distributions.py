"""Tells the installed modules from the project's, by the records of Python's distributions."""

from __future__ import annotations

import contextlib
import csv
import functools
import glob
import os


@functools.lru_cache(maxsize=64)
def read_records(directory: str, changed_ns: int) -> frozenset[str]:
    """The files that the distributions in `directory` list. `changed_ns` renews the result after an installation.

    importlib.metadata would also read SOURCES.txt, in which an editable install lists the project's own files.
    """
    names: set[str] = set()
    for path in glob.glob(os.path.join(glob.escape(directory), "*.dist-info", "RECORD")):
        with contextlib.suppress(OSError, csv.Error), open(path, encoding="utf-8", errors="replace") as file:
            names.update(row[0] for row in csv.reader(file) if row)
    return frozenset(names)


def is_installed(name: str, path: str) -> bool:
    """Of the module `name` in the file `path`. Debian's and conda's packages may lack a record."""
    if "-packages/" in path or path.startswith(os.path.dirname(os.__file__) + "/"):
        return True
    directory, *steps = path.rsplit("/", name.count(".") + 1 + path.endswith("/__init__.py"))
    try:
        return "/".join(steps) in read_records(directory, os.stat(directory).st_mtime_ns)
    except OSError:
        return False
