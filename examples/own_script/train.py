"""Multiple-instance learning as a plain PyTorch script, for the model `script`. It imports nothing of this project."""

import argparse
import csv
from pathlib import Path

import numpy as np
import torch
from torch import nn

parser = argparse.ArgumentParser()
parser.add_argument("--data", type=Path, required=True)
parser.add_argument("--out", type=Path, required=True)
parser.add_argument("--seed", type=int, default=0)
parser.add_argument("--epochs", type=int, default=30)
args = parser.parse_args()
device = "cuda" if torch.cuda.is_available() else "cpu"
torch.manual_seed(args.seed)


def read_table(name):
    """Return the rows of a CSV file in the export."""
    return list(csv.DictReader((args.data / name).read_text(encoding="utf-8").splitlines()))


def read_clips(video):
    """Return a video's clip features, averaged over crops: (clips, channels)."""
    return torch.from_numpy(np.load(args.data / f"clips/{video}_features.npy")).float().mean(1).to(device)


videos = read_table("train.csv")
bags = [read_clips(row["video"]) for row in videos]
labels = torch.tensor([float(row["label"]) for row in videos], device=device)
network = nn.Sequential(nn.Linear(bags[0].shape[1], 64), nn.ReLU(), nn.Dropout(0.5), nn.Linear(64, 1), nn.Flatten(0))
optimiser = torch.optim.Adam(network.to(device).parameters(), lr=1e-3)

log = ["epoch,loss,parameters", f",,{sum(each.numel() for each in network.parameters())}"]
for epoch in range(1, args.epochs + 1):
    for batch in torch.randperm(len(bags)).split(32):
        # A video is as abnormal as its three most abnormal clips.
        logits = torch.stack([network(bags[each]).topk(min(3, len(bags[each]))).values.mean() for each in batch])
        loss = nn.functional.binary_cross_entropy_with_logits(logits, labels[batch])
        optimiser.zero_grad()
        loss.backward()
        optimiser.step()
    log.append(f"{epoch},{loss.item()},")
(args.out / "metrics.csv").write_text("\n".join(log), encoding="utf-8")
torch.save(network.state_dict(), args.out / "network.pt")

network.eval()
scores = {row["video"]: network(read_clips(row["video"])).numpy(force=True) for row in read_table("test.csv")}
np.savez(args.out / "scores.npz", **scores)
