"""Where each video's boxes start in a file of many videos, also if some of them are broken."""

from collections import Counter
from dataclasses import replace
from pathlib import Path

from features.datasets.base import Dataset, Video
from features.datasets.limit import LeftOut, stated_length
from features.datasets.precomputed.boxes import BOXES_ROLE, count_entries, in_shared_file
from features.pipeline.state.dataset.sources import lookup_videos
from features.pipeline.state.dataset.videos import RunVideos
from features.video.index import VideoIndex, describe_defects
from features.video.scan import ScanCache


def with_box_offsets(videos: RunVideos, left_out: LeftOut, scans: ScanCache, dataset: Dataset) -> RunVideos:
    """Give the videos their offsets. A broken video fails, and counts with the length that it had when intact.

    Raises ConfigError if such a length is unknown, or if the lengths do not add up to the file's.
    """
    rows = [row for row, video in enumerate(videos) if in_shared_file(video)]
    if not rows:
        return videos

    lengths, problems = videos.frames.tolist(), list(videos.problems)
    for row in rows:
        if problems[row] and not lengths[row]:
            lengths[row] = stated_length(dataset, videos[row])

    differing = _differing_files(videos, lengths, left_out)
    for row in rows:
        file = videos[row].files[BOXES_ROLE]
        index = _index(videos, row, scans) if file in differing and videos.frames[row] else None
        if index and (index.problem or index.missing):
            problems[row] = f"it does not fit {file} ({describe_defects(index)}); replace it"
            lengths[row] = stated_length(dataset, videos[row]) if index.problem else index.frames + len(index.missing)
    return replace(videos, listed=left_out.with_frame_offsets(videos.listed, lengths), problems=problems)


def left_out_length(dataset: Dataset, scans: ScanCache, video: Video) -> int:
    """Return the length of a video that `limit` leaves out: from its index if a run has made one."""
    digest = lookup_videos(scans, [video], ()).digests[0]
    index = scans.index_by_digest(digest) if digest and not video.recording else None
    return index.frames if index else stated_length(dataset, video)


def _differing_files(videos: RunVideos, lengths: list[int], left_out: LeftOut) -> set[Path]:
    """Return the files whose length differs from the total of their videos; none while a length is unknown."""
    totals = Counter[Path]()
    for video, frames in zip(videos, lengths, strict=True):
        if in_shared_file(video):
            if not frames:
                return set()
            totals[video.files[BOXES_ROLE]] += frames
    for entries in left_out.boxes:
        totals[Path(entries.file)] += entries.frames
    return {file for file, total in totals.items() if total != count_entries(file)}


def _index(videos: RunVideos, row: int, scans: ScanCache) -> VideoIndex | None:
    fresh = videos.indexes.get(row)
    return VideoIndex.from_json(dict(fresh)) if fresh else scans.index_by_digest(videos.digests[row])
