"""The Zarr format (`.zarr.zip`): a Zarr v3 hierarchy in an uncompressed zip file.

The chunks come first, in write order, then each array's `zarr.json`, and finally the group's `zarr.json`, whose
attributes are the artifact's metadata. Every chunk is written, so a missing chunk means corruption, never fill values.
"""

import json
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from functools import cached_property
from itertools import product
from math import prod
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from features.errors import Damaged, FeaturesError
from features.store.arrays.specs import Array, ArraySpec, chunk_shape, spec_from_file
from features.store.chunks.search import SearchingZipReader
from features.store.formats.codecs import Decode, Encode, codecs_for, make_decoder, make_encoder
from features.store.formats.ranges import is_remote, merge_spans, open_ranges
from features.store.formats.zipped import ZipWriter

ZARR_JSON = "zarr.json"
# Maximum bytes per read, which bounds memory use.
_READ_BYTES = 16 * 2**20

Region = tuple[slice, ...]


class ZarrWriter:
    """A chunk-by-chunk writer for the Zarr format.

    With several `threads`, chunks are compressed in the background. The output is byte-identical.
    """

    def __init__(self, file: Any, threads: int = 1) -> None:
        self._zip = ZipWriter(file)
        self._pool = ThreadPoolExecutor(threads) if threads > 1 else None
        self._max_pending = 2 * threads  # chunks queued in memory
        self._pending: deque[tuple[str, Future[bytes]]] = deque()
        self._specs: dict[str, ArraySpec] = {}
        self._encoders: dict[str, Encode] = {}
        self._rows: dict[str, int] = {}

    def add(self, spec: ArraySpec) -> None:
        """Declare an array."""
        self._specs[spec.name] = spec
        self._encoders[spec.name] = make_encoder(codecs_for(spec))
        self._rows[spec.name] = 0

    def write(self, name: str, first: int, rows: Array) -> None:
        """Write one chunk of rows, starting at row `first`. Only the last chunk may be incomplete."""
        self._rows[name] = first + len(rows)
        spec = self._specs[name]
        shape = chunk_shape(spec)
        for index in chunk_indices(spec.row_shape, shape[1:]):
            region = tuple(slice(i * size, (i + 1) * size) for i, size in zip(index, shape[1:], strict=True))
            chunk = pad_chunk(rows[(slice(None), *region)], shape, _fill_value_of(spec))
            self._add_chunk(chunk_name(name, (first // shape[0], *index)), self._encoders[name], chunk)

    def write_encoded(self, name: str, row: int, chunks: Sequence[bytes]) -> None:
        """Write one row from `ZarrReader.encoded_row`, for an array with the same spec and one row per chunk."""
        self._write_finished(0)
        self._rows[name] = row + 1
        for file, chunk in zip(_row_chunks(self._specs[name], row), chunks, strict=True):
            self._zip.add(file, chunk)

    def _add_chunk(self, name: str, encode: Encode, chunk: Array) -> None:
        """Compress a chunk and append it to the zip file, using the thread pool if there is one."""
        if self._pool is None:
            self._zip.add(name, encode(chunk))
            return
        # Copy, because the caller may reuse its array before the chunk is compressed.
        self._pending.append((name, self._pool.submit(encode, chunk.copy())))
        self._write_finished(self._max_pending)

    def _write_finished(self, max_pending: int) -> None:
        """Write compressed chunks in order until at most `max_pending` remain queued."""
        while len(self._pending) > max_pending:
            name, compressed = self._pending.popleft()
            self._zip.add(name, compressed.result())

    def map_in_threads(self, read: Callable[[int], Array], rows: range) -> Iterator[Array]:
        """Like `map`, a few rows ahead in the compression threads, which idle while chunks are copied."""
        if self._pool is None:
            yield from map(read, rows)
            return
        running: deque[Future[Array]] = deque()
        for row in rows:
            running.append(self._pool.submit(read, row))
            if len(running) > self._max_pending:
                yield running.popleft().result()
        while running:
            yield running.popleft().result()

    def end_threads(self) -> None:
        """Wait for the compressions in progress, and cancel those that have not started."""
        if self._pool is not None:
            self._pool.shutdown(cancel_futures=True)

    def close(self, metadata: Mapping[str, Any]) -> None:
        """Write the `zarr.json` of each array, then the metadata, the directory and the seal."""
        self._write_finished(0)
        self.end_threads()
        for name, spec in self._specs.items():
            self._zip.add(f"{name}/zarr.json", _encode_json(_array_document(spec, self._rows[name])))
        self._zip.add(ZARR_JSON, _encode_json({"zarr_format": 3, "node_type": "group", "attributes": metadata}))
        self._zip.close()


def _encode_json(value: Any) -> bytes:
    return json.dumps(value, ensure_ascii=False, allow_nan=False, indent=1).encode()


def layout_document(shape: Sequence[int], dtype: str, chunks: Sequence[int]) -> dict[str, Any]:
    """Return the part of an array's Zarr v3 metadata that does not depend on its encoding."""
    return {
        "zarr_format": 3,
        "node_type": "array",
        "shape": list(shape),
        "data_type": dtype,
        "chunk_grid": {"name": "regular", "configuration": {"chunk_shape": list(chunks)}},
        "chunk_key_encoding": {"name": "default", "configuration": {"separator": "/"}},
    }


def _array_document(spec: ArraySpec, rows: int) -> dict[str, Any]:
    """Return the Zarr v3 metadata (`zarr.json`) of an array."""
    document = {
        **layout_document((rows, *spec.row_shape), spec.dtype, chunk_shape(spec)),
        "fill_value": _fill_value_of(spec),
        "codecs": codecs_for(spec),
        "attributes": spec.attributes(),
    }
    return document | ({"dimension_names": list(spec.dims)} if spec.dims else {})


def _fill_value_of(spec: ArraySpec) -> int | float:
    if np.dtype(spec.dtype).kind == "f":
        return 0.0
    return 0 if spec.fill_value is None else int(spec.fill_value)


def chunk_name(array: str, place: Sequence[int]) -> str:
    """Return a chunk's file name, given its index along each axis."""
    return f"{array}/c/{'/'.join(map(str, place))}"


def chunk_indices(shape: Sequence[int], chunk: Sequence[int]) -> Iterator[tuple[int, ...]]:
    """Yield the index of every chunk in an array's chunk grid."""
    return product(*(range(-(-whole // size)) for whole, size in zip(shape, chunk, strict=True)))


def _row_chunks(spec: ArraySpec, row: int) -> list[str]:
    """Return the names of the chunks that make up one row."""
    return [chunk_name(spec.name, (row, *index)) for index in chunk_indices(spec.row_shape, chunk_shape(spec)[1:])]


def pad_chunk(rows: Array, shape: tuple[int, ...], fill: int | float) -> Array:
    """Pad rows with `fill` to the full chunk shape."""
    if rows.shape == shape:
        return np.ascontiguousarray(rows)
    whole = np.full(shape, fill, rows.dtype)
    whole[tuple(slice(size) for size in rows.shape)] = rows
    return whole


class _StoredArray(NamedTuple):
    spec: ArraySpec
    shape: tuple[int, ...]
    chunk: tuple[int, ...]
    decode: Decode


class ZarrReader:
    """A reader for the Zarr format, from a path or fsspec URL."""

    def __init__(self, address: str | Path) -> None:
        self._address = str(address)
        self._ranges = open_ranges(address)
        try:
            self._zip = SearchingZipReader(self._ranges, self._address)
            self.metadata: dict[str, Any] = self._read_json(ZARR_JSON)["attributes"]
        except BaseException:
            self._ranges.close()
            raise
        self._arrays: dict[str, _StoredArray] = {}

    def close(self) -> None:
        """Close the file."""
        self._ranges.close()

    def names(self) -> tuple[str, ...]:
        """Return the names of all arrays in the file."""
        return tuple(name.removesuffix("/zarr.json") for name in self._zip.entries if name.endswith("/zarr.json"))

    def spec(self, name: str) -> ArraySpec:
        """Return the spec of an array."""
        return self._array_metadata(name).spec

    def shape(self, name: str) -> tuple[int, ...]:
        """Return the shape of an array."""
        return self._array_metadata(name).shape

    def missing(self, name: str) -> list[str]:
        """Return the names of an array's missing chunks."""
        array = self._array_metadata(name)
        chunks = (chunk_name(name, index) for index in chunk_indices(array.shape, array.chunk))
        return [chunk for chunk in chunks if chunk not in self._zip.entries]

    def unknown(self) -> list[str]:
        """Return the zip entries that belong to no array."""
        prefixes = tuple(f"{name}/" for name in self.names())
        return [name for name in self._zip.entries if name != ZARR_JSON and not name.startswith(prefixes)]

    def read(self, name: str, region: Region) -> Array:
        """Read the stored values of a region, given as one slice per axis. Only overlapping chunks are read."""
        array = self._array_metadata(name)
        values = np.empty(tuple(cut.stop - cut.start for cut in region), array.spec.dtype)
        ranges = (range(cut.start // size, -(-cut.stop // size)) for cut, size in zip(region, array.chunk, strict=True))
        indices = {chunk_name(name, index): index for index in product(*ranges)} if values.size else {}
        for chunk, data in self._contents(list(indices)):
            into, source = _overlap(indices[chunk], array.chunk, region)
            values[into] = array.decode(bytes(data))[source]
        return values

    def encoded_row(self, name: str, row: int) -> list[bytes]:
        """Read the compressed chunks of one row of an array that has one row per chunk."""
        return [self._chunks().read(chunk) for chunk in _row_chunks(self.spec(name), row)]

    def locate_chunks(self, name: str) -> tuple[Decode, Array] | None:
        """Return an array's decoder and the (start, stop, CRC-32) of each chunk; None if chunks split its rows."""
        array = self._array_metadata(name)
        if array.chunk[1:] != array.shape[1:]:
            return None
        zeros = "/0" * (len(array.shape) - 1)
        located = []
        for number in range(-(-array.shape[0] // array.chunk[0])):
            chunk = f"{name}/c/{number}{zeros}"
            entry, stop = self._chunks()._locate(chunk)
            located.append((stop - entry.size, stop, entry.crc))
        return array.decode, np.array(located, np.int64)

    def _contents(self, names: Sequence[str]) -> Iterator[tuple[str, bytes | memoryview]]:
        """Yield (name, content) of zip entries in file order, reading adjacent entries together."""
        located = {name: self._chunks()._locate(name) for name in names}
        spans = {name: (entry.offset, stop) for name, (entry, stop) in located.items()}
        for group in _groups(sorted(names, key=spans.__getitem__), spans):
            pieces = merge_spans([spans[name] for name in group])
            read = {start: memoryview(self._zip.bytes_between(start, stop)) for start, stop in pieces}
            for name in group:
                start, stop = spans[name]
                piece = next(begin for begin, end in pieces if begin <= start and stop <= end)
                yield name, self._zip.content_of(located[name][0], read[piece][start - piece : stop - piece])

    def _chunks(self) -> SearchingZipReader:
        """Return the zip file, ready to locate chunks. A remote one is parsed, as each probe would be a request."""
        if not self._zip.parsed:
            self._zip.expect_entries(None if is_remote(self._address) else self._expected_entries)
        return self._zip

    @cached_property
    def _expected_entries(self) -> int | None:
        """The number of zip entries that the arrays need; None if one is unreadable, which reading it will report."""
        try:
            arrays = [self._array_metadata(name) for name in self.metadata["leaves"]]
        except FeaturesError, KeyError:
            return None
        grids = ([-(-whole // size) for whole, size in zip(each.shape, each.chunk, strict=True)] for each in arrays)
        return sum(map(prod, grids)) + len(arrays) + 1

    def _array_metadata(self, name: str) -> _StoredArray:
        if name not in self._arrays:
            document = self._read_json(f"{name}/zarr.json")
            shape, chunk = tuple(document["shape"]), tuple(document["chunk_grid"]["configuration"]["chunk_shape"])
            dtype = document["data_type"]
            dims = tuple(document.get("dimension_names", ()))
            spec = spec_from_file(name, dtype, shape, chunk[0], dims, document["attributes"])
            self._arrays[name] = _StoredArray(spec, shape, chunk, make_decoder(document["codecs"], name, dtype, chunk))
        return self._arrays[name]

    def _read_json(self, name: str) -> dict[str, Any]:
        try:
            document: dict[str, Any] = json.loads(self._zip.read(name))
        except ValueError as error:
            raise Damaged._with_remedy(
                f"{self._address}: {name} is not valid JSON ({error})", "run `features verify`"
            ) from error
        return document


def _groups(names: Sequence[str], spans: Mapping[str, tuple[int, int]]) -> Iterator[list[str]]:
    """Split entry names into non-empty groups that span at most 16 MB of the file, or a single entry."""
    group: list[str] = []
    for name in names:
        if group and spans[name][1] - spans[group[0]][0] > _READ_BYTES:
            yield group
            group = []
        group.append(name)
    if group:
        yield group


def _overlap(index: Sequence[int], chunk: Sequence[int], region: Region) -> tuple[Region, Region]:
    """Intersect a chunk with a region. Returns slices into the region and slices into the chunk."""
    into, source = [], []
    for i, size, cut in zip(index, chunk, region, strict=True):
        start = max(cut.start, i * size)
        stop = min(cut.stop, (i + 1) * size)
        into.append(slice(start - cut.start, stop - cut.start))
        source.append(slice(start - i * size, stop - i * size))
    return tuple(into), tuple(source)
