"""The sheet of the cubes in a range of frames."""

import logging

import numpy as np

from features.exchange.view.overlays import as_frames, frame_range
from features.report.media.footage import Footage
from features.report.view import draw_cube_rows
from features.store.artifact import Artifact

LOGGER = logging.getLogger("features")


def draw_selected_cubes(cubes: Artifact, count: int, frames: str, footage: Footage) -> np.ndarray:
    """Draw `count` evenly spaced cubes of the source frames `A:B`, or of a range of times.

    Raises ConfigError if the range is malformed or has no sampled frame.
    """
    selected = frame_range(as_frames(frames, footage), footage.count, None, footage.source_numbers)
    offsets = cubes.table("boxes").frame_offsets
    rows = range(offsets[selected.start], offsets[selected.stop])
    if not rows:
        LOGGER.warning("--frames %s has no cubes, so the sheet is empty", frames)
    return draw_cube_rows(cubes, count, footage.source_numbers.tolist(), rows)
