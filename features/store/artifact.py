"""Artifacts: arrays with metadata in one file. Written once, row by row. Read lazily, by any number of processes.

writer = open_writer(file, "zarr", key, "flow", header)
writer.add(ArraySpec("flow", "int16", (2, h, w), scale_factor=1 / 64, fill_value=-32768))
writer.append("flow", rows)
writer.close()

with read_artifact(path) as artifact:
    window = artifact["flow"][10:15]
"""

import json
import os
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

import numpy as np

from features.errors import Damaged, Newer, StoreError
from features.store.arrays import Array, ArraySpec, ValueStatistics, as_stored, chunk_shape
from features.store.checksums import LeafHasher, artifact_digest
from features.store.layout import SUFFIXES, parse_name
from features.store.lazy import LazyArray
from features.store.table import Table
from features.utils.urls import redact

if TYPE_CHECKING:
    from zarr import Group

    from features.store.hdf5 import Hdf5Reader, Hdf5Writer
    from features.store.zarr_zip import ZarrReader, ZarrWriter

    FormatReader = ZarrReader | Hdf5Reader
    FormatWriter = ZarrWriter | Hdf5Writer

__all__ = ["Artifact", "ArtifactWriter", "LazyArray", "open_writer", "read_artifact"]

FORMAT_VERSION = 1


class _NewArray:
    """An array while it is written: its leaves, its statistics, and the rows that do not fill a chunk yet."""

    def __init__(self, spec: ArraySpec) -> None:
        self.spec = spec
        self.statistics = ValueStatistics()
        self.leaves = LeafHasher(spec)
        self._chunk_rows = chunk_shape(spec)[0]
        self._held: list[Array] = []
        self._held_rows = 0
        self._written = 0

    def append(self, rows: Array, out: "FormatWriter") -> None:
        """Take rows, and write those that fill a chunk."""
        stored = as_stored(self.spec, rows, self.statistics)
        self.leaves.update(stored)
        while len(stored):
            part = stored[: self._chunk_rows - self._held_rows]
            stored = stored[len(part) :]
            # Rows that wait are copied: the caller may change its array.
            self._held.append(part if len(part) == self._chunk_rows else part.copy())
            self._held_rows += len(part)
            if self._held_rows == self._chunk_rows:
                self.flush(out)

    def flush(self, out: "FormatWriter") -> None:
        """Write the rows that wait."""
        if self._held_rows:
            rows = self._held[0] if len(self._held) == 1 else np.concatenate(self._held)
            out.write(self.spec.name, self._written, rows)
            self._written += self._held_rows
            self._held, self._held_rows = [], 0


