"""Real ModelZoo's `cszoo`, with a cluster that the test controls.

While the file "down" exists, the client fails at step 25 in the pool `wafer`, as it does in an outage. In the pool
`gpu`, the training waits at step 34 for the file "go-on", and after step 40 for its stop. With MOCK_GPUS, ModelZoo's
GPU backend runs on that many CPU processes.
"""

import os
import time
from pathlib import Path

import torch
from cerebras.appliance.errors import ClusterJobInitError
from cerebras.modelzoo.cli.main import main
from cerebras.modelzoo.trainer.callbacks import Callback, register_global_callback
from cerebras.pytorch.backend import gpu_backend
from cerebras.pytorch.core.device import CPUDevice


class Cluster(Callback):
    def on_train_batch_start(self, trainer, *_):
        place = os.environ.get("WAFER_POOL"), trainer.global_step + 1
        if place == ("wafer", 25) and Path("down").exists():
            raise ClusterJobInitError("wsjob-1", "the job failed to start")
        while place in (("gpu", 34), ("gpu", 41)) and Path("returns").exists():
            Path(f"at-{place[1]}").touch()
            if place[1] == 34 and Path("go-on").exists():
                break
            time.sleep(0.05)

    def on_before_forward(self, trainer, model, batch, *_):
        Path(f"batch-{os.environ.get('RANK', 'all')}").write_text(f"{len(batch['input_ids'])}\n")


if "MOCK_GPUS" in os.environ:
    torch.cuda.device_count = lambda: int(os.environ["MOCK_GPUS"])
    gpu_backend.GPUDevice = lambda *_: CPUDevice()
register_global_callback(Cluster())
main()
