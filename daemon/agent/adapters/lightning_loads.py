"""What Lightning's load of a checkpoint has changed in the script's objects.

A private save has the changes since the start of the training, and its restart loads no checkpoint. The changes of a
load are therefore undone while that start is noted, so that they count as changes of the training.
"""

from __future__ import annotations

import contextlib
from typing import Any, Iterator

from .loop_changes import DELETE, FILL, REPLACE, SET, Edit, apply_edit, find_edits, has_changed
from .loop_start import ELEMENTS, Contents, Start, read


def edit_towards(edit: Edit, contents: Contents) -> Edit:
    """The edit of the same place that gives it its value in `contents`."""
    if edit.aspect == ELEMENTS:
        return edit._replace(value=contents.values)
    fields = dict(zip(*contents))
    return edit._replace(action=SET if edit.key in fields else DELETE, value=fields.get(edit.key))


class Load:
    """Create it right after the load. `start` is from right before it."""

    def __init__(self, start: Start) -> None:
        edits = find_edits(start)
        self.undoings = [
            (start.objects[edit.path], edit_towards(edit, start.contents[edit.path, edit.aspect]))
            for edit in edits
            if edit.action in (SET, DELETE, REPLACE)
        ]
        filled = [edit.path for edit in edits if edit.action == FILL]
        filled += [path for path in start.memories if has_changed(start, path)]
        self.filled: list[Any] = [start.objects[path] for path in filled]  # tensors and arrays
        self.has_foreign_changes = any(
            old is not None and start.watch(start.objects[path]) != old for path, old in start.watched.items()
        )

    @contextlib.contextmanager
    def undone(self) -> Iterator[None]:
        redoings = [(x, edit_towards(edit, read(x, edit.aspect))) for x, edit in self.undoings]
        try:
            for x, edit in self.undoings:
                apply_edit(x, edit)
            yield
        finally:
            for x, edit in redoings:
                apply_edit(x, edit)

    def mark_filled(self, start: Start) -> None:
        """`start` is that of the training."""
        start.saved.update(start.paths[id(each)] for each in self.filled if id(each) in start.paths)
