"""A `zarr.Group` view of an artifact, for Zarr-based libraries such as xarray and dask.

`DecodedFiles` generates each Zarr file on demand from the decoded artifact. The group therefore holds physical values
and is the same for Zarr, HDF5 and remote artifacts.
"""

import asyncio
import json
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import zarr
from zarr.abc.store import ByteRequest
from zarr.buffer import cpu
from zarr.storage import MemoryStore

from features.store.arrays.lazy import LazyArray
from features.store.arrays.specs import chunk_shape
from features.store.formats.zarr_zip import ZARR_JSON, chunk_indices, chunk_name, layout_document, pad_chunk

if TYPE_CHECKING:
    from zarr.abc.buffer import Buffer, BufferPrototype

    from features.store.artifact import Artifact


def as_group(artifact: "Artifact") -> zarr.Group:
    """Return an artifact's arrays as a read-only group, with the metadata as its attributes."""
    return zarr.open_group(_ThreadedStore(DecodedFiles(artifact)), mode="r", zarr_format=3)


class DecodedFiles(Mapping[str, "Buffer"]):
    """The virtual files of an uncompressed Zarr v3 hierarchy that holds an artifact's physical values."""

    def __init__(self, artifact: "Artifact") -> None:
        self.artifact = artifact

    def __iter__(self) -> Iterator[str]:
        yield ZARR_JSON
        for name in self.artifact.names:
            yield f"{name}/{ZARR_JSON}"
            array = self.artifact[name]
            yield from (chunk_name(name, index) for index in chunk_indices(array.shape, chunk_shape(array.spec)))

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, DecodedFiles) and str(other.artifact.address) == str(self.artifact.address)

    __hash__ = None  # type: ignore[assignment]

    def __getitem__(self, key: str) -> "Buffer":
        """Generate a file's content. Raises KeyError for an unknown file; read errors propagate."""
        name, _, file = key.partition("/")
        if key == ZARR_JSON:
            content = json.dumps(_group_document(self.artifact)).encode()
        elif file == ZARR_JSON:
            content = json.dumps(_array_documents(self.artifact)[name]).encode()
        else:
            content = self._read_chunk(name, key)
        return cpu.Buffer.from_bytes(content)

    def _read_chunk(self, name: str, key: str) -> bytes:
        """Return the uncompressed bytes of the chunk with this Zarr key, padded to full size."""
        array = self.artifact[name]
        index = [int(number) for number in key.split("/")[2:] if number.isdecimal()]
        if chunk_name(name, index) != key or len(index) != array.ndim:
            raise KeyError(key)
        size = chunk_shape(array.spec)
        region = tuple(slice(i * length, (i + 1) * length) for i, length in zip(index, size, strict=True))
        if not (values := array[region]).size:
            raise KeyError(f"{key} is out of range")
        return pad_chunk(values, size, 0).astype(array.dtype.newbyteorder("<"), copy=False).tobytes()


class _ThreadedStore(MemoryStore):
    """A Zarr store that reads in threads, so that chunks are fetched and decoded concurrently."""

    def __init__(self, files: DecodedFiles) -> None:
        super().__init__(files, read_only=True)  # type: ignore[arg-type]  # never written to
        self.files = files

    def __str__(self) -> str:
        return str(self.files.artifact.address)

    async def get(
        self, key: str, prototype: "BufferPrototype | None" = None, byte_range: ByteRequest | None = None
    ) -> "Buffer | None":
        """Return a file's content or a byte range of it, or None if it does not exist."""
        self.files.artifact.reader  # noqa: B018  opens the file once for all threads
        content = await asyncio.to_thread(self.files.get, key)
        return content and await MemoryStore({key: content}).get(key, prototype, byte_range)


def _group_document(artifact: "Artifact") -> dict[str, Any]:
    """Build the group's `zarr.json`, with consolidated array metadata so that xarray reads a single file."""
    consolidated = {"kind": "inline", "must_understand": False, "metadata": _array_documents(artifact)}
    return {"zarr_format": 3, "node_type": "group", "attributes": artifact.meta, "consolidated_metadata": consolidated}


def _array_documents(artifact: "Artifact") -> dict[str, dict[str, Any]]:
    """Build the `zarr.json` of each array.

    xarray requires axes of the same name to have the same length. Offsets have one more entry than there are frames,
    and network weights have unnamed axes, so such axes are prefixed with the array name.
    """
    lengths: dict[str, int] = {}
    documents = {}
    for name in artifact.names:
        array = artifact[name]
        dims = array.dims or tuple(f"{name}_{axis}" for axis in range(array.ndim))
        sizes = zip(dims, array.shape, strict=True)
        unique_dims = [dim if lengths.setdefault(dim, size) == size else f"{name}_{dim}" for dim, size in sizes]
        documents[name] = _array_document(array, unique_dims)
    return documents


def _array_document(array: LazyArray, dims: Sequence[str]) -> dict[str, Any]:
    """Return the Zarr v3 metadata (`zarr.json`) that describes a lazy array."""
    attributes = {"units": array.units, "columns": list(array.columns)}
    return {
        **layout_document(array.shape, array.dtype.name, chunk_shape(array.spec)),
        "fill_value": 0,
        "codecs": [{"name": "bytes", "configuration": {"endian": "little"}}],
        "attributes": {name: value for name, value in attributes.items() if value},
        "dimension_names": dims,
    }
