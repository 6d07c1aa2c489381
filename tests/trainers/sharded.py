"""What the sharded trainings share: a set-up for CPUs, the faults, and a hash of each rank's weights.

The variable FAULTS lists the faults, each of which happens once:

    wait=STEP    the ranks wait before that step until the test creates the file "go-on"
    crash=STEP   rank 1 kills itself before that step
    pause=STEP   the ranks create the file "paused" before that step, and wait until Waferd stops them
    nan=STEP     the trained weights become NaN before that step
    tear=STEP    in the save of that step, rank 1 dies after rank 0 has written its files and before it opens its own
"""

import hashlib
import os
import pathlib
import signal
import sys
import time
import warnings

import torch

warnings.simplefilter("ignore", FutureWarning)

RANK = int(os.environ["RANK"])
FAULTS = dict(fault.split("=") for fault in os.environ.get("FAULTS", "").split(",") if fault)


def zero_config(stage):
    """Without a threshold of 0, ZeRO-3 would keep each parameter of a tiny model whole."""
    buckets = ("reduce_bucket_size", "allgather_bucket_size", "stage3_prefetch_bucket_size")
    options = {"stage": stage, "overlap_comm": False, "stage3_param_persistence_threshold": 0}
    return {"zero_optimization": options | dict.fromkeys(buckets, 10000), "zero_allow_untested_optimizer": True}


def skip_deepspeed_build():
    """DeepSpeed would compile an extension for shared memory. A killed build leaves a lock that blocks later runs."""
    import deepspeed.comm.torch  # noqa: F401

    sys.modules["deepspeed.comm.torch"].build_shm_op = lambda: None


def shard(parameter):
    if hasattr(parameter, "ds_tensor"):
        return parameter.ds_tensor
    return parameter.to_local() if hasattr(parameter, "to_local") else parameter


def is_due(fault, step):
    mark = pathlib.Path(f"{fault}-{RANK}.done")
    if FAULTS.get(fault) != str(step) or mark.exists():
        return False
    mark.touch()
    return True


def wait_until(condition):
    while not condition():
        time.sleep(0.05)


def tear_save(current_step):
    """Wrap torch.save for the fault `tear`."""
    save, written = torch.save, pathlib.Path("written")

    def tearing_save(state, path, **options):
        is_torn = "optim_states" in str(path) and is_due("tear", current_step())
        if is_torn and RANK == 1:
            wait_until(written.exists)
            os.kill(os.getpid(), signal.SIGKILL)
        save(state, path, **options)
        if is_torn:
            written.touch()

    torch.save = tearing_save


def before_step(step, model, is_stopped):
    if RANK == 0:
        with open("steps", "a") as steps:
            print(step, file=steps)
    if is_due("wait", step):
        wait_until(pathlib.Path("go-on").exists)
    if is_due("crash", step) and RANK == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    if is_due("pause", step):
        pathlib.Path("paused").touch()
        wait_until(is_stopped)
    if is_due("nan", step):
        for parameter in model.parameters():
            if parameter.requires_grad:
                shard(parameter).data.fill_(float("nan"))


def write_hash(model):
    digest = hashlib.sha256()
    for parameter in model.parameters():
        digest.update(shard(parameter).detach().float().numpy().tobytes())
    pathlib.Path(f"weights-{RANK}").write_text(digest.hexdigest() + "\n")
