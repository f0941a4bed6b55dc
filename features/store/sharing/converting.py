"""Conversion of Zarr artifacts to HDF5 while they are copied. Keys, metadata and content digests stay the same."""

import json
import logging
from collections.abc import Collection, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO

from features.errors import Damaged, StoreError
from features.store.arrays.specs import Array, ArraySpec, chunk_shape
from features.store.chunks.tables import row_bytes
from features.store.commit import new_file, open_temporary_file
from features.store.formats.checksums import LeafHasher, require_seal
from features.store.formats.hdf5 import TRIAL_CHUNKS, Hdf5Writer, import_h5py
from features.store.formats.ranges import is_remote
from features.store.formats.zarr_zip import ZarrReader
from features.store.layout import SUFFIXES, iter_artifacts, object_path, parse_artifact_name
from features.store.links import writable_path
from features.store.store import Store, copy_verified
from features.utils.files.system_errors import naming_file
from features.utils.text.formatting import format_count

if TYPE_CHECKING:
    from features.store.artifact import FormatReader

LOGGER = logging.getLogger("features")

# Small chunks are converted several at a time, since a call into h5py costs as much as compressing 10 kB.
BLOCK_BYTES = 2**20


class Hdf5Store(Store):
    """A store that converts the Zarr files that it takes to HDF5. Raises PackageMissing without h5py."""

    def __init__(self, path: Path | str) -> None:
        import_h5py()  # before anything is written
        super().__init__(path, "hdf5", create=True)

    def take(self, address: Path | str) -> int:
        """Like `Store.take`, but return the size of the HDF5 file. Raises Damaged rather than resealing damage."""
        if not str(address).endswith(SUFFIXES["zarr"]):
            return super().take(address)

        key, kind = parse_artifact_name(address) or ("", "")
        final = writable_path(self.path, object_path(kind, key, SUFFIXES["hdf5"]))
        with ExitStack() as stack:
            local = stack.enter_context(self._verified_file(address, final))
            reader = stack.enter_context(closing(ZarrReader(local)))
            file = stack.enter_context(new_file(self._disk, final))
            write_hdf5(reader, reader.metadata, file, address)
        self.forget_failure(kind, key)
        return final.stat().st_size

    @contextmanager
    def _verified_file(self, address: Path | str, final: Path) -> Iterator[Path]:
        """Yield a local file that matches its seal. A download goes beside `final`, since `TMPDIR` may be small."""
        if not is_remote(address):
            with naming_file(address), Path(address).open("rb") as source:
                require_seal(source, address)
            yield Path(address)
            return

        with open_temporary_file(self._disk, final) as (file, temporary):
            copy_verified(address, file)
            file.finish()
            yield temporary

    def warn_of_zarr_files(self, wanted: Collection[tuple[str, str]]) -> None:
        """Say how many of these (kind, key) artifacts the store has only as Zarr. A stored file is never replaced."""
        by_format: dict[str, set[tuple[str, str]]] = {name: set() for name in SUFFIXES}
        for prefix in {key[:2] for _, key in wanted}:
            for file in iter_artifacts(self.path, prefix):
                by_format[file.format].add((file.kind, file.key))

        if unconverted := by_format["zarr"].intersection(wanted) - by_format["hdf5"]:
            LOGGER.warning(
                "%s already has %s as Zarr, which it keeps; to get all as HDF5, pull into a new store with --store DIR",
                self,
                format_count(len(unconverted), "artifact"),
            )


def write_hdf5(reader: "FormatReader", metadata: Mapping[str, Any], file: BinaryIO, address: Path | str) -> None:
    """Write the arrays of the artifact at `address` to a new HDF5 file, in bounded memory.

    Raises Damaged unless their values match the checksums in `metadata`.
    """
    with _reading(address):
        entries = dict(metadata["leaves"])
        json.dumps([metadata, int(metadata["format_version"])], allow_nan=False)  # the writer needs both, at its end
        specs = [reader.spec(name) for name in entries]

    writer = Hdf5Writer(file)
    try:
        writer.limit_metadata_cache()
        for spec in specs:
            writer.add(spec)
            for start, rows in _checked_blocks(reader, spec, entries[spec.name], address):
                writer.write(spec.name, start, rows)
        writer.close(metadata)
    finally:
        writer.discard()  # which does nothing after `close`


def _checked_blocks(
    reader: "FormatReader", spec: ArraySpec, entry: Mapping[str, Any], address: Path | str
) -> Iterator[tuple[int, Array]]:
    """Yield (first row, stored rows) of an array, and then compare them with its entry in the metadata's `leaves`."""
    with _reading(address):
        leaves = LeafHasher(replace(spec, block_rows=entry["block_rows"]))
        whole_row = [slice(0, size) for size in spec.row_shape]
        for start, stop in _block_bounds(spec, reader.shape(spec.name)[0]):
            rows = reader.read(spec.name, (slice(start, stop), *whole_row))
            leaves.update(rows)
            yield start, rows

        if leaves.content()["digest"] != entry["digest"]:
            raise Damaged(f"the values of {spec.name!r} do not match their checksum")


def _block_bounds(spec: ArraySpec, rows: int) -> Iterator[tuple[int, int]]:
    """Split an array's rows into blocks of whole chunks. Those on which the writer tries its filters stay single."""
    chunk_rows = chunk_shape(spec)[0]
    block_rows = chunk_rows * max(1, BLOCK_BYTES // (chunk_rows * row_bytes(spec)))
    trial_rows = min(rows, TRIAL_CHUNKS * chunk_rows)
    return pairwise([*range(0, trial_rows, chunk_rows), *range(trial_rows, rows, block_rows), rows])


@contextmanager
def _reading(address: Path | str) -> Iterator[None]:
    """Report a sealed file that cannot be decoded as damaged, so that the other files are still copied."""
    try:
        yield
    except (StoreError, LookupError, TypeError, ValueError, AttributeError) as error:
        problem = error._problem if isinstance(error, StoreError) else f"{type(error).__name__}: {error}"
        problem = problem.removeprefix(f"{address}: ")
        raise Damaged._with_remedy(f"{address}: {problem}", "run `features verify` for details") from error
