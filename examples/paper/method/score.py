"""Score each frame by its cell that is farthest from the nearest remembered cells."""

import argparse
from pathlib import Path

import numpy as np
from cells import moving_cells, read_videos

parser = argparse.ArgumentParser()
parser.add_argument("--data", type=Path, required=True)
parser.add_argument("--out", type=Path, required=True)
parser.add_argument("--k", type=int, default=4, help="the number of neighbours")
args = parser.parse_args()

model = dict(np.load(args.out / "model.npz"))
memory = model["memory"]
scores = {}
for video in read_videos(args.data / "test.csv"):
    frames, cells = moving_cells(args.data, video, model["row_weight"])
    squares = (cells**2).sum(axis=1)[:, None] + (memory**2).sum(axis=1) - 2 * cells @ memory.T
    distances = np.sort(squares, axis=1)[:, : args.k].mean(axis=1)
    scores[video["video"]] = np.zeros(int(video["frames"]))
    np.maximum.at(scores[video["video"]], frames, np.sqrt(distances.clip(0)))
np.savez(args.out / "scores.npz", **scores)
