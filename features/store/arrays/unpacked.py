"""A cache of artifacts as `.npy` files, which are much faster to read but much larger.

Files are named by an artifact's key and content, so they never go stale. Any number of processes can share the folder,
and it can be deleted at any time.
"""

from contextlib import suppress
from functools import cached_property
from math import prod
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import StoreError
from features.store.arrays.lazy import LazyArray
from features.store.arrays.specs import Array, ArraySpec
from features.store.artifact import Artifact
from features.store.chunks.unpacked_rows import UnpackedRows
from features.store.commit import Disk, new_file, sweep_temporary_files

_BLOCK_BYTES = 16 * 2**20


class UnpackedArtifact(Artifact):
    """An artifact that unpacks each array into a cache folder on first read.

    Reading raises StoreError if the folder is not writable, and NoSpace if the disk is full.
    """

    def __init__(self, address: str | Path, folder: Path) -> None:
        super().__init__(address)
        self.folder = folder
        # Neither maps nor arrays are kept. Each map holds a file, and an array refers to its artifact, which would then
        # stay open until a full garbage collection.
        self._located: dict[tuple[str, bool], UnpackedRows] = {}

    def __reduce__(self) -> Any:
        return type(self), (self.address, self.folder)

    def _lazy(self, name: str, raw: bool) -> _UnpackedArray:
        """Return an array that is read from an uncompressed `.npy` copy."""
        return _UnpackedArray(super()._lazy(name, raw), self)

    def locate_rows(self, name: str, raw: bool = False) -> UnpackedRows:
        """Unpack an array if necessary, and return where its rows are."""
        if (name, raw) not in self._located:
            mapped = self._map_file(name, raw)
            size = mapped.offset + mapped.nbytes
            self._located[name, raw] = UnpackedRows(str(mapped.filename), size, mapped.shape, mapped.dtype)
        return self._located[name, raw]

    def _map_file(self, name: str, raw: bool) -> Any:
        """Map an array's `.npy` copy, which is written if it is missing."""
        file = f"{self.key}.{self.meta['digest'][:16]}.{self.kind}.{name}{'.raw' if raw else ''}.npy"
        if Path(file).name != file or not self.key.isalnum():
            raise StoreError(f"{self.address} has the invalid name {file!r}; delete it and run the pipeline again")

        path = self.folder / self.key[:2] / file
        if not path.exists():
            unpack_array(super()._lazy(name, raw), path)
        return np.load(path, "r")


class _UnpackedArray(LazyArray):
    """A lazy array backed by a `.npy` file, which is open only during a read."""

    def __init__(self, packed: LazyArray, unpacked: UnpackedArtifact) -> None:
        super().__init__(unpacked, packed.name, packed._raw)
        self._packed = packed
        self._unpacked = unpacked

    def __reduce__(self) -> Any:
        return type(self), (self._packed, self._unpacked)

    @cached_property
    def spec(self) -> ArraySpec:
        return self._packed.spec

    @cached_property
    def shape(self) -> tuple[int, ...]:
        return self._packed.shape

    def _select(self, entries: tuple[Any, ...]) -> Array:
        match entries:
            case (slice(step=None) as rows,):  # the usual read needs no map, which costs more than a few rows
                located = self._unpacked.locate_rows(self.name, self._raw)
                with suppress(OSError):  # the folder may be deleted at any time
                    if (values := located.read(rows.start or 0, rows.stop)) is not None:
                        return values
        return np.array(self._unpacked._map_file(self.name, self._raw)[entries])


def unpack_array(array: LazyArray, path: Path) -> None:
    """Write an array to a `.npy` file atomically, block by block.

    If several processes do so at once, the first to finish wins. Their files are identical.
    """
    row_bytes = array.dtype.itemsize * prod(array.shape[1:])
    header = {"descr": array.dtype.str, "fortran_order": False, "shape": array.shape}
    rows = max(1, _BLOCK_BYTES // row_bytes)
    try:
        with new_file(Disk(), path) as file:
            sweep_temporary_files(Disk(), path.parent)  # clean up after killed processes
            np.lib.format.write_array_header_1_0(file, header)
            for start in range(0, len(array), rows):
                file.write(np.ascontiguousarray(array[start : start + rows]))
    except StoreError as error:
        if not isinstance(error.__cause__, OSError):
            raise
        size = row_bytes * len(array)
        raise type(error)(
            f"cannot unpack {array.name} into {path.parent.parent} ({error.__cause__.strerror}): {size:,} bytes are "
            "needed; free up disk space or choose another folder"
        ) from error
