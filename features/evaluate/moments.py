"""The moments of scored videos, with what is unusual in them and where: for the report, the commands and alarms."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import islice

import numpy as np

from features.evaluate.scores import Measures, Scores
from features.models.events import Moment, moments, steady
from features.utils.formatting import roughly

MOST = 10  # moments of one video
AROUND_SECONDS = 0.25  # on each side of the peak: objects in these frames give the reason
LASTING_SECONDS = 1.0  # around the peak: their mean is told
SHARE = 0.5  # of the first reason's score that a second one needs to be named, too


@dataclass(frozen=True)
class Unusual:
    """A moment, and the object that is most unusual in it.

    reason  in the model's words, e.g. `too fast`; "" if the model gives none
    box     (x1, y1, x2, y2) in pixels, in frame `frame`; None if the model scores no objects
    amount  how much of it there is, e.g. `too fast: 3.1 times the usual speed here`; "" if that is not measured
    rarity  how often normal videos have as much, in words; "" if that is not known
    common  whether that is so often that it is not unusual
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
        """All of it in one line; "" for a model that measures nothing, whose score says more than its reason."""
        return "; ".join(filter(None, (self.amount, self.rarity)))

    def called(self, name: str) -> "Unusual":
        """The same moment, told with the name of its object, such as `a bicycle`.

        Without a name the words stay as they are, and so they do if nothing is unusual.
        """
        if not name or self.amount == NOTHING:
            return self
        amount = self.amount and f"{name}, {self.amount}"
        return replace(self, amount=amount, reason=", ".join(filter(None, (name, self.reason))))


def unusual_moments(scores: Scores, source: str, fps: float, most: int = MOST) -> list[Unusual]:
    """The highest moments of a video, the highest first. `source` is its sha256, `fps` its scored frames per second."""
    found = islice(moments(steady(scores.frames(source), fps), fps), most)
    objects = scores.objects(source)
    reasons = scores.object_reasons(source) if scores.reasons else objects[:, 5:]
    measures = scores.measures(source)
    return [described(moment, objects, reasons, scores.reasons, fps, measures) for moment in found]


def described(
    moment: Moment,
    objects: np.ndarray,
    reasons: np.ndarray,
    names: tuple[str, ...],
    fps: float,
    measures: Measures | None = None,
) -> Unusual:
    """A moment with its reasons and its most unusual object.

    objects   (n, 6): frame, x1, y1, x2, y2, score, frames rising
    reasons   (n, r): what each reason adds to the score of each object; `names` (r,) is empty if the model gives none
    measures  of the same objects; None if the model does not measure them
    """
    reach = max(1, round(AROUND_SECONDS * fps))
    near = slice(*np.searchsorted(objects[:, 0], (moment.peak - reach, moment.peak + reach + 1)).tolist())
    if near.start == near.stop:
        return Unusual(moment)
    highest = reasons[near].max(axis=0)
    first = int(highest.argmax())
    row = near.start + int(reasons[near][:, first].argmax())
    frame, *box, _ = objects[row].tolist()
    named = (
        [names[each] for each in np.argsort(-highest)[:2] if highest[each] >= SHARE * highest[first]] if names else []
    )
    found = Unusual(moment, ", ".join(named), tuple(box), int(frame))
    if measures is None:
        return found
    times = math.nan if np.isnan(measures.times[row]) else _lasting(objects[:, 0], measures.times, moment.peak, fps)
    compared = moment.score, measures.normal
    return replace(found, amount=amount(named, times, *compared), rarity=rarity(*compared), common=common(*compared))


def _lasting(frames: np.ndarray, times: np.ndarray, peak: int, fps: float) -> float:
    """How many times the usual speed there is in the second around a peak: the mean over its frames.

    The highest of them alone may be an error of a frame. Scores are means over about as long, so both rise together.
    """
    near = slice(*np.searchsorted(frames, (peak - LASTING_SECONDS * fps / 2, peak + LASTING_SECONDS * fps / 2 + 1)))
    highest = [
        np.fmax.reduce(of_frame) for of_frame in np.split(times[near], np.flatnonzero(np.diff(frames[near])) + 1)
    ]
    return float(np.nanmean(highest))


# How much there is of what is unusual, and how rare that is, in the words of a user. The page, the summary, clips and
# alarms all take their words from here. So a moment is told in the same way everywhere.

FAST = "too fast"  # the reason that is measured in times of the usual speed
# Scores are estimates. That no normal video has as much is said only of what is rarer by such a factor than they are
# long: then it is true in 19 of 20 cases.
SURE = 20
NOTHING = "nothing unusual"
COMMON = np.log(600)  # what normal videos have more often is not called unusual


def amount(reasons: Sequence[str], times: float, score: float, normal: float) -> str:
    """What is unusual, and how much of it there is.

    Nobody calls it too much without normal videos, or if these often have as much.

    >>> amount(["too fast"], 3.14, score=9, normal=240), amount(["too fast"], 14.2, score=9, normal=0)
    ('too fast: 3.1 times the usual speed here', '14 times the usual speed here')
    >>> amount(["unusual posture"], np.nan, score=2, normal=240)
    'nothing unusual'
    """
    if FAST not in reasons or np.isnan(times):
        return NOTHING if common(score, normal) else ", ".join(reasons)
    much = f"{times:.{1 if times < 9.95 else 0}f} times the usual speed here"
    if normal and not common(score, normal):
        return f"{', '.join(reasons)}: {much}"
    return ", ".join([much, *(reason for reason in reasons if reason != FAST)])


def common(score: float, normal: float) -> bool:
    """Whether normal videos have as much so often that it is not unusual; False without any."""
    return bool(normal and score <= COMMON)


def rarity(score: float, normal: float) -> str:
    """How often `normal` seconds of normal video have as much; "" without any.

    >>> rarity(np.log(2400), normal=36_000), rarity(np.log(2400), normal=600), rarity(35.1, normal=240)
    ('normal videos have as much once in 40 minutes', 'normal videos have as much at most once in 10 minutes', \
'none of the 4 minutes of normal video has as much')
    """
    if not normal:
        return ""
    if score > np.log(SURE * normal):
        return f"none of the {roughly(normal)} of normal video has as much"
    seconds = float(np.exp(score))
    return f"normal videos have as much {'at most ' * (seconds > normal)}once in {roughly(min(seconds, normal))}"
