"""Windows of frames decoded straight from a dataset's videos, aligned with the features in a store."""

import logging
import time
from array import array
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np

from features.config.resolve import resolve
from features.config.schema import Config
from features.datasets.base import Video
from features.errors import NotStored, SourceError, StoreError
from features.pipeline.commands.compute_manifest import PROJECT as COMPUTE_PROJECT
from features.pipeline.commands.source_videos import find_source_videos
from features.report.media.footage import Footage
from features.store.library import Library
from features.store.links import writable_path
from features.store.lookup.video_metadata import VideoMetadata
from features.store.manifest import Manifest
from features.store.store import Store
from features.video.decoding.checksums import checksum_file, frame_checksums
from features.video.index import VideoIndex
from features.video.raw_streams.readings import reading_with_digest
from features.video.reading import DEFAULT_LIMITS, ReaderName, make_index, read_window, require_reader
from features.video.sampling import Sampling, frame_size, sampled_frames
from features.video.scan import ScanCache, open_scan_cache
from features.video.scan_cache.signature import signature_of

LOGGER = logging.getLogger("features")


@dataclass(frozen=True)
class SourceWindows:
    """One video, ready for random access. `numbers` are the source numbers of its sampled frames."""

    path: Path
    signature: bytes
    index: VideoIndex
    sampling: Sampling
    numbers: np.ndarray
    reader: ReaderName
    checksum_cache: Path | None

    def read(self, start: int, stop: int) -> np.ndarray:
        """Decode a range of sampled frames: uint8 (stop - start, height, width, 3).

        Raises SourceError if the file has changed or cannot be decoded.
        """
        if self.index.reader != "images" and _signature(self.path) != self.signature:
            raise SourceError(f"{self.path} has changed since the dataset was created; create the dataset again")
        size, numbers = frame_size(self.index, self.sampling)[:2], self.numbers[start:stop]
        return read_window(
            self.path,
            self.index,
            numbers,
            size,
            reader=self.reader,
            checksum_cache=self.checksum_cache,
            scaler=self.sampling.scaler,
        )


def open_source_windows(
    library: Library, dataset: str, names: Sequence[str], root: Path | None, reader: ReaderName, cache: Path | None
) -> list[SourceWindows]:
    """Locate and verify the named videos of a stored dataset. `root` overrides the folder in which they were found.

    decord's frames are verified against checksums, which are computed now and kept in `cache`, or else in the store.

    Raises NotStored if a video cannot be found, and StoreError if it differs from the one behind the stored features.
    """
    require_reader(reader)
    dataset = library.called(dataset)
    manifest = next(each for each in library.roots_of(dataset) if each.facts.get(dataset))
    sampling = _sampling(manifest)
    stored = library.dataset(dataset)
    is_local = isinstance(library.store, Store)
    if reader == "decord" and not (cache or is_local):
        raise StoreError("decord needs a local folder for frame checksums; pass unpacked=FOLDER")
    cache = _checksum_folder(library, cache) if reader == "decord" else None
    scans = open_scan_cache(library.store) if is_local else None
    opened = []
    for video in _find_videos(library, manifest, dataset, names, root):
        index = _matching_index(scans, video, library.source(dataset, video.id))
        if cache and index.reader != "images":
            _cache_checksums(video.path, index, cache)
        numbers = sampled_frames(index, sampling).astype(np.int32)
        if not manifest.frozen:
            _require_stored_shape(stored[video.id], len(numbers), frame_size(index, sampling)[:2])
        seconds: Any = array("d", index.seconds)  # a quarter of a tuple's memory, in every loader worker
        compact = replace(index, seconds=seconds)
        opened.append(SourceWindows(video.path, _signature(video.path), compact, sampling, numbers, reader, cache))
    return opened


