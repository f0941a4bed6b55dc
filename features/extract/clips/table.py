"""Writer and reader for the arrays of a `clips` artifact."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from features.store.arrays.lazy import LazyArray
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

FEATURES, START, STOP, VALID = "features", "start", "stop", "valid"
_CHUNK_VALUES = 20_480  # one clip of ten crops, so that reading a random clip decodes little else
# Checksums cover whole multiples of this many values, up to 16 MiB. Content digests depend on it.
_BLOCK_UNIT_VALUES, _BLOCK_VALUES = 262_144, 4_194_304
_LEVEL = 1  # embeddings hardly compress: level 5 takes nine times as long and saves 5 %
_INDEX_CHUNK_ROWS = 4096


@dataclass(frozen=True)
class ClipRows:
    """Consecutive clips of a video.

    features     float32 (k, crops, channels)
    start, stop  int64 (k,): each clip covers the sampled frames `start` to `stop` - 1; start < stop
    valid        int64 (k,): number of the network's input frames that are real; the rest are repeated as padding
    """

    features: np.ndarray
    start: np.ndarray
    stop: np.ndarray
    valid: np.ndarray


def concatenate_rows(rows: Sequence[ClipRows]) -> ClipRows:
    """Concatenate blocks of rows."""
    parts = ([getattr(block, name) for block in rows] for name in (FEATURES, START, STOP, VALID))
    return ClipRows(*(np.concatenate(part) for part in parts))


class ClipsWriter:
    """Writes a `clips` artifact.

    features            float32 (clips, crops, channels)
    start, stop, valid  int64 (clips,): see `ClipRows`
    """

    def __init__(self, out: ArtifactWriter, crops: int, channels: int) -> None:
        self._out = out
        rows, unit = (max(1, values // (crops * channels)) for values in (_CHUNK_VALUES, _BLOCK_UNIT_VALUES))
        block = unit * max(1, _BLOCK_VALUES // (unit * crops * channels))
        dims = ("clip", "crop", "channel")
        out.add(ArraySpec(FEATURES, "float32", (crops, channels), rows, dims, level=_LEVEL, block_rows=block))
        for name in (START, STOP, VALID):
            out.add(ArraySpec(name, "int64", (), _INDEX_CHUNK_ROWS, ("clip",)))

    def add(self, rows: ClipRows) -> None:
        """Append clips."""
        self._out.append(FEATURES, rows.features.astype(np.float32, copy=False))
        for name, values in ((START, rows.start), (STOP, rows.stop), (VALID, rows.valid)):
            self._out.append(name, np.asarray(values, np.int64))


@dataclass(frozen=True)
class Clips:
    """The stored clips of a video. `features` is read lazily; see `ClipRows` for the fields."""

    features: LazyArray
    start: np.ndarray
    stop: np.ndarray
    valid: np.ndarray

    def __len__(self) -> int:
        """Return the number of clips."""
        return len(self.start)


def read_clips(artifact: Artifact) -> Clips:
    """Open the clip features of a video.

    Args:
        artifact: A `clips` artifact.

    Returns:
        The lazily read `features` (clips, crops, channels), with each clip's `start`, `stop` and `valid`.
    """
    start, stop, valid = (np.asarray(artifact[name][:], np.int64) for name in (START, STOP, VALID))
    return Clips(artifact[FEATURES], start, stop, valid)
