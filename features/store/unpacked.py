"""A cache of artifacts as memory-mapped `.npy` files, which are much faster to read but much larger.

Files are named by artifact key, so they go stale only if an artifact is replaced. Any number of processes can share
the folder, and it can be deleted at any time.
"""

from functools import cached_property
from math import prod
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import StoreError
from features.store._chunks.unpacked_rows import UnpackedRows
from features.store.arrays import Array, ArraySpec
from features.store.artifact import Artifact
from features.store.commit import Disk, new_file, sweep_temporary_files
from features.store.lazy import LazyArray

_BLOCK_BYTES = 16 * 2**20


class UnpackedArtifact(Artifact):
    """An artifact that unpacks each array into a cache folder on first read.

    Reading raises StoreError if the folder is not writable, and NoSpace if the disk is full.
    """

    def __init__(self, address: str | Path, folder: Path) -> None:
        super().__init__(address)
        self.folder = folder
        self._arrays: dict[tuple[str, bool], _MappedArray] = {}

    def __reduce__(self) -> Any:
        return type(self), (self.address, self.folder)

    def _lazy(self, name: str, raw: bool) -> "_MappedArray":
        """Return an array that is memory-mapped from an uncompressed `.npy` copy."""
        if (name, raw) not in self._arrays:
            packed = super()._lazy(name, raw)
            file = f"{self.key}.{self.kind}.{name}{'.raw' if raw else ''}.npy"
            if Path(file).name != file or not self.key.isalnum():
                raise StoreError(f"{self.address} has the invalid name {file!r}; delete it and run the pipeline again")
            self._arrays[name, raw] = _MappedArray(packed, self.folder / self.key[:2] / file)
        return self._arrays[name, raw]

    def _locate_rows(self, name: str) -> UnpackedRows:
        """Unpack an array in physical units if necessary, and return where its rows are."""
        mapped = self._lazy(name, raw=False)._map_file()
        return UnpackedRows(str(mapped.filename), mapped.offset + mapped.nbytes, mapped.shape, mapped.dtype)


class _MappedArray(LazyArray):
    """A lazy array backed by a memory-mapped `.npy` file."""

    def __init__(self, packed: LazyArray, path: Path) -> None:
        super().__init__(packed._artifact, packed.name, packed._raw)
        self._packed, self._path = packed, path

    def __reduce__(self) -> Any:
        return type(self), (self._packed, self._path)

    @cached_property
    def spec(self) -> ArraySpec:
        return self._packed.spec

    @cached_property
    def shape(self) -> tuple[int, ...]:
        return self._packed.shape

    def _select(self, entries: tuple[Any, ...]) -> Array:
        return np.array(self._memory_map[entries])

    @cached_property
    def _memory_map(self) -> Array:
        return np.asarray(self._map_file())

    def _map_file(self) -> Any:
        """Map the `.npy` copy, which is written on first use."""
        if not self._path.exists():
            unpack_array(self._packed, self._path)
        return np.load(self._path, "r")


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
