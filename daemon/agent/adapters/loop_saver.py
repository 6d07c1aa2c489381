"""Writes the saves of one rank.

The training waits until every byte is in a file. A thread then *completes* the save: it syncs the files, agrees with
the other ranks, reports the save and deletes the older ones. The next save, a stop and the loop's end wait for that.
The kernel's page cache holds the bytes meanwhile. A private copy could push the job over its memory limit.
"""

from __future__ import annotations

import os
import threading
import time
from typing import Any, Callable

from . import facts
from . import loop_saves as saves
from .call import Call
from .loop_archive import Archive
from .loop_changes import Capture
from .loop_files import link
from .loop_frameworks import GUIDE
from .loop_hooks import Handler, Hooks, watch_handlers
from .loop_level import Level, explain, said, say
from .loop_ranks import Agreement
from .loop_saves import ORIGIN
from .loop_start import Path, Unsavable, list_names

SMALL_BYTES = 1 << 20  # the training waits for the completion of a smaller save, which takes milliseconds


def refuse_other_models(paths: list[Path]) -> None:
    if paths:
        raise Unsavable(f"it can save only PyTorch's models, and not {list_names(paths, 1, 3)}; {GUIDE}")


class Draft:
    """One rank's part of a save that is not complete yet."""

    def __init__(self, path: str, step: int, topic: str, depth: int, is_last: bool) -> None:
        self.path, self.step, self.topic, self.depth, self.is_last = path, step, topic, depth, is_last
        self.problem = ""  # why it has failed
        self.files: list[Any] = []  # written and still open, because NFS syncs a file when it is closed
        self.older: list[str] = []  # the saves on the disk when it began

    def attempt(self, function: Callable[..., Any], *words: Any) -> Any:
        """After a problem, a rank skips the remaining work but still takes part in each agreement."""
        try:
            return None if self.problem else function(*words)
        except Exception as error:
            self.problem = explain(error)
            if isinstance(error, OSError) and error.errno:
                self.problem = f"its files could not be written ({os.strerror(error.errno)})"
            return None


