"""Audit anyone's scores: their figures, those of simple baselines, and what is wrong with the scores."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

import numpy as np

from features.errors import DatasetError
from features.evaluate.alarms import AlarmFigures, AlarmTest
from features.evaluate.baselines import ORACLES, available
from features.evaluate.metrics import (
    UNKNOWN,
    Figure,
    Frames,
    auc,
    average_precision,
    check_labels,
    macro_auc,
    pooled,
    video_metrics,
)
from features.forensics import audit_checks as checks
from features.forensics.audit_checks import Check
from features.forensics.audit_fit import Fit, fit_videos
from features.utils.formatting import count, duration, percent

ASSUMED_FPS = 25.0
FRAMES = 1000  # false alarms are given for so many frames if nobody knows how long a frame lasts


@dataclass(frozen=True)
class Terms:
    """How alarms are judged.

    fps        frames per second; None: not known
    per_hour   so many false alarms an hour are allowed in normal videos. The lowest such threshold is taken
    threshold  the audited system's own threshold, in place of that. All others are allowed as many false alarms as it
               gives
    """

    fps: float | None = None
    per_hour: float = 1.0
    threshold: float | None = None


@dataclass(frozen=True)
class Alarming:
    """The alarms of one scorer above its threshold."""

    name: str
    threshold: float
    figures: AlarmFigures


@dataclass(frozen=True)
class AlarmTable:
    """The alarms of all scorers; the audited scores come first.

    rule     how thresholds were chosen, in words
    timed    whether false alarms are per hour and delays in seconds. Otherwise they are per 1,000 frames and in frames
    """

    rule: str
    timed: bool
    rows: tuple[Alarming, ...]


@dataclass(frozen=True)
class Published:
    """A reported figure: whose, where, the metric's name in tables, and the value from 0 to 1."""

    system: str
    where: str
    metric: str
    value: float


def _micro(*listed: tuple[str, str, float]) -> tuple[Published, ...]:
    return tuple(Published(system, where, "micro_auc", value) for system, where, value in listed)


VEC, HF2VAD = ("VEC", "ACM MM 2020"), ("HF2-VAD", "ICCV 2021")
AIVAD, STGNF = ("AI-VAD", "released code"), ("STG-NF", "released code")
LBRSPR = "LBR-SPR", "CVPR 2022, as others cite it"
RTFM, VADCLIP = ("RTFM", "ICCV 2021"), ("VadCLIP", "AAAI 2024")
# Full name of the data set -> figures, as the papers or the authors' repositories have them. They stand beside what
# simple scores get with the same labels.
PUBLISHED = {
    "ucsdped2": _micro((*VEC, 0.973), (*LBRSPR, 0.972), (*HF2VAD, 0.993), (*AIVAD, 0.991)),
    "avenue": _micro((*VEC, 0.902), (*LBRSPR, 0.928), (*HF2VAD, 0.911), (*AIVAD, 0.936)),
    "shanghaitech": _micro((*VEC, 0.748), (*LBRSPR, 0.726), (*HF2VAD, 0.762), (*AIVAD, 0.859), (*STGNF, 0.859)),
    "shanghaitech-weak": _micro(("AR-Net", "ICME 2020", 0.9124), (*RTFM, 0.9721)),
    "ucf_crime": _micro(("Sultani et al.", "CVPR 2018", 0.7541), (*RTFM, 0.8430), (*VADCLIP, 0.8802)),
    "xd_violence": (Published(*RTFM, "ap_trapezoid", 0.7781), Published(*VADCLIP, "ap", 0.8451)),
}


ByVideo = Mapping[str, np.ndarray]


@dataclass(frozen=True)
class Scorer:
    """The figures of the audited scores, or of something to compare them with.

    bound   whether it was made from the test labels
    """

    name: str
    figures: dict[str, Figure]
    bound: bool = False


@dataclass(frozen=True)
class Audit:
    """The result of an audit. The first of `scorers` are the audited scores. Figures are fractions from 0 to 1.

    rule       what the scores stand for, in words
    published  what others report on this data set
    """

    name: str
    dataset: str
    rule: str
    videos: int
    abnormal_videos: int
    frames: int
    abnormal_frames: int
    scorers: tuple[Scorer, ...]
    alarms: AlarmTable
    published: tuple[Published, ...]
    checks: tuple[Check, ...]

    @property
    def passed(self) -> bool:
        """Whether no check failed."""
        return all(check.state != "fail" for check in self.checks)

    def figure(self, scorer: str, metric: str) -> float | None:
        """A figure by the names of scorer and metric; None if it is undefined."""
        found = next(entry for entry in self.scorers if entry.name == scorer)
        return found.figures[metric].value

    def best_baseline(self, metric: str) -> tuple[str, float] | None:
        """(name, value) of the baseline with the highest figure. Bounds, made from the labels, do not count."""
        known = [(scorer.name, scorer.figures[metric].value) for scorer in self.scorers[1:] if not scorer.bound]
        return max(
            ((name, value) for name, value in known if value is not None), key=lambda each: each[1], default=None
        )

    def to_json(self) -> dict[str, Any]:
        """Plain JSON."""
        return {"passed": self.passed, **asdict(self)}


