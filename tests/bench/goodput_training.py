"""goodput_training.py ROW WAY MIBxTENSORS: the training of goodput.sh, which describes the method."""

import ctypes
import math
import os
import shutil
import signal
import statistics
import sys
import tempfile
import threading
import time
import types
import warnings

import torch

ROW, WAY, STATE = sys.argv[1:4]
MIB, TENSORS = map(int, STATE.split("x"))
ATTEMPT = int(os.environ.get("WAFER_ATTEMPT", 1))
STEP_SECONDS, TRAINING_SECONDS = 0.02, 300
SAVES, QUIET_STEPS = 4, 25  # in the row `pause`
BACKUP_STEPS = MIB // 2  # ten seconds for each GiB
MOST_STEPS = 100_000

# No adapter saves an attribute of this module.
sys.bench = types.SimpleNamespace(began=math.inf, saves=0, quiet_steps=0, is_busy=False, gradients=[])


def launch_kernels():
    end, scratch = time.thread_time() + STEP_SECONDS, torch.zeros(1)
    while time.thread_time() < end:
        scratch.add_(1)


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        count = TENSORS // 4  # AdamW has two moments and a step for each weight
        self.layers = torch.nn.Sequential(*(torch.nn.Linear((MIB << 18) // 3 // count, 1, False) for _ in range(count)))

    def forward(self, x):
        launch_kernels()
        return {"loss": torch.ones((), requires_grad=True) * 2}


class Optimizer(torch.optim.AdamW):
    """Only its first step updates every element. On a CPU, the noise of such steps would hide a pause."""

    def step(self, closure=None):
        loss, weights = closure() if closure else None, self.param_groups[0]["params"]
        sys.bench.gradients = sys.bench.gradients or [torch.rand_like(each) for each in weights]
        for weight, gradient in zip(weights, sys.bench.gradients):
            weight.grad = gradient
            weight.data[0, 0] += 1
        if not self.state:
            super().step()
            report(0, False)  # the timing begins again
            launch_kernels()
        return loss


def report(step, is_busy):
    print(f"attempt {ATTEMPT} step {step} at {time.monotonic():.6f} busy {is_busy:d}", flush=True)


def has_writer():
    return any(not each.daemon for each in threading.enumerate()[1:])


def begin_step(step, is_busy):
    """Returns whether this step is the last."""
    report(step, is_busy)
    bench = sys.bench
    bench.began, bench.saves = min(bench.began, time.monotonic()), bench.saves + (is_busy and not bench.is_busy)
    bench.is_busy, bench.quiet_steps = is_busy, 0 if is_busy else bench.quiet_steps + 1
    if ROW == "disturbed" and ATTEMPT == 1 and bench.saves == 3:
        os.kill(os.getpid(), signal.SIGKILL)
    schedule = sys.modules.get("waferd_adapters.loop_schedule")
    if schedule and ROW != "training" and ATTEMPT == 1:
        schedule.PAUSES_PER_INTERVAL, schedule.HOST_BYTES_PER_SECOND = 0, math.inf
        schedule.DEFAULT_SECONDS = 0.25 if is_save_due() else 9999
    if ROW == "pause" and bench.quiet_steps > 2 * BACKUP_STEPS + 500:
        sys.exit("the adapter makes no save")
    if ROW == "pause":
        return bench.saves == SAVES and not is_busy
    return ROW == "training" and time.monotonic() > bench.began + TRAINING_SECONDS


def is_save_due():
    awaits_backup = sys.bench.saves == 1 and "WAFER_JOB_ID" in os.environ
    return sys.bench.saves < SAVES and sys.bench.quiet_steps >= (BACKUP_STEPS if awaits_backup else QUIET_STEPS)


def train_with_transformers(model, optimizer):
    import transformers

    class Callback(transformers.TrainerCallback):
        def on_step_begin(self, args, state, control, **_):
            control.should_training_stop = begin_step(state.global_step, has_writer())

    options = {"save_strategy": "no", "max_grad_norm": 0, "use_cpu": True, "report_to": [], "disable_tqdm": True}
    args = transformers.TrainingArguments("out", per_device_train_batch_size=1, max_steps=MOST_STEPS, **options)
    data = torch.utils.data.StackDataset(x=torch.ones(MOST_STEPS))
    transformers.Trainer(model, args, train_dataset=data, callbacks=[Callback()], optimizers=(optimizer, None)).train()


def train_with_lightning(model, optimizer):
    import pytorch_lightning as lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = model

        def training_step(self, batch):
            self.trainer.should_stop = begin_step(self.global_step, has_writer())
            return self.model(batch)["loss"]

        def configure_optimizers(self):
            return optimizer

    options = {"enable_checkpointing": False, "enable_progress_bar": False, "logger": False, "accelerator": "cpu"}
    trainer = lightning.Trainer(default_root_dir="out", max_epochs=1, **options)
    trainer.fit(Module(), torch.utils.data.DataLoader(torch.ones(MOST_STEPS)))


def train_step(model, optimizer):
    optimizer.zero_grad()
    model(None)["loss"].backward()
    optimizer.step()


class Steps:
    """An end without `break`, so that the loop makes its last save."""

    def __iter__(self):
        for step in range(MOST_STEPS):
            yield step
            if sys.bench.is_last:
                return


def train_with_pytorch(model, optimizer):
    import waferd

    sys.bench.is_last = False
    for step in waferd.resumable(Steps()):
        sys.bench.is_last = begin_step(step, has_writer())
        train_step(model, optimizer)
        if sys.bench.is_last and ROW == "pause":
            break


def prepare_memory():
    """A write uses the page cache and a copy uses anonymous memory, and using one kind does not prepare the other."""
    shutil.rmtree("peer", ignore_errors=True), os.mkdir("peer"), os.sync()
    with tempfile.TemporaryFile(dir="peer") as file:
        file.writelines([bytes(1 << 20)] * MIB)
        torch.ones(MIB << 20, dtype=torch.uint8)


def train_with_peer(model, optimizer):
    from torch.distributed import checkpoint
    from torch.distributed.checkpoint import staging, state_dict_saver

    options, future = {}, None
    if WAY == "tuned_async_save":
        torch.distributed.init_process_group("gloo", store=torch.distributed.HashStore(), rank=0, world_size=1)
        options["async_checkpointer_type"] = state_dict_saver.AsyncCheckpointerType.PROCESS
        options["async_stager"] = staging.DefaultStager(staging.StagingOptions(False, True, False, False))
    has_saved = False
    for step in range(MOST_STEPS):
        is_due = is_save_due() and not has_saved
        if is_due:
            prepare_memory()
        if begin_step(step, has_saved or bool(future and not future.done())):
            break
        train_step(model, optimizer)
        has_saved = is_due
        if is_due:
            future and future.result()  # raises the last save's error
            state = {"model": model.state_dict(), "optimizer": optimizer.state_dict()}
            if WAY == "torch_save":
                torch.save(state, "peer/save.pt")
            else:
                future = checkpoint.async_save(state, checkpoint_id="peer", **options)
    shutil.rmtree("peer")


def time_copy():
    source, target, times = torch.ones(MIB << 18), torch.ones(MIB << 18), []
    for _ in range(5):
        began = time.monotonic()
        ctypes.memmove(target.data_ptr(), source.data_ptr(), MIB << 20)
        times.append(time.monotonic() - began)
    return statistics.median(times)


def main():
    warnings.simplefilter("ignore")
    if WAY == "torch_save":
        print("copy", time_copy())
    print("threads", torch.get_num_threads())
    model = Model()
    globals().get(f"train_with_{WAY}", train_with_peer)(model, Optimizer(model.parameters()))
    report(MOST_STEPS, False)


if __name__ == "__main__":
    main()
