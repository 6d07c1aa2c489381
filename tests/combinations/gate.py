"""Makes a backup as slow as a test needs. It requires root.

`gate.py DIRECTORY` prints "closed", then "reached" once a process waits, and opens the gate when it is killed.
"""

import ctypes
import os
import select
import signal
import sys

FAN_CLOEXEC, FAN_CLASS_CONTENT, FAN_MARK_ADD = 1, 4, 1
FAN_OPEN_PERM, FAN_EVENT_ON_CHILD, AT_FDCWD = 0x10000, 0x8000000, -100


class Gate:
    """Until the gate is opened, every process that opens a file in the directory waits."""

    def __init__(self, directory):
        libc, mask = ctypes.CDLL(None, use_errno=True), ctypes.c_uint64(FAN_OPEN_PERM | FAN_EVENT_ON_CHILD)
        self.fd = libc.fanotify_init(FAN_CLOEXEC | FAN_CLASS_CONTENT, os.O_RDONLY)
        if self.fd < 0 or libc.fanotify_mark(self.fd, FAN_MARK_ADD, mask, AT_FDCWD, os.fsencode(directory)) < 0:
            raise OSError(ctypes.get_errno(), f"fanotify cannot watch {directory}")

    def is_reached(self, timeout_s=0):
        return bool(select.select([self.fd], [], [], timeout_s)[0])

    def open(self):
        os.close(self.fd)


if __name__ == "__main__":
    gate = Gate(sys.argv[1])
    print("closed", flush=True)
    gate.is_reached(None)
    print("reached", flush=True)
    signal.pause()
