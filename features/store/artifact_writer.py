"""Writing an artifact: its arrays row by row, and then its metadata.

Example:
    writer = open_writer(file, "zarr", key, "flow", header)
    writer.add(ArraySpec("flow", "int16", (2, h, w), scale_factor=1 / 64, fill_value=-32768))
    writer.append("flow", rows)
    writer.close()
"""

import json
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from features.errors import StoreError
from features.store.arrays.specs import Array, ArraySpec, ValueStatistics, chunk_shape, to_stored
from features.store.chunks.tables import rows_per_write
from features.store.formats.checksums import HashedBlock, LeafHasher, SegmentHasher, artifact_digest
from features.store.formats.ranges import is_remote
from features.store.layout import SUFFIXES

if TYPE_CHECKING:
    from features.store.artifact import Artifact
    from features.store.formats.hdf5 import Hdf5Writer
    from features.store.formats.zarr_zip import ZarrReader, ZarrWriter

    FormatWriter = ZarrWriter | Hdf5Writer

FORMAT_VERSION = 1
# Written only for artifacts with a `read_size`, which a reader of version 1 would ignore.
RESIZED_FORMAT_VERSION = 2


class _ArrayBuffer:
    """The write state of one array: its block hashes, its statistics, and the rows that are not yet written."""

    def __init__(self, spec: ArraySpec) -> None:
        self.spec = spec
        self.statistics = ValueStatistics()
        self.leaves = LeafHasher(spec)
        self._chunk_rows = chunk_shape(spec)[0]
        self.rows_per_write = rows_per_write(spec)
        self._pending: list[Array] = []
        self._pending_rows = 0
        self._written = 0

    def append(self, rows: Array, out: "FormatWriter") -> None:
        """Buffer rows and write them whenever `rows_per_write` have gathered."""
        stored = to_stored(self.spec, rows, self.statistics)
        self.leaves.update(stored)

        while len(stored):
            part = stored[: self.rows_per_write - self._pending_rows]
            stored = stored[len(part) :]

            # Copy buffered rows, because the caller may reuse its array.
            is_written_now = len(part) == self.rows_per_write
            self._pending.append(part if is_written_now else part.copy())
            self._pending_rows += len(part)
            if self._pending_rows == self.rows_per_write:
                self.flush(out)

    def append_encoded(self, row: Array, chunks: Sequence[bytes], out: "ZarrWriter") -> None:
        """Write one stored row, (1, *row_shape), that is already compressed into `chunks`."""
        self.flush(out)
        self.leaves.update(to_stored(self.spec, row, self.statistics))
        out.write_encoded(self.spec.name, self._written, chunks)
        self._written += 1

    def append_hashed(self, block: HashedBlock, rows: Iterable[Sequence[bytes]], out: "ZarrWriter") -> None:
        """Write a whole block without decoding it. Each of its `rows` is already compressed into chunks."""
        self.flush(out)
        for chunks in rows:
            out.write_encoded(self.spec.name, self._written, chunks)
            self._written += 1

        self.leaves.add_leaf(block.leaf)
        statistics = self.statistics
        extremes = [value for value in (statistics.low, statistics.high, block.low, block.high) if value is not None]
        statistics.low = min(extremes, default=None)
        statistics.high = max(extremes, default=None)
        statistics.non_finite += block.non_finite

    def flush(self, out: "FormatWriter") -> None:
        """Write the buffered rows."""
        if self._pending_rows:
            rows = self._pending[0] if len(self._pending) == 1 else np.concatenate(self._pending)
            for start in range(0, len(rows), self._chunk_rows):
                out.write(self.spec.name, self._written + start, rows[start : start + self._chunk_rows])
            self._written += self._pending_rows
            self._pending = []
            self._pending_rows = 0


