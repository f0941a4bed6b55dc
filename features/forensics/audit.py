"""Audit of anomaly scores from any source: metrics, comparison with trivial baselines, and sanity checks."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

import numpy as np

from features.datasets.seconds import seconds_hint
from features.errors import DatasetError
from features.evaluate.baselines.catalogue import available_baselines
from features.evaluate.baselines.oracles import ORACLES
from features.evaluate.metrics.alarm_level import AlarmEvaluator, AlarmMetrics
from features.evaluate.metrics.frame_level import (
    UNKNOWN_LABEL,
    LabelledFrames,
    MetricValue,
    auc,
    average_precision,
    macro_auc,
    pool_frames,
    video_metrics,
)
from features.evaluate.validation import check_labels
from features.forensics import audit_checks
from features.forensics.audit_checks import AuditCheck
from features.forensics.score_layout import ScoreLayout, infer_layout
from features.utils.text.formatting import format_count, format_duration, format_percent

ASSUMED_FPS = 25.0
FALSE_ALARM_FRAMES = 1000  # false alarms are reported per this many frames if the frame rate is unknown


@dataclass(frozen=True)
class AlarmOptions:
    """Options for evaluating alarms.

    Attributes:
        fps: Frame rate of all videos or of each by name, or None if unknown.
        per_hour: False alarms allowed per hour of normal video. The lowest threshold that meets this is used.
        threshold: The audited system's own threshold, which overrides `per_hour`. Baselines are then allowed as many
            false alarms as it produces.
    """

    fps: float | Mapping[str, float] | None = None
    per_hour: float = 1.0
    threshold: float | None = None


@dataclass(frozen=True)
class ScorerAlarms:
    """The alarm threshold and alarm metrics of one scorer."""

    name: str
    threshold: float
    figures: AlarmMetrics


@dataclass(frozen=True)
class AlarmTable:
    """The alarm metrics of all scorers, starting with the audited scores.

    rule   description of how the thresholds were chosen
    timed  True if false alarms are per hour and delays in seconds; otherwise they are per 1,000 frames and in frames
    """

    rule: str
    timed: bool
    rows: tuple[ScorerAlarms, ...]


@dataclass(frozen=True)
class PublishedResult:
    """A result from the literature: method, source, metric key, and value from 0 to 1."""

    system: str
    where: str
    metric: str
    value: float


def _micro_aucs(*entries: tuple[str, str, float]) -> tuple[PublishedResult, ...]:
    """Build published micro AUC results from (system, source, value) entries."""
    return tuple(PublishedResult(system, where, "micro_auc", value) for system, where, value in entries)


VEC, HF2VAD = ("VEC", "ACM MM 2020"), ("HF2-VAD", "ICCV 2021")
AIVAD, STGNF = ("AI-VAD", "released code"), ("STG-NF", "released code")
LBRSPR = "LBR-SPR", "CVPR 2022, as others cite it"
RTFM, VADCLIP = ("RTFM", "ICCV 2021"), ("VadCLIP", "AAAI 2024")
# Results reported in papers or the authors' repositories, by full dataset name. They are shown next to the results of
# trivial baselines on the same labels.
PUBLISHED_RESULTS = {
    "ucsdped2": _micro_aucs((*VEC, 0.973), (*LBRSPR, 0.972), (*HF2VAD, 0.993), (*AIVAD, 0.991)),
    "avenue": _micro_aucs((*VEC, 0.902), (*LBRSPR, 0.928), (*HF2VAD, 0.911), (*AIVAD, 0.936)),
    "shanghaitech": _micro_aucs((*VEC, 0.748), (*LBRSPR, 0.726), (*HF2VAD, 0.762), (*AIVAD, 0.859), (*STGNF, 0.859)),
    "shanghaitech-weak": _micro_aucs(("AR-Net", "ICME 2020", 0.9124), (*RTFM, 0.9721)),
    "ucf_crime": _micro_aucs(("Sultani et al.", "CVPR 2018", 0.7541), (*RTFM, 0.8430), (*VADCLIP, 0.8802)),
    "xd_violence": (PublishedResult(*RTFM, "ap_trapezoid", 0.7781), PublishedResult(*VADCLIP, "ap", 0.8451)),
}


ByVideo = Mapping[str, np.ndarray]


@dataclass(frozen=True)
class ScorerMetrics:
    """The metrics of the audited scores, a baseline or an oracle.

    bound  True for an oracle, which is derived from the test labels
    """

    name: str
    figures: dict[str, MetricValue]
    bound: bool = False


@dataclass(frozen=True)
class Audit:
    """The result of an audit. Metrics are fractions from 0 to 1.

    rule       description of how scores map to frames
    scorers    the audited scores, followed by the baselines and oracles
    published  results reported for this dataset in the literature
    warnings   what had to be assumed to read the scores, and makes all metrics wrong if it is false
    """

    name: str
    dataset: str
    rule: str
    videos: int
    abnormal_videos: int
    frames: int
    abnormal_frames: int
    scorers: tuple[ScorerMetrics, ...]
    alarms: AlarmTable
    published: tuple[PublishedResult, ...]
    checks: tuple[AuditCheck, ...]
    warnings: tuple[AuditCheck, ...] = ()

    @property
    def passed(self) -> bool:
        """Whether no check failed."""
        return all(check.state != "fail" for check in self.checks)

    def figure(self, scorer: str, metric: str) -> float | None:
        """Return a metric's value for a scorer, or None if it is undefined."""
        selected = next(entry for entry in self.scorers if entry.name == scorer)
        return selected.figures[metric].value

    def best_baseline(self, metric: str) -> tuple[str, float] | None:
        """Return the name and value of the best baseline on a metric, excluding oracles."""
        baselines = [(scorer.name, scorer.figures[metric].value) for scorer in self.scorers[1:] if not scorer.bound]
        return max(
            ((name, value) for name, value in baselines if value is not None), key=lambda each: each[1], default=None
        )

    def to_json(self) -> dict[str, Any]:
        """Return a JSON-serialisable dict."""
        return {"passed": self.passed, **asdict(self)}