def find_footage(
    library: Library, manifest: Manifest, dataset: str, root: Path | None = None
) -> Callable[[str], Footage] | None:
    """Return a function that opens a video as a manifest's run saw it; None if the dataset has only features.

    The function raises StoreError for a video that is missing or has changed. `root` overrides the dataset's folder.
    """
    sources = manifest.datasets[dataset]
    videos = find_source_videos(library, manifest, dataset, sources, root).videos
    if videos and all(video.recording for video in videos.values()):
        return None
    scans = open_scan_cache(library.store) if isinstance(library.store, Store) else None

    def open_footage(name: str) -> Footage:
        if name not in videos or videos[name].recording:
            raise NotStored(f"cannot find the frames of {name}")
        index = scans.index(videos[name].path) if scans else None
        if not index or index.digest != sources.get(name):
            index = _matching_index(scans, videos[name], sources.get(name))
        return Footage(videos[name].path, index, _sampling(manifest), source_detail=True)

    return open_footage


def _checksum_folder(library: Library, chosen: Path | None) -> Path:
    """Return the folder for frame checksums: in the folder that the user has chosen, or else in the store."""
    if chosen:
        return chosen.absolute() / "frame-checksums"
    return writable_path(Path(library.store.path).absolute(), "frame-checksums/file").parent


def _sampling(manifest: Manifest) -> Sampling:
    """Return the sampling behind a manifest's features. A published manifest has config entries, but no recipes."""
    if manifest.frozen:
        recipes = (each["parameters"] for each in manifest.frozen.get("features", ()) if each["kind"] == "frames")
        return Sampling.from_parameters(next(recipes, {}))
    entry = manifest.asked.get("features", {}).get("frames", "native")
    return resolve(Config.model_validate({"dataset": "folder", "features": {"frames": entry}}), "folder").sampling


def _require_stored_shape(stored: VideoMetadata, frames: int, size: Sequence[int]) -> None:
    """Raise StoreError unless the decoded frames have the number and (height, width) of those behind the features."""
    if (frames, *size) != (stored.frames, stored.height, stored.width):
        raise StoreError(
            f"the store does not record how the frames of {stored.id} were sampled; "
            "compute the features yourself, or request them without frames"
        )


def _cache_checksums(path: Path, index: VideoIndex, cache: Path) -> None:
    frame_checksums(path, index, DEFAULT_LIMITS, cache)
    if not checksum_file(index, cache).exists():
        raise StoreError(f"decord needs to keep frame checksums, but {cache} cannot be written; pass unpacked=FOLDER")


def _signature(path: Path) -> bytes:
    """Return the signature of a source file as bytes, or b"" if it has none."""
    signature = signature_of(path)
    return signature.value if signature else b""


def _find_videos(
    library: Library, manifest: Manifest, dataset: str, names: Sequence[str], root: Path | None
) -> list[Video]:
    """Locate the named source videos through the configs of a manifest; `root` overrides the dataset folder."""
    if manifest.project == COMPUTE_PROJECT:
        advice = 'store them with features.compute(..., frames="jpeg")'
        raise NotStored(f"the frames of {dataset} are not stored, and it has no config to find its videos; {advice}")

    found = find_source_videos(library, manifest, dataset, names, root)
    if not found.videos.keys() >= set(names):
        raise NotStored(
            f"the frames of {dataset} are not stored, and its videos cannot be found ({found.problem}); "
            "pass root=FOLDER"
        )
    return [found.videos[name] for name in names]


def _matching_index(scans: ScanCache | None, video: Video, digest: str | None) -> VideoIndex:
    """Load or build a video's frame index, and raise unless it matches the stored content digest."""
    if video.recording is not None:
        raise NotStored(f"{video.id} was published without frames; request only imported features")
    index = scans.index(video.path) if scans else None
    if not (scans and index and (index.seekable or scans.has_seek_result(video.path))):
        LOGGER.warning("%s: decoding it once to build an index for random access", video.path)
        started = time.time_ns()
        index = make_index(video.path)
        if scans:
            with suppress(StoreError):  # a read-only store only means repeating this next time
                scans.add(video.path, index, started)
    if stored := reading_with_digest(video.path, index, digest):
        return stored
    raise StoreError._with_remedy(
        f"{video.path} differs from the video stored as {video.id}", "pass root=FOLDER with the original"
    )
