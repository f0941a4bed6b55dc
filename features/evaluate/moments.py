"""The top events of scored videos, with their reasons and locations, for the report, the commands and alarms."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import islice

import numpy as np

from features.evaluate.scores import Measures, Scores
from features.models.events import Moment, moments, steady
from features.utils.formatting import roughly

MOST = 10
AROUND_SECONDS = 0.25  # objects within this time of the peak determine the reason
LASTING_SECONDS = 1.0  # the reported speed is averaged over this window around the peak
SHARE = 0.5  # a second reason is named if it reaches this fraction of the first reason's score


@dataclass(frozen=True)
class Unusual:
    """An event, with its most anomalous object and a description.

    reason  the model's reason, such as `too fast`; "" if the model gives none
    box     x1, y1, x2, y2 in pixels, in frame `frame`; None if the model does not score objects
    amount  the measurement in words, such as `too fast: 3.1 times the usual speed here`; "" if there is none
    rarity  how often this occurs in normal video, in words; "" if unknown
    common  whether it occurs too often in normal video to be called unusual
    """

    moment: Moment
    reason: str = ""
    box: tuple[float, float, float, float] | None = None
    frame: int = 0
    amount: str = ""
    rarity: str = ""
    common: bool = False

    @property
    def told(self) -> str:
        """The full description in one line; "" for models without measurements, whose score is more informative."""
        return "; ".join(filter(None, (self.amount, self.rarity)))

    def called(self, name: str) -> "Unusual":
        """Return a copy whose description starts with the object's name, such as `a bicycle`.

        The event is unchanged if the name is empty or nothing is unusual.
        """
        if not name or self.amount == NOTHING:
            return self
        amount = self.amount and f"{name}, {self.amount}"
        return replace(self, amount=amount, reason=", ".join(filter(None, (name, self.reason))))


def unusual_moments(scores: Scores, source: str, fps: float, most: int = MOST) -> list[Unusual]:
    """Return up to `most` events of a video, highest first. `source` is its SHA-256, `fps` its scored frame rate."""
    events = islice(moments(steady(scores.frames(source), fps), fps), most)
    objects = scores.objects(source)
    reasons = scores.object_reasons(source) if scores.reasons else objects[:, 5:]
    measures = scores.measures(source)
    return [described(event, objects, reasons, scores.reasons, fps, measures) for event in events]


def described(
    moment: Moment,
    objects: np.ndarray,
    reasons: np.ndarray,
    names: tuple[str, ...],
    fps: float,
    measures: Measures | None = None,
) -> Unusual:
    """Find an event's reasons and its most anomalous object.

    objects   (n, 6): frame, x1, y1, x2, y2, score; sorted by frame
    reasons   (n, r): each reason's contribution to each object's score; `names` (r,) is empty if the model gives none
    measures  measurements of the same objects; None if the model has none
    """
    radius = max(1, round(AROUND_SECONDS * fps))
    near = slice(*np.searchsorted(objects[:, 0], (moment.peak - radius, moment.peak + radius + 1)).tolist())
    if near.start == near.stop:
        return Unusual(moment)
    maxima = reasons[near].max(axis=0)
    first = int(maxima.argmax())
    row = near.start + int(reasons[near][:, first].argmax())
    frame, *box, _ = objects[row].tolist()
    top_reasons = (
        [names[each] for each in np.argsort(-maxima)[:2] if maxima[each] >= SHARE * maxima[first]] if names else []
    )
    event = Unusual(moment, ", ".join(top_reasons), tuple(box), int(frame))
    if measures is None:
        return event
    times = (
        math.nan
        if np.isnan(measures.times[row])
        else _mean_speed_ratio(objects[:, 0], measures.times, moment.peak, fps)
    )
    compared = moment.score, measures.normal
    return replace(
        event, amount=amount(top_reasons, times, *compared), rarity=rarity(*compared), common=common(*compared)
    )


def _mean_speed_ratio(frames: np.ndarray, times: np.ndarray, peak: int, fps: float) -> float:
    """Return the per-frame maximum speed ratio, averaged over the second around a peak.

    A single frame's value may be a flow error. Scores are smoothed over a similar window, so the two rise together.
    """
    near = slice(*np.searchsorted(frames, (peak - LASTING_SECONDS * fps / 2, peak + LASTING_SECONDS * fps / 2 + 1)))
    maxima = [np.fmax.reduce(ratios) for ratios in np.split(times[near], np.flatnonzero(np.diff(frames[near])) + 1)]
    return float(np.nanmean(maxima))


FAST = "too fast"  # the reason that is measured as a multiple of the usual speed
# Scores are estimates. An event is called "never seen" only if its return period exceeds the duration of the normal
# video by this factor, which makes the claim true in 19 of 20 cases.
SURE = 20
NOTHING = "nothing unusual"
COMMON = np.log(600)  # events with a shorter log return period are not called unusual


def amount(reasons: Sequence[str], times: float, score: float, normal: float) -> str:
    """Describe what is unusual about an event, and by how much.

    A speed is called "too fast" only if there are normal videos and it is rare in them.

    >>> amount(["too fast"], 3.14, score=9, normal=240), amount(["too fast"], 14.2, score=9, normal=0)
    ('too fast: 3.1 times the usual speed here', '14 times the usual speed here')
    >>> amount(["unusual posture"], np.nan, score=2, normal=240)
    'nothing unusual'
    """
    if FAST not in reasons or np.isnan(times):
        return NOTHING if common(score, normal) else ", ".join(reasons)
    speed = f"{times:.{1 if times < 9.95 else 0}f} times the usual speed here"
    if normal and not common(score, normal):
        return f"{', '.join(reasons)}: {speed}"
    return ", ".join([speed, *(reason for reason in reasons if reason != FAST)])


def common(score: float, normal: float) -> bool:
    """Return whether a score occurs too often in normal video to be unusual. False without normal video."""
    return bool(normal and score <= COMMON)


def rarity(score: float, normal: float) -> str:
    """Describe how often a score occurs in `normal` seconds of normal video; "" if there is no normal video.

    >>> rarity(np.log(2400), normal=36_000)
    'seen about once every 40 minutes in normal footage'
    >>> rarity(np.log(2400), normal=600)
    'seen at most once every 10 minutes in normal footage'
    >>> rarity(35.1, normal=240)
    'never seen in 4 minutes of normal footage'
    """
    if not normal:
        return ""
    if score > np.log(SURE * normal):
        return f"never seen in {roughly(normal)} of normal footage"
    seconds = float(np.exp(score))
    period = roughly(min(seconds, normal)).removeprefix("1 ")
    return f"seen {'at most' if seconds > normal else 'about'} once every {period} in normal footage"
