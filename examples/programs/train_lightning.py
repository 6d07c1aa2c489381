"""A small regression under PyTorch Lightning. It knows nothing about Waferd; see lightning.yaml."""

import argparse

import pytorch_lightning as pl
import torch
from pytorch_lightning.callbacks import ModelCheckpoint, TQDMProgressBar
from torch import nn
from torch.utils.data import DataLoader


class Regression(pl.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.network = nn.Sequential(nn.Linear(8, 64), nn.Tanh(), nn.Linear(64, 1))

    def training_step(self, inputs: torch.Tensor) -> torch.Tensor:
        loss = nn.functional.mse_loss(self.network(inputs), inputs.sin().sum(1, keepdim=True))
        self.log("loss", loss, prog_bar=True)
        return loss

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.AdamW(self.parameters(), lr=0.01)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--output_dir", "--default_root_dir", required=True)
    parser.add_argument("--ckpt_path", default="last")
    parser.add_argument("--epochs", type=int, default=10)
    parser.add_argument("--devices", type=int, default=1)
    args = parser.parse_args()

    pl.seed_everything(0)
    trainer = pl.Trainer(
        max_epochs=args.epochs,
        devices=args.devices,
        logger=False,
        # Lightning repeats batches after a resume within an epoch, so this saves between epochs.
        callbacks=[ModelCheckpoint(args.output_dir, save_last=True), TQDMProgressBar()],
    )
    trainer.fit(Regression(), DataLoader(torch.randn(6400, 8), batch_size=32), ckpt_path=args.ckpt_path)


if __name__ == "__main__":
    main()
