"""The model of train_cerebras.py in plain PyTorch, for a fallback pool; see cerebras-fallback.yaml."""

import argparse
from pathlib import Path

import torch

VOCABULARY, BATCH, SAVE_STEPS = 64, 16, 50


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--model_dir", type=Path, required=True)
    parser.add_argument("--steps", type=int, required=True)
    parser.add_argument("--checkpoint_path")
    args = parser.parse_args()

    torch.manual_seed(0)
    args.model_dir.mkdir(parents=True, exist_ok=True)
    device = "cuda" if torch.cuda.is_available() else "cpu"
    model = torch.nn.Sequential(torch.nn.Embedding(VOCABULARY, 32), torch.nn.Linear(32, VOCABULARY))
    optimizer = torch.optim.AdamW(model.to(device).parameters(), lr=0.005)
    state = torch.load(args.checkpoint_path, device, weights_only=True) if args.checkpoint_path else {}
    if state:
        model.load_state_dict(state["model"])
    if "optimizer" in state:  # a converted save has none
        optimizer.load_state_dict(state["optimizer"])

    data = torch.randint(VOCABULARY, (args.steps, BATCH), generator=torch.Generator().manual_seed(0))
    for step in range(state.get("global_step", 0) + 1, args.steps + 1):
        tokens = data[step - 1].to(device)
        loss = torch.nn.functional.cross_entropy(model(tokens), (tokens + 1) % VOCABULARY)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        print(f"step {step}: loss {loss.item():.5f}")
        if step % SAVE_STEPS == 0 or step == args.steps:
            saved = {"model": model.state_dict(), "optimizer": optimizer.state_dict(), "global_step": step}
            torch.save(saved, args.model_dir / "save.tmp")
            (args.model_dir / "save.tmp").rename(args.model_dir / f"step-{step}.pt")


if __name__ == "__main__":
    main()
