"""The number of rows, and from it the size, of the features that have one row per box or pose.

The rows are counted in a sample of the stored tables. Without any, a recipe's own estimate assumes a typical scene.
"""

import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

import numpy as np

from features.errors import FeaturesError
from features.extract.feature import FeatureRecipe
from features.extract.row_sizes import RowPerObject
from features.pipeline.state.run import Run
from features.store.artifact import Artifact
from features.store.chunks.tables import TABLE_CHUNK_BYTES

# The most artifacts that are opened for one count: of the videos in question, and of others that stand in for them.
SAMPLED_VIDEOS, SAMPLED_OTHER_VIDEOS = 128, 16
# Measured sizes of an artifact without arrays, and of each empty array.
# Zarr stores the recipe as plain text, and HDF5 compresses it.
ZARR_EMPTY_BYTES, ZARR_EMPTY_ARRAY_BYTES, ZARR_BYTES_PER_RECIPE_BYTE = 2000, 700, 2
HDF5_EMPTY_BYTES = 10_500
# What the first row of an array adds: in HDF5 an index, and the zeros that fill the chunk, at gzip's best ratio.
ZARR_ARRAY_BYTES, HDF5_ARRAY_BYTES, GZIP_BEST_RATIO = 300, 2100, 1000


@dataclass(frozen=True)
class RowCount:
    """The rows of a feature in some videos, and the number of these videos that have any."""

    rows: float = 0.0
    nonempty_videos: float = 0.0

    def __add__(self, other: RowCount) -> RowCount:
        return RowCount(self.rows + other.rows, self.nonempty_videos + other.nonempty_videos)


def count_rows(run: Run, name: str, videos: np.ndarray, frames: np.ndarray) -> RowCount | None:
    """Estimate a feature's rows in these videos (bool mask), given each video's sampled frames.

    None if it has no row per object, or if no stored table tells.
    """
    recipe = run.stages.feature(name)
    if not isinstance(recipe, RowPerObject):
        return None

    def stored_rows(artifact: Artifact) -> float:
        return len(artifact[recipe._row_arrays[0].name])

    source = run.stages.reads(name)[recipe._row_source] if recipe._row_source else name
    rows_in_source = stored_rows if source == name else recipe._count_rows
    stored = videos & run.present[name]
    with_source = videos & ~stored & run.present[source]
    remaining = videos & ~stored & ~with_source
    if source != name and _is_derived(run.stages.feature(source)):  # such as tracks of poses, in stored boxes
        later = count_rows(run, source, remaining, frames)
    else:
        later = _extrapolate(run, source, rows_in_source, remaining, frames)
    parts = [
        _extrapolate(run, name, stored_rows, stored, frames),
        _extrapolate(run, source, rows_in_source, with_source, frames),
        later,
    ]
    return None if None in parts else sum(filter(None, parts), RowCount())


def assumes_typical_scene(run: Run, name: str, videos: np.ndarray, frames: np.ndarray) -> bool:
    """Return whether a feature's size in these videos depends on a number of objects that no stored table tells."""
    has_row_per_object = isinstance(run.stages.feature(name), RowPerObject)
    return has_row_per_object and bool(videos.any()) and count_rows(run, name, videos, frames) is None


def _is_derived(recipe: FeatureRecipe) -> bool:
    return isinstance(recipe, RowPerObject) and recipe._row_source is not None


def _extrapolate(
    run: Run, name: str, count: Callable[[Artifact], float], videos: np.ndarray, frames: np.ndarray
) -> RowCount | None:
    """Count rows in a sample of these videos' artifacts, or else of other videos'. None if none can be read."""
    if not videos.any():
        return RowCount()
    own = videos & run.present[name]
    sample = spread(own, SAMPLED_VIDEOS) if own.any() else spread(run.present[name], SAMPLED_OTHER_VIDEOS)
    kind = run.stages.feature(name).kind
    counts = dict[int, float]()
    for row in sample:
        # The job reports or repairs an unreadable file.
        with suppress(FeaturesError, OSError, KeyError), run.store.open(kind, run.keys[name][row]) as artifact:
            counts[row] = count(artifact)
    if not counts:
        return None
    per_frame = sum(counts.values()) / max(1, int(frames[list(counts)].sum()))
    nonempty = sum(rows > 0 for rows in counts.values()) / len(counts)
    return RowCount(per_frame * int(frames[videos].sum()), nonempty * int(videos.sum()))


