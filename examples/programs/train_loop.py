"""A plain PyTorch loop. Only its import of waferd and the header of its loop are for resuming."""

import os

import torch
import waferd
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

torch.manual_seed(0)
device = "cuda" if torch.cuda.is_available() else "cpu"
points = torch.randn(2048, 2)
labels = (points.norm(dim=1) < 1.2).long()
batches = DataLoader(TensorDataset(points[256:], labels[256:]), batch_size=64, shuffle=True)

model = nn.Sequential(nn.Linear(2, 32), nn.ReLU(), nn.Dropout(0.1), nn.Linear(32, 2)).to(device)
optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
scheduler = torch.optim.lr_scheduler.StepLR(optimizer, step_size=5, gamma=0.5)
best_accuracy = 0.0
os.makedirs("out", exist_ok=True)

for epoch in waferd.resumable(range(20)):
    model.train()
    for inputs, targets in batches:
        loss = nn.functional.cross_entropy(model(inputs.to(device)), targets.to(device))
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    scheduler.step()

    model.eval()
    with torch.no_grad():
        accuracy = (model(points[:256].to(device)).argmax(1).cpu() == labels[:256]).float().mean().item()
    print(f"epoch {epoch}: accuracy {accuracy:.3f}", flush=True)
    if accuracy > best_accuracy:
        best_accuracy = accuracy
        torch.save(model.state_dict(), "out/best.pt")

torch.save(model.state_dict(), "out/final.pt")
