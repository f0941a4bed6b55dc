"""Digests and indexes of video sources and their precomputed files, from the scan cache or by reading them.

A source is the video itself. In a pose-only dataset it is a recording: the pose file.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.config.schema import Config
from features.datasets.base import Recording, Video, files_of
from features.errors import Transient
from features.extract.motion.bursts import is_stamped_in_bursts
from features.pipeline.state.dataset.pose_digests import POSES_ROLE, pose_input_digest
from features.pipeline.state.dataset.recordings import build_index, index_rate
from features.pipeline.state.dataset.videos import RunVideos
from features.registry import find
from features.store.digest import digest
from features.store.store import Store
from features.utils.fixed_failures import as_remembered
from features.video.index import VideoIndex
from features.video.raw_streams.readings import possible_digests
from features.video.scan import ScanCache, ScanResult, open_scan_cache
from features.video.source import source_digest

# The key input for a role in which a video has no file, so that the key changes if one is added.
NO_FILE_DIGEST = digest("no file", None)


def scan_cache_for(config: Config, store: Store) -> ScanCache:
    """Return the store's scan cache, set up for how this config's videos are decoded.

    Public datasets are read as stored, ignoring display tags, as their reference code does.
    """
    own = find("dataset", config.dataset_name).own
    return open_scan_cache(store, as_stored=not own or config.dataset_options.get("display") == "stored")


def lookup_videos(scans: ScanCache, listed: Sequence[Video], roles: Sequence[str]) -> RunVideos:
    """Look up videos and their precomputed files of these roles in the scan cache, without reading them."""
    count = len(listed)
    cached, files = _lookup_files(scans, listed, roles)
    videos = RunVideos(
        listed,
        list(cached.digests[:count]),
        [problem and as_remembered(problem) for problem in cached.problems[:count]],
        cached.frames[:count].astype(np.int64),
        cached.heights[:count].astype(np.int64),
        cached.widths[:count].astype(np.int64),
        cached.rates[:count],
        files,
        rate_origins=cached.rate_origins[:count],
    )
    for row, video in enumerate(listed):
        if video._read_error:  # its `index` job reports it
            videos.digests[row] = ""
        if video.recording is not None and videos.digests[row]:
            _set_recording(videos, row, video.recording)
    videos.reject_duplicate_videos()
    return videos


def _lookup_files(
    scans: ScanCache, listed: Sequence[Video], roles: Sequence[str]
) -> tuple[ScanResult, dict[str, list[str]]]:
    """Return one lookup, whose first rows are the videos, and role -> the digest of each video's files."""
    count = len(listed)
    paths = [video.path for video in listed]

    def position_of(path: Path, row: int) -> int:
        """Add a precomputed file to `paths`, unless it is the video's recording, which saves a `stat` call."""
        if listed[row].recording is not None and path == listed[row].path:
            return row
        paths.append(path)
        return len(paths) - 1

    positions = [
        (role, row, [position_of(path, row) for path in files_of(video.files, role)])
        for role in roles
        for row, video in enumerate(listed)
    ]
    # Precomputed files are never decoded as frames, even inside a video's image folder.
    as_stored = [video.recording is not None for video in listed] + [True] * (len(paths) - count)
    cached = scans.lookup(paths, as_stored=as_stored)
    files = {role: [NO_FILE_DIGEST] * count for role in roles}
    for role, row, own in positions:
        files[role][row] = _combine_digests([cached.digests[position] for position in own])
        if role == POSES_ROLE:
            try:
                files[role][row] = pose_input_digest(scans, listed[row], files[role][row])
            except Transient:  # the video's `index` job tries again, and reports it
                files[role][row] = ""
    return cached, files


def with_irregular_rows(scans: ScanCache, videos: RunVideos) -> RunVideos:
    """Add the rows of scanned videos with recording gaps or bursts. Only those without a steady rate are looked up."""
    gapped, in_bursts = set(), set()
    for row in np.flatnonzero((videos.rates == 0) & (videos.frames > 0)).tolist():
        index = cached_index(scans, videos[row])
        if index and index.gaps:
            gapped.add(row)
        if index and is_stamped_in_bursts(index):
            in_bursts.add(row)
    return replace(videos, gapped=gapped, in_bursts=in_bursts)


def _set_recording(videos: RunVideos, row: int, recording: Recording) -> None:
    """Fill in the digest, frame count, rate and size of a video that was published without frames."""
    videos.digests[row], videos.problems[row] = recording_digest(videos.digests[row], recording), ""
    videos.frames[row], videos.rates[row] = recording.frames, index_rate(recording)
    videos.heights[row], videos.widths[row] = recording.height, recording.width


def cached_index(scans: ScanCache, video: Video) -> VideoIndex | None:
    """Return a video's cached index; None if it was never scanned, has changed or is unusable."""
    if video.recording is None:
        return scans.index(video.path)
    content = scans.digest(video.path)
    return recording_index(content, video.recording) if content else None


def index_video(scans: ScanCache, video: Video) -> VideoIndex:
    """Index a video and add the result to the scan cache. For a recording, only hash its pose file.

    Raises SourceError if the video cannot be used.
    """
    if video.recording is None:
        return scans.make_index(video.path)
    return recording_index(scans.make_digest(video.path), video.recording)


def file_digests(scans: ScanCache, video: Video, roles: Collection[str]) -> dict[str, str]:
    """Return role -> digest of the video's files in that role, hashing those that are not cached.

    Raises SourceError if a file cannot be read.
    """
    by_role = {
        role: [scans.digest(path) or scans.make_digest(path) for path in files_of(video.files, role)] for role in roles
    }
    combined = {role: _combine_digests(digests) for role, digests in by_role.items()}
    if POSES_ROLE in combined:
        combined[POSES_ROLE] = pose_input_digest(scans, video, combined[POSES_ROLE])
    return combined


def has_digest(scans: ScanCache, video: Video, digest_: str) -> bool:
    """Return whether a video's current content has this digest, hashing it if it is not cached.

    Raises SourceError if the video cannot be read.
    """
    content = scans.digest(video.path) or source_digest(video.path)
    if video.recording:
        return digest_ == recording_digest(content, video.recording)
    return digest_ in possible_digests(content)


def _combine_digests(digests: Sequence[str]) -> str:
    """Combine the digests of a video's files in one role; "" if one of them was never scanned."""
    if len(digests) < 2:
        return digests[0] if digests else NO_FILE_DIGEST
    return digest("files", list(digests)) if all(digests) else ""


def recording_digest(content: str, recording: Recording) -> str:
    """Compute a recording's digest from its pose file and its frame count, size and rate."""
    source = [content, recording.entry] if recording.entry else content  # videos may share a file and a length
    return digest("recording", [source, recording.frames, recording.height, recording.width, recording.fps])


def recording_index(content: str, recording: Recording) -> VideoIndex:
    """Build the index of a recording. Its reader is `none`."""
    return build_index(recording_digest(content, recording), recording)


def keep_roles(videos: Sequence[Video], roles: Collection[str]) -> list[Video]:
    """Return the videos with only the precomputed files of these roles, so that the others are never read."""
    return [
        replace(video, files={name: path for name, path in video.files.items() if name.partition("/")[0] in roles})
        if video.files
        else video
        for video in videos
    ]
