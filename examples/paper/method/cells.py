"""A small method for docs/guides/paper.md: a cell of the motion grid is abnormal if few normal cells move like it."""

import csv

import numpy as np

MIN_SPEED = 0.05


def read_videos(table):
    """Return the rows of a CSV file in the export."""
    return list(csv.DictReader(table.read_text(encoding="utf-8").splitlines()))


def moving_cells(data, video, row_weight):
    """Return the frame of each moving cell, and its description: its horizontal and vertical speed, and its row."""
    motion = np.load(data / f"motion/{video['video']}_motion.npy").astype(np.float32)
    frames, rows, columns = np.nonzero(np.linalg.norm(motion, axis=1) > MIN_SPEED)
    return frames, np.column_stack([np.abs(motion[frames, :, rows, columns]), row_weight * rows]).astype(np.float32)
