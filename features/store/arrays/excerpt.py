"""Views of an artifact that hold only a range of frames, numbered from 0."""

from collections.abc import Collection, Mapping
from functools import cached_property
from pathlib import Path
from typing import Any

from features.store.arrays.specs import Array
from features.store.arrays.table import OFFSETS
from features.store.artifact import Artifact


def ragged_arrays(artifact: Artifact) -> tuple[str, tuple[str, ...]]:
    """Return the name of an artifact's offsets array and of the arrays that it indexes; ("", ()) if it has none."""
    if OFFSETS in artifact.names:
        return OFFSETS, tuple(name for name in artifact.names if name != OFFSETS)
    return ("offsets", ("data",)) if artifact.kind == "frames" and "data" in artifact.names else ("", ())


class ArtifactExcerpt(Artifact):
    """The rows of an artifact that belong to a range of frames. Its metadata remains that of the whole artifact.

    Arrays must have one row per frame or be ragged. Those in `untrimmed` keep all their rows.
    """

    def __init__(self, address: str | Path, frames: range, untrimmed: Collection[str] = ()) -> None:
        super().__init__(address)
        self._frames, self._untrimmed = frames, untrimmed

    def __reduce__(self) -> Any:
        return type(self), (self.address, self._frames, self._untrimmed)

    @property
    def reader(self) -> Any:
        """A reader that addresses only the excerpt's rows."""
        return _ExcerptReader(super().reader, self.rows, self._offset_origins)

    @property
    def meta(self) -> dict[str, Any]:
        """The metadata of the whole artifact."""
        return super().reader.metadata

    @cached_property
    def rows(self) -> dict[str, range]:
        """Array name -> the rows of the whole artifact that the excerpt holds."""
        whole, start, stop = super().reader, self._frames.start, self._frames.stop
        offsets, ragged = ragged_arrays(self)
        with self.naming_damage():
            stored = {name: range(whole.shape(name)[0]) for name in self.names}
            rows = {name: each if name in self._untrimmed else each[start:stop] for name, each in stored.items()}
            if offsets:
                ends = whole.read(offsets, (slice(start, stop + 1),))
                rows |= {offsets: range(start, stop + 1), **dict.fromkeys(ragged, range(ends[0], ends[-1]))}
        return rows

    @cached_property
    def _offset_origins(self) -> dict[str, int]:
        """The value to subtract from the offsets array so that it indexes the excerpt's rows."""
        offsets, ragged = ragged_arrays(self)
        return {offsets: self.rows[ragged[0]].start} if offsets else {}


class _ExcerptReader:
    """A format reader that exposes some `rows` of each array, and subtracts `origins` from the values of offsets."""

    def __init__(self, whole: Any, rows: Mapping[str, range], origins: Mapping[str, int]) -> None:
        self._whole, self._rows, self._origins = whole, rows, origins
        self.spec, self.metadata = whole.spec, whole.metadata

    def shape(self, name: str) -> tuple[int, ...]:
        return (len(self._rows[name]), *self._whole.shape(name)[1:])

    def read(self, name: str, region: tuple[slice, ...]) -> Array:
        """Read a region, with row indices and offset values relative to the excerpt."""
        first = self._rows[name].start
        values: Array = self._whole.read(name, (slice(first + region[0].start, first + region[0].stop), *region[1:]))
        return values - self._origins[name] if name in self._origins else values

    def encoded_row(self, name: str, row: int) -> list[bytes]:
        """Return the compressed chunks of one row of the excerpt."""
        return list(self._whole.encoded_row(name, self._rows[name][row]))
