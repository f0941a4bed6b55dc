"""The HDF5 format (`.h5`): the same arrays and metadata as the Zarr format, readable by h5py without plugins.

The metadata is stored in the dataset `metadata.json`, because attributes are limited to 64 kB. The root group also has
the attributes `key`, `kind` and `format_version`. The seal is in the user block.
"""

import io
import json
import os
import re
import threading
import traceback
import weakref
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from math import prod
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import Damaged, PackageMissing, StoreError, Unreachable
from features.store.arrays.specs import Array, ArraySpec, chunk_shape, spec_from_file
from features.store.chunks.deflate import locate_chunks
from features.store.chunks.tables import has_grouped_chunks, row_bytes
from features.store.formats.checksums import SEAL_LENGTH, USER_BLOCK_SIZE, format_user_block, hash_file_range, is_seal
from features.store.formats.codecs import Decode
from features.store.formats.ranges import Ranges, RangesFile, RemoteRanges, is_remote, open_ranges
from features.utils.process.interrupts import deferring_interrupts
from features.utils.process.signal_errors import raise_if_from_handler
from features.utils.startup import gc_disabled


def import_h5py() -> Any:
    """Import and return h5py. Raises PackageMissing if it is not installed."""
    try:
        import h5py
    except ImportError as error:
        raise PackageMissing(f"HDF5 files need h5py ({error}); pip install h5py") from error
    return h5py


def open_hdf5(path: Path | str, mode: str = "r") -> Any:
    """Open a local HDF5 file for reading (`r`) or writing (`w`), without file locking.

    Many network file systems do not support locks. None are needed, because a file only gets its final name once it is
    complete.
    """
    try:
        return import_h5py().File(path, mode, locking=False)
    except OSError as error:
        if mode != "r" or not _ALREADY_OPEN.search(str(error)):
            raise
    return _open_ranges(open_ranges(path))


def _open_ranges(ranges: Ranges) -> Any:
    """Open a file or URL for reading through a Python file object, which HDF5 shares with no other handle."""
    try:
        return import_h5py().File(io.BufferedReader(RangesFile(ranges), _READ_AHEAD), "r")
    except BaseException as error:
        # h5py's frames hold a property list with the file object, which HDF5 would release after Python has ended.
        traceback.clear_frames(error.__traceback__)
        raise


METADATA = "metadata.json"
# Filters are chosen by a trial on the first rows, up to this many chunks or bytes.
TRIAL_CHUNKS, _TRIAL_BYTES = 8, 16 * 2**20
# HDF5's message for a failed system call.
_SYSTEM_ERROR = re.compile(r"errno = (\d+), error message = '([^']*)'")
# HDF5 shares one handle per file within a process, and rejects a second one with other settings.
_ALREADY_OPEN = re.compile(r"do(es)?n't match|not the same|already open")
_GZIP = {"compression": "gzip", "compression_opts": 4}
# Read-ahead for remote files, in bytes: HDF5 reads its index structures a few bytes at a time.
_READ_AHEAD = 65_536
# The metadata cache of a file that is one of many. HDF5 counts bytes on disk; in memory, they take ten times as much.
_SMALL_METADATA_CACHE = 32_768
# Earlier versions of HDF5 cannot list chunks, or leave the user block out of their addresses.
_CHUNK_ADDRESSES_SINCE = (1, 14, 4)

Region = tuple[slice, ...]
RowBlock = tuple[int, Array]


class _SafeFile(io.RawIOBase):
    """A file wrapper for HDF5 that never raises, but records the first error in `failure`.

    An exception in one of its callbacks leaves HDF5 with a file that it can neither write nor close, and the process
    eventually segfaults, possibly at exit. After a failure, writes are ignored and reads return zeros.
    """

    def __init__(self, file: Any) -> None:
        super().__init__()
        self._file = file
        self._position = 0
        self._end = 0
        self.failure: BaseException | None = None

    def check(self) -> None:
        """Raise the recorded error, if any."""
        if self.failure is not None:
            raise self.failure

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        """Set the position, and return it."""
        self._position = offset + {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self._end}[whence]
        return self._position

    def tell(self) -> int:
        """Return the current position."""
        return self._position

    def readinto(self, buffer: Any, /) -> int:
        """Fill the whole buffer, padding with zeros beyond the end of the file."""
        view = memoryview(buffer).cast("B")
        data = self._call_recording_failure(lambda: self._read(len(view)))
        view[:] = bytes(data or b"").ljust(len(view), b"\0")
        self._position += len(view)
        return len(view)

    def write(self, data: Any, /) -> int:
        """Write all of `data`."""
        view = memoryview(data).cast("B")
        self._call_recording_failure(lambda: self._write(view))
        self._position += len(view)
        self._end = max(self._end, self._position)
        return len(view)

    def truncate(self, size: int | None = None, /) -> int:
        """Resize the file."""
        self._end = self._position if size is None else size
        self._call_recording_failure(lambda: self._file.truncate(self._end))
        return self._end

    def _read(self, size: int) -> bytes:
        self._file.seek(self._position)
        parts = []
        while size and (part := self._file.read(size)):
            parts.append(part)
            size -= len(part)
        return b"".join(parts)

    def _write(self, view: memoryview) -> None:
        self._file.seek(self._position)
        while view:
            view = view[self._file.write(view) :]

    def _call_recording_failure(self, call: Any) -> Any:
        """Run a file operation, storing any error in `failure` instead of raising; skip it after a failure."""
        if self.failure is not None:
            return None
        try:
            return call()
        except BaseException as error:
            self.failure = error
            return None


