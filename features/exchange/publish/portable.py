"""Conversion of artifacts to a portable form that any Zarr 3 reader opens. Keys and contents are unchanged."""

import json
from collections.abc import Collection, Mapping
from dataclasses import replace
from pathlib import Path
from shutil import rmtree

from features.errors import StoreError
from features.store.arrays.specs import chunk_shape
from features.store.artifact import Artifact, read_artifact
from features.store.commit import as_store_error
from features.store.formats.checksums import require_seal
from features.store.formats.codecs import PCODEC
from features.store.formats.ranges import open_ranges
from features.store.formats.zarr_zip import ZarrWriter
from features.store.formats.zipped import ZipReader
from features.store.layout import SUFFIXES, object_path
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.process.system import usable_cores
from features.utils.text.quoting import quote_python

ZARR, HDF5 = frozenset({"zarr"}), frozenset({"h5py"})


def required_packages(address: Path | str) -> frozenset[str]:
    """Return the Python packages needed to read an artifact: `HDF5`, or `ZARR` plus any extra codec package."""
    return ZARR | ({"pcodec"} if PCODEC in codec_names(address) else set()) if _is_zarr(address) else HDF5


def codec_names(address: Path | str) -> set[str]:
    """Return the names of all codecs used in a Zarr artifact."""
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
    """Return example code that reads an array from a file without this package."""
    template = ZARR_CODE if _is_zarr(file) else HDF5_CODE
    return template.format(file=quote_python(file), array=quote_python(array), packages=" ".join(sort_packages(needed)))


def sort_packages(needed: Collection[str]) -> list[str]:
    """Sort package names, with the container format's package first.

    >>> sort_packages({"pcodec", "zarr"})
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


def require_same_format(target: Store | RemoteStore, files: Mapping[tuple[str, str], Path], portable: bool) -> None:
    """Raise StoreError if the target already has one of these (kind, key) artifacts in a different format.

    Existing artifacts are never rewritten. `files` are the source files, before any conversion to the portable form.
    """
    remote = isinstance(target, RemoteStore)
    if not remote and not portable:
        return  # the files in a local folder are described as they are
    listed = {artifact for prefix in {key[:2] for _, key in files} for artifact in target.matching(prefix)}
    existing = listed.intersection(files)
    # Each remote check costs a request, so check only one artifact per kind.
    for kind, key in dict(existing).items() if remote else existing:
        with target.open(kind, key) as artifact:
            if required_packages(artifact.address) != (ZARR if portable else required_packages(files[kind, key])):
                advice = "pass --portable only if you did before, or publish to a new location"
                raise StoreError(f"{target} has {kind} {key[:12]} in another format; {advice}")


class PortableStore(Store):
    """A view of a store that opens artifacts in the portable form, converting them into `folder` if necessary.

    keep  whether to keep all converted copies; otherwise only the latest is kept
    """

    def __init__(self, store: Store | RemoteStore, folder: Path, keep: bool) -> None:
        assert isinstance(store, Store)  # a remote store must be pulled first
        super().__init__(store.path, store.format, others=[other.path for other in store.others])
        self._folder, self._keep = folder, keep

    def open(self, kind: str, key: str) -> Artifact:
        """Open an artifact in the portable form. Raises the same errors as `Store.open`."""
        artifact = super().open(kind, key)
        if required_packages(artifact.address) == ZARR:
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
    """Rewrite a local artifact to a new file, using only codecs that every Zarr 3 reader supports.

    Raises Damaged if the artifact fails its checksum.
    """
    with Path(artifact.address).open("rb") as file:
        require_seal(file, artifact.address)
    with as_store_error(path), path.open("xb") as file:
        writer = ZarrWriter(file, threads=usable_cores())
        for name in artifact.names:
            _write_array(artifact, name, writer)
        writer.close(artifact.meta)


def _write_array(artifact: Artifact, name: str, writer: ZarrWriter) -> None:
    """Copy one array of an artifact chunk by chunk, re-encoding it with the portable codec."""
    stored = artifact.raw(name)
    spec = replace(stored.spec, codec="portable")
    writer.add(spec)
    rows = chunk_shape(spec)[0]
    for start in range(0, len(stored), rows):
        writer.write(name, start, stored[start : start + rows])