def audit(
    scores: ByVideo,
    labels: ByVideo,
    *,
    name: str = "scores",
    dataset: str = "",
    abnormal: Sequence[str] | None = None,
    terms: Terms | None = None,
    published: Sequence[Published] = (),
) -> Audit:
    """Audit scores.

    scores     video -> (frames,), or a score for each clip; in the order of the scorer's own list
    labels     video -> (frames,): 1 abnormal, 0 normal, -1 unknown
    abnormal   the abnormal videos, if that is published; otherwise those with an abnormal frame
    terms      how alarms are judged; None: frames per second are not known, one false alarm an hour is allowed
    published  what others report on this data set

    Raises DatasetError if no labelled video has scores, if labels have other values, or if a baseline has the `name`.
    """
    known = {video: check_labels(video, values) for video, values in labels.items()}
    fit, off = _fit(scores, known)
    there = [video for video in known if video in scores and video not in off]
    joined, truth = _join(scores, {video: known[video] for video in there}, fit)
    found = {video for video, values in truth.items() if (values == 1).any()}
    named = found if abnormal is None else set(abnormal) & set(there)
    compared = _compared(truth)
    if name in compared:
        raise DatasetError(f"the scores are called {name!r}, as a baseline is; give them another name")
    scorers = _scorers({name: joined} | compared, truth, named)
    judged = pooled(_frames(joined, truth))
    return Audit(
        name=name,
        dataset=dataset,
        rule=fit.text,
        videos=len(there),
        abnormal_videos=len(named),
        frames=len(judged.labels),
        abnormal_frames=int(judged.labels.sum()),
        scorers=scorers,
        alarms=judge_alarms({name: joined} | compared, truth, terms or Terms()),
        published=tuple(published),
        checks=(
            checks.every_video(known, scores),
            checks.every_frame(known, scores, fit, off),
            checks.numbers({video: scores[video] for video in there}),
            checks.ties(judged),
            checks.change(joined),
            checks.borders(joined, [video for video in scores if video in joined], there),
            checks.stretched(joined),
            *_against(scorers),
        ),
    )


def _fit(scores: ByVideo, labels: ByVideo) -> tuple[Fit, list[str]]:
    """The rule by which scores belong to frames, and the videos that it does not fit.

    Raises DatasetError if no video has both, or if no rule fits half of them.
    """
    there = [video for video in labels if video in scores]
    if not there:
        raise DatasetError(
            f"no video of the ground truth is scored: it has {checks.some(labels)}, the scores have "
            f"{checks.some(scores)}; name them alike, or give --list"
        )
    fit, off = fit_videos(
        {video: len(scores[video]) for video in there}, {video: len(labels[video]) for video in there}
    )
    if 2 * len(off) > len(there):
        raise DatasetError(
            f"{len(off)} of {len(there)} videos have another number of scores than of frames, or of clips of 16 frames "
            f"({checks.lengths(labels, scores, off)}); give each frame a score, or labels of the same frames; a "
            "table with the columns video, frame, score can say which frames have one"
        )
    return fit, off


def _join(scores: ByVideo, labels: ByVideo, fit: Fit) -> tuple[dict[str, np.ndarray], dict[str, np.ndarray]]:
    """Scores and labels of the same frames.

    If a score is not finite, its label becomes unknown, and the score lies between its neighbours.
    """
    joined, truth = dict[str, np.ndarray](), dict[str, np.ndarray]()
    for video, known in labels.items():
        row, of_frames = fit.meet(np.asarray(scores[video], np.float64), known)
        finite = np.isfinite(row)
        places = np.arange(len(row))
        joined[video] = np.interp(places, places[finite], row[finite]) if finite.any() else np.zeros(len(row))
        truth[video] = np.where(finite, of_frames, UNKNOWN).astype(np.int8)
    return joined, truth


def _frames(scores: ByVideo, labels: ByVideo) -> dict[str, Frames]:
    return {video: Frames.known(known, scores[video]) for video, known in labels.items()}


