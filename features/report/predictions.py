"""What is known of a whole video, as arrays in memory; and from it, what is known of each frame."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice

import numpy as np

from features.datasets.people import NOBODY, People
from features.evaluate.moments import Unusual, described
from features.evaluate.scores import Measures
from features.extract.boxes.backend import COCO80
from features.models.events import moments, steady
from features.report.known import Curve, Known, Thing
from features.store.artifact import Artifact
from features.store.table import Table


def class_name(label: float, classes: Mapping[int, str] | None = None) -> str:
    """The name of a detector's class; "" for a number without one, such as -1. Without `classes` they are COCO's 80.

    >>> class_name(2.0), class_name(-1.0), class_name(80.0), class_name(2.0, {2: "bicycle"})
    ('car', '', '', 'bicycle')
    """
    if classes is not None:
        return classes.get(int(label), "")
    return COCO80[int(label)] if 0 <= label < len(COCO80) else ""


def classes_in(boxes: Artifact) -> dict[int, str] | None:
    """Label -> name, for boxes of a detector that has classes of its own; else None."""
    noted = boxes.meta["statistics"].get("classes")
    return None if noted is None else {int(label): str(name) for label, name in noted.items()}


Mark = int | tuple[int, ...]
MOMENTS = 100  # of a video. Later alarms have the reason of the nearest one


@dataclass(frozen=True)
class Verdict:
    """What a model says of a video.

    model      its name
    fps        scored frames per second
    scores     (frames,): higher is more abnormal
    threshold  a steady score above it is an alarm; None if the model has none
    objects    (n, 6): frame, x1, y1, x2, y2, score; frames rising
    tracks     int64 (n,): the numbers of the persons that were scored; None if the model does not know them
    reasons    (n, r): what each reason adds to the score of each object
    words      the r reasons in words, e.g. `too fast`
    measures   of the objects; None if the model measures nothing
    """

    model: str
    fps: float
    scores: np.ndarray
    threshold: float | None = None
    objects: np.ndarray = field(default_factory=lambda: np.zeros((0, 6)))
    tracks: np.ndarray | None = None
    reasons: np.ndarray | None = None
    words: tuple[str, ...] = ()
    measures: Measures | None = None

    @cached_property
    def curve(self) -> Curve:
        """The steady scores, from which alarms are made everywhere."""
        return Curve(steady(self.scores, self.fps), self.threshold)

    @cached_property
    def moments(self) -> list[Unusual]:
        """The highest moments, the highest first."""
        reasons = self.objects[:, 5:] if self.reasons is None else self.reasons
        found = islice(moments(self.curve.scores, self.fps), MOMENTS)
        return [described(moment, self.objects, reasons, self.words, self.fps, self.measures) for moment in found]

    @cached_property
    def alarms(self) -> np.ndarray:
        """bool (frames,): whether the score is above the threshold."""
        return np.asarray(self.curve.scores > (np.inf if self.threshold is None else self.threshold))

    def unusual(self, frame: int) -> bool:
        """Whether a frame belongs to an alarm; in a video without alarms, to the highest moment."""
        if self.alarms.any():
            return bool(self.alarms[frame])
        return any(_distance(each, frame) == 0 for each in self.moments[:1])

    def reason(self, frame: int) -> str:
        """What is unusual in a frame, in words; "" if nothing is, and for alarms without a reason."""
        if not self.unusual(frame):
            return ""
        nearest = min(self.moments, key=lambda each: _distance(each, frame), default=None)
        if self.measures:
            return nearest.amount if nearest else ""
        reason = nearest.reason if nearest else ""
        return reason if self.alarms[frame] else ": ".join(filter(None, ("highest score", reason)))

    def things(self, frame: int) -> Iterator[Thing]:
        """The scored objects of a frame. In an unusual moment the picture points to the highest one.

        It also points to all others above the threshold.
        """
        first, last = np.searchsorted(self.objects[:, 0], (frame, frame + 1)).tolist()
        scores = self.objects[first:last, 5]
        pointed = scores == np.max(scores, initial=-np.inf)
        if self.threshold is not None:
            pointed |= scores > self.threshold
        pointed &= self.unusual(frame)
        for row in range(first, last):
            yield Thing(
                box=self.objects[row, 1:5].tolist(),
                track=NOBODY if self.tracks is None else int(self.tracks[row]),
                score=float("nan") if self.measures else float(self.objects[row, 5]),
                reason=self._reason(row),
                unusual=bool(pointed[row - first]),
            )

    def _reason(self, row: int) -> str:
        if self.reasons is None or not self.reasons[row].max(initial=0) > 0:
            return ""
        # Below the picture stands how much there is. Without an alarm, nobody says that it is too much.
        if self.measures and not (self.threshold is not None and self.objects[row, 5] > self.threshold):
            return ""
        return self.words[int(self.reasons[row].argmax())]


def _distance(unusual: Unusual, frame: int) -> int:
    """How many frames lie between a moment and a frame; 0 inside it."""
    return max(unusual.moment.first - frame, frame - unusual.moment.last, 0)


@dataclass(frozen=True)
class Facts:
    """What is known of a video. Everything but the times may be missing.

    seconds  (frames,): when each frame is shown
    boxes    the table of found boxes: x1, y1, x2, y2, score, label, origin
    tracks   int64 (boxes,): the number of each box's object in the video, NOBODY without one
    classes  label of a box -> name, if the detector has classes of its own
    numbers  (frames,): the source's number of each frame, shown in place of the time; None if the source has a clock
    """

    seconds: np.ndarray
    boxes: Table | None = None
    tracks: np.ndarray | None = None
    people: People = field(default_factory=People.nobody)
    verdict: Verdict | None = None
    classes: Mapping[int, str] | None = None
    numbers: np.ndarray | None = None

    def at(self, frame: int) -> Known:
        """What is known of a frame."""
        things, clock = self.things(frame), clock_text(float(self.seconds[frame]))
        if self.numbers is not None:
            clock = f"frame {self.numbers[frame]:,}"
        if self.verdict is None:
            return Known(things, clock)
        reason, told = self.verdict.reason(frame), self.verdict.measures is not None
        return Known(things, clock, self.verdict.model, self.verdict.curve, frame, reason, told)

    def things(self, frame: int) -> list[Thing]:
        """The objects and persons of a frame. What boxes, poses and scores say of the same one is put together."""
        scored = self.verdict.things(frame) if self.verdict else ()
        found: list[Thing] = []
        places: dict[Mark, int] = {}
        for thing in (*self._boxes(frame), *self._people(frame), *scored):
            marks = _marks(thing)
            place = next((places[mark] for mark in marks if mark in places), len(found))
            if place == len(found):
                found.append(thing)
            else:
                found[place] = joined(found[place], thing)
            places |= dict.fromkeys(marks, place)
        return found

    def _boxes(self, frame: int) -> Iterator[Thing]:
        if self.boxes is None:
            return
        first = int(self.boxes.frame_offsets[frame])
        for row, box in enumerate(self.boxes.frame(frame), start=first):
            track = NOBODY if self.tracks is None else int(self.tracks[row])
            yield Thing(box[:4].tolist(), name=class_name(box[5], self.classes), track=track)

    def _people(self, frame: int) -> Iterator[Thing]:
        for row in range(*np.searchsorted(self.people.frames, (frame, frame + 1)).tolist()):
            box = self.people.boxes[row, :4]
            corners = box.tolist() if np.isfinite(box).all() else None
            yield Thing(corners, self.people.keypoints[row], track=int(self.people.ids[row]))


def _marks(thing: Thing) -> list[Mark]:
    """What all records of one thing have in common: its track, and its box in whole pixels."""
    track: list[Mark] = [thing.track] if thing.track != NOBODY else []
    return track if thing.box is None else [*track, tuple(round(side) for side in thing.box)]


def joined(one: Thing, other: Thing) -> Thing:
    """What two records say of a thing. Where they differ, the first one counts."""
    return Thing(
        box=other.box if one.box is None else one.box,
        joints=other.joints if one.joints is None else one.joints,
        name=one.name or other.name,
        track=other.track if one.track == NOBODY else one.track,
        score=other.score if math.isnan(one.score) else one.score,
        reason=one.reason or other.reason,
        unusual=one.unusual or other.unusual,
    )


def clock_text(seconds: float) -> str:
    """Seconds as a clock shows them.

    >>> clock_text(14.26), clock_text(3725.0)
    ('0:14.2', '1:02:05.0')
    """
    tenths = int(seconds * 10 + 1e-6)
    minutes, rest = divmod(tenths, 600)
    hours, minutes = divmod(minutes, 60)
    start = f"{hours}:{minutes:02d}" if hours else f"{minutes}"
    return f"{start}:{rest // 10:02d}.{rest % 10}"