def audit(
    scores: ByVideo,
    labels: ByVideo,
    *,
    name: str = "scores",
    dataset: str = "",
    abnormal: Sequence[str] | None = None,
    terms: AlarmOptions | None = None,
    published: Sequence[PublishedResult] = (),
) -> Audit:
    """Evaluate anomaly scores, compare them with trivial baselines, and check them for common mistakes.

    Args:
        scores: Scores by video, one per frame or per clip, in the order of the scorer's own video list.
        labels: Frame labels (frames,) by video: 1 abnormal, 0 normal, -1 unknown.
        name: Name of the scores in the result.
        dataset: Name of the ground truth in the result.
        abnormal: The abnormal videos. Defaults to those with an abnormal frame.
        terms: Alarm options. Defaults to an unknown frame rate and one false alarm per hour.
        published: Results from the literature to show for comparison.

    Returns:
        The metrics, alarm metrics and checks.

    Raises:
        DatasetError: No labelled video has scores, most videos have the wrong number of scores, a label is invalid, or
            `name` is the name of a baseline.
    """
    checked_labels = {video: check_labels(video, values) for video, values in labels.items()}
    fit, mismatched = _infer_layout(scores, checked_labels)
    usable = [video for video in checked_labels if video in scores and video not in mismatched]
    frame_scores, truth = _align(scores, {video: checked_labels[video] for video in usable}, fit)
    with_anomaly = {video for video, values in truth.items() if (values == 1).any()}
    abnormal_videos = with_anomaly if abnormal is None else set(abnormal) & set(usable)
    references = _reference_scores(truth)
    if name in references:
        raise DatasetError(f"{name!r} is the name of a baseline; choose another name for the scores")
    scorers = _evaluate_scorers({name: frame_scores} | references, truth, abnormal_videos)
    all_frames = pool_frames(_labelled_frames(frame_scores, truth))
    return Audit(
        name=name,
        dataset=dataset,
        rule=fit.text,
        videos=len(usable),
        abnormal_videos=len(abnormal_videos),
        frames=len(all_frames.labels),
        abnormal_frames=int(all_frames.labels.sum()),
        scorers=scorers,
        alarms=evaluate_alarms({name: frame_scores} | references, truth, terms or AlarmOptions()),
        published=tuple(published),
        checks=(
            audit_checks.check_video_coverage(checked_labels, scores),
            audit_checks.check_frame_coverage(checked_labels, scores, fit, mismatched),
            audit_checks.check_finite({video: scores[video] for video in usable}),
            audit_checks.check_ties(all_frames),
            audit_checks.check_variation(frame_scores),
            audit_checks.check_boundaries(frame_scores, [video for video in scores if video in frame_scores], usable),
            audit_checks.check_normalisation(frame_scores),
            *_baseline_checks(scorers),
        ),
    )


