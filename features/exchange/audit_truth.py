"""The frames that `features audit` evaluates: all of a video's, or those that a config samples and exports."""

import logging
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

import numpy as np

from features.config.schema import Config, open_store
from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.annotations.frame_tables import ByVideo
from features.datasets.annotations.video_lists import ListedVideo
from features.datasets.base import Dataset, Video
from features.datasets.benchmarks.base_weak import WeakDataset
from features.errors import ConfigError, DatasetError, FeaturesError, SourceError
from features.exchange.export.frames import decodable_frames, sampling_in
from features.forensics.audit_checks import AuditCheck, format_names
from features.forensics.damaged_frames import labels_of_scored_frames
from features.forensics.ground_truth import AuditGroundTruth, ground_truth_from_dataset, read_frame_rate
from features.forensics.score_layout import infer_layout
from features.forensics.score_readings import GivenScores, Reading, best_reading, tolerated_frames
from features.forensics.video_names import match_video_names
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.dataset.sources import scan_cache_for
from features.store.layout import is_store_folder
from features.video.sampling import Sampling, sampled_frames

LOGGER = logging.getLogger("features")


@dataclass(frozen=True)
class AuditedFrames:
    """The labels of all frames, and of the sampled ones.

    dataset        the origin of the labels, unless that is a file
    sampling       None if the config takes all frames, or if there is none
    labels         those of the sampled frames, for each video that can be read
    numbers        the positions of those among all frames
    other_lengths  the videos whose length comes from a list, and is far from the dataset's
    """

    truth: AuditGroundTruth
    dataset: Dataset | None = None
    sampling: Sampling | None = None
    labels: Mapping[str, np.ndarray] = field(default_factory=dict)
    numbers: Mapping[str, np.ndarray] = field(default_factory=dict)
    other_lengths: Sequence[str] = ()

    def meet(self, given: GivenScores, fps: float | None) -> tuple[ByVideo, AuditGroundTruth, tuple[AuditCheck, ...]]:
        """Return the scores by video, the truth of the frames that they count, and what had to be assumed.

        `fps` overrides the videos' own frame rate.
        """
        reading = best_reading(given, _lengths(self.truth), self.numbers)
        self._require_certain(reading)
        truth = replace(self.truth, fps=fps or self.truth.fps or self._rates_of_videos())
        if self.sampling and reading.is_sampled:
            rate = _sampled_rate(self.sampling, truth.fps)
            truth = replace(truth, name=f"{truth.name} (sampled frames)", labels=self.labels, fps=rate, published=())
        elif self.dataset:
            truth = replace(truth, labels=labels_of_scored_frames(self.dataset, truth.labels, reading.scores))
        return reading.scores, truth, self._warnings(reading)

    def _rates_of_videos(self) -> dict[str, float] | None:
        """Return the frame rate of each labelled video; None unless all of them have one."""
        rates = {}
        for video in _videos(self.dataset, self.truth) if self.dataset else ():
            if (rate := read_frame_rate(video)) is None:
                return None
            rates[video.id] = rate
        return rates if rates.keys() == self.truth.labels.keys() else None

    def _require_certain(self, reading: Reading) -> None:
        if reading.given.is_row and not reading.given.listed and len(reading.scores) > 1:
            raise DatasetError(
                "the scores of all videos are in one row, which fits any order; pass --list with one name per line, "
                f"such as {format_names(reading.scores)}, or an export's list: the .csv beside its ground truth, or "
                "test.csv"
            )
        reading.require_certain(self.dataset)
        if self.other_lengths:
            raise DatasetError(
                f"--list gives {format_names(self.other_lengths)} other lengths than the dataset does; if it counts "
                "sampled frames, pass --config-file with the config of the export"
            )

    def _warnings(self, reading: Reading) -> tuple[AuditCheck, ...]:
        warnings = []
        unread = [video for video in self.truth.labels if video not in self.labels]
        if self.sampling and unread:
            outcome = "they are left out" if reading.is_sampled else "the scores are taken to count all frames"
            problem = f"the sampled frames of {format_names(unread)} are unknown without their videos, so {outcome}"
            warnings.append(AuditCheck("videos not read", "note", problem))
        return tuple(warnings)