class Saver:
    """`arguments` is the digest of the script's command."""

    def __init__(self, call: Call, agreement: Agreement, directory: saves.Saves, hooks: Hooks, arguments: str) -> None:
        self.call, self.agreement, self.saves, self.files = call, agreement, directory, hooks.files
        self.hooks = hooks
        self.levels, self.rank = agreement.levels, agreement.ranks.rank
        self.identity = {"origin": ORIGIN, "arguments": arguments}
        self.kept: list[str] = []  # the last two complete saves
        self.call_lock = threading.RLock()  # the training and the completion both use `call`
        self.thread: threading.Thread | None = None
        self.is_complete = False  # whether the last save is complete
        self.completion_seconds = 0.0  # the duration of the last completion in a thread
        self.host_bytes = 0  # the size of the last save on this host

    def wait(self) -> bool:
        """Returns whether the last save is complete."""
        if self.thread:
            self.thread.join()
        return self.is_complete

    def save(self, step: int, is_exhausted: bool, fields: dict[str, Any]) -> bool:
        """Save the innermost loop, with `fields`. Returns whether all ranks have written their files."""
        self.wait()
        level, agreement = self.levels[-1], self.agreement
        is_at_end = is_exhausted or level.done == level.length
        topic = agreement.topic("exhausted-check" if is_exhausted else "check")
        draft = Draft(self.saves.path(step), step, topic, len(self.levels), is_at_end and len(self.levels) == 1)
        draft.older, self.is_complete = self.saves.find_all(), False
        size = self.write(draft, is_exhausted, is_at_end, fields)
        draft.problem = agreement.worst(agreement.topic("exhausted" if is_exhausted else "save"), draft.problem)
        is_sound = not draft.problem and self.call.check_weights(self.levels[0])
        votes = agreement.gather(f"{topic}/sound", (is_sound, size), range(agreement.ranks.count))
        if all(is_sound for is_sound, _ in votes) and any(size >= SMALL_BYTES for _, size in votes):
            facts.report("syncing")
            thread = threading.Thread(target=self.complete_in_background, args=(draft,), daemon=False)
            thread.start()
            self.thread = thread
        elif not self.complete(draft, None if is_sound else self.levels[0]):
            return False
        for at, each in enumerate(self.levels):
            each.file, each.has_inner_save = self.saves.level_file(draft.path, at), True
        return True

    # ---- while the training waits ----

    def write(self, draft: Draft, is_exhausted: bool, is_at_end: bool, fields: dict[str, Any]) -> int:
        """Returns the number of new bytes.

        A block that the host's lowest rank also has is written only by that rank.
        """
        agreement = self.agreement
        contents = draft.attempt(self.capture, is_exhausted, is_at_end, {**fields, "step": draft.step})
        archive = draft.attempt(Archive, contents)
        neighbours = agreement.neighbours()
        if len(neighbours) > 1:
            own = draft.attempt(Archive.describe_blocks, archive) or []
            theirs = agreement.from_first_neighbour(f"{draft.topic}/blocks", own)
            if self.rank != neighbours[0]:
                draft.attempt(Archive.borrow, archive, own, neighbours[0], theirs)
        size = draft.attempt(lambda: archive.size() + self.files.size()) or 0
        sizes = agreement.gather(f"{draft.topic}/size", size, neighbours)
        self.host_bytes = sum(sizes)
        if self.rank == neighbours[0] and all(sizes):  # a rank with a problem has no size
            draft.attempt(self.make_room, draft, self.host_bytes)
        draft.problem = max(agreement.gather(f"{draft.topic}/room", draft.problem, neighbours))
        draft.attempt(self.write_files, draft, archive)
        return size

    def make_room(self, draft: Draft, needed_bytes: int) -> None:
        """Raises Unsavable. If that is enough, it deletes the saves before the newest one that all ranks have.

        A save that a backup is reading stays, or a slow backup would never complete. At a stop and at the loop's end,
        the new save matters more, and gets a backup of its own.
        """
        if self.saves.has_room(needed_bytes):
            return
        has_newest = bool(self.kept) and self.kept[-1] in draft.older
        spare = set(draft.older) - {self.kept[-1], draft.path} if has_newest else set()
        if self.saves.has_room(needed_bytes, sum(map(saves.count_own_bytes, spare))):
            if any(map(facts.is_read_by_backup, spare)) and not (draft.is_last or facts.is_save_requested()):
                raise Unsavable("the disk lacks room until the backup of an older save is complete")
            self.saves.delete_whole(spare)
        if not self.saves.has_room(needed_bytes):
            raise Unsavable("the disk lacks room")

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
        contents["has_warning"] |= bool(facts.warned)
        return contents

    def report_contents(self, level: Level, found: Capture) -> None:
        if self.rank == 0 and not any(text.startswith("the loop saves") for text in said):
            say(f"the loop saves {list_names(found.saved, 1, 40)}, and the random states")
        advise, objects = level.started().advise, level.started().objects
        unsaved = [
            path for path in found.unsaved if not any(each.replays(path, objects.get(path)) for each in self.levels)
        ]
        for advice in dict.fromkeys(map(advise, unsaved)):
            names = list_names((path for path in unsaved if advise(path) == advice), most=6)
            facts.warn(f"the loop cannot save {names}; a restart has what the script made before the loop. {advice}")

    def write_files(self, draft: Draft, archive: Archive) -> None:
        """An outer loop has not changed since its own last save, so its file is linked instead of written again."""
        self.saves.begin(draft.path)
        self.files.store(draft.path)
        for at, level in enumerate(self.levels):
            path, is_outer = self.saves.level_file(draft.path, at), level is not self.levels[-1]
            if is_outer and level.done:
                link(level.file, path)
            else:
                draft.files.append(saves.create(path))
                (Archive({**level.capture_start(), **self.identity}) if is_outer else archive).write(draft.files[-1])

    # ---- the completion ----

    def complete_in_background(self, draft: Draft) -> None:
        began = time.monotonic()
        try:
            self.complete(draft, None)
        except Exception as error:  # for example, another rank has exited
            say(f"the save of step {draft.step} is incomplete, because {explain(error)}")
        finally:
            self.completion_seconds = time.monotonic() - began
            facts.report("synced")

    def complete(self, draft: Draft, diverged: Level | None) -> bool:
        """`diverged` is the loop if its weights contain NaN. The previous save stays: a backup may be reading it."""
        agreement = self.agreement
        draft.attempt(self.saves.sync, draft.path, draft.files)
        saves.discard(draft.files)
        problem = max(agreement.gather(f"{draft.topic}/synced", draft.problem, range(agreement.ranks.count)))
        with self.call_lock:
            fields: dict[str, Any] = {"levels": draft.depth, "origin": ORIGIN}
            is_saved = not problem and self.call.saved(draft.path, draft.step, diverged, True, **fields)
        is_saved = not agreement.worst(draft.topic, "" if is_saved else "no")
        if is_saved:
            self.saves.complete(draft.path)
            self.kept = [draft.path] if draft.is_last else [*self.kept[-1:], draft.path]
        self.saves.delete_whole({*draft.older, draft.path} - set(self.kept))
        if problem and not (Handler.has_run and facts.is_save_requested()):
            facts.warn(f"{'an inner' if draft.depth > 1 else 'the'} loop goes on without this save, because {problem}")
        saves.set_running(is_saved or bool(self.kept and not problem))
        self.is_complete = is_saved
        return is_saved
