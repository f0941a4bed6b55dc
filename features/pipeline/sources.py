"""Reads the sources of videos, and the published files beside them, or asks the scan cache what it knows of them.

A source is the video itself. If only poses were published, it is a recording: the pose file.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

import numpy as np

from features.config.schema import Config
from features.datasets.base import Recording, Video, files_of
from features.pipeline.videos import Videos
from features.registry import find
from features.store.digest import digest
from features.store.store import Store
from features.video.index import Index, corrected, displayed
from features.video.scan import ScanCache, scan_cache
from features.video.source import source_digest

# The digest that a key gets if a video has no file of a role. If a file appears later, the key changes.
NO_FILE = digest("no file", None)


def scans_for(config: Config, store: Store) -> ScanCache:
    """Return the store's scan cache, with the reading that a config's videos get.

    Public datasets are read as stored, like the code of their papers does, whatever tags their files carry.
    """
    own = find("dataset", config.dataset_name).own
    return scan_cache(store, as_stored=not own or config.dataset_options.get("display") == "stored")


def scan_of(scans: ScanCache, listed: Sequence[Video], roles: Sequence[str]) -> Videos:
    """What earlier scans know of videos, and of their published files of these roles. Reads no video."""
    named = [(role, row, files_of(video.files, role)) for role in roles for row, video in enumerate(listed)]
    count, published = len(listed), [path for *_, paths in named for path in paths]
    # Published files are never decoded as frames, even in the folder of a video's images.
    as_stored = [video.recording is not None for video in listed] + [True] * len(published)
    found = scans.lookup([video.path for video in listed] + published, as_stored=as_stored)
    files = {role: [NO_FILE] * count for role in roles}
    known = iter(found.digests[count:])
    for role, row, paths in named:
        files[role][row] = _joined([next(known) for _ in paths])
    videos = Videos(
        listed,
        list(found.digests[:count]),
        list(found.problems[:count]),
        found.frames[:count].astype(np.int64),
        found.heights[:count].astype(np.int64),
        found.widths[:count].astype(np.int64),
        found.rates[:count],
        files,
    )
    for row, video in enumerate(listed):
        if video.recording is not None and videos.digests[row]:
            _record(videos, row, video.recording)
    videos.refuse_doubles()
    return videos


def gapped_rows(scans: ScanCache, videos: Videos) -> set[int]:
    """The rows of the scanned videos that have recording gaps. Only videos without a steady rate are looked up."""
    unsteady = np.flatnonzero((videos.rates == 0) & (videos.frames > 0)).tolist()
    return {row for row in unsteady if (index := index_of(scans, videos[row])) and index.gaps}


def _record(videos: Videos, row: int, recording: Recording) -> None:
    videos.digests[row], videos.problems[row] = recorded_digest(videos.digests[row], recording), ""
    videos.frames[row], videos.rates[row] = recording.frames, recording.fps
    videos.heights[row], videos.widths[row] = recording.height, recording.width


def index_of(scans: ScanCache, video: Video) -> Index | None:
    """The index of a video; None if it was never scanned, has changed, or cannot be used."""
    if video.recording is None:
        return scans.index(video.path)
    content = scans.digest(video.path)
    return recorded_index(content, video.recording) if content else None


def make_index_of(scans: ScanCache, video: Video) -> Index:
    """Read a video once, and put the result into the scan cache. Of a recording only the published file is hashed.

    Raises SourceError if the video cannot be used.
    """
    if video.recording is None:
        return scans.make_index(video.path)
    return recorded_index(scans.make_digest(video.path), video.recording)


def file_digests(scans: ScanCache, video: Video, roles: Collection[str]) -> dict[str, str]:
    """Role -> digest of the video's files of that role. Files that were never scanned are read now.

    Raises SourceError if a file cannot be read.
    """
    found = {
        role: [scans.digest(path) or scans.make_digest(path) for path in files_of(video.files, role)] for role in roles
    }
    return {role: _joined(digests) for role, digests in found.items()}


def is_content_of(scans: ScanCache, video: Video, digest_: str) -> bool:
    """Whether a video's present content has this digest. It is hashed if the scan cache does not know it.

    Raises SourceError if the video cannot be read.
    """
    content = scans.digest(video.path) or source_digest(video.path)
    if video.recording:
        return digest_ == recorded_digest(content, video.recording)
    stored = (content, corrected(content))
    return digest_ in (*stored, *map(displayed, stored))


def _joined(digests: Sequence[str]) -> str:
    """One digest for all files that a video has of a role; "" if one of them was never scanned."""
    if len(digests) < 2:
        return digests[0] if digests else NO_FILE
    return digest("files", list(digests)) if all(digests) else ""


def recorded_digest(content: str, recording: Recording) -> str:
    """The digest of a recording: of the published file, and of the number, size and rate of its frames."""
    return digest("recording", [content, recording.frames, recording.height, recording.width, recording.fps])


def recorded_index(content: str, recording: Recording) -> Index:
    """The index of a recording. Its reader is `none`."""
    return Index(
        digest=recorded_digest(content, recording),
        reader="none",
        frames=recording.frames,
        height=recording.height,
        width=recording.width,
        rotation=0,
        seconds=tuple(frame / recording.fps for frame in range(recording.frames)),
        key_frames=(),
        clock="frame rate",
    )


def only(videos: Sequence[Video], roles: Collection[str]) -> list[Video]:
    """The videos, with only those published files that have one of these roles. Others are never read."""
    return [
        replace(video, files={name: path for name, path in video.files.items() if name.partition("/")[0] in roles})
        if video.files
        else video
        for video in videos
    ]