class _NewHdf5File:
    """An HDF5 file that is written through a file object, which must be open for reading too.

    Signals wait until HDF5 returns. If a handler raised in `_SafeFile` while h5py releases a dataset, its exception
    would be dropped together with that dataset's unwritten chunks.
    """

    def __init__(self, file: Any, **options: Any) -> None:
        self._safe = _SafeFile(file)
        h5py = import_h5py()
        with ExitStack() as on_error:
            with deferring_interrupts():
                self._h5 = h5py.File(self._safe, "w", **options)
                # HDF5 closes open files at exit, when the interpreter has shut down and _SafeFile cannot be called.
                self._finalizer = weakref.finalize(self, _close_discarded, self._h5, self._safe)
                on_error.callback(self.discard)
            on_error.pop_all()

    def discard(self) -> None:
        """Close an unfinished file now. The garbage collector would do so later, and drop a signal's exception."""
        self._finalizer()

    @deferring_interrupts()
    def _close_file(self) -> None:
        self._h5.close()
        self._finalizer.detach()


class Hdf5Writer(_NewHdf5File):
    """A chunk-by-chunk writer for the HDF5 format."""

    def __init__(self, file: Any) -> None:
        super().__init__(file, userblock_size=USER_BLOCK_SIZE)
        self._file = file
        self._specs: dict[str, ArraySpec] = {}
        self._pending: dict[str, list[RowBlock]] = {}

    def add(self, spec: ArraySpec) -> None:
        """Declare an array."""
        self._specs[spec.name] = spec
        self._pending[spec.name] = []

    @deferring_interrupts()
    def write(self, name: str, first: int, rows: Array) -> None:
        """Write whole chunks of rows, starting at row `first`. Only the last chunk may be incomplete."""
        if name in self._pending:
            pending = self._pending[name]
            pending.append((first, rows.copy()))
            if len(pending) >= TRIAL_CHUNKS or sum(block.nbytes for _, block in pending) >= _TRIAL_BYTES:
                self._create_array(name)
        else:
            _append_rows(self._h5[name], first, rows)
        self._safe.check()

    def close(self, metadata: Mapping[str, Any]) -> None:
        """Write the metadata, close the HDF5 file, and write the seal."""
        self._close_hdf5(metadata)
        seal = format_user_block(hash_file_range(self._file, USER_BLOCK_SIZE))
        self._file.seek(0)
        self._file.write(seal)

    @deferring_interrupts()
    def _close_hdf5(self, metadata: Mapping[str, Any]) -> None:
        try:
            for name in list(self._pending):
                self._create_array(name)
            self._safe.check()
            text = json.dumps(metadata, ensure_ascii=False, allow_nan=False).encode()
            self._h5.create_dataset(METADATA, data=np.frombuffer(text, np.uint8), chunks=(len(text),), **_GZIP)
            for name in ("format_version", "key", "kind"):
                self._h5.attrs[name] = metadata[name]
        finally:
            self._close_file()
        self._safe.check()

    @deferring_interrupts()
    def limit_metadata_cache(self) -> None:
        """Keep only the end of the chunk index in memory, which suffices if one array is written after another."""
        _limit_metadata_cache(self._h5)

    def _create_array(self, name: str) -> None:
        """Create an array's dataset with the filters that best compress its buffered rows, and write them."""
        spec = self._specs[name]
        blocks = self._pending.pop(name)
        _create_dataset(self._h5, spec, _choose_filters(spec, blocks), blocks)


class PlainHdf5Writer(_NewHdf5File):
    """A writer for the uncompressed HDF5 files of other programs."""

    @deferring_interrupts()
    def add(self, name: str, shape: tuple[int, ...], dtype: str) -> None:
        """Create a dataset."""
        self._h5.create_dataset(name, shape, dtype)
        self._safe.check()

    @deferring_interrupts()
    def write(self, name: str, first: int, rows: Array) -> None:
        """Write rows of a dataset, starting at row `first`."""
        self._h5[name][first : first + len(rows)] = rows
        self._safe.check()

    def close(self) -> None:
        """Write what HDF5 has buffered. The file object stays open."""
        self._close_file()
        self._safe.check()


