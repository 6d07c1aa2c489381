"""Holds the bytes of a save in memory until a thread writes them, so that the training waits for only one copy.

Unless memory is plentiful, the buffer is *offered* to the kernel (MADV_FREE), even before it is written. The kernel
reclaims it before it kills a process, so the buffer cannot push a job over its memory limit. An unwritten save is then
lost, and this process uses no buffer again. The bytes without room in the buffer go to the file at once.
"""

from __future__ import annotations

import _thread
import contextlib
import ctypes
import errno
import fcntl
import math
import mmap
import os
import time
import weakref
from typing import Any, Iterator

from .memory_limits import find_spare_bytes

SMALL_BYTES = 1 << 20  # a smaller file needs no buffer
PART_BYTES = 8 << 20
BATCH_PARTS = 32
HUGE_PAGE_BYTES = 2 << 20
PLENTY_BYTES, PLENTY_FILES = 4 << 30, 4  # memory is plentiful if more than both is spare
GROWTH_BYTES_PER_SECOND = 16 << 30  # more than a script can take
MADV_FREE, MADV_HUGEPAGE, MADV_WIPEONFORK = 8, 14, 18  # not every build of Python has these names
MARKS = b"\1" * (PART_BYTES // mmap.PAGESIZE)


class Reclaimed(OSError):
    """The save is lost. The next one uses no buffer, so the caller should repeat it soon."""


class Part:
    """A piece of the buffer. The kernel may reclaim each page of an offered part until that page is written again.

    A reclaimed page reads as zeros, so the first byte of each offered page is a mark.
    Only a *sealed* part may be offered. No thread uses such a part.
    """

    def __init__(self) -> None:
        self.map = mmap.mmap(-1, PART_BYTES + HUGE_PAGE_BYTES, mmap.MAP_PRIVATE)
        self.map.madvise(MADV_FREE)  # this fails if the kernel cannot reclaim it, as after mlockall()
        self.map.madvise(MADV_WIPEONFORK)  # a loader's worker would keep a copy of each page
        with contextlib.suppress(OSError):
            self.map.madvise(MADV_HUGEPAGE)
        self.first = -ctypes.addressof(ctypes.c_char.from_buffer(self.map)) % HUGE_PAGE_BYTES
        self.bytes = memoryview(self.map)[self.first : self.first + PART_BYTES]
        self.is_sealed = False
        self.hidden = b""  # the bytes that the marks have replaced, while it is offered
        self.lock = _thread.allocate_lock()  # for both
        self.map[self.of_each_page(0)] = MARKS  # allocates the pages

    def of_each_page(self, offset: int) -> slice:
        return slice(self.first + offset, self.first + PART_BYTES, mmap.PAGESIZE)

    def seal(self) -> None:
        self.is_sealed = True
        if not buffer.is_watched():
            self.offer()

    def offer(self) -> None:
        with self.lock:
            if self.is_sealed and not self.hidden:
                self.hidden, self.map[self.of_each_page(0)] = self.map[self.of_each_page(0)], MARKS
                self.map.madvise(MADV_FREE)

    def reuse(self) -> bool:
        """Returns whether that needs no new memory. It reads only a few marks."""
        with self.lock:
            if self.hidden and not all(self.bytes[:: HUGE_PAGE_BYTES // 8]):
                return False
            self.is_sealed, self.hidden = False, b""
        return True

    def unseal(self) -> bool:
        """Returns whether the part is intact. The marks are read after a write has secured each page."""
        with self.lock:
            hidden, self.hidden, self.is_sealed = self.hidden, b"", False
        if not hidden:
            return True
        self.map[self.of_each_page(1)] = self.map[self.of_each_page(1)]
        is_intact = self.map[self.of_each_page(0)] == MARKS
        self.map[self.of_each_page(0)] = hidden
        return is_intact


class Buffer:
    """The parts of this process. A later save reuses them, because the first use of a page costs another copy."""

    def __init__(self) -> None:
        self.parts: weakref.WeakValueDictionary[int, Part] = weakref.WeakValueDictionary()
        self.idle: list[Part] = []  # sealed
        self.has_lost_save = False
        self.most_parts, self.growth_seconds = 0, 0.0
        self.watcher_pid = 0  # a forked child has no watcher
        self.plenty_bytes = math.inf  # the watcher offers the buffer if less is spare

    def is_watched(self) -> bool:
        return self.watcher_pid == os.getpid()

    def prepare(self, file_bytes: int) -> None:
        """Plentiful memory is not offered, because some hosts reclaim all that they can every few seconds.

        The watcher is unknown to the module threading, so a script that joins all threads does not wait for it.
        """
        self.plenty_bytes = max(PLENTY_BYTES, PLENTY_FILES * file_bytes)
        if not (self.is_watched() or self.has_lost_save) and find_spare_bytes() >= self.plenty_bytes:
            self.watcher_pid = os.getpid()
            try:
                _thread.start_new_thread(self.watch, ())
            except RuntimeError:  # the job has a limit on its threads
                self.watcher_pid = 0

    def watch(self) -> None:
        try:
            while (spare_bytes := find_spare_bytes()) >= self.plenty_bytes:
                time.sleep(min(spare_bytes / GROWTH_BYTES_PER_SECOND, 1))
        finally:
            self.watcher_pid = 0
            for part in filter(None, (each() for each in self.parts.valuerefs())):
                part.offer()

    def clock(self) -> float:
        """Times a pause for the schedule. It stands still while the buffer grows, because later saves do not wait."""
        return time.monotonic() - self.growth_seconds

    def take(self, file_bytes: int) -> Part | None:
        """The buffer grows only while twice the file's size stays spare. The ranks of a host thus share the memory.

        With less, the page cache of the write would displace the buffer.
        """
        with contextlib.suppress(IndexError):
            while not self.has_lost_save:
                part = self.idle.pop()
                if part.reuse():
                    return part
        began = time.monotonic()
        if self.has_lost_save or find_spare_bytes() < 2 * max(file_bytes, PART_BYTES):
            return None
        try:
            part = Part()
        except OSError:
            return None
        self.parts[id(part)] = part
        if len(self.parts) > self.most_parts:
            self.most_parts, self.growth_seconds = len(self.parts), self.growth_seconds + time.monotonic() - began
        return part

    def release(self) -> None:
        """Call it after a training's last save. An idle part counts in the process's resident size."""
        self.idle.clear()
        self.plenty_bytes = math.inf


buffer = Buffer()


class StagedFile:
    """A new file. The training calls expect(), write() and flush(). Any thread then calls drain() and close()."""

    def __init__(self, name: str, may_buffer: bool = True) -> None:
        self.name, self.file, self.may_buffer = name, open(name, "wb"), may_buffer
        self.size = self.expected_size = 0
        self.sealed: list[tuple[Part, int, int]] = []  # each with its offset in the file, and its size
        self.part: Part | None = None  # is being filled
        self.part_size = 0

    def expect(self, size: int) -> None:
        """The approximate size of the whole file."""
        self.expected_size, self.may_buffer = size, self.may_buffer and size >= SMALL_BYTES
        if self.may_buffer:
            buffer.prepare(size)

    def reserve(self, size: int) -> Iterator[memoryview]:
        """Memory for the next `size` bytes, which the caller fills piece by piece. write() takes any that remain."""
        while size and (self.part or self.begin_part()):
            assert self.part
            count = min(size, PART_BYTES - self.part_size)
            yield self.part.bytes[self.part_size : self.part_size + count]
            size, self.part_size, self.size = size - count, self.part_size + count, self.size + count
            if self.part_size == PART_BYTES:
                self.end_part()

    def write(self, data: Any) -> None:
        rest = memoryview(data).cast("B")
        for piece in self.reserve(len(rest)):
            piece[:], rest = rest[: len(piece)], rest[len(piece) :]
        self.size += self.file.write(rest)

    def begin_part(self) -> bool:
        if self.may_buffer:
            self.part, self.part_size = buffer.take(self.expected_size), 0
            self.may_buffer = self.part is not None
        return self.part is not None

    def end_part(self) -> None:
        if self.part:
            self.part.seal()
            self.sealed.append((self.part, self.size - self.part_size, self.part_size))
            self.part = None
            self.file.seek(self.size)

    def flush(self) -> None:
        self.end_part()
        self.file.flush()

    def write_parts(self, pieces: list[memoryview], offset: int) -> None:
        """A copy to the page cache would take CPU time from the training, so whole pages go straight to the disk."""
        flags, done = fcntl.fcntl(self.file, fcntl.F_GETFL), 0
        try:
            fcntl.fcntl(self.file, fcntl.F_SETFL, flags | os.O_DIRECT)
            pages = [each[: len(each) - len(each) % mmap.PAGESIZE] for each in pieces]
            done = os.pwritev(self.file.fileno(), pages, offset)
        except OSError as error:
            if error.errno != errno.EINVAL:  # the file system has no direct writes
                raise
        finally:
            fcntl.fcntl(self.file, fcntl.F_SETFL, flags)
        self.file.seek(offset + done)
        for piece in pieces:
            self.file.write(piece[done:])
            done = max(done - len(piece), 0)
        self.file.flush()

    def drain(self) -> None:
        """Write the buffered bytes, and sync the file. Raises OSError, which may be Reclaimed.

        Each system call makes the training wait for the GIL, so plentiful memory is written in large batches.
        """
        self.flush()
        rest = self.sealed
        while rest:
            count = BATCH_PARTS if buffer.is_watched() else 1
            batch, rest = rest[:count], rest[count:]
            try:
                if not all([part.unseal() for part, _, _ in batch]):
                    buffer.has_lost_save = True
                    raise Reclaimed(errno.ENOMEM, os.strerror(errno.ENOMEM))
                self.write_parts([part.bytes[:size] for part, _, size in batch], batch[0][1])
            finally:
                for part, _, _ in batch:
                    part.seal()
        os.fsync(self.file.fileno())

    def close(self) -> None:
        buffer.idle += [part for part, _, _ in self.sealed]
        self.sealed, self.part = [], None
        if buffer.has_lost_save:
            buffer.release()
        self.file.close()
