"""delay.py MILLISECONDS COMMAND...: delays the command's input and output, without limiting their rate."""

import fcntl
import os
import queue
import subprocess
import sys
import threading
import time
from contextlib import suppress

BLOCK_BYTES = 1 << 20


def receive(source, blocks, delay_s):
    room = memoryview(bytearray(BLOCK_BYTES))
    while length := os.readv(source, [room]):
        blocks.put((time.monotonic() + delay_s, bytes(room[:length])))
    blocks.put(None)


def forward(source, target, delay_s):
    blocks = queue.SimpleQueue()
    for pipe in source, target:
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, BLOCK_BYTES)
    threading.Thread(target=receive, args=(source, blocks, delay_s), daemon=True).start()
    with suppress(BrokenPipeError):
        for due, block in iter(blocks.get, None):
            if (early_s := due - time.monotonic()) > 0:
                time.sleep(early_s)
            os.write(target, block)  # a blocking pipe takes all of it
    os.close(target)


def main():
    delay_s = float(sys.argv[1]) / 1000
    theirs, ours = os.pipe()
    child = subprocess.Popen(sys.argv[2:], stdin=theirs, stdout=subprocess.PIPE)
    os.close(theirs)
    threading.Thread(target=forward, args=(0, ours, delay_s), daemon=True).start()
    forward(child.stdout.fileno(), 1, delay_s)


if __name__ == "__main__":
    main()
