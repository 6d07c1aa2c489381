#!/usr/bin/env python3
"""without_syscall.py CALLS COMMAND...: run COMMAND as on a kernel that lacks these system calls.

CALLS is a number, or one of these systems:
    rhel8      the calls that the kernel headers of RHEL 8.9 (4.18.0-513) do not define
    no-mounts  mount() is denied, as Ubuntu 24.04's AppArmor denies it in a new user namespace
"""

import ctypes
import errno
import os
import platform
import struct
import sys

PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, FAIL = 0x7FFF0000, 0x50000
SYSTEMS = {  # from 424 on, all architectures have the same numbers
    "rhel8": (errno.ENOSYS, [434, 435, 438, *range(440, 512)]),
    "no-mounts": (errno.EACCES, [165 if platform.machine() == "x86_64" else 40]),
}

error, numbers = SYSTEMS.get(sys.argv[1]) or (errno.ENOSYS, [int(sys.argv[1])])
steps = [(LOAD, 0, 0, 0)]
for number in numbers:
    steps += [(JUMP_IF_EQUAL, 0, 1, number), (RETURN, 0, 0, FAIL | error)]
steps.append((RETURN, 0, 0, ALLOW))
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
program = struct.pack("HP", len(steps), ctypes.addressof(code))
libc = ctypes.CDLL(None)
if libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or libc.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program, 0, 0):
    sys.exit("cannot install the filter")
os.execvp(sys.argv[2], sys.argv[2:])
