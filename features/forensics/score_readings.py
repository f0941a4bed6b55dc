"""How scores meet frames: all of a video's, or the sampled ones. `features audit` and the model `import` share this."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.annotations.frame_tables import ByVideo, FrameIndexed
from features.datasets.annotations.video_lists import ListedVideo
from features.datasets.base import Dataset
from features.errors import ConfigError, DatasetError
from features.forensics.audit_checks import format_names
from features.forensics.ground_truth import AuditGroundTruth, count_frames
from features.forensics.option_names import FLAGS, OptionNames
from features.forensics.score_layout import (
    ScoreLayout,
    align_scores,
    constant_within_clips,
    infer_layout,
    infer_row_layout,
    split_row,
)
from features.forensics.video_names import match_video_names, name_matcher, with_known_names
from features.video.source import source_digest


@dataclass(frozen=True)
class GivenScores:
    """Scores as they were read from a file, and what the user states about them.

    values  one array per video, or one row of all videos
    listed  the videos of that row, in order
    first   the frame of each video's first score
    name    the file's name, which may be that of its only video
    """

    values: np.ndarray | ByVideo
    listed: Sequence[ListedVideo] = ()
    first: int | None = None
    name: str = ""
    options: OptionNames = FLAGS

    @property
    def is_row(self) -> bool:
        """Whether the file does not say where one video ends and the next begins."""
        return not isinstance(self.values, dict)

    @property
    def names(self) -> list[str]:
        """The names of the videos, as the file or else its list spells them."""
        return list(self.values) if isinstance(self.values, dict) else [video.name for video in self.listed]

    @cached_property
    def count(self) -> int:
        """The number of scores."""
        return sum(map(len, self.values.values())) if isinstance(self.values, dict) else len(self.values)


@dataclass(frozen=True)
class Reading:
    """Scores, read against one count of the videos' frames.

    scores   by video ID, from frame 0 on. Names that match no video are kept
    frames   that count, by video ID
    misfits  the videos whose number of scores does not follow `layout`
    """

    given: GivenScores
    scores: ByVideo
    frames: Mapping[str, int]
    is_sampled: bool
    layout: ScoreLayout
    misfits: Sequence[str]

    @cached_property
    def ending_early(self) -> list[str]:
        """The videos that fit only because a stated start lets any number of last frames be unscored."""
        if self.given.first is None or self.layout.tail is not None:
            return []
        return [video for video, row in self.scores.items() if video in self.frames and _ends_early(row)]

    @cached_property
    def fitting(self) -> list[str]:
        """The videos whose number of scores is explained."""
        unexplained = {*self.misfits, *self.ending_early}
        return [video for video in self.frames if video in self.scores and video not in unexplained]

    @property
    def changes_within_clips(self) -> bool:
        """Whether the layout repeats a score for each frame of a clip, but the scores are not repeated."""
        repeats = self.layout.tail is not None and self.layout.each > 1
        return repeats and not constant_within_clips(self.scores)

    @cached_property
    def rank(self) -> tuple[int, int, bool]:
        """What is left unexplained, in order of weight. Lower is better."""
        unscored = sum(int(np.isnan(row).sum()) for row in self.scores.values())
        return -len(self.fitting), unscored, self.changes_within_clips

    def require_certain(self, dataset: Dataset | None = None) -> None:
        """Raise DatasetError if the scores may lie on other videos or frames than their model meant."""
        options = self.given.options
        if dataset:
            self._require_one_part(dataset)
        self._require_fitting_list()
        self._require_listed_lengths()
        if self.ending_early:
            raise DatasetError(
                f"the scores of {format_names(self.ending_early)} end long before the last frame; with "
                f"{options.scores_from}, give one score per frame, at the videos' rate or that of the config's 'frames'"
            )
        if lacking := self._other_shortfall():
            raise DatasetError(
                f"the row has the length of {self.layout.text}, but its scores change within clips; {options.verb} "
                f"{options.start(lacking)} if the first {lacking} frames of each video are unscored, or else one array "
                "per video"
            )

    def _require_one_part(self, dataset: Dataset) -> None:
        """Reject names such as `0` if, by name and length, the scores fit `val/` as well as `test/`."""
        others = dataset._unscored_paths()
        twins = self._twins(list(others)) if others else {}
        if not twins:
            return

        paths = {video.id: video.path for video in dataset.videos()}
        if not all(self._fits_twin(video, paths[video], others[twin]) for video, twin in twins.items()):
            return
        for video, twin in twins.items():
            if source_digest(paths[video]) != source_digest(others[twin]):  # many projects validate on test videos
                raise DatasetError(
                    f"the names and lengths of the scores fit both {video} and {twin}, and so on; name each video "
                    f"with the folder that was scored, such as {video} or {twin}"
                )

    def _twins(self, others: Sequence[str]) -> dict[str, str]:
        """Return scored video -> the one of `others` that its name matches too; empty unless each has one."""
        names = self.given.names
        video_of = name_matcher(names, list(self.frames))
        twin_of = name_matcher(names, others)
        scored = [name for name in names if video_of(name) in self.frames]
        are_bare = all(video_of(name) not in name and twin_of(name) in others for name in scored)
        return {video_of(name): twin_of(name) for name in scored} if are_bare else {}

    def _fits_twin(self, video: str, path: Path, twin: Path) -> bool:
        """Return whether another file would have as many scores as this video has."""
        sampled_fraction = self.frames[video] / count_frames(path) if self.is_sampled else 1
        frames = round(sampled_fraction * count_frames(twin))
        return self.layout.count(video, frames) == len(self.scores[video])

    def _require_fitting_list(self) -> None:
        """Reject a list that counts whole clips, as an export's does, but not those that the row has."""
        counts = {video.name: np.array(video.frames) for video in self.given.listed if video.frames}
        if not self.given.is_row or any(count % CLIP_FRAMES for count in counts.values()):
            return
        for video, count in match_video_names(counts, list(self.frames)).items():
            covered = self.layout.frames(len(self.scores.get(video, ())))
            if video in self.frames and count not in (covered, self.frames[video]):
                raise DatasetError(
                    f"{self.given.options.list} gives {video} {int(count):,} frames, but its scores cover {covered:,}; "
                    "use the list of the export that was scored, or remove the counts if the order is right"
                )

    def _require_listed_lengths(self) -> None:
        """Blame the list if the row has the length that the videos need, and only its counts divide it otherwise."""
        if not self.given.is_row or not self.misfits or self.given.first:
            return
        lengths = {video: self.frames[video] for video in self.scores if video in self.frames}
        if sum(lengths.values()) != self.given.count:
            return

        video = self.misfits[0]
        raise DatasetError(
            f"{self.given.options.list} gives {video} {len(self.scores[video]):,} frames, but it has "
            f"{lengths[video]:,}; correct the names or the counts, or remove the counts if the order is right"
        )

    def _other_shortfall(self) -> int:
        """Return how many frames each video may lack, if that explains a row as well as its clips do; else 0."""
        stated = sum(video.frames or 0 for video in self.given.listed)
        if not self.given.is_row or stated == self.given.count or not self.changes_within_clips:
            return 0
        total = sum(self.frames.get(video, 0) for video in self.scores)
        lacking, rest = divmod(total - self.given.count, len(self.scores))
        return 0 if rest else max(lacking, 0)

    def like(self, values: np.ndarray | ByVideo) -> Reading:
        """Read another column of the same table in the same way."""
        return _read(replace(self.given, values=values), self.frames, self.is_sampled)

    def at(self, video: str, numbers: np.ndarray) -> np.ndarray:
        """Return the scores of the sampled frames, whose `numbers` count all frames. NaN after the last clip."""
        row = np.repeat(self.scores[video], CLIP_FRAMES // self.layout.each)
        positions = np.arange(len(numbers)) if self.is_sampled else numbers
        return np.asarray(np.append(row, np.nan)[np.minimum(positions, len(row))])


def tolerated_frames(frames: int) -> int:
    """Return by how much two counts of a video's frames may differ before they suggest different frame rates."""
    return max(CLIP_FRAMES, frames // 10)


def _ends_early(row: np.ndarray) -> bool:
    unscored = int(np.isnan(row[::-1]).argmin()) if len(row) else 0
    return unscored > tolerated_frames(len(row))


def best_reading(given: GivenScores, frames: Mapping[str, int], sampled: Mapping[str, np.ndarray]) -> Reading:
    """Read scores as those of all frames and of the sampled ones, and return what leaves least unexplained.

    frames   video ID -> the number of all its frames
    sampled  video ID -> the numbers of its sampled frames; empty if the config takes all frames

    Raises ConfigError or DatasetError if neither fits, or if both fit equally and give some frame different scores.
    """
    given = replace(given, listed=with_known_names(given.listed, frames))
    counts = {False: frames}
    if any(not np.array_equal(numbers, np.arange(frames[video])) for video, numbers in sampled.items()):
        counts[True] = {video: len(numbers) for video, numbers in sampled.items()}

    readings = []
    errors = {}
    for is_sampled, lengths in counts.items():
        try:
            readings.append(_read(given, lengths, is_sampled))
        except (ConfigError, DatasetError) as error:
            errors[is_sampled] = error
    readings.sort(key=lambda reading: reading.rank)  # stable, so all frames come first among equals

    if errors and not any(map(_fits_half, readings)):
        closest = min(counts, key=lambda is_sampled: abs(sum(counts[is_sampled].values()) - given.count))
        if closest in errors:
            raise errors[closest]
    if not readings:
        raise errors[False]
    if len(readings) > 1 and readings[0].rank == readings[1].rank:
        _reject_conflict(readings[0], readings[1], sampled)
    return readings[0]


def _read(given: GivenScores, frames: Mapping[str, int], is_sampled: bool) -> Reading:
    unlabelled = AuditGroundTruth("", {video: np.zeros(count, np.int8) for video, count in frames.items()})
    scores = scores_by_video(given.values, unlabelled, given.listed, given.first, given.name, options=given.options)
    layout, misfits = infer_layout({video: len(row) for video, row in scores.items() if video in frames}, frames)
    return Reading(given, scores, frames, is_sampled, layout, misfits)


def _fits_half(reading: Reading) -> bool:
    return len(reading.fitting) >= max(1, len(reading.misfits) + len(reading.ending_early))


def _reject_conflict(whole: Reading, of_samples: Reading, sampled: Mapping[str, np.ndarray]) -> None:
    """Raise DatasetError if the two readings give a sampled frame different scores."""
    for video in (video for video in whole.fitting if video in of_samples.fitting):
        one = whole.at(video, sampled[video])
        other = of_samples.at(video, sampled[video])
        if ((one != other) & ~np.isnan(one) & ~np.isnan(other)).any():
            advice = "give exactly one score for each frame"
            if whole.frames[video] == of_samples.frames[video]:
                advice = "compute and evaluate them with a config that has no 'fps' in 'frames'"
            raise DatasetError(
                f"the {len(whole.scores[video]):,} scores of {video} fit both its {whole.frames[video]:,} frames and "
                f"its {of_samples.frames[video]:,} sampled ones, at different times; {advice}"
            )


def scores_by_video(
    scores: np.ndarray | ByVideo,
    truth: AuditGroundTruth,
    listed: Sequence[ListedVideo],
    first: int | None = None,
    name: str = "",
    *,
    options: OptionNames = FLAGS,
) -> ByVideo:
    """Key the scores by the ground truth's video names. A concatenated row is split in list order.

    first    index of the frame that each video's first score belongs to; see `align_scores`
    name     name of the score file, which may be the name of its video
    options  what messages call the options

    Raises ConfigError if a listed video has neither ground truth nor a frame count, and DatasetError if the frame
    offset is ambiguous.
    """
    videos = list(truth.labels)
    if isinstance(scores, dict):
        only = videos[0] if len(videos) == 1 else name
        matched = match_video_names({video or only: row for video, row in scores.items()}, videos)
        return align_scores(matched, truth.labels, first, isinstance(scores, FrameIndexed), options=options)
    single_video = match_video_names({name: scores}, videos)
    if not listed and single_video.keys() <= truth.labels.keys():
        return align_scores(single_video, truth.labels, first, options=options)
    frames = {video: len(labels) for video, labels in truth.labels.items()}
    rows = _split_by_list(scores, frames, listed, first, options) if listed else _split(scores, frames, first, options)
    return align_scores(rows, truth.labels, first, options=options)


def _split_by_list(
    row: np.ndarray, frames: Mapping[str, int], listed: Sequence[ListedVideo], first: int | None, options: OptionNames
) -> ByVideo:
    """Split a row in a list's order: by its frame counts if it has them all and they fit, or else by `frames`."""
    order = match_video_names({video.name: np.zeros(0) for video in listed}, list(frames))
    stated = {video: entry.frames for video, entry in zip(order, listed, strict=True) if entry.frames}
    unknown = [video for video in order if video not in frames]
    can_skip = len(unknown) < len(order)
    if len(stated) == len(order) and can_skip:
        try:
            return _split(row, stated, first, options)
        except DatasetError:
            if unknown:
                raise

    if unknown:
        advice = "add each video's frame count" if can_skip else "use the same names"
        raise ConfigError(
            f"{options.list} names {unknown[0]}, which has no ground truth; the labels are for {next(iter(frames))}, "
            f"...; {advice}, or {options.export_list}"
        )
    return _split(row, {video: frames[video] for video in order}, first, options)


def _split(row: np.ndarray, frames: Mapping[str, int], first: int | None, options: OptionNames) -> ByVideo:
    """Split a row like `split_row`. With a stated start, all videos may lack the same number of scores."""
    lacking, rest = divmod(sum(frames.values()) - len(row), len(frames))
    if first is None or lacking <= 0 or rest or lacking > min(frames.values()):
        return split_row(row, frames, options=options)

    if first == 0:  # the scores of clips start there too, and may lack such a number by chance
        with suppress(DatasetError):
            clips = split_row(row, frames)
            if infer_row_layout(len(row), frames).each == 1 or constant_within_clips(clips):
                return clips
    return split_row(row, {video: count - lacking for video, count in frames.items()}, options=options)
