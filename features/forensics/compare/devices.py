"""Whether two computations of one artifact differ by more than devices do.

A network amplifies rounding in a few places: at a score threshold, between two equal peaks of a heatmap, and across a
scene cut, where no flow is right. So each row is held to an error, and a few rows of those kinds may exceed it.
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
MAX_UNSTABLE_ROWS = 0.05
FRAMES_PER_READ = 256


def wrong_arrays(stored: Artifact, fresh: Artifact, largest: Mapping[str, float], has_network: bool) -> list[str]:
    """Return the arrays whose difference no device explains. `largest` has each array's largest difference."""
    differing = [name for name in stored.names if largest[name] > _step(stored[name])]
    if not (differing and has_network):
        return differing

    error = _accepted_error(stored, fresh)
    table = _table_arrays(stored, fresh)
    in_table = [name for name in differing if name in (*table, OFFSETS)]
    others = [name for name in differing if name not in in_table]

    wrong = [name for name in others if not _rows_agree(stored[name], fresh[name], error)]
    if in_table and not _tables_agree(stored, fresh, table, error):
        wrong += in_table
    return wrong


def _accepted_error(stored: Artifact, fresh: Artifact) -> float:
    """Return the relative error of the coarser computation. The user's networks record no precision."""
    precisions = "+".join(each.meta.get("precision", "") for each in (stored, fresh))
    if "bfloat16" in precisions:
        return BFLOAT16_ERROR
    on_cpus = stored.meta["device"] == fresh.meta["device"] == "cpu"
    return FLOAT32_ERROR if on_cpus and "float16" not in precisions else GPU_ERROR


def _step(array: LazyArray) -> float:
    """Return the step of a quantised array, which the slightest rounding can cross."""
    return array.spec.scale_factor or 0.0


def _table_arrays(stored: Artifact, fresh: Artifact) -> list[str]:
    """Return the arrays that have a row for each row of the artifacts' table; [] without a table."""
    if OFFSETS not in stored.names:
        return []
    names = [name for name in stored.names if name != OFFSETS]
    return [name for name in names if all(len(each[name]) == each[OFFSETS][-1] for each in (stored, fresh))]


def _rows_agree(stored: LazyArray, fresh: LazyArray, error: float) -> bool:
    """Return whether the rows, such as a frame's flow or a clip's features, are within a relative L2 `error`."""
    is_exact = np.dtype(stored.dtype).kind != "f"  # frame numbers and counts
    if is_exact or stored.shape != fresh.shape:
        return False

    errors, sizes = np.hstack([*_row_errors(stored, fresh)])
    if stored.spec.units != "px":
        return bool((errors <= error * sizes).all())

    # Flow is nearly zero in a still frame, but its error is not. Across a cut, it is long and arbitrary.
    exceeds = errors > error * np.maximum(sizes, 1)
    may_be_cut = (sizes > 1) & np.isfinite(errors)
    return bool(may_be_cut[exceeds].all() and exceeds.mean() <= MAX_UNSTABLE_ROWS)


def _row_errors(stored: LazyArray, fresh: LazyArray) -> Iterator[np.ndarray]:
    """Yield (2, rows): the root mean square of each row's difference beyond one step, and of its fresh values."""
    for start in range(0, len(stored), stored.spec.chunk_rows):
        one, other = (_flat_rows(array, start, start + stored.spec.chunk_rows) for array in (stored, fresh))
        excess = np.maximum(np.abs(one - other) - _step(stored), 0)
        excess[np.isnan(one) != np.isnan(other)] = np.inf
        yield np.stack([_root_mean_square(excess), _root_mean_square(other)])


def _tables_agree(stored: Artifact, fresh: Artifact, names: list[str], error: float) -> bool:
    """Return whether nearly every row has a close one in the other's frame. Their order depends on their scores."""
    if not names or len(stored[OFFSETS]) != len(fresh[OFFSETS]):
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
    allowed = 0 if error == FLOAT32_ERROR else MAX_UNSTABLE_ROWS  # two CPUs hardly ever decide differently
    return unmatched <= allowed * rows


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