class ArtifactWriter:
    """Writes a new artifact row by row. Holds at most one chunk of each array in memory. Made by `Store.create`.

    spent  seconds that its methods have taken
    """

    def __init__(self, out: "FormatWriter", key: str, kind: str, header: Mapping[str, Any]) -> None:
        self.key, self.kind, self.spent = key, kind, 0.0
        self._out = out
        self._header = dict(header)
        self._arrays: dict[str, _NewArray] = {}
        self._facts: dict[str, Any] = {}

    def add(self, spec: ArraySpec) -> None:
        """Begin an array. Rows of several arrays may come in any order.

        Raises StoreError if there is an array of this name.
        """
        if spec.name in self._arrays:
            raise StoreError(f"array {spec.name!r} was added twice to one {self.kind}")
        self._arrays[spec.name] = _NewArray(spec)
        self._out.add(spec)

    def append(self, name: str, rows: Array) -> None:
        """Append rows (n, *row_shape) to an array; n may be 0.

        For a scaled array, float rows are physical values: they are clipped, and rounded to the nearest step. Rows of
        the stored type are stored unchanged. Raises StoreError for another shape or type.
        """
        if name not in self._arrays:
            raise StoreError(f"array {name!r} was not added; there are: {', '.join(self._arrays) or 'none'}")
        start = time.perf_counter()
        self._arrays[name].append(np.asarray(rows), self._out)
        self.spent += time.perf_counter() - start

    def note(self, **facts: Any) -> None:
        """Add facts to `statistics` in the metadata. Numpy numbers and arrays become JSON numbers and lists.

        Raises StoreError for what JSON cannot hold, such as NaN.
        """
        if "arrays" in facts:
            raise StoreError("the fact 'arrays' is the store's own; choose another name")
        try:
            text = json.dumps(facts, default=_plain, allow_nan=False)
        except (TypeError, ValueError) as error:
            raise StoreError(f"the facts {', '.join(facts)} cannot be kept as JSON ({error})") from error
        self._facts |= json.loads(text)

    def close(self, **late: Any) -> None:
        """Write the remaining rows, then the metadata, then the seal. `late` is metadata known only now (`seconds`)."""
        start = time.perf_counter()
        for array in self._arrays.values():
            array.flush(self._out)
        leaves = {name: array.leaves.content() for name, array in self._arrays.items()}
        statistics = {name: array.statistics.content() for name, array in self._arrays.items()}
        metadata = {
            "format_version": FORMAT_VERSION,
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


def _plain(value: Any) -> Any:
    if isinstance(value, np.ndarray | np.generic):
        return value.tolist()
    raise TypeError(f"{type(value).__name__} is not JSON")


def open_writer(
    file: Any,
    format: str,  # noqa: A002
    key: str,
    kind: str,
    header: Mapping[str, Any],
    threads: int = 1,
) -> ArtifactWriter:
    """A writer into a new, empty, open file. For `hdf5` the file must also support reading and seeking.

    `format` is `zarr` or `hdf5`. `header` is the metadata known at the start: recipe, recipe_digest, inputs, names,
    software, device. `threads` compress the chunks of `zarr`. The writer does not close the file: the caller syncs,
    closes and names it.
    """
    if format == "zarr":
        from features.store.zarr_zip import ZarrWriter

        return ArtifactWriter(ZarrWriter(file, threads), key, kind, header)
    if format == "hdf5":
        from features.store.hdf5 import Hdf5Writer

        return ArtifactWriter(Hdf5Writer(file), key, kind, header)
    raise StoreError(f"format {format!r} is not known; there are: {', '.join(SUFFIXES)}")


def _open_reader(address: str | Path) -> "FormatReader":
    """The reader for the format that the file's name says."""
    name = str(address)
    if name.endswith(SUFFIXES["zarr"]):
        from features.store.zarr_zip import ZarrReader

        return ZarrReader(address)
    if name.endswith(SUFFIXES["hdf5"]):
        from features.store.hdf5 import Hdf5Reader

        return Hdf5Reader(address)
    raise StoreError(f"{name} is no artifact; their names end in {' or '.join(SUFFIXES.values())}")


class Artifact:
    """An artifact to read from, for use in a `with` block.

    Each process opens the file for itself, at first use; this also holds for forks. An artifact pickles as its address.
    Opening raises Damaged if the file is not what was committed, and OSError if it does not exist.
    """

    def __init__(self, address: str | Path) -> None:
        self.address = address
        self._reader: FormatReader | None = None
        self._pid = -1
        self._closed = False

    def __reduce__(self) -> Any:
        return type(self), (self.address,)

    def __repr__(self) -> str:
        return f"Artifact({redact(str(self.address))!r})"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file. Arrays that are read from it afterwards raise StoreError."""
        self._closed = True
        self._close_reader()

    @property
    def reader(self) -> "FormatReader":
        """The reader of the file's format, opened by this process."""
        if self._closed:
            raise StoreError(f"{self.address} was closed; read from it inside its with block")
        if self._reader is None or self._pid != os.getpid():
            self._close_reader()
            with self.naming_damage():
                self._reader, self._pid = _open_reader(self.address), os.getpid()
                self._check(self._reader.metadata)
        return self._reader

    @contextmanager
    def naming_damage(self) -> Iterator[None]:
        """If the block raises Damaged, add kind and key of this artifact to the error."""
        try:
            yield
        except Damaged as error:
            error.key, error.kind = parse_name(self.address) or ("", "")
            raise

    @property
    def meta(self) -> dict[str, Any]:
        """The metadata: key, kind, recipe, inputs, names, software, statistics, leaves, digest."""
        return self.reader.metadata

    @property
    def key(self) -> str:
        """The key, 64 hex digits."""
        return str(self.meta["key"])

    @property
    def kind(self) -> str:
        """The kind, e.g. `flow`."""
        return str(self.meta["kind"])

    @property
    def untrained(self) -> bool:
        """True if a network with random weights made it. Its numbers then mean nothing."""
        return bool(self.meta["statistics"].get("untrained"))

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the arrays, in the order in which they were added."""
        return tuple(self.meta["leaves"])

    def __getitem__(self, name: str) -> LazyArray:
        """An array in physical units: float32 with NaN if it is scaled, else as stored."""
        return self._lazy(name, raw=False)

    def raw(self, name: str) -> LazyArray:
        """An array as stored, without scale."""
        return self._lazy(name, raw=True)

    def table(self, name: str) -> Table:
        """A ragged table, read into memory."""
        return Table(self[name][:], self[name].columns, self["frame_offsets"][:])

    def zarr(self) -> "Group":
        """All arrays in physical units as a read-only `zarr.Group`, which dask and xarray take.

        Each chunk is read when it is needed, inside the `with` block.
        """
        from features.store.zarr_group import as_group

        return as_group(self)

    def _lazy(self, name: str, raw: bool) -> LazyArray:
        if name not in self.names:
            raise KeyError(f"{self.kind} has no array {name!r}; there are: {', '.join(self.names)}")
        return LazyArray(self, name, raw)

    def _close_reader(self) -> None:
        reader, self._reader = self._reader, None
        if reader is not None:
            reader.close()

    def _check(self, meta: Mapping[str, Any]) -> None:
        """Refuse a file of a later format, and one that holds another artifact than its name says."""
        version, found = meta.get("format_version"), (str(meta.get("key")), str(meta.get("kind")))
        if isinstance(version, int) and version > FORMAT_VERSION:
            self._close_reader()
            raise Newer(f"{self.address} has format version {version}, {FORMAT_VERSION} is known; update vad-features")
        if parse_name(self.address) not in (None, found):
            self._close_reader()
            raise Damaged(
                f"{self.address} holds {found[1]} {found[0][:12]}, not what its name says; see features verify"
            )


def read_artifact(address: str | Path) -> Artifact:
    """The artifact at a path or an fsspec address. Its name says its format.

    Raises Damaged if the file is not what was committed, and OSError if it does not exist.
    """
    artifact = Artifact(address)
    artifact.reader  # noqa: B018  opens the file, so that errors show now
    return artifact
