"""Run a training script. In attempt 1, a rank dies halfway through a file of the second save.

Usage: killed_while_saving.py PATH_PART SCRIPT [ARGUMENT...]
"""

import os
import runpy
import signal
import sys

import torch

part = sys.argv[1]
save, rename = torch.save, os.rename


def die_in(path):
    if part in str(path):
        os.truncate(path, os.path.getsize(path) // 2)
        os.kill(os.getpid(), signal.SIGKILL)


def dying_save(state, path, *args, **kwargs):
    if part not in str(path):
        return save(state, path, *args, **kwargs)
    with open(path, "wb") as file:
        save(state, file, *args, **kwargs)
        file.flush()
        return die_in(path)


def dying_rename(source, *args, **kwargs):
    die_in(source)
    rename(source, *args, **kwargs)


if os.environ["WAFER_ATTEMPT"] == "1":
    torch.save, os.rename = dying_save, dying_rename
sys.argv = sys.argv[2:]
runpy.run_path(sys.argv[0], run_name="__main__")
