"""How a run's videos and labels differ from those in an earlier manifest."""

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import numpy as np

from features.errors import FeaturesError
from features.pipeline.ground_truth import frame_labels
from features.pipeline.run import Run
from features.store.manifest import Manifest
from features.utils._text import and_more
from features.utils.formatting import format_count
from features.utils.run_lengths import encode_runs

SHOWN_VIDEOS = 3
# Positions in a video's row of a manifest; see `features.store.video_metadata`.
SPLIT, CATEGORY, LABELS, ROW_LENGTH = 0, 1, 7, 8
# Until a file is indexed, it may be a copy of a stored video, or have only a new timestamp.
PHRASES = {
    "new": "{count:new video} ({names})",
    "new, unindexed": "up to {count:new video}, not indexed yet ({names})",
    "replaced": "{count:replaced video} ({names})",
    "replaced, unindexed": "up to {count:replaced video}, not indexed yet ({names})",
    "unindexed": "up to {count:video} not indexed here, which may be the stored ones ({names})",
    "removed": "{count:removed video} ({names})",
    "renamed": "{count:renamed video} ({names})",
    "retried": "retrying {count:failed video} ({names})",
    "relabelled": "labels changed for {count:video} ({names})",
    "files": "precomputed files changed for {count:video} ({names})",
    "files, unindexed": "precomputed files changed for up to {count:video}, not indexed yet ({names})",
    "needed": "now needed for {count:more video} ({names})",
    "missing": "deleted or never finished for {count:video} ({names})",
    "key": "the name, frame rate or recording gaps give another key for {count:video} ({names})",
}

# A key of `PHRASES`, and a video's ID.
VideoChange = tuple[str, str]


@dataclass(frozen=True)
class _Count:
    """A number that is formatted with the noun in its format specification."""

    number: int

    def __format__(self, noun: str) -> str:
        return format_count(self.number, noun)


def describe_videos(changes: Iterable[VideoChange]) -> Iterator[str]:
    """Yield one phrase for each kind of change.

    >>> list(describe_videos([("new", "a"), ("new", "b"), ("removed", "c")]))
    ['2 new videos (a, b)', '1 removed video (c)']
    """
    by_change: dict[str, list[str]] = defaultdict(list)
    for change, video in changes:
        by_change[change].append(video)
    for change, videos in by_change.items():
        names = ", ".join(videos[:SHOWN_VIDEOS]) + and_more(videos, SHOWN_VIDEOS)
        yield PHRASES[change].format(count=_Count(len(videos)), names=names)


class VideoChanges:
    """A comparison of a run's videos with one dataset of a manifest. Videos are matched by content, then by name."""

    def __init__(self, run: Run, manifest: Manifest, dataset: str) -> None:
        self._run = run
        self._manifest = manifest
        self._dataset = dataset
        self._source_of = manifest.datasets.get(dataset, {})

    @cached_property
    def _sources(self) -> set[str]:
        return set(self._source_of.values())

    @cached_property
    def _facts(self) -> dict[str, Sequence[Any]]:
        """Video ID -> row of metadata, for the videos that could be read. Early versions stored none."""
        try:
            rows = json.loads(self._manifest.facts.get(self._dataset, "{}"))
        except (ValueError, RecursionError):
            return {}
        items = rows.items() if isinstance(rows, dict) else ()
        return {video: row for video, row in items if isinstance(row, list) and len(row) == ROW_LENGTH}

    def has_common_videos(self) -> bool:
        """Return whether the manifest has any of the run's videos. For an unindexed one, the name must do."""
        videos = self._run.videos
        pairs = zip(videos, videos.digests, strict=True)
        return any(source in self._sources if source else video.id in self._source_of for video, source in pairs)

    def of_row(self, row: int) -> str:
        """Return how a video is new, as a key of `PHRASES`; "" if the manifest has its content."""
        source = self._run.videos.digests[row]
        if source in self._sources:
            return ""
        change = "replaced" if self._run.videos[row].id in self._source_of else "new"
        return change if source else f"{change}, unindexed"

    def in_splits(self, splits: Collection[str]) -> Iterator[VideoChange]:
        """Yield (change, video ID) for the videos that joined or left these splits, or were replaced there."""
        videos = self._run.videos
        earlier = {video: source for video, source in self._source_of.items() if self._was_in(video, splits)}
        earlier_sources = set(earlier.values())
        rows = [row for row, video in enumerate(videos) if video.split in splits and not videos.problems[row]]
        for row in rows:
            if videos.digests[row] not in earlier_sources:
                yield self.of_row(row) or "new", videos[row].id
        current_ids = {videos[row].id for row in rows}
        current_sources = {videos.digests[row] for row in rows}
        for video, source in earlier.items():
            if video not in current_ids and source not in current_sources:
                yield "removed", video

    def _was_in(self, video: str, splits: Collection[str]) -> bool:
        return video in self._facts and self._facts[video][SPLIT] in splits

    def renamed(self) -> Iterator[VideoChange]:
        """Yield ("renamed", video ID) for the videos whose content the manifest has under another name."""
        videos = self._run.videos
        for video, source in zip(videos, videos.digests, strict=True):
            if source in self._sources and self._source_of.get(video.id) != source:
                yield "renamed", video.id

    @cached_property
    def recategorised(self) -> list[int]:
        """The rows of the unchanged videos that have another video-level label."""
        videos = self._run.videos
        categories = [video.annotation.category if video.annotation else "" for video in videos]
        return [row for row in self._unchanged_rows if categories[row] != self._facts[videos[row].id][CATEGORY]]

    @cached_property
    def relabelled(self) -> list[int]:
        """The rows of the unchanged videos that have other frame labels, or another video-level label."""
        if self._manifest.facts_digest == self._run._metadata_digest:
            return []
        edited = [row for row in self._unchanged_rows if self._has_other_frame_labels(row)]
        return sorted({*edited, *self.recategorised})

    @cached_property
    def _unchanged_rows(self) -> list[int]:
        videos = self._run.videos
        pairs = enumerate(zip(videos, videos.digests, strict=True))
        same = (row for row, (video, source) in pairs if self._source_of.get(video.id) == source)
        return [row for row in same if videos[row].id in self._facts and not videos.problems[row]]

    def _has_other_frame_labels(self, row: int) -> bool:
        """Compare a video's labels with the stored ones. Its index is read only if they must be sampled first."""
        run = self._run
        video = run.videos[row]
        stored = self._facts[video.id][LABELS]
        try:
            native = run._dataset_of(video).labels_for(video.id, int(run.videos.frames[row]))
            if native is None or stored is None:
                return (native is None) != (stored is None)
            if _are_same_unsampled(native, stored):
                return False
            sampled = frame_labels(run, row)
        except (FeaturesError, IndexError):  # the labels no longer fit the video, which the survey reports
            return True
        return sampled is None or encode_runs(sampled) != stored


def _are_same_unsampled(native: np.ndarray, stored: Any) -> bool:
    """Return whether labels equal the stored runs, or are the same constant, which no sampling changes."""
    runs = encode_runs(native)
    is_one_run = len(runs) == 1 and isinstance(stored, list) and len(stored) == 1 and isinstance(stored[0], list)
    return runs == stored or (is_one_run and stored[0][:2] == runs[0][:2] and runs[0][1] == 0)