class ArtifactWriter:
    """A row-by-row writer of a new artifact, returned by `Store.create`.

    It buffers at most one chunk per array, or about 16 MiB of a table's small chunks.

    Attributes:
        key: Key of the artifact.
        kind: Kind of the artifact, such as "flow".
        spent: Seconds spent in `append` and `close`.
    """

    def __init__(self, out: "FormatWriter", key: str, kind: str, header: Mapping[str, Any]) -> None:
        self.key = key
        self.kind = kind
        self.spent = 0.0
        self._out = out
        self._header = dict(header)
        self._arrays: dict[str, _ArrayBuffer] = {}
        self._facts: dict[str, Any] = {}
        self._credited_seconds = 0.0

    def add(self, spec: ArraySpec) -> None:
        """Declare an array. Rows of different arrays may then be appended in any order.

        Args:
            spec: Name, dtype and layout of the array.

        Raises:
            StoreError: An array of this name already exists.
        """
        if spec.name in self._arrays:
            raise StoreError(f"array {spec.name!r} was added twice to one {self.kind}")
        self._arrays[spec.name] = _ArrayBuffer(spec)
        self._out.add(spec)

    def append(self, name: str, rows: Array) -> None:
        """Append rows to an array.

        Args:
            name: Name of an array declared with `add`.
            rows: Array of shape (n, *row_shape); n may be 0. For a scaled array, float rows are physical values, which
                are rounded to the nearest step and clipped. Rows of the stored dtype are written unchanged.

        Raises:
            StoreError: The array was not declared, the shape or dtype does not match, or a scaled array without a
                `fill_value` is given NaN or infinity.
        """
        if name not in self._arrays:
            raise StoreError(f"array {name!r} was not added; available: {', '.join(self._arrays) or 'none'}")

        start = time.perf_counter()
        self._arrays[name].append(np.asarray(rows), self._out)
        self.spent += time.perf_counter() - start

    def copy(self, source: "Artifact", name: str) -> None:
        """Append all rows of another artifact's array, in bounded memory.

        Between Zarr files, rows that fill whole chunks are not compressed again.

        Args:
            source: The artifact to read.
            name: Name of an array that has the same spec in both artifacts.

        Raises:
            Damaged: The source is corrupt.
        """
        self._copy(source, name, ())

    def _copy(self, source: "Artifact", name: str, hashed: Sequence[HashedBlock]) -> None:
        """Like `copy`, given the blocks of the source's rows that need not be hashed again."""
        rows = source.raw(name)
        array = self._arrays[name]
        chunk_rows = chunk_shape(array.spec)[0]
        both_zarr = self._is_zarr and str(source.address).endswith(SUFFIXES["zarr"])
        # An earlier version may have written larger chunks.
        if both_zarr and chunk_rows == 1 and rows.spec.chunk_rows == 1:
            self._copy_encoded(source, name, hashed)
            return

        for start in range(0, len(rows), array.rows_per_write):
            array.append(rows[start : start + array.rows_per_write], self._out)

    def _copy_encoded(self, source: "Artifact", name: str, hashed: Sequence[HashedBlock]) -> None:
        """Copy an array's compressed chunks, and take over those `hashed` blocks that are blocks of this array too."""
        array = self._arrays[name]
        reader = cast("ZarrReader", source.reader)
        fitting = [block for block in hashed if array.leaves.will_be_block(block.start, block.stop)]

        done = 0
        for block in fitting:
            self._copy_and_hash(source, name, range(done, block.start))
            rows = (reader.encoded_row(name, number) for number in range(block.start, block.stop))
            with source.naming_damage():  # reading a chunk checks its CRC-32
                array.append_hashed(block, rows, cast("ZarrWriter", self._out))
            done = block.stop
        self._copy_and_hash(source, name, range(done, len(source.raw(name))))

    def _copy_and_hash(self, source: "Artifact", name: str, numbers: range) -> None:
        """Copy the compressed chunks of some rows. They are decoded only for the checksums and statistics."""
        rows = source.raw(name)
        reader = cast("ZarrReader", source.reader)
        out = cast("ZarrWriter", self._out)

        map_rows = map if is_remote(source.address) else out.map_in_threads  # threads can share only a local file
        decoded = map_rows(lambda start: rows[start : start + 1], numbers)
        for number, row in zip(numbers, decoded, strict=True):
            self._arrays[name].append_encoded(row, reader.encoded_row(name, number), out)

    def _hash_for_join(self, name: str, origin: int) -> None:
        """Hash a new array of a segment as the rows from `origin` on of a whole video, if a join can use that."""
        array = self._arrays[name]
        if self._is_zarr and chunk_shape(array.spec)[0] == 1:
            array.leaves = SegmentHasher(array.spec, origin)

    @property
    def _is_zarr(self) -> bool:
        return hasattr(self._out, "write_encoded")  # importing the writer's class would load its codecs

    @contextmanager
    def _discarding_after_error(self) -> Iterator[None]:
        """End the writer's threads, or close its HDF5 file, if the block raises, since it is then never closed."""
        try:
            yield
        except BaseException:
            if self._is_zarr:
                cast("ZarrWriter", self._out).end_threads()
            else:
                cast("Hdf5Writer", self._out).discard()
            raise

    def credit(self, meta: Mapping[str, Any]) -> None:
        """Add the compute time and software versions of a separately computed part to this artifact's metadata.

        Args:
            meta: The part's metadata. Its `software`, `seconds`, `precision` and `user_code` are added to this
                artifact's.
        """
        self._header["software"] = {**self._header["software"], **meta["software"]}
        self._credited_seconds += meta["seconds"]
        if "precision" in meta:  # parts may come from different devices
            known = self._header.get("precision", meta["precision"])
            self._header["precision"] = "+".join(sorted({*known.split("+"), *meta["precision"].split("+")}))
        if "user_code" in meta:
            self._header["user_code"] = meta["user_code"]

    def statistics(self, name: str) -> ValueStatistics:
        """Return the running statistics of an array.

        Args:
            name: Name of an array declared with `add`.

        Returns:
            The object whose values are stored when the artifact is closed.
        """
        return self._arrays[name].statistics

    def note(self, **facts: Any) -> None:
        """Add entries to `statistics` in the metadata.

        Args:
            **facts: JSON-serialisable values. NumPy scalars and arrays are converted to numbers and lists.

        Raises:
            StoreError: A value is not valid JSON (such as NaN), or the reserved name "arrays" is used.
        """
        if "arrays" in facts:
            raise StoreError("the statistic name 'arrays' is reserved by the store; choose another name")

        try:
            text = json.dumps(facts, default=_numpy_to_json, allow_nan=False)
        except (TypeError, ValueError) as error:
            raise StoreError(f"cannot store the statistics {', '.join(facts)} as JSON ({error})") from error
        self._facts |= json.loads(text)

    def close(self, **late: Any) -> None:
        """Write the remaining rows, the metadata and the seal. `Store.create` calls this.

        Args:
            **late: Metadata that is only known at the end, such as `seconds`.
        """
        start = time.perf_counter()
        for array in self._arrays.values():
            array.flush(self._out)

        if self._credited_seconds:
            late["seconds"] = round(late.get("seconds", 0.0) + self._credited_seconds, 3)
        leaves = {name: array.leaves.content() for name, array in self._arrays.items()}
        statistics = {name: array.statistics.content() for name, array in self._arrays.items()}
        resized = any(array.spec.read_size for array in self._arrays.values())
        metadata = {
            "format_version": RESIZED_FORMAT_VERSION if resized else FORMAT_VERSION,
            "key": self.key,
            "kind": self.kind,
            **self._header,
            **late,
            "statistics": {**self._facts, "arrays": statistics},
            "leaves": leaves,
            "digest": artifact_digest(leaves),
        }

        self._out.close(metadata)
        self.spent += time.perf_counter() - start


def _numpy_to_json(value: Any) -> Any:
    if isinstance(value, np.ndarray | np.generic):
        return value.tolist()
    raise TypeError(f"{type(value).__name__} is not JSON-serialisable")


def open_writer(
    file: Any,
    format: str,  # noqa: A002
    key: str,
    kind: str,
    header: Mapping[str, Any],
    threads: int = 1,
) -> ArtifactWriter:
    """Create an artifact writer on an open, empty file. For `hdf5`, the file must also be readable and seekable.

    `format` is `zarr` or `hdf5`. `header` is the metadata known up front: recipe, recipe_digest, inputs, names,
    software, device. `threads` is the number of compression threads (Zarr only). The caller must sync, close and name
    the file.
    """
    if format == "zarr":
        from features.store.formats.zarr_zip import ZarrWriter

        return ArtifactWriter(ZarrWriter(file, threads), key, kind, header)
    if format == "hdf5":
        from features.store.formats.hdf5 import Hdf5Writer

        return ArtifactWriter(Hdf5Writer(file), key, kind, header)
    raise StoreError(f"unknown format {format!r}; available: {', '.join(SUFFIXES)}")
