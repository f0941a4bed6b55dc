"""A small method for docs/guides/paper.md: a cell of the motion grid is abnormal if few normal cells move like it."""

import argparse
import csv
from pathlib import Path

import numpy as np

MEMORY_SIZE, MIN_SPEED, ROW_WEIGHT = 200, 0.05, 0.02

parser = argparse.ArgumentParser()
parser.add_argument("--data", type=Path, required=True)
parser.add_argument("--out", type=Path, required=True)
parser.add_argument("--seed", type=int, default=0)
parser.add_argument("--k", type=int, default=4, help="the number of neighbours")
parser.add_argument("--rows", choices=("true", "false"), default="true", help="also compare the cells' rows")
args = parser.parse_args()


def read_videos(table):
    """Return the rows of a CSV file in the export."""
    return list(csv.DictReader((args.data / table).read_text(encoding="utf-8").splitlines()))


def moving_cells(video):
    """Return the frame of each moving cell, and its description: its horizontal and vertical speed, and its row."""
    motion = np.load(args.data / f"motion/{video['video']}_motion.npy").astype(np.float32)
    frames, rows, columns = np.nonzero(np.linalg.norm(motion, axis=1) > MIN_SPEED)
    weight = ROW_WEIGHT if args.rows == "true" else 0  # people near the camera seem faster
    return frames, np.column_stack([np.abs(motion[frames, :, rows, columns]), weight * rows]).astype(np.float32)


normal = np.concatenate([moving_cells(video)[1] for video in read_videos("train.csv")])
normal = normal[np.lexsort(normal.T)]  # so that a seed draws the same cells in any order of the videos
memory = np.random.default_rng(args.seed).choice(normal, MEMORY_SIZE, replace=False)

scores = {}
for video in read_videos("test.csv"):
    frames, cells = moving_cells(video)
    squares = (cells**2).sum(axis=1)[:, None] + (memory**2).sum(axis=1) - 2 * cells @ memory.T
    distances = np.sort(squares, axis=1)[:, : args.k].mean(axis=1)
    scores[video["video"]] = np.zeros(int(video["frames"]))
    np.maximum.at(scores[video["video"]], frames, np.sqrt(distances.clip(0)))
np.savez(args.out / "scores.npz", **scores)