def _infer_layout(scores: ByVideo, labels: ByVideo) -> tuple[ScoreLayout, list[str]]:
    """Infer how scores map to frames. Also returns the videos that do not follow that rule.

    Raises DatasetError if no video has both scores and labels, or if no rule fits at least half of them.
    """
    shared = [video for video in labels if video in scores]
    if not shared:
        raise DatasetError(
            f"no video in the ground truth has scores: the labels are for {audit_checks.format_names(labels)}, "
            f"the scores for "
            f"{audit_checks.format_names(scores)}; use the same names, or pass --list with one row in a .npy file"
        )
    fit, mismatched = infer_layout(
        {video: len(scores[video]) for video in shared}, {video: len(labels[video]) for video in shared}
    )
    if 2 * len(mismatched) > len(shared):
        raise DatasetError(
            f"in {len(mismatched)} of {len(shared)} videos the number of scores matches neither the frames nor the "
            f"16-frame clips ({audit_checks.format_lengths(labels, scores, mismatched)}); "
            f"provide one score per frame, labels "
            "for the same frames, or a table with the columns video, frame, score"
            f"{seconds_hint(len(labels[mismatched[0]]), len(scores[mismatched[0]]))}"
        )
    return fit, mismatched


def _align(scores: ByVideo, labels: ByVideo, fit: ScoreLayout) -> tuple[dict[str, np.ndarray], dict[str, np.ndarray]]:
    """Align scores and labels frame by frame.

    Non-finite scores are linearly interpolated, and their labels are set to unknown.
    """
    frame_scores, truth = dict[str, np.ndarray](), dict[str, np.ndarray]()
    for video, video_labels in labels.items():
        row, frame_labels = fit.meet(np.asarray(scores[video], np.float64), video_labels)
        finite = np.isfinite(row)
        indices = np.arange(len(row))
        frame_scores[video] = np.interp(indices, indices[finite], row[finite]) if finite.any() else np.zeros(len(row))
        truth[video] = np.where(finite, frame_labels, UNKNOWN_LABEL).astype(np.int8)
    return frame_scores, truth


def _labelled_frames(scores: ByVideo, labels: ByVideo) -> dict[str, LabelledFrames]:
    """Pair each video's scores with its labels, keeping only the frames whose label is known."""
    return {video: LabelledFrames.known(video_labels, scores[video]) for video, video_labels in labels.items()}


def _reference_scores(labels: ByVideo) -> dict[str, ByVideo]:
    """Compute the scores of the blind baselines, which use no video content, and of the label oracles."""
    blind = {
        baseline.name: {video: baseline.compute({}, len(row)) for video, row in labels.items()}
        for baseline in available_baselines(())
    }
    return blind | {
        name: {video: oracle.compute(row) for video, row in labels.items()} for name, oracle in ORACLES.items()
    }


def _evaluate_scorers(
    scores_by_scorer: Mapping[str, ByVideo], labels: ByVideo, abnormal: set[str]
) -> tuple[ScorerMetrics, ...]:
    """Compute micro AUC, macro AUC over abnormal videos, AP and video-level metrics for each scorer."""
    scorers = []
    for name, values in scores_by_scorer.items():
        videos = _labelled_frames(values, labels)
        pool = pool_frames(videos)
        within = macro_auc({video: auc(frames) for video, frames in videos.items() if video in abnormal})
        figures = {"micro_auc": auc(pool), "macro_auc": within, "ap": average_precision(pool)}
        figures |= video_metrics(videos, abnormal)
        scorers.append(ScorerMetrics(name, figures, name in ORACLES))
    return tuple(scorers)


