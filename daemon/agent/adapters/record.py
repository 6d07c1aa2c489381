"""Reads and writes the kept facts. A process reads each line once, however many calls it makes."""

from __future__ import annotations

import _thread
import contextlib
import os

from . import facts
from .history import History

TYPE_CHECKING = False  # every process of a restarted job loads this file
if TYPE_CHECKING:
    from typing import Any, Iterator

# A summary follows after this many bytes, so that the 256 KiB of a record always contain a whole one.
SUMMARY_INTERVAL_BYTES = 48 * 1024
SUMMARY_LINE, SUMMARY_END = b'{"fact": "summary"', b'{"fact": "summarized"'


class Record:
    """The history of the earlier attempts, and of this one up to the last update()."""

    by_thread: dict[int, Record] = {}  # a script may train in several threads

    def __init__(self, framework: str) -> None:
        self.history = History(framework)
        self.offsets = {"record": 0, "facts": 0}
        self.unsummarized_bytes = 0
        for line in self.read("record"):
            self.history.apply_line(line)

    @classmethod
    def get(cls, framework: str) -> Record:
        """This thread's record, up to date."""
        thread = _thread.get_ident()
        if thread not in cls.by_thread:
            cls.by_thread[thread] = Record(framework)
        cls.by_thread[thread].update()
        return cls.by_thread[thread]

    def read(self, name: str) -> Iterator[bytes]:
        """The kept facts that the file has gained."""
        with contextlib.suppress(FileNotFoundError), open(os.path.join(facts.HOME, name), "rb") as file:
            file.seek(self.offsets[name])
            for line in file:
                if not line.endswith(b"\n"):  # another process is still writing it
                    return
                self.offsets[name] += len(line)
                if b'"keep"' in line:
                    self.unsummarized_bytes = 0 if line.startswith(SUMMARY_END) else self.unsummarized_bytes + len(line)
                    yield line

    def update(self) -> list[bytes]:
        """Apply the attempt's new facts, and return them. Its summaries only repeat earlier facts."""
        lines = [line for line in self.read("facts") if not line.startswith(SUMMARY_LINE)]
        for line in lines:
            self.history.apply_line(line)
        return lines

    def keep(self, fact: str, **fields: Any) -> None:
        line = facts.encode({"fact": fact, "keep": True, **fields})
        facts.append(line)
        if line not in self.update():  # the disk is full
            self.history.apply_line(line)
        if self.unsummarized_bytes > SUMMARY_INTERVAL_BYTES:
            for each in self.history.summarize():
                facts.report(**each, keep=True)
            self.unsummarized_bytes = 0
