"""Remember a random sample of the moving cells of the normal videos."""

import argparse
from pathlib import Path

import numpy as np
from cells import moving_cells, read_videos

MEMORY_SIZE = 200
ROW_WEIGHT = 0.02  # people near the camera seem faster

parser = argparse.ArgumentParser()
parser.add_argument("--data", type=Path, required=True)
parser.add_argument("--out", type=Path, required=True)
parser.add_argument("--seed", type=int, default=0)
parser.add_argument("--rows", action="store_true", help="also compare the cells' rows")
args = parser.parse_args()

row_weight = ROW_WEIGHT if args.rows else 0
videos = read_videos(args.data / "train.csv")
normal = np.concatenate([moving_cells(args.data, video, row_weight)[1] for video in videos])
normal = normal[np.lexsort(normal.T)]  # so that a seed draws the same cells in any order of the videos
memory = np.random.default_rng(args.seed).choice(normal, MEMORY_SIZE, replace=False)
np.savez(args.out / "model.npz", memory=memory, row_weight=row_weight)
(args.out / "metrics.csv").write_text(f"parameters\n{memory.size}\n", encoding="utf-8")
