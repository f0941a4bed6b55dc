"""Rewriting of the video names in the metadata of artifacts that are shared outside a store.

An artifact records the names under which it was first computed. Identical videos share artifacts, so those names may
belong to another dataset or project. Keys, arrays and content digests are not affected.
"""

import json
from collections.abc import Iterable, Mapping
from contextlib import closing
from pathlib import Path
from shutil import rmtree
from typing import Any, BinaryIO

from features.store.artifact import Artifact, read_artifact
from features.store.commit import as_store_error
from features.store.formats.checksums import require_seal
from features.store.formats.ranges import open_ranges
from features.store.formats.zarr_zip import ZARR_JSON
from features.store.formats.zipped import ZipReader, ZipWriter
from features.store.layout import SUFFIXES, kind_of
from features.store.manifest import Manifest
from features.store.sharing.converting import write_hdf5
from features.store.store import Store
from features.utils.files.local_paths import strip_local_paths


class RenamingStore(Store):
    """A view of a store whose artifacts name only the videos in the manifests `roots`.

    An artifact that names other videos is rewritten into `folder`. With `keep`, all copies are kept; otherwise only the
    latest. If `public`, the metadata also loses the folders of its paths.
    """

    def __init__(
        self, store: Store, roots: Iterable[Manifest], folder: Path, keep: bool = False, public: bool = False
    ) -> None:
        super().__init__(store.path, store.format, others=[other.path for other in store.others])
        self._store, self._folder, self._keep = store, folder, keep
        self._is_public = public
        self._ids: dict[str, list[str]] = {}  # source digest -> IDs of the videos with this content
        self._sources: dict[tuple[str, str], str] = {}
        for manifest in roots:
            for dataset, videos in manifest.datasets.items():
                for video, source in videos.items():
                    self._ids.setdefault(source, []).append(video)
                for feature, keys in manifest.features.get(dataset, {}).items():
                    self._sources.update(((kind_of(feature), key), source) for source, key in keys.items())
        self._all_ids = {video for videos in self._ids.values() for video in videos}

    def open(self, kind: str, key: str) -> Artifact:
        """Open an artifact, or its renamed copy. Raises the same errors as `Store.open`."""
        artifact = self._store.open(kind, key)
        metadata = {**artifact.meta, "names": self._current_names(artifact)}
        if self._is_public:
            metadata = strip_local_paths(metadata)
        if metadata == artifact.meta:
            return artifact
        copy = self._folder.joinpath(*Path(artifact.address).parts[-3:])
        with artifact:
            if not copy.exists():
                if not self._keep:
                    rmtree(self._folder / "objects", ignore_errors=True)
                _write_copy(artifact, metadata, copy)
        return read_artifact(copy)

    def _current_names(self, artifact: Artifact) -> list[str]:
        """Return the video IDs for an artifact's metadata, updated for videos that have been renamed."""
        names: list[str] = artifact.meta["names"]
        if source := self._sources.get((artifact.kind, artifact.key)):
            return names if set(names) <= set(self._ids[source]) else self._ids[source][:1]
        if artifact.kind == "evaluation":  # its key depends on the names, so they are always its own dataset's
            return names
        sources = artifact.meta["statistics"].get("sources", ()) if artifact.kind == "scores" else ()
        if len(sources) == len(names):
            return [self._video_id(name, source) for name, source in zip(names, sources, strict=True)]
        return [name for name in names if name in self._all_ids]

    def _video_id(self, name: str, source: str) -> str:
        """Return the video ID for a row of scores, or a digest prefix if the video is not being shared."""
        ids = self._ids.get(source, [source[:12]])
        return name if name in ids else ids[0]


def _write_copy(artifact: Artifact, metadata: Mapping[str, Any], path: Path) -> None:
    """Copy a local artifact with new metadata. Raises Damaged rather than resealing a corrupt file."""
    with Path(artifact.address).open("rb") as file:
        require_seal(file, artifact.address)
    with as_store_error(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("x+b") as copy:
            if path.name.endswith(SUFFIXES["zarr"]):
                _copy_zarr(artifact, metadata, copy)
            else:  # HDF5 would leave the replaced metadata in place, so the whole file is rewritten
                write_hdf5(artifact.reader, metadata, copy, artifact.address)


def _copy_zarr(artifact: Artifact, metadata: Mapping[str, Any], file: BinaryIO) -> None:
    """Copy the chunks without recompressing them."""
    with closing(open_ranges(artifact.address)) as ranges:
        reader, writer = ZipReader(ranges, str(artifact.address)), ZipWriter(file)
        for name in reader.entries:
            if name != ZARR_JSON:
                writer.add(name, reader.read(name))
        group = {**json.loads(reader.read(ZARR_JSON)), "attributes": metadata}
        writer.add(ZARR_JSON, json.dumps(group, ensure_ascii=False, indent=1).encode())
        writer.close()
