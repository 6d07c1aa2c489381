"""waiting.py MODE COUNT JOB: hold COUNT connections to the controller until the file `release` exists.

watch   each watches JOB; prints how many streams began, and how many then ended
idle    each only says Hello
unread  each asks for a long list, and reads nothing

The file `holding` appears once all are open.
"""

import os
import resource
import socket
import struct
import sys
import time
from pathlib import Path


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def frame(message):
    return struct.pack("<I", len(message)) + message


def read_frame(connection):
    (length,) = struct.unpack("<I", connection.recv(4, socket.MSG_WAITALL))
    return connection.recv(length, socket.MSG_WAITALL)


def connect(request):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(os.environ["WAFER_SOCKET"])
    hello = field(1, 0x57464452) + field(2, 1) + field(3, 2) + field(4, b"test")
    connection.sendall(frame(hello) + (frame(field(1, 1) + request) if request else b""))
    read_frame(connection)
    return connection


def hears_end(connection):
    while (message := read_frame(connection)).startswith(field(1, 1) + field(2, 1)):  # `more`
        pass
    return message.startswith(field(1, 1) + field(2, 0))


def begin_stream(job):
    """A refusal follows the first view, and so comes before the reply to the next request."""
    connection = connect(field(5, field(1, field(1, job))))
    read_frame(connection)
    connection.sendall(frame(field(1, 2) + field(4, field(1, field(1, job)))))
    if read_frame(connection).startswith(field(1, 2)):
        return connection
    connection.close()
    return None


def main():
    mode, count, job = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    if mode == "watch":
        held = [each for each in (begin_stream(job) for _ in range(count)) if each]
    else:
        request = field(3, field(5, 10000)) if mode == "unread" else None
        held = [connect(request) for _ in range(count)]
    Path("holding").write_text(f"{len(held)}\n")
    while Path("holding").exists() and not Path("release").exists():  # a failed test deletes it
        time.sleep(0.05)
    if mode == "watch":
        print(len(held), sum(hears_end(each) for each in held))


main()
