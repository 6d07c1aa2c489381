"""Plain PyTorch with DistributedDataParallel. It knows nothing about Waferd; see ddp.yaml."""

import argparse
import gc
import os
from pathlib import Path

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch import nn
from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict


def save(model: nn.Module, optimizer: torch.optim.Optimizer, step: int, path: Path) -> None:
    weights, moments = get_state_dict(model, optimizer)
    state = {"model": weights, "optimizer": moments, "step": step}
    if path.suffix != ".pt":
        dcp.save(state, checkpoint_id=path)
    elif dist.get_rank() == 0:
        torch.save(state, path)


def load(model: nn.Module, optimizer: torch.optim.Optimizer, path: Path) -> int:
    if path.is_dir():
        weights, moments = get_state_dict(model, optimizer)
        state = {"model": weights, "optimizer": moments, "step": 0}
        dcp.load(state, checkpoint_id=path)
    else:
        state = torch.load(path, map_location="cpu")
    set_state_dict(
        model, optimizer, model_state_dict=state["model"], optim_state_dict=state["optimizer"]
    )
    return int(state["step"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--output_dir", type=Path, required=True)
    parser.add_argument("--resume", type=Path)
    parser.add_argument("--steps", type=int, default=200)
    parser.add_argument("--save_steps", type=int, default=50)
    parser.add_argument("--dcp", action="store_true", help="use torch.distributed.checkpoint")
    args = parser.parse_args()

    device = f"cuda:{os.environ.get('LOCAL_RANK', 0)}" if torch.cuda.is_available() else "cpu"
    if device != "cpu":
        torch.cuda.set_device(device)
    backend = "gloo" if device == "cpu" else "nccl"
    if "RANK" in os.environ:
        dist.init_process_group(backend)
    else:  # a single process, without a launcher
        dist.init_process_group(backend, store=dist.HashStore(), rank=0, world_size=1)
    torch.manual_seed(0)
    network = nn.Sequential(nn.Linear(8, 64), nn.Tanh(), nn.Linear(64, 1)).to(device)
    model = nn.parallel.DistributedDataParallel(network)
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    done = load(model, optimizer, args.resume) if args.resume else 0

    for step in range(done + 1, args.steps + 1):
        # Each batch depends only on the step and the rank, so a resumed run is exact.
        torch.manual_seed(step * dist.get_world_size() + dist.get_rank())
        inputs = torch.randn(32, 8).to(device)
        loss = nn.functional.mse_loss(model(inputs), inputs.sin().sum(1, keepdim=True))
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        if step % 10 == 0 and dist.get_rank() == 0:
            print(f"step {step}/{args.steps} loss {loss.item():.4f}")
        if step % args.save_steps == 0:
            name = f"step-{step}" if args.dcp else f"step-{step}.pt"
            save(model, optimizer, step, args.output_dir / name)

    if dist.get_rank() == 0:
        args.output_dir.mkdir(parents=True, exist_ok=True)
        torch.save(network.state_dict(), args.output_dir / "model.pt")
    dist.barrier()


if __name__ == "__main__":
    main()
    # Free the model first. If it holds the last reference to a Gloo group, PyTorch can deadlock.
    gc.collect()
    dist.destroy_process_group()
