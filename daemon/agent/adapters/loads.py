"""Tells an error of a library's load from the other errors of a training's start, and foresees some."""

from __future__ import annotations

import inspect
import io
import pickle
import sys
import warnings
from typing import Any, Iterable

from .guards import is_from_program

COLLECTIVES = "torch.distributed.distributed_c10d"


def is_refused_by_torch(value: Any) -> bool:
    """Whether torch.load() without options refuses this value, as it may from PyTorch 2.6 on.

    The release alone does not tell, because a script or its environment can allow more.
    """
    torch, file = sys.modules["torch"], io.BytesIO()
    torch.save(value, file)
    file.seek(0)
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            torch.load(file)
    except pickle.UnpicklingError:
        return True
    return False


def is_load_error(error: BaseException, loaders: Iterable[Any] | None) -> bool:
    """Whether one of `loaders`, the library's functions that read a save, has raised it. Some may be None.

    Without `loaders`, any function counts.

    A load may also wait for the other ranks, or run out of memory. Those errors say nothing about the save.
    PyTorch reports a damaged distributed checkpoint with a BaseException.
    """
    import traceback

    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    codes = {getattr(inspect.unwrap(loader), "__code__", None) for loader in loaders or ()}
    network_error = getattr(sys.modules.get("torch.distributed"), "DistError", ())
    is_of_network = isinstance(error, network_error) or any(
        frame.f_globals is getattr(sys.modules.get(COLLECTIVES), "__dict__", None) for frame in frames
    )
    is_interrupt = isinstance(error, (KeyboardInterrupt, SystemExit, MemoryError)) or is_from_program(error)
    is_within = loaders is None or any(frame.f_code in codes for frame in frames)
    return is_within and not (is_of_network or is_interrupt or "OutOfMemory" in type(error).__name__)
