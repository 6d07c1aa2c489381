"""Observes a running training: its loss, optimizer steps, DataLoaders and files, and the script's signal handlers."""

from __future__ import annotations

import functools
import os
import signal
import sys
import threading
from typing import Any, Callable, Sequence

from . import loop_deleted as deleted
from . import loop_loaders as loaders
from .loop_files import Files, real_path
from .loop_placer import before_optimizer_step
from .loop_tables import note_open
from .loop_tensors import has_used_gpu, has_values, is_compiling, values_of
from .script_state import ScriptState

SIGNALS = signal.SIGTERM, signal.SIGINT, signal.SIGUSR1, signal.SIGUSR2
FILE_EVENTS = frozenset({"open", "os.rename", "os.link", "os.symlink", *deleted.EVENTS})


class Handler:
    """Notes that the script's own handler has run. A saved stop flag would end every restart at once."""

    has_run = False

    def __init__(self, handler: Any) -> None:
        self.handler, self.__code__ = handler, Handler.__call__.__code__  # for guards.is_from_program()

    def __call__(self, *words: Any) -> Any:
        Handler.has_run = True
        return self.handler(*words)


def watch_handlers() -> None:
    for number in SIGNALS if threading.current_thread() is threading.main_thread() else ():
        handler = signal.getsignal(number)
        if callable(handler) and handler is not signal.default_int_handler and not isinstance(handler, Handler):
            signal.signal(number, Handler(handler))


def release_handlers() -> None:
    for number in SIGNALS if threading.current_thread() is threading.main_thread() else ():
        handler = signal.getsignal(number)
        if isinstance(handler, Handler):
            signal.signal(number, handler.handler)


class Current(threading.local):
    hooks: Hooks | None = None  # a script may train in several threads


current = Current()
running: list[Hooks] = []  # the active hooks of all threads


def note_update(name: Any) -> None:
    """Call this before any thread opens an existing file to write into it."""
    for level in [level for hooks in running for level in hooks.levels if level.start]:
        level.filled.note(real_path(name))


def note_hdf5(_: Any, name: Any = None, mode: Any = "r", *words: Any, **options: Any) -> None:
    if mode in ("a", "r+"):
        note_update(name)


def on_file_event(event: str, arguments: Any) -> None:
    """Runs before each operation that opens a file, gives it a name or deletes it."""
    if event in deleted.EVENTS:
        has_directory_descriptor = arguments[1:] not in ((), (None,), (-1,))
        if deleted.gone and not has_directory_descriptor:
            deleted.before_deletion(real_path(arguments[0]), deleted.EVENTS[event])
        return
    if event == "open" and not arguments[2] & (os.O_TRUNC | os.O_CREAT):
        if arguments[2] & os.O_ACCMODE:
            note_update(arguments[0])
        return
    hooks, path = current.hooks, real_path(arguments[event != "open"])
    if hooks and path:
        hooks.note_file(event, arguments[0], path)
    if event == "open" and path:
        # A thread outside the loop may append to a log, as TensorBoard's does.
        for each in running if not hooks and arguments[2] & os.O_APPEND else []:
            each.note_table(path)
        note_open(path, arguments[2])


def on_audit(event: str, arguments: Any, events: frozenset[str] = FILE_EVENTS) -> None:
    """Python also calls this at its exit, after it has set this module's globals to None."""
    try:
        if event in events:
            on_file_event(event, arguments)
    except Exception:
        pass


@functools.lru_cache(maxsize=None)
def watch_files() -> None:
    """Call this once in each process, before the script's set-up opens a log."""
    sys.addaudithook(on_audit)


def on_optimizer_step(optimizer: Any, *_: Any) -> None:
    """Reading a number would break the capture of a CUDA graph."""
    if is_compiling() or not current.hooks or current.hooks.pid != os.getpid():
        return
    if not (has_used_gpu() and sys.modules["torch"].cuda.is_current_stream_capturing()):
        current.hooks.has_stepped = True
        current.hooks.on_step(optimizer)


def wrap(owner: Any, name: str, observe: Callable[..., None]) -> None:
    function = getattr(owner, name)

    @functools.wraps(function)
    def wrapper(*words: Any, **options: Any) -> Any:
        result = function(*words, **options)
        if current.hooks:
            observe(current.hooks, result, *words, **options)
        return result

    setattr(owner, name, wrapper)


