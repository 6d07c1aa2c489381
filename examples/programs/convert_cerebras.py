"""Converts a save between train_cerebras.py and train_torch.py; see cerebras-fallback.yaml.

WAFER_RESUME_FROM is a copy of the save, which this script replaces. It keeps the weights and the step.
"""

import os
from pathlib import Path

import cerebras.pytorch as cstorch
import torch


def main() -> None:
    path = Path(os.environ["WAFER_RESUME_FROM"])
    is_from_wafer = path.suffix == ".mdl"
    state = cstorch.load(str(path)) if is_from_wafer else torch.load(path, "cpu", weights_only=True)
    # cstorch reads a tensor only when it is used, so copy each one before the file goes.
    weights = {name: torch.tensor(tensor.to("cpu").numpy()) for name, tensor in state["model"].items()}
    converted = {"model": weights, "global_step": int(state["global_step"])}
    path.unlink()
    if is_from_wafer:
        torch.save(converted, path)
    else:
        cstorch.save(converted, str(path))


if __name__ == "__main__":
    main()
