"""95 % intervals of the systems under one protocol, and of their leads over each other.

The frames of one video are not independent, so the unit is the video: Student's interval with the jackknife's standard
error. A metric's own interval is computed on the logit scale. A lead's is paired, since both sides lose the same video.
The spread over seeds has a Welch interval of its own, and the two half-widths are added in quadrature.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from features.evaluate._jackknife import Jackknife, jackknife_ap, jackknife_auc
from features.evaluate.metrics import LabelledFrames

CONFIDENCE = 0.95
JACKKNIFE = "jackknife"
# With fewer, not even a perfect result is significant at 5 %: six videos by the sign test, and four against four by the
# Mann-Whitney test.
MIN_VIDEOS, MIN_VIDEOS_PER_CLASS = 6, 4
NO_ERRORS = "a result of exactly 0 or 100 % has no interval, because no video shows how much it varies"
# Leaving out a video can give a perfect result, whose logit is infinite. It counts as this fraction of the errors.
MIN_ERROR_FRACTION = 0.01
DIGITS = 9  # rounding turns the float error of equal results into an exact zero, which is no lead

Bounds = tuple[float, float]


@dataclass(frozen=True)
class Uncertainty:
    """The 95 % intervals of a metric, and of its lead over others.

    metric    `micro_auc`, `video_level_auc` if no frames are labelled, or `ap`
    systems   the systems whose results are averaged: one, or the seeds of a model
    interval  None if there is a `reason`
    leads     name of a baseline or of another model's first seed -> interval of the difference to it
    reason    why there is no interval
    method    "" in evaluations of earlier releases, whose bootstrap is too narrow and ignores the seeds
    headline  the same for the metric that ranks this benchmark, if that is not the AUC
    """

    metric: str
    systems: tuple[str, ...]
    interval: Bounds | None = None
    leads: Mapping[str, Bounds] = field(default_factory=dict)
    reason: str = ""
    method: str = ""
    headline: "Uncertainty | None" = None


@dataclass(frozen=True)
class Jackknifed:
    """All that one system adds to the intervals, as plain data.

    reason   why its videos give no interval, or ""
    degrees  the degrees of freedom
    results  metric -> its value, and its values without each video; empty if there is a `reason`
    """

    reason: str
    degrees: float
    results: Mapping[str, tuple[float, list[float]]]


class ProtocolIntervals:
    """Collects systems that were evaluated on the same videos. `headline` is a second metric that gets intervals."""

    def __init__(self, metric: str, headline: str = "") -> None:
        self._metric = metric
        self._headline = ProtocolIntervals(headline) if headline else None
        self._reason, self._degrees = "", 0.0
        self._results: dict[str, Jackknife] = {}

    def add(self, system: str, videos: Sequence[LabelledFrames]) -> None:
        """Jackknife one system's videos."""
        self.include(system, self.jackknife(videos))

    def jackknife(self, videos: Sequence[LabelledFrames]) -> Jackknifed:
        """Compute each metric with every video left out in turn."""
        videos = [video for video in videos if len(video.labels)]
        if reason := why_too_few(videos):
            return Jackknifed(reason, 0.0, {})
        metrics = [each._metric for each in (self, self._headline) if each]
        results = {metric: (jackknife_ap if metric == "ap" else jackknife_auc)(videos) for metric in metrics}
        listed = {metric: (each.value, each.without.tolist()) for metric, each in results.items()}
        return Jackknifed("", max(1.0, effective_videos(videos) - 1), listed)

    def include(self, system: str, jackknifed: Jackknifed) -> None:
        """Add a system by the result of `jackknife`."""
        self._reason, self._degrees = jackknifed.reason, jackknifed.degrees
        if not self._reason:
            value, without = jackknifed.results[self._metric]
            self._results[system] = Jackknife(value, np.array(without))
        if self._headline:
            self._headline.include(system, jackknifed)

    def of(self, systems: Sequence[str], rivals: Sequence[Sequence[str]] = ()) -> Uncertainty:
        """Return the intervals of the mean of `systems`, and of its lead over the mean of each group of rivals."""
        headline = self._headline.of(systems, rivals) if self._headline else None
        if self._reason:
            return Uncertainty(self._metric, tuple(systems), None, {}, self._reason, JACKKNIFE, headline)
        interval = self._interval(systems)
        leads = {group[0]: self._lead(systems, group) for group in rivals if group[0] not in systems}
        reason = "" if interval else NO_ERRORS
        return Uncertainty(self._metric, tuple(systems), interval, leads, reason, JACKKNIFE, headline)

    def _interval(self, systems: Sequence[str]) -> Bounds | None:
        from scipy.special import expit, logit  # slow to import, and not needed for planning

        mean = self._mean(systems)
        errors = min(mean.value, 1 - mean.value)
        if not round(errors, 12):
            return None
        logits = logit(mean.without.clip(MIN_ERROR_FRACTION * errors, 1 - MIN_ERROR_FRACTION * errors))
        centre = Jackknife(float(logit(mean.value)), logits)
        slope = 1 / (mean.value * (1 - mean.value))
        return self._bounds(centre, slope * self._seed_half_width(systems), expit)

    def _lead(self, systems: Sequence[str], rival: Sequence[str]) -> Bounds:
        ours, theirs = self._mean(systems), self._mean(rival)
        lead = Jackknife(ours.value - theirs.value, ours.without - theirs.without)
        return self._bounds(lead, self._seed_half_width(systems, rival), lambda ends: ends.clip(-1, 1))

    def _bounds(self, centre: Jackknife, seeds: float, transform: Callable[[np.ndarray], np.ndarray]) -> Bounds:
        half = np.hypot(_student_quantile(self._degrees) * centre.standard_error, seeds)
        low, high = (transform(centre.value + np.array([-half, half])).round(DIGITS) + 0.0).tolist()
        return low, high

    def _seed_half_width(self, *groups: Sequence[str]) -> float:
        """Return the half-width of Welch's interval for the mean of one group of seeds, or the difference of two."""
        seeds = [[self._results[name].value for name in group] for group in groups if len(group) > 1]
        counts = np.array([len(values) for values in seeds])
        variances = np.array([np.var(values, ddof=1) for values in seeds]) / counts
        if not round(error := float(np.sqrt(variances.sum())), DIGITS):
            return 0.0
        return _student_quantile(error**4 / (variances**2 / (counts - 1)).sum()) * error

    def _mean(self, systems: Sequence[str]) -> Jackknife:
        results = [self._results[name] for name in systems]
        without = np.mean([each.without for each in results], axis=0)
        return Jackknife(float(np.mean([each.value for each in results])), without)


def why_too_few(videos: Sequence[LabelledFrames]) -> str:
    """Return why these videos give no interval, or ""."""
    if len(videos) < MIN_VIDEOS:
        return f"too few videos for an interval: {len(videos)}, and {MIN_VIDEOS} are needed"
    for label, name in ((1, "abnormal"), (0, "normal")):
        if (count := sum(bool((video.labels == label).any()) for video in videos)) < MIN_VIDEOS_PER_CLASS:
            return f"too few videos for an interval: {count} with {name} footage, and {MIN_VIDEOS_PER_CLASS} are needed"
    return ""


def effective_videos(videos: Sequence[LabelledFrames]) -> float:
    """Return Kish's effective number of videos in the scarcer class. A video weighs as much as its frames of it."""
    frames = np.array([np.bincount(video.labels, minlength=2) for video in videos], np.float64)
    return float((frames.sum(axis=0) ** 2 / (frames**2).sum(axis=0)).min())


def _student_quantile(degrees: float) -> float:
    from scipy.special import stdtrit

    return float(stdtrit(degrees, (1 + CONFIDENCE) / 2))
