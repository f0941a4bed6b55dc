"""How a run's videos and labels differ from those in an earlier manifest."""

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import numpy as np

from features.datasets.base import Video
from features.errors import FeaturesError
from features.pipeline.state.dataset.ground_truth import frame_labels
from features.pipeline.state.run import Run
from features.store.manifest import DigestColumn, Manifest
from features.utils.run_lengths import encode_runs
from features.utils.text.formatting import format_count
from features.utils.text.layout import and_more

SHOWN_VIDEOS = 3
# Positions in a video's row of a manifest; see `features.store.lookup.video_metadata`.
SPLIT, CATEGORY, LABELS, ROW_LENGTH = 0, 1, 7, 8
# Until a file is indexed, it may be a copy of a stored video, or have only a new timestamp.
PHRASES = {
    "new": "{count:new video} ({names})",
    "new, unindexed": "up to {count:new video}, not indexed yet ({names})",
    "replaced": "{count:replaced video} ({names})",
    "replaced, unindexed": "up to {count:replaced video}, not indexed yet ({names})",
    "unindexed": "up to {count:video} not indexed here, which may be the stored ones ({names})",
    "removed": "{count:removed video} ({names})",
    "failed": "{count:failed video} ({names})",
    "renamed": "{count:renamed video} ({names})",
    "retried": "retrying {count:failed video} ({names})",
    "relabelled": "labels changed for {count:video} ({names})",
    "files": "precomputed files changed for {count:video} ({names})",
    "files, unindexed": "precomputed files changed for up to {count:video}, not indexed yet ({names})",
    "needed": "now needed for {count:more video} ({names})",
    "missing": "not computed yet, or deleted, for {count:video} ({names})",
    "corrected": "an earlier release misjudged the timing of {count:video} ({names})",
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


def as_dict(column: Mapping[str, str]) -> Mapping[str, str]:
    """Return the index of a manifest's column, in which a lookup is several times faster."""
    return column.digest_by_name if isinstance(column, DigestColumn) else column


class VideoChanges:
    """A comparison of a run's videos with one dataset of a manifest. Videos are matched by content, then by name."""

    def __init__(self, run: Run, manifest: Manifest, dataset: str) -> None:
        self._run = run
        self._manifest = manifest
        self._dataset = dataset
        self._by_splits: dict[frozenset[str], list[VideoChange]] = {}  # the models of a grid ask for the same

    @cached_property
    def _source_of(self) -> Mapping[str, str]:
        return as_dict(self._manifest.datasets.get(self._dataset, {}))

    @cached_property
    def _sources(self) -> set[str]:
        return set(self._source_of.values())

    @cached_property
    def _facts(self) -> dict[str, Sequence[Any]]:
        """Video ID -> row of metadata, for the videos that could be read. Early versions stored none."""
        try:
            rows = json.loads(self._manifest.facts.get(self._dataset, "{}"))
        except ValueError, RecursionError:
            return {}
        items = rows.items() if isinstance(rows, dict) else ()
        return {video: row for video, row in items if _is_video_row(row)}

    def has_common_videos(self) -> bool:
        """Return whether the manifest has any of the run's videos. For an unindexed one, the name must do."""
        videos = self._run.videos
        pairs = zip(videos, videos.digests, strict=True)
        return any(source in self._sources if source else video.id in self._source_of for video, source in pairs)

    @cached_property
    def new_rows(self) -> dict[int, str]:
        """Row -> key of `PHRASES`, for the videos whose content the manifest lacks."""
        videos = self._run.videos
        sources = self._sources
        changes = {}
        for row, source in enumerate(videos.digests):
            if source not in sources:
                change = "replaced" if videos[row].id in self._source_of else "new"
                changes[row] = change if source else f"{change}, unindexed"
        return changes

    def in_splits(self, splits: Collection[str]) -> list[VideoChange]:
        """Return the videos that joined or left these splits, or were replaced there."""
        chosen = frozenset(splits)
        if chosen not in self._by_splits:
            self._by_splits[chosen] = list(self._compare_splits(chosen))
        return self._by_splits[chosen]

    def _compare_splits(self, splits: Collection[str]) -> Iterator[VideoChange]:
        videos = self._run.videos
        if not self._facts:  # the earlier splits are unknown
            yield from ((new, videos[row].id) for row, new in self.new_rows.items() if videos[row].split in splits)
            return
        earlier = {video: self._source_of.get(video) for video, row in self._facts.items() if row[SPLIT] in splits}
        current = self._usable_videos(splits)
        earlier_sources = set(earlier.values())
        for video, (row, source) in current.items():
            if source not in earlier_sources:
                yield self.new_rows.get(row, "new"), video
        yield from self._dropped_videos(earlier, current)

    def _usable_videos(self, splits: Collection[str]) -> dict[str, tuple[int, str]]:
        """Return video ID -> row and content digest, for the videos of these splits that have not failed."""
        videos = self._run.videos
        columns = enumerate(zip(videos.listed, videos.digests, videos.problems, strict=True))
        return {
            video.id: (row, source)
            for row, (video, source, problem) in columns
            if video.split in splits and not problem
        }

    def _dropped_videos(
        self, earlier: Mapping[str, str | None], current: Mapping[str, tuple[int, str]]
    ) -> Iterator[VideoChange]:
        """Yield the earlier videos that match no current one by name or content."""
        unlisted = [video for video in earlier if video not in current]
        current_sources = {source for _, source in current.values()} if unlisted else set()
        for video in unlisted:
            if earlier[video] not in current_sources:
                yield "failed" if video in self._failed_ids else "removed", video

    @cached_property
    def _failed_ids(self) -> set[str]:
        videos = self._run.videos
        return {videos[row].id for row, problem in enumerate(videos.problems) if problem}

    def renamed(self) -> Iterator[VideoChange]:
        """Yield ("renamed", video ID) for the videos whose content the manifest has under another name."""
        videos = self._run.videos
        for video, source in zip(videos, videos.digests, strict=True):
            if source in self._sources and self._source_of.get(video.id) != source:
                yield "renamed", video.id

    @cached_property
    def recategorised(self) -> list[int]:
        """The rows of the unchanged videos that have another video-level label."""
        return [
            row
            for row, video, facts in self._unchanged
            if facts[CATEGORY] != (video.annotation.category if video.annotation else "")
        ]

    @cached_property
    def relabelled(self) -> list[int]:
        """The rows of the unchanged videos that have other frame labels, or another video-level label."""
        edited = [row for row, video, facts in self._unchanged if self._has_other_labels(row, video, facts[LABELS])]
        return sorted({*edited, *self.recategorised})

    @cached_property
    def _unchanged(self) -> list[tuple[int, Video, Sequence[Any]]]:
        """The row, video and earlier metadata of each readable video that has kept its name and content."""
        videos = self._run.videos
        source_of, facts = self._source_of, self._facts
        columns = enumerate(zip(videos.listed, videos.digests, videos.problems, strict=True))
        return [
            (row, video, facts[video.id])
            for row, (video, source, problem) in columns
            if source_of.get(video.id) == source and video.id in facts and not problem
        ]

    def _has_other_labels(self, row: int, video: Video, stored: Any) -> bool:
        """Compare a video's frame labels with the stored runs. Its index is read only if they must be sampled first."""
        run = self._run
        try:
            native = run._dataset_of(video).labels_for(video.id, int(run.videos.frames[row]))
            if native is None or stored is None:
                return (native is None) != (stored is None)
            if _are_same_unsampled(native, stored):
                return False
            sampled = frame_labels(run, row)
        except FeaturesError, IndexError:  # the labels no longer fit the video, which the survey reports
            return True
        return sampled is None or encode_runs(sampled) != stored


def _is_video_row(row: Any) -> bool:
    return isinstance(row, list) and len(row) == ROW_LENGTH and isinstance(row[SPLIT], str)


def _are_same_unsampled(native: np.ndarray, stored: Any) -> bool:
    """Return whether labels equal the stored runs, or are the same constant, which no sampling changes."""
    runs = encode_runs(native)
    is_one_run = len(runs) == 1 and isinstance(stored, list) and len(stored) == 1 and isinstance(stored[0], list)
    return runs == stored or (is_one_run and stored[0][:2] == runs[0][:2] and runs[0][1] == 0)