def frames_of_config(config: Config, listed: Sequence[ListedVideo]) -> AuditedFrames:
    """Load the labels of a config's test videos. No store is created."""
    dataset = open_dataset(config)
    name = config.called(dataset.name)
    sampling = _sampling(config, dataset)
    if sampling is None:
        return frames_of_dataset(dataset, name, listed)

    # The list may count the sampled frames, so the videos' own lengths come first.
    truth = _truth_of_own_lengths(dataset, name) or ground_truth_from_dataset(dataset, name, listed)
    scans = scan_cache_for(config, open_store(config)) if is_store_folder(config.store[0]) else None
    labels = ByVideo()
    numbers = ByVideo()
    for video in _videos(dataset, truth):
        with suppress(SourceError):  # a warning of the audit names the video
            frames = decodable_frames(scans, video)
            sampled = sampled_frames(frames.index(), sampling)
            if (found := replace(frames, numbers=sampled).labels(dataset)) is not None:
                labels[video.id] = found
                numbers[video.id] = sampled[: len(found)]
    return AuditedFrames(truth, dataset, sampling, labels, numbers)


def frames_of_dataset(dataset: Dataset, name: str, listed: Sequence[ListedVideo]) -> AuditedFrames:
    """Load the labels of all frames. A list's counts are a benchmark's lengths, unless they count its whole clips."""
    counts = {video.name: np.array(video.frames) for video in listed if video.frames}
    if not counts or not isinstance(dataset, WeakDataset):
        return AuditedFrames(ground_truth_from_dataset(dataset, name, listed), dataset)

    may_count_clips = not any(count % CLIP_FRAMES for count in counts.values())
    own = _truth_of_own_lengths(dataset, name) if may_count_clips else None  # this may read the videos
    known = _lengths(own) if own else {video: entry.frames for video, entry in dataset.entries.items() if entry.frames}
    stated = {video: int(count) for video, count in match_video_names(counts, list(known)).items() if video in known}
    if own and not infer_layout(stated, known)[1]:
        return AuditedFrames(own, dataset)

    others = [video for video, count in stated.items() if abs(count - known[video]) > tolerated_frames(known[video])]
    return AuditedFrames(ground_truth_from_dataset(dataset, name, listed), dataset, other_lengths=others)


def _sampled_rate(sampling: Sampling, fps: float | Mapping[str, float] | None) -> float | dict[str, float] | None:
    if isinstance(fps, Mapping):
        return {video: sampling.nominal_rate(rate) for video, rate in fps.items()}
    return sampling.nominal_rate(fps) if fps else sampling.fps


def _sampling(config: Config, dataset: Dataset) -> Sampling | None:
    try:
        return sampling_in(config, dataset)
    except FeaturesError as error:
        if not config.learned:
            raise
        LOGGER.warning("the scores are taken to count all frames, since the trained model is not available: %s", error)
        return None


def _truth_of_own_lengths(dataset: Dataset, name: str) -> AuditGroundTruth | None:
    """Load the labels without a list; None if the dataset does not know a video's length."""
    try:
        return ground_truth_from_dataset(dataset, name, ())
    except ConfigError, SourceError:
        return None


def _videos(dataset: Dataset, truth: AuditGroundTruth) -> list[Video]:
    try:
        return [video for video in dataset.videos() if video.id in truth.labels]
    except DatasetError:  # an audit needs only the annotation, so there may be no videos
        return []


def _lengths(truth: AuditGroundTruth) -> dict[str, int]:
    return {video: len(labels) for video, labels in truth.labels.items()}
