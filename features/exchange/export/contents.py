"""Conversion of an artifact for export: a table with named columns, and arrays in decoded units."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from math import prod
from typing import Any

import numpy as np

from features.datasets.keypoints import COCO17
from features.exchange.export.tables import Columns
from features.extract.frames.stored import StoredFrames
from features.extract.maps.stored import read_maps
from features.extract.motion import thumbnails
from features.extract.objects.motion import DIRECTIONS
from features.extract.objects.recipe import POSTURE, VELOCITY
from features.extract.poses.table import IDS
from features.extract.tracks.recipe import read_detections
from features.store.arrays.lazy import LazyArray
from features.store.arrays.table import OFFSETS
from features.store.artifact import Artifact
from features.store.library import Library

BLOCK_BYTES = 64 << 20
# Per-pixel axes. They are moved last, as in OpenCV and in flow files.
PIXEL_AXES = ("component", "channel")
# Column names for arrays that do not store their own.
DEFAULT_COLUMNS: Mapping[str, tuple[str, ...]] = {
    VELOCITY: tuple(f"speed_{360 // DIRECTIONS * number}" for number in range(DIRECTIONS)),
    POSTURE: tuple(f"{joint}_{axis}" for joint in COCO17 for axis in "xy"),
}


@dataclass(frozen=True)
class BlockArray:
    """An array that is read in blocks of rows.

    axes  axis names; () if the artifact has none
    read  returns rows `start` to `stop - 1`
    """

    shape: tuple[int, ...]
    dtype: np.dtype[Any]
    axes: tuple[str, ...]
    read: Callable[[int, int], np.ndarray]

    def blocks(self) -> Iterator[np.ndarray]:
        """Yield all rows in blocks of at most 64 MB, but at least one row."""
        rows = max(1, BLOCK_BYTES // max(1, prod(self.shape[1:]) * self.dtype.itemsize))
        for start in range(0, self.shape[0], rows):
            yield self.read(start, min(start + rows, self.shape[0]))


@dataclass(frozen=True)
class ArtifactContents:
    """An artifact as a table, which may be empty, and named arrays. Row k of an array matches row k of the table.

    The table's first column is the frame index of each row, or the row index if rows do not belong to frames.
    """

    table: Columns = field(default_factory=dict)
    arrays: Mapping[str, BlockArray] = field(default_factory=dict)


def read_contents(library: Library, artifact: Artifact) -> ArtifactContents:
    """Convert a video's artifact to a table and arrays. Tracks are joined with their boxes.

    Raises NotStored if those boxes have been deleted from the store.
    """
    return CONTENT_READERS.get(artifact.kind, _generic_contents)(library, artifact)


def _generic_contents(_: Library, artifact: Artifact) -> ArtifactContents:
    """Put 1D arrays and arrays with named columns in the table, and keep the others as arrays."""
    table: dict[str, np.ndarray] = {}
    arrays: dict[str, BlockArray] = {}
    for array in (artifact[name] for name in artifact.names if name != OFFSETS):
        columns = array.columns or DEFAULT_COLUMNS.get(array.name, ())
        if array.ndim == 1:
            table["id" if array.name == IDS else array.name] = array[:]
        elif array.ndim == 2 and columns:
            table |= dict(zip(columns, array[:].T, strict=True))
        else:
            arrays[array.name] = _block_array(array)
    return ArtifactContents(_with_index_column(artifact, table) if table else table, arrays)


def _with_index_column(artifact: Artifact, table: Columns) -> Columns:
    """Prepend the frame or row index column to a table."""
    if OFFSETS in artifact.names:
        counts = np.diff(artifact[OFFSETS][:])
        return {"frame": np.repeat(np.arange(len(counts)), counts), **table}
    first = artifact[artifact.names[0]]
    return {(first.dims or ("row",))[0]: np.arange(len(first)), **table}


def _block_array(array: LazyArray) -> BlockArray:
    """Wrap a stored array for block-wise export, with its pixel axes moved to the end."""
    last = [axis for axis, name in enumerate(array.dims) if name in PIXEL_AXES]
    order = [*(axis for axis in range(array.ndim) if axis not in last), *last]
    return BlockArray(
        tuple(array.shape[axis] for axis in order),
        array.dtype,
        tuple(array.dims[axis] for axis in order) if array.dims else (),
        lambda start, stop: array[start:stop].transpose(order),
    )


def _track_contents(library: Library, artifact: Artifact) -> ArtifactContents:
    """Return the tracked boxes with their track IDs, where -1 means untracked, and their labels if they have any."""
    kind = str(artifact.meta["recipe"]["parameters"]["rows"]["kind"])
    with library.store.open(kind, artifact.meta["inputs"][kind]) as upstream:
        detections = read_detections(upstream)
        labels = {"label": upstream.table(kind).column("label")} if kind == "boxes" else {}
    corners = dict(zip(("x1", "y1", "x2", "y2"), detections.boxes.T, strict=True))
    table = {"frame": detections.frames, "id": artifact[IDS][:], **corners, "score": detections.scores}
    return ArtifactContents(table | labels)


def _frame_contents(_: Library, artifact: Artifact) -> ArtifactContents:
    """Return the decoded frames with their source frame indices and timestamps."""
    frames = StoredFrames(artifact)
    shape = (len(frames), *(frames[0].shape if len(frames) else (0, 0, 3)))
    images = BlockArray(shape, np.dtype(np.uint8), ("frame", "y", "x", "channel"), frames.rows)
    table = {"frame": np.arange(len(frames)), **{name: artifact[name][:] for name in ("frame_numbers", "seconds")}}
    return ArtifactContents(table, {"frames": images})


def _motion_contents(_: Library, artifact: Artifact) -> ArtifactContents:
    """Return the velocities and the background image, and any thumbnails, decoded, with their frame indices."""
    arrays = {name: _block_array(artifact[name]) for name in ("motion", "view")}
    if not thumbnails.has_thumbnails(artifact):
        return ArtifactContents(arrays=arrays)
    frames = artifact[thumbnails.INDEX][:, 0]

    def read(start: int, stop: int) -> np.ndarray:
        return thumbnails.read_thumbnails(artifact, slice(int(frames[start]), int(frames[stop - 1]) + 1))[1]

    shape, axes = (len(frames), *read(0, 1).shape[1:]), ("thumbnail", "y", "x", "channel")
    arrays["thumbnails"] = BlockArray(shape, np.dtype(np.uint8), axes, read)
    arrays["thumbnail_frames"] = BlockArray(
        frames.shape, frames.dtype, axes[:1], lambda start, stop: frames[start:stop]
    )
    return ArtifactContents(arrays=arrays)


def _map_contents(_: Library, artifact: Artifact) -> ArtifactContents:
    """Return the feature maps, dequantised from int8 to float32."""
    frames, channels, rows, columns = artifact["maps"].shape
    return ArtifactContents(
        arrays={
            "maps": BlockArray(
                (frames, rows, columns, channels),
                np.dtype(np.float32),
                ("frame", "y", "x", "channel"),
                lambda start, stop: np.moveaxis(read_maps(artifact, start, stop), 1, -1),
            )
        }
    )


CONTENT_READERS: Mapping[str, Callable[[Library, Artifact], ArtifactContents]] = {
    "tracks": _track_contents,
    "frames": _frame_contents,
    "motion": _motion_contents,
    "maps": _map_contents,
}
