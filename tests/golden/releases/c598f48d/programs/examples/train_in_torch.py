"""Train a small video anomaly detector in PyTorch from a store, without the videos or the pipeline.

    make demo
    python examples/train_in_torch.py store plaza

To run it without the pipeline's dependencies: pip install torch scikit-learn /path/to/this/project

An autoencoder with a 16-dimensional bottleneck learns to reconstruct the optical flow of 8 frames of normal video. The
reconstruction error is the anomaly score.
"""

import argparse
import sys

import torch
from sklearn.metrics import roc_auc_score
from torch import Tensor, nn
from torch.utils.data import DataLoader

from features.errors import FeaturesError
from features.torch import Shuffled, Windows

LENGTH, GRID = 8, (12, 16)


def pool_flow(flow: Tensor) -> Tensor:
    """Max-pool the flow magnitude to a coarse grid: (windows, frames * cells)."""
    speed = flow.nan_to_num().square().sum(dim=2).sqrt()  # (windows, frames, height, width)
    return nn.functional.adaptive_max_pool2d(speed, GRID).flatten(1)


def main() -> None:
    """Train, score the test videos, and compare with a baseline: the largest motion in each window."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("store")
    parser.add_argument("dataset")
    parser.add_argument("--epochs", type=int, default=30)
    args = parser.parse_args()
    torch.manual_seed(0)

    windows = Windows(args.store, args.dataset, ["flow"], length=LENGTH, stride=2, split="train")
    inputs = torch.cat([pool_flow(batch["flow"]) for batch in DataLoader(windows, 16)])  # small enough to precompute
    size = inputs.shape[1]
    model = nn.Sequential(
        nn.Linear(size, 128), nn.ReLU(), nn.Linear(128, 16), nn.Linear(16, 128), nn.ReLU(), nn.Linear(128, size)
    )
    optimiser = torch.optim.Adam(model.parameters(), 1e-3)
    for epoch in range(1, args.epochs + 1):
        for rows in DataLoader(inputs, 16, sampler=Shuffled(len(inputs), seed=epoch)):
            loss = (model(rows) - rows).square().mean()
            optimiser.zero_grad()
            loss.backward()
            optimiser.step()
        print(f"epoch {epoch}: loss {loss.item():.4f}")

    test = Windows(args.store, args.dataset, ["flow"], length=LENGTH, split="test")
    labels, errors, motions = [], [], []
    with torch.inference_mode():
        for batch in DataLoader(test, 16):
            rows = pool_flow(batch["flow"])
            errors += (model(rows) - rows).square().mean(dim=1).tolist()
            motions += rows.amax(dim=1).tolist()
            labels += batch["labels"].amax(dim=1).tolist()
    if set(labels) == {0, 1}:
        print(
            f"AUC of windows: {roc_auc_score(labels, errors):.3f}; largest motion: {roc_auc_score(labels, motions):.3f}"
        )
    else:
        print("no labels, so the AUC is undefined")


if __name__ == "__main__":
    try:
        main()
    except FeaturesError as error:  # e.g. a store without the training videos
        sys.exit(str(error))
