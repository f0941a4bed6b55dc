"""Whether two computations of one artifact differ by more than devices do.

Two CPUs agree value by value, up to the rounding of float32. A GPU rounds more coarsely, and a network amplifies that
in a few places: at an occlusion, at a score threshold, or between two equal peaks of a heatmap. So it is held to an
error per row, and a few rows of a table may have no counterpart.
"""

from collections.abc import Iterator, Mapping

import numpy as np

from features.store.arrays.lazy import LazyArray
from features.store.arrays.table import OFFSETS
from features.store.artifact import Artifact

# Errors relative to the size of the values. The last two are about eight times those of trained networks.
FLOAT32_ERROR = 1e-4
GPU_ERROR = 1e-2
BFLOAT16_ERROR = 1e-1
MAX_UNMATCHED_ROWS = 0.05
FRAMES_PER_READ = 256


def wrong_arrays(stored: Artifact, fresh: Artifact, largest: Mapping[str, float], has_network: bool) -> list[str]:
    """Return the arrays whose difference no device explains. `largest` has each array's largest difference."""
    differing = [name for name in stored.names if largest[name] > _step(stored[name])]
    if not (differing and has_network):
        return differing

    precisions = "+".join(each.meta.get("precision", "") for each in (stored, fresh))
    on_cpus = stored.meta["device"] == fresh.meta["device"] == "cpu"
    if on_cpus and "float16" not in precisions:
        return [name for name in differing if largest[name] > FLOAT32_ERROR * _magnitude(fresh, name)]

    error = BFLOAT16_ERROR if "bfloat16" in precisions else GPU_ERROR
    table = _table_arrays(stored, fresh)
    wrong = [
        name
        for name in differing
        if name not in (*table, OFFSETS) and not _rows_agree(stored[name], fresh[name], error)
    ]
    if table and not _tables_agree(stored, fresh, table, error):
        wrong += [name for name in differing if name in (*table, OFFSETS)]
    return wrong


def _step(array: LazyArray) -> float:
    """Return the step of a quantised array, which the slightest rounding can cross."""
    return array.spec.scale_factor or 0.0


def _magnitude(artifact: Artifact, name: str) -> float:
    statistics = artifact.meta["statistics"]["arrays"][name]
    return max(abs(statistics.get(bound) or 0.0) for bound in ("min", "max"))


def _table_arrays(stored: Artifact, fresh: Artifact) -> list[str]:
    """Return the arrays that have a row for each row of the artifacts' table; [] without a table."""
    if OFFSETS not in stored.names:
        return []
    names = [name for name in stored.names if name != OFFSETS]
    return [name for name in names if all(len(each[name]) == each[OFFSETS][-1] for each in (stored, fresh))]


def _rows_agree(stored: LazyArray, fresh: LazyArray, error: float) -> bool:
    """Return whether every row, such as a frame's flow or a clip's features, is within a relative L2 `error`."""
    if stored.shape != fresh.shape:
        return False
    if np.dtype(stored.dtype).kind != "f":  # frame numbers and counts are exact
        return False

    # Flow is nearly zero in a still frame, but its error is not.
    floor = 1.0 if stored.spec.units == "px" else 0.0
    for start in range(0, len(stored), stored.spec.chunk_rows):
        one, other = (_flat_rows(array, start, start + stored.spec.chunk_rows) for array in (stored, fresh))
        if not np.array_equal(np.isnan(one), np.isnan(other)):
            return False
        excess = np.maximum(np.abs(one - other) - _step(stored), 0)
        if (_root_mean_square(excess) > error * np.maximum(_root_mean_square(other), floor)).any():
            return False
    return True


def _tables_agree(stored: Artifact, fresh: Artifact, names: list[str], error: float) -> bool:
    """Return whether nearly every row has a close one in the other's frame. Their order depends on their scores."""
    if len(stored[OFFSETS]) != len(fresh[OFFSETS]):
        return False

    rows = 0
    unmatched = 0
    for one, other in zip(_frames(stored, names), _frames(fresh, names), strict=True):
        sizes = np.nanmax(np.abs(other), axis=0, initial=1.0)
        is_close = np.zeros((len(one), len(other)), bool)
        for number, row in enumerate(one):
            is_close[number] = np.isclose(row, other, rtol=0, atol=error * sizes, equal_nan=True).all(1)
        rows += len(one) + len(other)
        unmatched += int((~is_close.any(1)).sum() + (~is_close.any(0)).sum())
    return unmatched <= MAX_UNMATCHED_ROWS * rows


def _frames(artifact: Artifact, names: list[str]) -> Iterator[np.ndarray]:
    """Yield the rows (k, values) of each frame, with the values of these arrays side by side."""
    offsets = artifact[OFFSETS][:]
    for first in range(0, len(offsets) - 1, FRAMES_PER_READ):
        start, *inner, stop = offsets[first : first + FRAMES_PER_READ + 1].tolist()
        rows = np.hstack([_flat_rows(artifact[name], start, stop) for name in names])
        yield from np.split(rows, [offset - start for offset in inner])


def _flat_rows(array: LazyArray, start: int, stop: int) -> np.ndarray:
    rows = np.asarray(array[start:stop], np.float32)
    return rows.reshape(len(rows), np.prod(array.shape[1:], dtype=int))


def _root_mean_square(rows: np.ndarray) -> np.ndarray:
    return np.asarray(np.sqrt(np.nansum(np.square(rows, dtype=np.float64), axis=1) / max(1, rows.shape[1])))
