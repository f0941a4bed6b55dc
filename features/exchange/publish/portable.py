"""Artifacts in a form that every reader of zarr 3 opens. Keys and contents stay."""

import json
from collections.abc import Collection, Mapping
from dataclasses import replace
from pathlib import Path
from shutil import rmtree

from features.errors import StoreError
from features.store.arrays import chunk_shape
from features.store.artifact import Artifact, read_artifact
from features.store.checksums import require_seal
from features.store.codecs import PCODEC
from features.store.commit import as_store_error
from features.store.layout import SUFFIXES, object_path
from features.store.ranges import open_ranges
from features.store.remote import RemoteStore
from features.store.store import Store
from features.store.zarr_zip import ZarrWriter
from features.store.zipped import ZipReader
from features.utils.quoting import in_python
from features.utils.system import usable_cores

# How published files are read without this package.

ZARR, HDF5 = frozenset({"zarr"}), frozenset({"h5py"})


def packages(address: Path | str) -> frozenset[str]:
    """The Python packages that read an artifact's file: `ZARR` if every reader of zarr 3 does, `HDF5`, or more."""
    return ZARR | ({"pcodec"} if PCODEC in codecs(address) else set()) if _is_zarr(address) else HDF5


def codecs(address: Path | str) -> set[str]:
    """The names of all codecs in a file of the zarr form."""
    ranges = open_ranges(address)
    try:
        archive = ZipReader(ranges, str(address))
        documents = (json.loads(archive.read(name)) for name in archive.entries if name.endswith("/zarr.json"))
        return {codec["name"] for document in documents for codec in document["codecs"]}
    finally:
        ranges.close()


def _is_zarr(address: Path | str) -> bool:
    return str(address).endswith(SUFFIXES["zarr"])


def reading_code(file: str, array: str, needed: Collection[str]) -> str:
    """Code that reads an array of a file with these packages."""
    template = ZARR_CODE if _is_zarr(file) else HDF5_CODE
    return template.format(file=in_python(file), array=in_python(array), packages=" ".join(in_order(needed)))


def in_order(needed: Collection[str]) -> list[str]:
    """The packages, those that all files of a form need first.

    >>> in_order({"pcodec", "zarr"})
    ['zarr', 'pcodec']
    """
    return sorted(needed, key=["zarr", "h5py", "pcodec"].index)


ZARR_CODE = """import zarr  # pip install {packages}

file = {file}
stored = zarr.open_group(zarr.storage.ZipStore(file, mode="r"), mode="r")[{array}]
values = stored[:] * stored.attrs.get("scale_factor", 1) + stored.attrs.get("add_offset", 0)"""

HDF5_CODE = """import h5py  # pip install {packages}

file = {file}
stored = h5py.File(file, locking=False)[{array}]
values = stored[:] * stored.attrs.get("scale_factor", 1) + stored.attrs.get("add_offset", 0)"""


def require_form(target: Store | RemoteStore, files: Mapping[tuple[str, str], Path], portable: bool) -> None:
    """Raise StoreError if a store has one of these artifacts (kind, key) in another form than it would get now.

    It would stay as it is. `files` are those that would be copied, before they are made portable.
    """
    remote = isinstance(target, RemoteStore)
    if not remote and not portable:
        return  # what lies in a folder is described as it is
    listed = {artifact for begin in {key[:2] for _, key in files} for artifact in target.matching(begin)}
    there = listed.intersection(files)
    # Behind an address one of each kind must do: every look is a request.
    for kind, key in dict(there).items() if remote else there:
        with target.open(kind, key) as artifact:
            if packages(artifact.address) != (ZARR if portable else packages(files[kind, key])):
                advice = "say --portable if you said it before, and only then, or publish to a place of its own"
                raise StoreError(f"{target} has {kind} {key[:12]} in another form; {advice}")


class PortableStore(Store):
    """A store whose artifacts open in the portable form. Those that have another one are copied to a `folder` first.

    keep  keep these copies. Else there is one at a time
    """

    def __init__(self, store: Store | RemoteStore, folder: Path, keep: bool) -> None:
        assert isinstance(store, Store)  # who has an address only says `features pull` first
        super().__init__(store.path, store.format, others=[other.path for other in store.others])
        self._folder, self._keep = folder, keep

    def open(self, kind: str, key: str) -> Artifact:
        """An artifact in the portable form. Raises what `Store.open` does."""
        artifact = super().open(kind, key)
        if packages(artifact.address) == ZARR:
            return artifact
        copy = self._folder / object_path(kind, key, SUFFIXES["zarr"])
        with artifact:
            if not copy.exists():
                if not self._keep:
                    rmtree(self._folder / "objects", ignore_errors=True)
                copy.parent.mkdir(parents=True, exist_ok=True)
                write_portable(artifact, copy)
        return read_artifact(copy)


def write_portable(artifact: Artifact, path: Path) -> None:
    """Write a local artifact to a new file, with codecs that every reader of zarr 3 knows.

    Raises Damaged if the artifact is not what was committed.
    """
    with Path(artifact.address).open("rb") as file:
        require_seal(file, artifact.address)
    with as_store_error(path), path.open("xb") as file:
        writer = ZarrWriter(file, threads=usable_cores())
        for name in artifact.names:
            _write_array(artifact, name, writer)
        writer.close(artifact.meta)


def _write_array(artifact: Artifact, name: str, writer: ZarrWriter) -> None:
    stored = artifact.raw(name)
    spec = replace(stored.spec, codec="portable")
    writer.add(spec)
    rows = chunk_shape(spec)[0]
    for start in range(0, len(stored), rows):
        writer.write(name, start, stored[start : start + rows])
