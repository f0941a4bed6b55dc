"""Synthetic videos with maps, cells and masks: an object crosses the scene, with a faster one in some frames."""

from hashlib import sha256

import numpy as np

from features.extract.cells.recipe import COLUMNS, STEPS_PER_UNIT
from features.models.base import Features, FrameTruth
from features.recipe import Recipe
from features.store.arrays.specs import ArraySpec
from features.store.store import Store

ROWS, COLUMNS_OF_CELLS, FRAMES, CHANNELS = 6, 8, 24, 4
SIDE = 10  # cell size in pixels


class SyntheticMaps(Recipe):
    kind = "maps"
    backend = "made"


class SyntheticCells(Recipe):
    kind = "cells"
    backend = "made"


def scene(store: Store, name: str, odd: range = range(0), split: str = "test") -> Features:
    """Create a video with a fast object, two cells wide, in the frames `odd`."""
    source = sha256(name.encode()).hexdigest()
    rng = np.random.default_rng(int(source[:8], 16))
    cells = np.zeros((FRAMES, ROWS, COLUMNS_OF_CELLS, len(COLUMNS)), np.float32)
    maps = rng.normal(0, 0.1, (FRAMES, CHANNELS, ROWS, COLUMNS_OF_CELLS)).astype(np.float32)
    masks = np.zeros((FRAMES, ROWS * SIDE, COLUMNS_OF_CELLS * SIDE), bool)
    for frame in range(FRAMES):
        detections = [(frame // 4 % ROWS, (frame // 2) % COLUMNS_OF_CELLS, 1.0, 0)]
        detections += [((frame + 3) % ROWS, (frame + 1) % (COLUMNS_OF_CELLS - 1), 5.0, 1)] if frame in odd else []
        for row, column, speed, what in detections:
            there = slice(column, column + 1 + what)
            cells[frame, row, there] = 0
            cells[frame, row, there, -2:] = 1, speed + rng.normal(0, 0.2)
            maps[frame, what, row, there] += 3
            masks[frame, row * SIDE : (row + 1) * SIDE, column * SIDE : (column + 2) * SIDE] |= bool(what)
    if not store.has("maps", source):
        _write(store, source, maps, cells)
    truth = FrameTruth(masks.any(axis=(1, 2)).astype(np.int8), lambda: iter(masks))
    size = masks.shape[1:]
    return Features(source, FRAMES, *size, split, lambda kind: store.open(kind, source), truth=truth, id=name)


def _write(store: Store, source: str, maps: np.ndarray, cells: np.ndarray) -> None:
    with store.create("maps", source, recipe=SyntheticMaps(), inputs={}) as out:
        out.add(ArraySpec("maps", "int8", maps.shape[1:], 8))
        out.add(ArraySpec("peaks", "float32", ()))
        peaks = np.abs(maps).max(axis=(1, 2, 3))
        out.append("maps", np.rint(maps * 127 / peaks[:, None, None, None]).astype(np.int8))
        out.append("peaks", peaks)
    with store.create("cells", source, recipe=SyntheticCells(), inputs={}) as out:
        out.add(ArraySpec("cells", "int16", cells.shape[1:], 8, scale_factor=1 / STEPS_PER_UNIT))
        out.append("cells", cells)


def some(store: Store) -> list[Features]:
    """Create four videos, each with frames with and without the fast object."""
    return [scene(store, f"scene {number}", range(6, 14 + 2 * number)) for number in range(4)]
