"""Writes the saves of one rank, for a loop and for the private saves of a trainer.

The training waits until a save has been copied. A thread then *completes* the save: it writes the buffer of
save_buffer.py, syncs the files, agrees with the other ranks, reports the save and deletes the older ones.
The next save, a stop and the call's end wait for that. A small save is completed at once, which takes milliseconds.
"""

from __future__ import annotations

import abc
import contextlib
import gc
import os
import threading
import time
from typing import Any, Callable, Iterator

from . import facts
from . import loop_saves as saves
from .loop_archive import Archive
from .loop_files import Files
from .loop_level import explain, say
from .loop_ranks import Agreement
from .loop_start import Unsavable
from .save_buffer import SMALL_BYTES, Reclaimed, StagedFile

RECLAIMED = "Linux has reclaimed its buffer"


@contextlib.contextmanager
def without_garbage_collection() -> Iterator[None]:
    """The temporary objects of a save would start a full collection, which may take longer than the save."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


class Draft:
    """One rank's part of a save that is not complete yet. The call's record keeps `fields`."""

    def __init__(self, path: str, step: int, topic: str, is_last: bool, fields: dict[str, Any]) -> None:
        self.path, self.step, self.topic, self.is_last, self.fields = path, step, topic, is_last, fields
        self.problem = ""  # why it has failed
        self.may_buffer = False  # only a save that can be repeated soon
        self.files: list[StagedFile] = []  # written and still open, because NFS syncs a file when it is closed
        self.older: list[str] = []  # the saves on the disk when it began

    def attempt(self, function: Callable[..., Any], *words: Any) -> Any:
        """After a problem, a rank skips the remaining work but still takes part in each agreement."""
        try:
            return None if self.problem else function(*words)
        except Reclaimed:
            self.problem = RECLAIMED
        except Exception as error:
            self.problem = explain(error)
            if isinstance(error, OSError) and error.errno:
                self.problem = f"its files could not be written ({os.strerror(error.errno)})"
        return None


class Writer(abc.ABC):
    def __init__(self, agreement: Agreement, directory: saves.Saves, files: Files) -> None:
        self.agreement, self.saves, self.files, self.rank = agreement, directory, files, agreement.ranks.rank
        self.kept: list[str] = []  # the last two complete saves
        self.thread: threading.Thread | None = None
        self.is_complete = False  # whether the last save is complete
        self.is_reclaimed = False  # a rank has lost the buffer of the last save, so the next one is due
        self.completion_seconds = 0.0  # the duration of the last completion in a thread
        self.host_bytes = 0  # the size of the last save on this host

    @abc.abstractmethod
    def check_weights(self) -> bool:
        """Whether this rank's weights are free of NaN."""

    @abc.abstractmethod
    def write_archive(self, draft: Draft, archive: Archive) -> None:
        """Add each file from loop_saves.create() to draft.files."""

    @abc.abstractmethod
    def report(self, draft: Draft, is_sound: bool) -> bool:
        """All ranks have synced their files. Returns whether the save is a resume point, as far as this rank knows."""

    @abc.abstractmethod
    def on_completion(self, draft: Draft, problem: str, is_saved: bool) -> None:
        """`problem` is that of any rank."""

    def wait(self) -> bool:
        """Returns whether the last save is complete."""
        if self.thread:
            self.thread.join()
        return self.is_complete

    def is_busy(self) -> bool:
        return bool(self.thread and self.thread.is_alive())

    # ---- while the training waits ----

    @without_garbage_collection()
    def write(self, draft: Draft, capture: Callable[[], dict[str, Any]]) -> bool:
        """All ranks must call this. Returns whether all of them have written their files."""
        self.wait()
        agreement = self.agreement
        draft.older, self.is_complete, self.is_reclaimed = self.saves.find_all(), False, False
        size = self.write_contents(draft, capture)
        draft.problem = agreement.worst(f"{draft.topic}/written", draft.problem)
        is_sound = not draft.problem and self.check_weights()
        votes = agreement.gather(f"{draft.topic}/sound", (is_sound, size), range(agreement.ranks.count))
        if not (all(is_sound for is_sound, _ in votes) and any(size >= SMALL_BYTES for _, size in votes)):
            return self.complete(draft, is_sound)
        facts.report("syncing")
        thread = threading.Thread(target=self.complete_in_background, args=(draft,), daemon=False)
        thread.start()
        self.thread = thread
        return True

    def write_contents(self, draft: Draft, capture: Callable[[], dict[str, Any]]) -> int:
        """Returns the number of new bytes.

        A block that the host's lowest rank also has is written only by that rank.
        """
        agreement = self.agreement
        archive = draft.attempt(Archive, draft.attempt(capture))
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
        draft.attempt(self.saves.begin, draft.path)
        draft.attempt(self.files.store, draft.path)
        draft.attempt(self.write_archive, draft, archive)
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

    # ---- the completion ----

    def complete_in_background(self, draft: Draft) -> None:
        began = time.monotonic()
        try:
            self.complete(draft, True)
        except Exception as error:  # for example, another rank has exited
            say(f"the save of step {draft.step} is incomplete, because {explain(error)}")
        finally:
            self.completion_seconds = time.monotonic() - began
            facts.report("synced")

    def complete(self, draft: Draft, is_sound: bool) -> bool:
        """The previous save stays, and so does one that a backup is reading."""
        agreement = self.agreement
        draft.attempt(self.saves.sync, draft.path, draft.files)
        saves.discard(draft.files)
        problem = max(agreement.gather(f"{draft.topic}/synced", draft.problem, range(agreement.ranks.count)))
        is_saved = not agreement.worst(draft.topic, "" if not problem and self.report(draft, is_sound) else "no")
        if is_saved:
            self.saves.complete(draft.path)
            self.kept = [draft.path] if draft.is_last else [*self.kept[-1:], draft.path]
        is_hurried = draft.is_last or facts.is_save_requested()
        spare = {each for each in draft.older if is_hurried or not facts.is_read_by_backup(each)}
        self.saves.delete_whole({*spare, draft.path} - set(self.kept))
        self.is_reclaimed = problem == RECLAIMED
        if self.is_reclaimed:
            say(f"the save of step {draft.step} is lost, because {problem}; the next one follows at once")
        self.on_completion(draft, "" if self.is_reclaimed else problem, is_saved)
        self.is_complete = is_saved
        return is_saved
