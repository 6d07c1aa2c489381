"""Installed as sitecustomize.py, this kills a job's first attempt when it prints text that contains $CRASH_AT."""

import builtins
import os
import signal

plain_print = builtins.print


def crashing_print(*values, **options):
    plain_print(*values, **options)
    if os.environ["CRASH_AT"] in str(values):
        os.kill(os.getpid(), signal.SIGKILL)


if os.environ.get("WAFER_ATTEMPT") == "1":
    builtins.print = crashing_print