def precede(owner: Any, name: str, observe: Callable[..., None]) -> None:
    function = getattr(owner, name)

    @functools.wraps(function)
    def wrapper(*words: Any, **options: Any) -> Any:
        if current.hooks:
            observe(*words, **options)
        return function(*words, **options)

    setattr(owner, name, wrapper)


@functools.lru_cache(maxsize=None)
def install() -> None:
    """Once for each process. Outside a loop, the hooks do nothing."""
    torch = sys.modules["torch"]
    sys.modules["torch.optim.optimizer"].register_optimizer_step_post_hook(on_optimizer_step)
    sys.modules["torch.optim.optimizer"].register_optimizer_step_pre_hook(before_optimizer_step)
    wrap(torch.Tensor, "backward", Hooks.note_backward)
    wrap(getattr(torch.amp, "GradScaler", None) or torch.cuda.amp.GradScaler, "scale", Hooks.note_scale)
    wrap(torch, "save", Hooks.note_save)  # it opens its file unseen by Python
    if hasattr(sys.modules.get("safetensors.torch"), "serialize_file"):  # so does save_file(), through this
        wrap(sys.modules["safetensors.torch"], "serialize_file", Hooks.note_serialized)
    if hasattr(sys.modules.get("h5py"), "File"):
        precede(sys.modules["h5py"].File, "__init__", note_hdf5)
    precede(sys.modules[loaders.MODULE]._BaseDataLoaderIter, "__init__", loaders.note_creation)
    precede(sys.modules[loaders.MODULE]._BaseDataLoaderIter, "__next__", loaders.note_batch)


class Hooks:
    """Of one call. The loss is the last number on which the script has called backward()."""

    def __init__(self, on_step: Callable[[Any], Any], levels: Sequence[ScriptState], files: Files) -> None:
        self.on_step, self.pid, self.levels, self.files = on_step, os.getpid(), levels, files
        self.loss: Any = None
        self.scaled_id = 0
        self.has_stepped = False

    def enter(self) -> None:
        install()
        watch_handlers()
        current.hooks = self
        running.append(self)

    def leave(self) -> None:
        if current.hooks is self:
            current.hooks = None
        if self in running:
            running.remove(self)
        release_handlers()

    def note_backward(self, _: Any, loss: Any = None, *words: Any, **options: Any) -> None:
        if id(loss) != self.scaled_id and loss is not None and loss.numel() == 1:
            self.loss = loss.detach()
        self.scaled_id = 0

    def note_scale(self, scaled: Any, _: Any = None, outputs: Any = None, **options: Any) -> None:
        if isinstance(outputs, sys.modules["torch"].Tensor) and outputs.numel() == 1:
            self.loss, self.scaled_id = outputs.detach(), id(scaled)

    def note_file(self, event: str, source: Any, path: str) -> None:
        if event in ("os.rename", "os.link"):
            self.files.note_name(real_path(source), path)
        else:
            self.files.note(path, is_link=event == "os.symlink")
        self.note_table(path)

    def note_table(self, path: str) -> None:
        for level in self.levels:
            if level.start:
                level.tables.note(path)

    def note_save(self, _: Any, obj: Any = None, f: Any = None, *words: Any, **options: Any) -> None:
        self.files.note(real_path(getattr(f, "name", None) if hasattr(f, "write") else f), is_model=True)

    def note_serialized(self, _: Any, tensors: Any = None, filename: Any = None, *words: Any, **options: Any) -> None:
        self.files.note(real_path(filename), is_model=True)

    def read_loss(self) -> float | None:
        is_known = self.loss is not None and not self.loss.is_meta and has_values(self.loss)
        return float(self.loss.real) if is_known else None


def describe_step(optimizer: Any, loss: float | None) -> list[float]:
    """The norms of the weights and of the gradients after a step, the loss, and the learning rates.

    Clipped gradients have the same norm for every batch, so only the loss shows another batch.
    """
    weights = [each for group in optimizer.param_groups for each in group["params"] if each.grad is not None]

    def norm(tensors: list[Any]) -> float:
        norms = (each.norm() for each in map(values_of, tensors) if not each.is_meta)
        return sum(float(each) ** 2 for each in norms) ** 0.5

    rates = [float(group.get("lr") or 0) * 1e6 for group in optimizer.param_groups]
    return [norm(weights), norm([each.grad for each in weights]), loss or 0.0, *rates]