def _limit_metadata_cache(h5: Any) -> None:
    config = h5.id.get_mdc_config()
    config.set_initial_size = True
    config.initial_size = config.min_size = config.max_size = _SMALL_METADATA_CACHE
    h5.id.set_mdc_config(config)


@deferring_interrupts()
def _close_discarded(h5: Any, file: _SafeFile) -> None:
    """Close the HDF5 file of a discarded writer without further writes."""
    file.failure = file.failure or StoreError("the writer was discarded")
    h5.close()


def _choose_filters(spec: ArraySpec, blocks: list[RowBlock]) -> dict[str, Any]:
    """Choose an array's filters: gzip level 4 after byte shuffle or, for int16, after scaleoffset if smaller.

    scaleoffset stores each chunk's minimum and bit width. It wins on smooth flow and loses when a few vectors are
    large: the compression ratio relative to float32 is 16.9 versus 13.8 on Ped2, but 3.9 versus 4.9 on traffic. It is
    lossy for floats.
    """
    if np.dtype(spec.dtype).itemsize == 1:
        return _GZIP
    shuffle, scaleoffset = _GZIP | {"shuffle": True}, _GZIP | {"scaleoffset": 0}
    if spec.dtype != "int16" or not blocks:
        return shuffle
    return min((shuffle, scaleoffset), key=lambda filters: _compressed_size(spec, blocks, filters))


def _compressed_size(spec: ArraySpec, blocks: list[RowBlock], filters: Mapping[str, Any]) -> int:
    """Measure the compressed size of `blocks` in bytes, using an in-memory file."""
    # HDF5 identifies even in-memory files by name, and several threads may run trials at once.
    with import_h5py().File(f"trial {threading.get_ident()}", "w", driver="core", backing_store=False) as trial:
        array = _create_dataset(trial, spec, filters, blocks)
        trial.flush()
        return int(array.id.get_storage_size())


def _create_dataset(file: Any, spec: ArraySpec, filters: Mapping[str, Any], blocks: list[RowBlock]) -> Any:
    """Create the HDF5 dataset of an array, with its attributes and first rows."""
    dtype = np.dtype(spec.dtype).newbyteorder("<")
    array = file.create_dataset(
        spec.name,
        shape=(0, *spec.row_shape),
        maxshape=(None, *spec.row_shape),
        chunks=chunk_shape(spec),
        dtype=dtype,
        fillvalue=spec.fill_value,
        **filters,
    )
    for name, value in spec.attributes().items():
        array.attrs[name] = dtype.type(value) if name == "_FillValue" else value
    if spec.dims:
        array.attrs["dimension_names"] = list(spec.dims)
    for first, rows in blocks:
        _append_rows(array, first, rows)
    return array


def _append_rows(array: Any, first: int, rows: Array) -> None:
    array.resize(first + len(rows), axis=0)
    array[first:] = rows


