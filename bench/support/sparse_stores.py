"""Stores of flow with millions of frames, written in seconds. Part of `bench.large_store`.

Each file has the whole chunk index and metadata of its length, but only the chunks that will be read. The checksums of
blocks and files are placeholders, which a read does not check and `features verify` rejects.
"""

import hashlib
import json
import shutil
import zipfile
import zlib
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import h5py
import numpy as np

from features.extract.flow.backend import flow_array_spec
from features.store.artifact import open_writer
from features.store.formats.hdf5 import METADATA
from features.store.formats.zipped import LOCAL, ZipEntry, ZipWriter, _central_header, _end_records
from features.store.layout import SUFFIXES, object_path
from features.store.manifest import Manifest, project_id
from features.store.store import Store

DATASET, STEPS_PER_PIXEL = "large", 64


class SparseVideo(NamedTuple):
    """A video of `frames` frames, of which only `rows` are written."""

    number: int
    frames: int
    rows: Iterable[int]

    @property
    def key(self) -> str:
        """The video's ID and digest, and its flow's key."""
        return hashlib.sha256(b"%d" % self.number).hexdigest()


def write_sparse(folder: Path, form: str, flow: np.ndarray, videos: Sequence[SparseVideo]) -> None:
    """Write a store, or a folder of `npy` files, in which each video repeats `flow`, float32 (n, 2, h, w)."""
    if form == "npy":
        _write_npy(folder, flow, videos)
        return
    store, template = Store(folder, form, create=True), folder / "template"
    with template.open("w+b") as file:
        writer = open_writer(file, form, "", "flow", {})
        writer.add(flow_array_spec(*flow.shape[2:], STEPS_PER_PIXEL))
        writer.append("flow", flow)
        writer.close()
    {"zarr": _write_zarr, "hdf5": _write_hdf5}[form](template, len(flow), videos)
    keys = {video.key: video.key for video in videos}
    facts = [[v.key, ["train", "normal", v.frames, *flow.shape[2:], [1, 30], [[0, 1, v.frames]], None]] for v in videos]
    listed = {DATASET: keys}, {DATASET: {"flow": keys}}
    manifest = Manifest(project_id(folder), "", str(folder), 0.0, *listed, facts={DATASET: json.dumps(facts)})
    store.write_manifest(manifest.name, manifest)


def _write_npy(folder: Path, flow: np.ndarray, videos: Sequence[SparseVideo]) -> None:
    folder.mkdir()
    for video in videos:
        with (folder / f"{video.number}.npy").open("wb") as file:
            header = {"descr": "<f4", "fortran_order": False, "shape": (video.frames, *flow.shape[1:])}
            np.lib.format.write_array_header_1_0(file, header)
            start = file.tell()
            file.truncate(start + video.frames * flow[0].nbytes)
            for row in video.rows:
                file.seek(start + row * flow[0].nbytes)
                file.write(flow[row % len(flow)].tobytes())


def _write_zarr(template: Path, period: int, videos: Sequence[SparseVideo]) -> None:
    with zipfile.ZipFile(template) as archive:
        chunks = [archive.read(f"flow/c/{row}/0/0/0") for row in range(period)]
        array, group = (json.loads(archive.read(name)) for name in ("flow/zarr.json", "zarr.json"))
        seal = archive.comment
    crcs, offsets, records = [*map(zlib.crc32, chunks)], [0], []
    for row in range(max(video.frames for video in videos)):
        entry = ZipEntry(f"flow/c/{row}/0/0/0", offsets[-1], len(chunks[row % period]), crcs[row % period])
        offsets.append(entry.offset + LOCAL.size + len(entry.name) + entry.size)
        records.append(_central_header(entry))
    for video in videos:
        array["shape"][0], directory = video.frames, records[: video.frames]
        _describe(group["attributes"], video)
        with _new_path(template.parent, video, "zarr").open("wb") as file:
            for row in video.rows:
                file.seek(offsets[row])
                ZipWriter(file).add(f"flow/c/{row}/0/0/0", chunks[row % period])
            file.seek(offsets[video.frames])
            for name, document in (("flow/zarr.json", array), ("zarr.json", group)):
                data = json.dumps(document, indent=1).encode()
                directory.append(_central_header(ZipEntry(name, file.tell(), len(data), zlib.crc32(data))))
                ZipWriter(file).add(name, data)
            start = file.tell()
            file.write(b"".join(directory))
            file.write(_end_records(len(directory), start, file.tell()) + seal)


def _write_hdf5(template: Path, period: int, videos: Sequence[SparseVideo]) -> None:
    """Grow the template by chunks of one byte, and copy it at each video's length."""
    with h5py.File(template, "r+") as growing:
        array, metadata = growing["flow"], json.loads(bytes(growing.pop(METADATA)[:]))
        chunks = [array.id.read_direct_chunk((row, 0, 0, 0))[1] for row in range(period)]
        for video in sorted(videos, key=lambda video: video.frames):
            rows = range(len(array), video.frames)
            array.resize(video.frames, axis=0)
            for row in rows:
                array.id.write_direct_chunk((row, 0, 0, 0), b"\0")
            growing.flush()
            with h5py.File(shutil.copy(template, _new_path(template.parent, video, "hdf5")), "r+") as file:
                for row in video.rows:
                    file["flow"].id.write_direct_chunk((row, 0, 0, 0), chunks[row % period])
                _describe(metadata, video)
                text = np.frombuffer(json.dumps(metadata).encode(), np.uint8)
                file.create_dataset(METADATA, data=text, chunks=text.shape, compression="gzip")


def _describe(metadata: dict[str, Any], video: SparseVideo) -> None:
    """Give the metadata a video's key, length and number of block checksums."""
    leaves = metadata["leaves"]["flow"]
    metadata["key"], leaves["shape"][0] = video.key, video.frames
    leaves["sha256"] = [hashlib.sha256(b"%d" % row).hexdigest() for row in range(0, video.frames, leaves["block_rows"])]


def _new_path(store: Path, video: SparseVideo, form: str) -> Path:
    path = store / object_path("flow", video.key, SUFFIXES[form])
    path.parent.mkdir(exist_ok=True)
    return path
