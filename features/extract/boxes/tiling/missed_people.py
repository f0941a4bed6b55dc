"""The statistic `missed_people`: a few frames are searched again with finer tiles, to see whom the boxes lack.

This probe runs after a video's boxes, so it cannot change them. Its counts are statistics of the artifact, which lets a
run warn about reused boxes too.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from features.extract.boxes.backend import DETECTOR, BoxBackend, FrameBlock
from features.extract.boxes.presets import MIN_DETECTION_AREA
from features.extract.boxes.select import DetectionFilter, area_in_pixels, box_areas
from features.extract.boxes.tiling.tiles import MIN_TILE, Tiling
from features.extract.feature import VideoInput
from features.utils.iou import box_iou
from features.utils.text.formatting import format_count
from features.video.sampling import sampled_frames

# The statistics of a `boxes` artifact: the fraction, and the counts and frame sizes behind it.
MISSED_PEOPLE, PROBE = "missed_people", "people_probe"
COUNTS = ("found", "missed", "below_min_area")
PROBE_FRAMES = 6
PROBE_SCORE = 0.5
MATCH_IOU = 0.4
MIN_PEOPLE = 10  # fewer say nothing: a bottle that looks like a person counts once in each frame
MAX_MISSED = 0.4  # ordinary footage has about 0.2, mostly people who are half hidden
# Among hundreds of ordinary videos a few exceed the limit, so a warning needs this fraction of them.
MIN_AFFECTED_VIDEOS = 0.1
MIN_POOLED_VIDEOS = 3  # with missed people, where no single video has enough to tell


def finer_tile(tile: int | None, height: int, width: int) -> int:
    """Return the side of the probe's tiles, which is also the setting to try.

    >>> finer_tile(None, 960, 1712), finer_tile(480, 960, 1712)
    (680, 320)
    """
    longer = max(height, width)
    side = tile * 2 // 3 if tile and tile < longer else longer * 2 // 5
    return max(MIN_TILE, side - side % 10)


def probed_frames(video: VideoInput) -> set[int]:
    """Return the evenly spread frames of the whole video that the extractor owns, as indices into its input."""
    segment = video.segment
    count = video.frames if segment is None else len(sampled_frames(video.index, video.sampling))
    frames = set(np.linspace(0, count - 1, PROBE_FRAMES).round().astype(int).tolist())
    if segment is None:
        return frames
    return {segment.position(frame) for frame in frames if segment.start <= frame < segment.stop}


@dataclass(frozen=True)
class PeopleProbe:
    """Counts the people that finer tiles find in a frame, and those of them that have no box."""

    detector: BoxBackend
    people: tuple[int, ...]
    keep: DetectionFilter
    tile: int | None

    def count(self, frame: FrameBlock, boxes: np.ndarray) -> dict[str, int]:
        """Return the `COUNTS` for a block of one frame, given its rows (k, 7) of the `boxes` table."""
        height, width = frame.frames.shape[1:3]
        kept = boxes[boxes[:, 6] == DETECTOR, :6]
        tiling = Tiling(finer_tile(self.tile, height, width), max(PROBE_SCORE, self.keep.score))
        found = tiling.detect(self.detector, frame, 0, kept)
        found = found[np.isin(found[:, 5], self.people) & (found[:, 4] > tiling.score)]
        found = found[box_areas(found) >= MIN_DETECTION_AREA]
        missed = found[~(box_iou(found, kept) > MATCH_IOU).any(axis=1)]
        too_small = box_areas(missed) < area_in_pixels(self.keep.min_area, height, width)
        return dict(zip(COUNTS, (len(found), len(missed), int(too_small.sum())), strict=True))


def probe_statistics(video: VideoInput, counts: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Sum the counts of a video's frames or segments into the statistics of its artifact."""
    total = _sum_counts(counts)
    sizes = {"frame_size": [video.height, video.width], "source_side": max(video.index.height, video.index.width)}
    fraction = total["missed"] / total["found"] if total["found"] >= MIN_PEOPLE else 0.0
    return {MISSED_PEOPLE: fraction, PROBE: {**{name: total[name] for name in COUNTS}, **sizes}}


def _sum_counts(counts: Iterable[Mapping[str, Any]]) -> Counter[str]:
    return sum((Counter({name: each[name] for name in COUNTS}) for each in counts), Counter[str]())


def missed_people_warning(name: str, tile: int | None, videos: Mapping[str, Mapping[str, Any]]) -> str:
    """Return one line if the boxes lack many people, or else "". `videos` maps IDs to the statistics of their boxes.

    The setting to try depends on the frame size, so the line is about the size with the most affected videos.
    """
    by_size: dict[tuple[int, ...], dict[str, Any]] = defaultdict(dict)
    for video, statistics in videos.items():
        if PROBE in statistics and statistics[PROBE]["found"]:
            by_size[tuple(statistics[PROBE]["frame_size"])][video] = statistics[PROBE]
    affected = max(map(_affected_videos, by_size.values()), key=len, default={})
    if not affected:
        return ""
    total = _sum_counts(affected.values())
    first = next(iter(affected))
    where = f"video {first}" if len(affected) == 1 else f"{format_count(len(affected), 'video')}, such as {first},"
    return (
        f"Missed people: about {total['missed'] / total['found']:.0%} of the people in {where} have no box, so they "
        f"are absent from all that is computed from {name}. {_advice(name, tile, [*affected.values()])}"
    )


def _affected_videos(probes: Mapping[str, Any]) -> dict[str, Any]:
    """Return the videos that lack many people by themselves, or else together, as those of lone people do."""
    sparse = {video: probe for video, probe in probes.items() if probe["found"] < MIN_PEOPLE}
    affected = {video: probe for video, probe in probes.items() if _misses_many(probe)}
    if affected and len(affected) >= MIN_AFFECTED_VIDEOS * (len(probes) - len(sparse)):
        return affected
    for pool in (probes, sparse):  # a few crowded videos would outweigh the sparse ones
        affected = {video: probe for video, probe in pool.items() if probe["missed"]}
        widespread = len(affected) >= max(MIN_POOLED_VIDEOS, MIN_AFFECTED_VIDEOS * len(probes))
        if widespread and _misses_many(_sum_counts(pool.values())):
            return affected
    return {}


def _misses_many(counts: Mapping[str, int]) -> bool:
    return counts["missed"] >= MIN_PEOPLE and counts["missed"] > MAX_MISSED * counts["found"]


def _advice(name: str, tile: int | None, probes: Sequence[Mapping[str, Any]]) -> str:
    total, (height, width) = _sum_counts(probes), probes[0]["frame_size"]
    settings = f"tile: {finer_tile(tile, height, width)}"
    if total["below_min_area"] > total["missed"] / 4:
        settings += f" and min_area: {MIN_DETECTION_AREA}"
    advice = f"Under {name}, try {settings}."
    if (source := max(probe["source_side"] for probe in probes)) > max(height, width):
        advice += (
            f" Tiles cannot restore what max_side discards: frames are scaled down from {source} to "
            f"{max(height, width)} pixels. If you raise it, raise tile in proportion."
        )
    return advice