class Hdf5Reader:
    """A reader for the HDF5 format, from a path or fsspec URL.

    Raises Damaged if the file has no seal or HDF5 cannot open it.
    """

    def __init__(self, address: str | Path) -> None:
        self._address = str(address)
        self._arrays: dict[str, Any] = {}
        self._specs: dict[str, ArraySpec] = {}
        self._access: Any = None
        self.seal = _first_bytes(address)
        if not is_seal(self.seal):
            raise Damaged._with_remedy(f"{address}: the file is incomplete (no seal)", "delete it and run again")
        try:
            self._remote = RemoteRanges(self._address) if is_remote(address) else None
            with self._without_collections():
                self._h5 = _open_ranges(self._remote) if self._remote else open_hdf5(address)
        except TimeoutError:
            raise
        except (OSError, RuntimeError) as error:
            raise_if_from_handler(error)
            if isinstance(error, OSError) and error.errno:  # a failed system call: the file may be intact
                raise OSError(error.errno, os.strerror(error.errno), self._address) from error
            raise self._damage_error(f"cannot open the HDF5 file ({error})") from error
        # Otherwise HDF5 closes it at exit, calling into a Python file object that has been destroyed.
        weakref.finalize(self, self._h5.close)
        try:
            with self._reading("the metadata"):
                self.metadata: dict[str, Any] = json.loads(bytes(self._h5[METADATA][:]))
        except Damaged:
            self._h5.close()
            raise

    def close(self) -> None:
        """Close the file."""
        self._h5.close()

    def limit_caches(self) -> None:
        """Keep no decoded chunks and little of the chunk index. By default, each array may keep 8 MiB of chunks."""
        h5p = import_h5py().h5p
        self._access = h5p.create(h5p.DATASET_ACCESS)
        self._access.set_chunk_cache(0, 0, 1.0)
        _limit_metadata_cache(self._h5)

    def names(self) -> tuple[str, ...]:
        """Return the names of all arrays in the file."""
        with self._reading("the list of arrays"):
            return tuple(name for name in self._h5 if name != METADATA)

    def spec(self, name: str) -> ArraySpec:
        """Return the spec of an array."""
        if name not in self._specs:
            self._specs[name] = self._read_spec(name)
        return self._specs[name]

    def _read_spec(self, name: str) -> ArraySpec:
        with self._reading(f"array {name!r}"):
            array = self._array(name)
            attributes = {
                key: value.tolist() if isinstance(value, np.ndarray | np.generic) else value
                for key, value in array.attrs.items()
            }
            dims = tuple(attributes.get("dimension_names", ()))
            return spec_from_file(name, array.dtype.name, array.shape, array.chunks[0], dims, attributes)

    def shape(self, name: str) -> tuple[int, ...]:
        """Return the shape of an array."""
        with self._reading(f"array {name!r}"):
            return tuple(self._array(name).shape)

    def missing(self, name: str) -> list[str]:
        """Describe how many chunks of an array are missing. HDF5 would silently read them as fill values."""
        with self._reading(f"array {name!r}"):
            array = self._array(name)
            expected = prod(-(-whole // size) for whole, size in zip(array.shape, array.chunks, strict=True))
            absent = expected - array.id.get_num_chunks()
        return [f"{name}: {absent} of {expected} chunks"] if absent else []

    def unknown(self) -> list[str]:
        """Return an empty list: every object in an HDF5 file is an array or the metadata."""
        return []

    def read(self, name: str, region: Region) -> Array:
        """Read the stored values of a region, given as one slice per axis. Only overlapping chunks are read."""
        if self._remote:  # HDF5 asks for one chunk at a time
            spec = self.spec(name)
            rows = region[0].stop - region[0].start
            self._remote.expect(rows * row_bytes(spec) if has_grouped_chunks(spec) else 0)
        with self._reading(f"rows {region[0].start} to {region[0].stop} of {name!r}"):
            return np.asarray(self._array(name)[region])

    def locate_chunks(self, name: str) -> tuple[Decode, Array] | None:
        """Return an array's decoder and the (start, stop) of each chunk; None if only HDF5 can read them."""
        if import_h5py().version.hdf5_built_version_tuple < _CHUNK_ADDRESSES_SINCE:
            return None
        with self._reading(f"array {name!r}"):
            return locate_chunks(self._array(name))

    def _array(self, name: str) -> Any:
        """Return a dataset, kept open so that HDF5 caches its chunk index."""
        if name not in self._arrays:
            h5py = import_h5py()
            self._arrays[name] = h5py.Dataset(h5py.h5d.open(self._h5.id, name.encode(), self._access), readonly=True)
        return self._arrays[name]

    @contextmanager
    def _reading(self, part: str) -> Iterator[None]:
        """Convert h5py errors to Damaged: corrupt files cause almost every exception type.

        A failed system call is raised as OSError instead, since the file may be intact.
        """
        try:
            with self._without_collections():
                yield
        except MemoryError, Unreachable, TimeoutError:
            raise
        except Exception as error:
            raise_if_from_handler(error)
            raise_system_error(error, self._address)
            raise self._damage_error(f"cannot read {part} ({error})") from error

    @contextmanager
    def _without_collections(self) -> Iterator[None]:
        """Pause the garbage collector while HDF5 reads a URL.

        h5py holds its global lock while it waits for fsspec's thread. If a collection in that thread freed any object
        of h5py, it would wait for that lock forever. Taking the lock first keeps other readers from ending the pause.
        """
        if self._remote is None:
            yield
            return
        with import_h5py()._objects.phil, gc_disabled():
            yield

    def _damage_error(self, problem: str) -> Damaged:
        return Damaged._with_remedy(
            f"{self._address}: {problem}", "delete it and run again, or check it with features verify"
        )


def raise_system_error(error: Exception, address: str | Path) -> None:
    """Raise OSError if an h5py error of any class reports a failed system call."""
    if match := _SYSTEM_ERROR.search(str(error)):
        raise OSError(int(match[1]), match[2], address) from error


def _first_bytes(address: str | Path) -> bytes:
    """Read the start of the file, where the seal is."""
    with closing(open_ranges(address)) as ranges:
        return ranges.read(0, min(ranges.size, SEAL_LENGTH))
