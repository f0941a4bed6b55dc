"""Cached random access to frame ranges of artifacts, for training data loaders."""

from dataclasses import replace
from functools import lru_cache
from pathlib import Path

import numpy as np

from features.errors import PackageMissing, StoreError
from features.extract.maps.stored import read_maps
from features.store.arrays import ValueStatistics, to_stored
from features.store.artifact import Artifact
from features.store.library import Library
from features.store.table import OFFSETS
from features.store.unpacked import UnpackedArtifact

# Maximum number of open artifacts per process.
MAX_OPEN_FILES = 256
# Per-process cache size, and the largest table to cache. On disk a table is one large chunk, so partial reads are slow.
CACHE_BYTES, MAX_CACHED_TABLE_BYTES = 256 * 2**20, 16 * 2**20
# Features whose rows correspond to the rows of another feature's table.
PARENT_TABLES = {"person_labels": "poses"}

ArtifactLocation = Path | str
Rows = np.ndarray | dict[str, np.ndarray]


def artifact_locations(library: Library, artifact: Artifact) -> tuple[ArtifactLocation, ArtifactLocation]:
    """Return the locations of an artifact and of the table that maps its rows to frames (usually itself)."""
    with artifact:
        if artifact.kind not in PARENT_TABLES:
            return artifact.address, artifact.address
        table = PARENT_TABLES[artifact.kind]
        return artifact.address, library.store.open(table, artifact.meta["inputs"][table]).address


@lru_cache(MAX_OPEN_FILES)
def open_cached(address: ArtifactLocation, unpacked: Path | None) -> Artifact:
    """Open an artifact and keep it open in this process. `unpacked` is the cache directory for `UnpackedArtifact`."""
    return Artifact(address) if unpacked is None else UnpackedArtifact(address, unpacked)


def read_frame_range(
    artifact: Artifact, table: Artifact, start: int, stop: int, frames: int, raw: bool = False
) -> Rows:
    """Return a copy of an artifact's data for frames `start` to `stop - 1`.

    The result is an array with one row per frame, or a mapping of columns in which `frame` gives each row's frame
    relative to `start`. `table` holds the `frame_offsets` of the rows, and `frames` is the length of the video. With
    `raw`, a per-frame array is returned as integers; multiply them by `raw_scale`.

    Raises StoreError if the artifact is neither a per-frame array nor a table.
    """
    kind, names = artifact.kind, [name for name in artifact.names if name != OFFSETS]
    if OFFSETS in table.names:
        offsets = _read_rows(table, OFFSETS, start, stop + 1)
        columns = {name: _read_rows(artifact, name, offsets[0], offsets[-1]) for name in names}
        return columns | {"frame": np.repeat(np.arange(stop - start), np.diff(offsets))}
    if "start" in names:
        starts = _read_rows(artifact, "start", 0, len(artifact["start"]))
        first, last = np.searchsorted(starts, (start, stop))
        return {name: _read_rows(artifact, name, first, last) for name in names} | {"frame": starts[first:last] - start}
    if kind == "frames":
        return _read_frames(artifact, start, stop)
    if kind == "maps":
        return read_maps(artifact, start, stop)
    if kind not in names or len(artifact[kind]) < frames - 1:
        raise StoreError(f"{kind} has no per-frame array (it has {', '.join(names)}); use Library.read")
    rows = slice(min(start, len(artifact[kind]) - 1), stop)
    values = _read_raw(artifact, kind, rows) if raw else artifact[kind][rows]
    # Flow has no row for the last frame.
    return values if len(values) == stop - start else np.concatenate([values, values[-1:]])


def raw_scale(artifact: Artifact, kind: str) -> float:
    """Return the factor that converts the `raw` result of `read_frame_range` to physical values.

    It is the same for all videos of a recipe, although the stored step of resized flow depends on the frame size.
    """
    spec = artifact.raw(kind).spec
    if spec.read_size is None:
        return float(spec.scale_factor or 1)
    return 1 / float(artifact.meta["recipe"]["parameters"]["steps_per_pixel"])


def _read_raw(artifact: Artifact, kind: str, rows: slice) -> np.ndarray:
    """Read rows as integers. Flow that is stored at its working size is resized to the frame and quantised again."""
    stored = artifact.raw(kind)
    if stored.spec.read_size is None:
        return stored[rows]
    resized = artifact[kind]
    return to_stored(replace(resized.spec, scale_factor=raw_scale(artifact, kind)), resized[rows], ValueStatistics())


def _read_frames(frames: Artifact, start: int, stop: int) -> np.ndarray:
    """Read RGB frames, uint8 (n, height, width, 3). Raises PackageMissing for JPEG frames without OpenCV."""
    if "frames" in frames.names:
        return frames["frames"][start:stop]
    try:
        from features.extract.frames.stored import StoredFrames
    except ImportError as error:
        advice = "pip install opencv-python-headless"
        raise PackageMissing(f"frames stored as JPEG need OpenCV ({error}); {advice}") from error
    return StoredFrames(frames).rows(start, stop)


def _read_rows(artifact: Artifact, name: str, start: int, stop: int) -> np.ndarray:
    """Read a range of rows, from the in-memory cache if the table is small."""
    array = artifact[name]
    if isinstance(artifact, UnpackedArtifact) or array.size * array.dtype.itemsize > MAX_CACHED_TABLE_BYTES:
        return array[start:stop]
    return _cache.get(artifact, name)[start:stop].copy()


class _ArrayCache:
    """A least-recently-used cache of whole arrays."""

    def __init__(self) -> None:
        self._arrays: dict[tuple[ArtifactLocation, str], np.ndarray] = {}
        self._bytes = 0

    def get(self, artifact: Artifact, name: str) -> np.ndarray:
        """Return a whole array, reading it on a cache miss."""
        array = self._arrays.pop((artifact.address, name), None)
        if array is None:
            array = artifact[name][:]
            self._bytes += array.nbytes
        self._arrays[artifact.address, name] = array  # reinsert as the most recently used
        while self._bytes > CACHE_BYTES:
            self._bytes -= self._arrays.pop(next(iter(self._arrays))).nbytes
        return array


_cache = _ArrayCache()
