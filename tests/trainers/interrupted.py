"""Installed as sitecustomize.py, this interrupts a trainer's saves at exact points.

Attempt 1 is killed when it opens or renames a path that contains $CRASH_AT.
Attempt 2 creates the file "paused" at $PAUSE_AT, and waits for its stop signal.
"""

import os
import signal
import sys

attempt = os.environ.get("WAFER_ATTEMPT")


def interrupt(event, arguments):
    if event not in ("open", "os.rename"):
        return
    if attempt == "1" and os.environ["CRASH_AT"] in str(arguments):
        os.kill(os.getpid(), signal.SIGKILL)
    if attempt == "2" and os.environ["PAUSE_AT"] in str(arguments):
        os.close(os.open("paused", os.O_CREAT))
        while True:
            signal.pause()


if attempt in ("1", "2"):
    sys.addaudithook(interrupt)