def _compared(labels: ByVideo) -> dict[str, ByVideo]:
    """The scores of baselines that do not see the video, and of bounds that are made from the labels."""
    blind = {
        baseline.name: {video: baseline.compute({}, len(row)) for video, row in labels.items()}
        for baseline in available((), annotated=True)
    }
    return blind | {name: {video: each.compute(row) for video, row in labels.items()} for name, each in ORACLES.items()}


def _scorers(listed: Mapping[str, ByVideo], labels: ByVideo, abnormal: set[str]) -> tuple[Scorer, ...]:
    found = []
    for name, values in listed.items():
        videos = _frames(values, labels)
        pool = pooled(videos)
        within = macro_auc({video: auc(frames) for video, frames in videos.items() if video in abnormal})
        figures = {"micro_auc": auc(pool), "macro_auc": within, "ap": average_precision(pool)}
        figures |= video_metrics(videos, abnormal)
        found.append(Scorer(name, figures, name in ORACLES))
    return tuple(found)


def _against(scorers: Sequence[Scorer]) -> tuple[Check, ...]:
    """Whether the scores beat baselines that see no frame, and a perfect video label."""
    own, *others = scorers
    blind = [other for other in others if not other.bound]
    label = [other for other in others if other.name == "perfect video label"]
    lengths = [other for other in blind if other.name.endswith("video length")]

    def beats(name: str, title: str, metric: str, bars: Sequence[Scorer], otherwise: checks.State) -> Check:
        value = own.figures[metric]
        reached = [(figure, bar.name) for bar in bars if (figure := bar.figures[metric].value) is not None]
        if value.value is None or not reached:
            return Check(name, otherwise, f"{title} is undefined: {value.reason}")
        figure, other = max(reached)
        says = f"{title} {percent(value.value)}, {other} alone gives {percent(figure)}"
        if bars is lengths and value.value < 0.5:
            says += "; if high scores mean normal, turn them round"
        return Check(name, "pass" if value.value > figure else otherwise, says)

    return (
        beats("more than video length", "AUC", "micro_auc", lengths, "fail"),
        beats("found within videos", "AUC on abnormal videos", "auc_abnormal", [*blind, *label], "fail"),
        beats("more than a perfect video label", "AUC", "micro_auc", label, "note"),
    )


def judge_alarms(
    scorers: Mapping[str, Mapping[str, np.ndarray]], labels: Mapping[str, np.ndarray], terms: Terms
) -> AlarmTable:
    """Judge the alarms of scorers: name -> video -> scores (frames,). All have the same rate of false alarms."""
    fps = terms.fps or ASSUMED_FPS
    tests = {name: AlarmTest(scores, labels, dict.fromkeys(labels, fps)) for name, scores in scorers.items()}
    own, *others = tests.items()
    threshold = own[1].threshold(terms.per_hour) if terms.threshold is None else terms.threshold
    rows = [Alarming(own[0], threshold, own[1].figures(threshold))]
    allowed = terms.per_hour if terms.threshold is None else rows[0].figures.false_alarms.value or 0.0
    for name, test in others:
        level = test.threshold(allowed)
        rows.append(Alarming(name, level, test.figures(level)))
    if terms.fps is None:
        rows = [replace(row, figures=_in_frames(row.figures)) for row in rows]
    return AlarmTable(_rule(own[1], terms), terms.fps is not None, tuple(rows))


def _in_frames(figures: AlarmFigures) -> AlarmFigures:
    """The figures per 1,000 frames and in frames."""
    return replace(
        figures,
        false_alarms=_times(figures.false_alarms, FRAMES / (3600 * ASSUMED_FPS)),
        delay=_times(figures.delay, ASSUMED_FPS),
    )


def _times(figure: Figure, factor: float) -> Figure:
    return figure if figure.value is None else replace(figure, value=figure.value * factor)


def _rule(test: AlarmTest, terms: Terms) -> str:
    where = "normal test videos" if test.has_normal_videos else "normal frames (every test video has an anomaly)"
    calm = f"{duration(3600 * test.hours)} of {where}"
    clock = "" if terms.fps else f". Frames per second are not known, so {ASSUMED_FPS:g} are assumed"
    if terms.threshold is not None:
        return f"the system's own. The others may give as many false alarms in {calm}{clock}"
    allowed = count(int(terms.per_hour * test.hours + 1e-6), "false alarm")
    return (
        f"the lowest with {allowed} in {calm}, so at most {terms.per_hour:g} an hour. The labels of normal frames "
        f"choose it, abnormal frames have no say{clock}"
    )
