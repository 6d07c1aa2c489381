"""What a save of a loop contains, and how it is reported. save_writer.py writes it."""

from __future__ import annotations

import os
import threading
from typing import Any

from . import facts
from . import loop_saves as saves
from .call import Call
from .facts import ORIGIN
from .loop_archive import Archive
from .loop_changes import Capture
from .loop_files import link
from .loop_frameworks import GUIDE
from .loop_hooks import Handler, Hooks, watch_handlers
from .loop_level import Level, said, say
from .loop_ranks import Agreement
from .loop_start import Path, Unsavable, list_names
from .save_writer import Draft, Writer


def refuse_other_models(paths: list[Path]) -> None:
    if paths:
        raise Unsavable(f"it can save only PyTorch's models, and not {list_names(paths, 1, 3)}; {GUIDE}")


class Saver(Writer):
    """`arguments` is the digest of the script's command."""

    def __init__(self, call: Call, agreement: Agreement, directory: saves.Saves, hooks: Hooks, arguments: str) -> None:
        super().__init__(agreement, directory, hooks.files)
        self.call, self.hooks, self.levels = call, hooks, agreement.levels
        self.identity = {"origin": ORIGIN, "arguments": arguments}
        self.unsaved: set[Path] = set()  # the objects that a restart lacks, and on which the training may depend
        self.call_lock = threading.RLock()  # the training and the completion both use `call`

    def save(self, step: int, is_exhausted: bool, fields: dict[str, Any], may_buffer: bool) -> bool:
        """Save the innermost loop, with `fields`. Returns whether all ranks have written their files."""
        level, depth = self.levels[-1], len(self.levels)
        is_at_end = is_exhausted or level.done == level.length
        topic = self.agreement.topic("exhausted-check" if is_exhausted else "check")
        draft = Draft(self.saves.path(step), step, topic, is_at_end and depth == 1, {"levels": depth, "origin": ORIGIN})
        draft.may_buffer = may_buffer
        if not self.write(draft, lambda: self.capture(is_exhausted, is_at_end, {**fields, "step": step})):
            return False
        for at, each in enumerate(self.levels):
            each.file, each.has_inner_save = self.saves.level_file(draft.path, at), True
        return True

    def check_weights(self) -> bool:
        return self.call.check_weights(self.levels[0])

    def capture(self, is_exhausted: bool, is_at_end: bool, fields: dict[str, Any]) -> dict[str, Any]:
        level = self.levels[-1]
        watch_handlers()
        if any(outer.done and not os.path.exists(outer.file) for outer in self.levels[:-1]):
            raise Unsavable("the outer loop's last save has failed; saving continues after the outer iteration")
        start = level.started()
        if not self.hooks.has_stepped:
            refuse_other_models(list(start.other_models.paths))
        contents, found = level.capture(is_exhausted)
        # An object that pickle cannot read counts as unsaved, although it may be unchanged.
        lost = [path for path in found.unsaved if start.watched.get(path, 0) is not None]
        refuse_other_models(start.other_models.find_trained(lost))
        if Handler.has_run:
            raise Unsavable("the script has handled a signal, and a saved stop flag would end each restart")
        needed = [path for path in found.dropped if level.statement.is_read_later(path[-1])]
        if needed and is_at_end:
            raise Unsavable(f"the script reads {list_names(needed)} after the last item, and that cannot be saved")
        self.report_contents(level, found)
        rows = self.files.plan(self.saves.copy_prefix(), self.levels[0].places())
        contents.update(self.identity, **fields, files=rows, copies_all=self.files.copies_all)
        contents["gone"] = self.files.plan_gone()
        contents["unsaved"] = list_names(self.unsaved, most=6)
        contents["inputs"] = "" if is_at_end else list_names(filter(self.is_input, self.unsaved), most=6)
        contents["has_warning"] |= bool(facts.warned)
        return contents

    def is_input(self, path: Path) -> bool:
        """Whether a restart would read the items of this unsaved object again. A set-up may leave a spent iterator."""
        level = self.levels[-1]
        return path in level.started().positions and level.statement.reads_in_sequence(str(path[-1]))

    def report_contents(self, level: Level, found: Capture) -> None:
        if self.rank == 0 and not any(text.startswith("the loop saves") for text in said):
            say(f"the loop saves {list_names(found.saved, 1, 40)}, and the random states")
        advise, objects = level.started().advise, level.started().objects
        unsaved = [
            path for path in found.unsaved if not any(each.replays(path, objects.get(path)) for each in self.levels)
        ]
        self.unsaved.update(path for path in unsaved if not level.started().is_of_workers(path))
        for advice in dict.fromkeys(map(advise, unsaved)):
            names = list_names((path for path in unsaved if advise(path) == advice), most=6)
            facts.warn(f"the loop cannot save {names}; a restart has what the script made before the loop. {advice}")

    def write_archive(self, draft: Draft, archive: Archive) -> None:
        """An outer loop has not changed since its own last save, so its file is linked instead of written again."""
        for at, level in enumerate(self.levels):
            path, is_outer = self.saves.level_file(draft.path, at), level is not self.levels[-1]
            if is_outer and level.done:
                link(level.file, path)
            else:
                draft.files.append(saves.create(path, draft.may_buffer))
                (Archive({**level.capture_start(), **self.identity}) if is_outer else archive).write(draft.files[-1])

    def report(self, draft: Draft, is_sound: bool) -> bool:
        with self.call_lock:
            return self.call.saved(draft.path, draft.step, None if is_sound else self.levels[0], True, **draft.fields)

    def on_completion(self, draft: Draft, problem: str, is_saved: bool) -> None:
        if problem and not (Handler.has_run and facts.is_save_requested()):
            which = "an inner" if draft.fields["levels"] > 1 else "the"
            facts.warn(f"{which} loop goes on without this save, because {problem}")
        saves.set_running(is_saved or bool(self.kept and not problem))
