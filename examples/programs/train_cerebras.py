"""A tiny language model under cerebras-pytorch. It knows nothing about Waferd; see cerebras.yaml."""

import argparse
from pathlib import Path

import cerebras.pytorch as cstorch
import torch

VOCABULARY, BATCH = 64, 16


def batches(first_step: int, steps: int) -> torch.utils.data.DataLoader:
    """The batches after first_step. The model learns to count."""
    tokens = torch.randint(VOCABULARY, (steps * BATCH,), generator=torch.Generator().manual_seed(0))
    tokens = tokens[first_step * BATCH :]
    pairs = torch.utils.data.TensorDataset(tokens, (tokens + 1) % VOCABULARY)
    return torch.utils.data.DataLoader(pairs, batch_size=BATCH)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--model_dir", type=Path, required=True)
    parser.add_argument("--checkpoint_path")
    parser.add_argument("--steps", type=int, default=200)
    parser.add_argument("--save_steps", type=int, default=50)
    args = parser.parse_args()

    torch.manual_seed(0)
    args.model_dir.mkdir(parents=True, exist_ok=True)
    backend = cstorch.backend("CPU", artifact_dir=args.model_dir / "cerebras_logs")
    with backend.device:
        model = torch.nn.Sequential(torch.nn.Embedding(VOCABULARY, 32), torch.nn.Linear(32, VOCABULARY))
    compiled = cstorch.compile(model, backend)
    optimizer = cstorch.optim.AdamW(model.parameters(), lr=0.005)

    first_step = 0
    if args.checkpoint_path:
        state = cstorch.load(args.checkpoint_path)
        model.load_state_dict(state["model"])
        if "optimizer" in state:  # a converted save has none
            optimizer.load_state_dict(state["optimizer"])
        first_step = state["global_step"]
    if first_step >= args.steps:
        return

    @cstorch.trace
    def train(tokens: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
        loss = torch.nn.functional.cross_entropy(compiled(tokens), labels)
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        return loss

    @cstorch.step_closure
    def report(step: int, loss: torch.Tensor) -> None:
        print(f"| Train Device=CPU, Step={step}, Loss={loss.item():.5f}")  # as ModelZoo does

    @cstorch.checkpoint_closure
    def save(step: int) -> None:
        state = {"model": model.state_dict(), "optimizer": optimizer.state_dict(), "global_step": step}
        cstorch.save(state, str(args.model_dir / f"checkpoint_{step}.mdl"))

    loader = cstorch.utils.data.DataLoader(batches, first_step, args.steps)
    executor = cstorch.utils.data.DataExecutor(
        loader, num_steps=args.steps - first_step, checkpoint_steps=args.save_steps
    )
    for step, batch in enumerate(executor, first_step + 1):
        report(step, train(*batch))
        save(step)


if __name__ == "__main__":
    main()
