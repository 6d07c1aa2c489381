"""ScriptState: what a script changes while it trains, in its objects and in its files.

A loop's Level is one, and the private saves of a trainer have one. loop_changes.py says what a save contains.
"""

from __future__ import annotations

import contextlib
import inspect
import os
import sys
from typing import Any, Callable

from . import facts
from . import loop_changes as changes
from .loop_files import Files, Places, find_lost, temporary_places
from .loop_filled import Filled
from .loop_handles import Handles
from .loop_kinds import Kinds
from .loop_start import Start, Unsavable
from .loop_tables import Tables, find_emptied
from .loop_tensors import get_random_states, has_values, set_random_states


def find_roots(frames: dict[str, Any], kinds: Kinds) -> dict[str, Any]:
    """The frames of functions among `frames`, the first one's globals, and the project's modules."""
    roots = {name: frame for name, frame in frames.items() if frame.f_code.co_flags & inspect.CO_OPTIMIZED}
    if frames:
        roots["global"] = next(iter(frames.values())).f_globals
    for name in sorted(filter(kinds.is_own, list(sys.modules))):
        if sys.modules[name] is not None and name != "__mp_main__":  # a second name of __main__
            roots[f"module:{name}"] = object.__getattribute__(sys.modules[name], "__dict__")
    return roots


class ScriptState:
    def __init__(self) -> None:
        self.start: Start | None = None
        self.handles: Handles | None = None
        self.problem = ""  # why it has no Start

    def watch(self, files: Files, make_start: Callable[[], Start]) -> None:
        self.tables = Tables(files)
        self.filled = Filled(self.tables)
        self.start = make_start()

    def started(self) -> Start:
        if not self.start:
            raise Unsavable(self.problem)
        return self.start

    def release(self) -> None:
        """Call this before the first step. Afterwards, the Start's objects may be read only within held()."""
        self.handles = Handles(self.start) if self.start else None

    def held(self) -> Any:
        return self.handles.held() if self.handles else contextlib.nullcontext()

    def places(self) -> Places:
        settings = self.started().settings.items()
        texts = {path: os.fspath(x) for path, x in settings if isinstance(x, (str, os.PathLike))}
        own = {"directory": os.getcwd(), "output": facts.OUTPUT_ROOT, "checkpoints": facts.CHECKPOINT_ROOT}
        return {
            **{path: text for path, text in texts.items() if text and "\0" not in text},
            **temporary_places(),
            **own,
        }

    def capture_state(self, is_temporary: Callable[[str], bool]) -> tuple[dict[str, Any], changes.Capture]:
        """Raises Unsavable. `is_temporary` is as in loop_changes.capture()."""
        with self.held():
            found = changes.capture(self.started(), is_temporary)
        for writer in self.started().writers:
            writer.flush()
        places, variables = self.places(), self.started().paths
        filled = self.filled.capture(places, variables)
        tables = self.tables.capture(places, variables, filled)
        contents = {"changes": found.changes, "random": get_random_states(), "tables": tables}
        return {**contents, "filled": list(filled.values())}, found

    def find_emptied(self, save: dict[str, Any]) -> list[str]:
        """The files that this set-up has emptied, and that the save cannot restore."""
        places = self.places()
        return find_emptied(save.get("tables", []), places) + self.filled.find_reset(save.get("filled", []), places)

    def find_lost(self, files: list[Any], tables: list[Any]) -> list[str]:
        """One path of each series of a save's files that is gone and has no backup. A lone report does not count."""
        places, copied = self.places(), {name for name, _, data in tables if data is not None}
        rows = [row for row in files if row[0] not in copied]
        lost = find_lost(rows, places)
        deleted = [path for path in lost if facts.is_within(path, facts.OUTPUT_ROOT)]
        for directory in sorted(set(map(os.path.dirname, deleted))):
            facts.restore_deleted(directory)
        lost = find_lost(rows, places) if deleted else lost
        return [path for path, is_lone_report in lost.items() if not is_lone_report]

    def apply(self, save: dict[str, Any], ready: changes.Plan) -> list[str]:
        """Returns the tables that stay without their saved rows."""
        changes.apply(self.started(), ready)
        set_random_states(save["random"])
        self.filled.restore(save.get("filled", []), self.places())
        return self.tables.restore(save.get("tables", []), self.places())

    # A Call checks these for NaN.

    def named_parameters(self) -> list[tuple[str, Any]]:
        """The training may have added parameters to its modules."""
        start, is_parameter = self.start, lambda x: isinstance(x, sys.modules["torch"].nn.Parameter)
        with self.held():
            old = [start.objects[path] for path in start.memories] if start else []
            modules = [start.objects[path] for path in start.modules] if start else []
        new = [each for module in modules for each in vars(module).get("_parameters", {}).values()]
        found = [each for each in old if each.is_leaf and each.requires_grad] + list(filter(is_parameter, new))
        return list({str(id(each)): each for each in found if has_values(each) and not each.is_sparse}.items())

    def parameters(self) -> list[Any]:
        return [each for _, each in self.named_parameters()]