def spread(videos: np.ndarray, most: int) -> list[int]:
    """Return the rows of at most `most` evenly spaced videos of a bool mask."""
    rows = np.flatnonzero(videos)
    positions = np.linspace(0, len(rows), min(most, len(rows)), endpoint=False).astype(int)
    return [int(row) for row in rows[positions]]


def counted_bytes(run: Run, name: str, videos: np.ndarray, frames: np.ndarray, read_frames: bool) -> int | None:
    """Estimate the size of a feature's artifacts for these videos (bool mask). None where `count_rows` is None.

    With `read_frames`, a few frames are decoded to see how well cubes compress.
    """
    recipe, count = run.stages.feature(name), count_rows(run, name, videos, frames)
    if count is None or not isinstance(recipe, RowPerObject):
        return None
    row_bytes = None
    if count.rows and read_frames and recipe.kind == "cubes":
        from features.pipeline.estimates.cubes import sampled_cube_bytes  # lazy: it needs OpenCV

        row_bytes = sampled_cube_bytes(run, name, spread(videos, SAMPLED_VIDEOS))
    if count.rows and row_bytes is None:
        row_bytes = _stored_row_bytes(run, name, recipe)
    if row_bytes is None:
        row_bytes = sum(array.row_bytes * array.ratio for array in recipe._row_arrays)
    overhead = _overhead_bytes(run, name, recipe, int(videos.sum()), count.nonempty_videos)
    return int(overhead + count.rows * row_bytes)


def _stored_row_bytes(run: Run, name: str, recipe: RowPerObject) -> float | None:
    """Measure the size of a row in other videos' artifacts. None unless their rows outweigh their metadata."""
    kind = run.stages.feature(name).kind
    sizes = []
    counts = []
    for row in spread(run.present[name], SAMPLED_OTHER_VIDEOS):
        key = run.keys[name][row]
        with suppress(FeaturesError, OSError, KeyError), run.store.open(kind, key) as artifact:
            counts.append(len(artifact[recipe._row_arrays[0].name]))
            sizes.append(run.store.size(kind, key))
    overhead = _overhead_bytes(run, name, recipe, len(counts), int(np.count_nonzero(counts)))
    return (sum(sizes) - overhead) / sum(counts) if any(counts) and sum(sizes) > 4 * overhead else None


def _overhead_bytes(run: Run, name: str, recipe: RowPerObject, videos: int, nonempty_videos: float) -> float:
    """Estimate what artifacts hold besides their rows. In a nearly empty scene, that is most of their size."""
    arrays, offset_arrays = recipe._row_arrays, int(recipe._has_frame_offsets)
    if run.store.format == "hdf5":
        padding = len(arrays) * TABLE_CHUNK_BYTES / GZIP_BEST_RATIO
        empty = HDF5_EMPTY_BYTES + offset_arrays * HDF5_ARRAY_BYTES
        return videos * empty + nonempty_videos * (len(arrays) * HDF5_ARRAY_BYTES + padding)
    recipe_bytes = len(json.dumps(run.stages.feature(name).content()))
    empty = ZARR_EMPTY_BYTES + ZARR_BYTES_PER_RECIPE_BYTE * recipe_bytes
    empty += (len(arrays) + offset_arrays) * ZARR_EMPTY_ARRAY_BYTES
    return videos * empty + nonempty_videos * len(arrays) * ZARR_ARRAY_BYTES
