"""The config key `limit`, which runs the first few videos of a dataset. The others are neither decoded nor hashed."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from features.datasets.base import Dataset, Split, Video
from features.datasets.precomputed.boxes import BOXES_ROLE, in_shared_file, with_frame_offsets
from features.datasets.splits import VALIDATION
from features.errors import ConfigError, DatasetError, SourceError
from features.video.reading import read_header


class BoxEntries(NamedTuple):
    """The frames that a video has in a file of boxes which it shares with others."""

    video: str
    split: Split
    file: str
    frames: int


@dataclass(frozen=True)
class LeftOut:
    """What a run must know of the videos that `limit` leaves out.

    counts  split -> their number
    boxes   their entries in shared files of boxes, on which the offsets of the other videos depend
    """

    counts: Mapping[str, int] = field(default_factory=dict)
    boxes: Sequence[BoxEntries] = ()

    @classmethod
    def of(cls, videos: Sequence[Video], find_length: Callable[[Video], int]) -> LeftOut:
        """Summarise the excluded videos. `find_length` gives a video's frames, and is called only for shared boxes."""
        shared = filter(in_shared_file, videos)
        boxes = [BoxEntries(each.id, each.split, str(each.files[BOXES_ROLE]), find_length(each)) for each in shared]
        return cls(dict(Counter(video.split for video in videos)), boxes)

    @classmethod
    def unfrozen(cls, frozen: Mapping[str, Any]) -> LeftOut:
        """Restore the result of `frozen`. An empty mapping means that nothing was left out."""
        return cls(frozen.get("counts", {}), [BoxEntries(*row) for row in frozen.get("boxes", ())])

    def frozen(self) -> dict[str, Any]:
        """Return the fields as JSON values, for the plan."""
        return {"counts": dict(self.counts), "boxes": [list(each) for each in self.boxes]}

    @property
    def total(self) -> int:
        """The number of excluded videos in all splits."""
        return sum(self.counts.values())

    def with_frame_offsets(self, videos: Sequence[Video], frames: Sequence[int]) -> Sequence[Video]:
        """Give the videos of a run the offsets in shared files that they have in the whole dataset."""
        if not self.boxes:
            return with_frame_offsets(videos, frames)
        others = [Video(each.video, Path(), each.split, {BOXES_ROLE: Path(each.file)}) for each in self.boxes]
        lengths = [*frames, *(each.frames for each in self.boxes)]
        try:
            return with_frame_offsets([*videos, *others], lengths)[: len(videos)]
        except ConfigError as error:
            raise ConfigError(f"{error}; with 'limit', some lengths come from headers, so try without it") from None


def split_by_limit(dataset: Dataset, videos: Sequence[Video], limit: int | None) -> tuple[list[Video], list[Video]]:
    """Return the first `limit` normal, abnormal and unlabelled videos of each split, and the rest."""
    if limit is None:
        return list(videos), []
    seen: Counter[tuple[str, bool | None]] = Counter()
    kept: list[Video] = []
    rest: list[Video] = []
    for video in videos:
        group = video.split, _is_abnormal(dataset, video)
        seen[group] += 1
        (kept if seen[group] <= limit else rest).append(video)
    return kept, rest


def limited_videos(dataset: Dataset, limit: int | None) -> list[Video]:
    """List the training and test videos that a run with this `limit` has."""
    return split_by_limit(dataset, dataset.videos(), limit)[0]


def stated_length(dataset: Dataset, video: Video) -> int:
    """Return a video's length by its labels or its header. Raises ConfigError if neither has it."""
    if video.recording:
        return video.recording.frames
    labelled = None if dataset.open_ended else dataset.label_frames(video.id)
    with suppress(SourceError):
        if frames := labelled or read_header(video.path).frames:
            return frames
    raise ConfigError(
        f"{video.files[BOXES_ROLE]} cannot be split without the length of {video.id}, which its header lacks; "
        "replace that video if it is broken, or else run without 'limit'"
    )


def _is_abnormal(dataset: Dataset, video: Video) -> bool | None:
    annotation = video.annotation
    if annotation is None and video.split != VALIDATION:
        with suppress(DatasetError, SourceError):  # a run reports that for the videos that it has
            annotation = dataset.annotation(video)
    return annotation.abnormal if annotation else None