def _baseline_checks(scorers: Sequence[ScorerMetrics]) -> tuple[AuditCheck, ...]:
    """Check whether the scores beat the blind baselines and the video-label oracle."""
    own, *others = scorers
    blind = [other for other in others if not other.bound]
    label = [other for other in others if other.name == "perfect video label"]
    lengths = [other for other in blind if other.name.endswith("video length")]

    def beats(
        name: str, title: str, metric: str, rivals: Sequence[ScorerMetrics], otherwise: audit_checks.CheckState
    ) -> AuditCheck:
        """Check that the audited system exceeds the best of `rivals` on a metric; if not, report `otherwise`."""
        value = own.figures[metric]
        candidates = [
            (rival_value, rival.name) for rival in rivals if (rival_value := rival.figures[metric].value) is not None
        ]
        if value.value is None or not candidates:
            return AuditCheck(name, otherwise, f"{title} is undefined: {value.reason}")
        rival_value, other = max(candidates)
        message = f"{title} {format_percent(value.value)}, {other} alone gives {format_percent(rival_value)}"
        if rivals is lengths and value.value < 0.5:
            message += "; if high scores mean normal, negate them"
        return AuditCheck(name, "pass" if value.value > rival_value else otherwise, message)

    return (
        beats("more than video length", "AUC", "micro_auc", lengths, "fail"),
        beats("found within videos", "AUC on abnormal videos", "auc_abnormal", [*blind, *label], "fail"),
        beats("more than a perfect video label", "AUC", "micro_auc", label, "note"),
    )


def evaluate_alarms(
    scorers: Mapping[str, Mapping[str, np.ndarray]], labels: Mapping[str, np.ndarray], terms: AlarmOptions
) -> AlarmTable:
    """Evaluate the alarms of all scorers at the same false alarm rate.

    `scorers` maps scorer name -> video -> scores (frames,).
    """
    fps = terms.fps or ASSUMED_FPS
    rates = fps if isinstance(fps, Mapping) else dict.fromkeys(labels, fps)
    tests = {name: AlarmEvaluator(scores, labels, rates) for name, scores in scorers.items()}
    own, *others = tests.items()
    threshold = own[1].threshold(terms.per_hour) if terms.threshold is None else terms.threshold
    rows = [ScorerAlarms(own[0], threshold, own[1].figures(threshold))]
    allowed = terms.per_hour if terms.threshold is None else rows[0].figures.false_alarms.value or 0.0
    for name, test in others:
        level = test.threshold(allowed)
        rows.append(ScorerAlarms(name, level, test.figures(level)))
    if terms.fps is None:
        rows = [replace(row, figures=_in_frames(row.figures)) for row in rows]
    return AlarmTable(_describe_threshold(own[1], labels, terms), terms.fps is not None, tuple(rows))


def _in_frames(figures: AlarmMetrics) -> AlarmMetrics:
    """Convert alarm metrics to false alarms per 1,000 frames and delays in frames."""
    return replace(
        figures,
        false_alarms=_scale_metric(figures.false_alarms, FALSE_ALARM_FRAMES / (3600 * ASSUMED_FPS)),
        delay=_scale_metric(figures.delay, ASSUMED_FPS),
    )


def _scale_metric(figure: MetricValue, factor: float) -> MetricValue:
    return figure if figure.value is None else replace(figure, value=figure.value * factor)


def _describe_threshold(test: AlarmEvaluator, labels: ByVideo, terms: AlarmOptions) -> str:
    reason = "an anomaly" if all(1 in each for each in labels.values()) else "abnormal, unlabelled or unscored frames"
    where = "normal test videos" if test.has_normal_videos else f"normal frames (every test video has {reason})"
    normal_footage = f"{format_duration(3600 * test.hours)} of {where}"
    fps_note = "" if terms.fps else f". The frame rate is unknown, so {ASSUMED_FPS:g} fps is assumed (see --fps)"
    if terms.threshold is not None:
        return f"the system's own. The other scorers are allowed as many false alarms in {normal_footage}{fps_note}"
    allowed = format_count(int(terms.per_hour * test.hours + 1e-6), "false alarm")
    return (
        f"the lowest with {allowed} in {normal_footage} (at most {terms.per_hour:g} per hour). It is chosen on "
        f"normal frames only{fps_note}"
    )
