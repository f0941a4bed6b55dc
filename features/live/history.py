"""What a running source has shown last, and what a model says of it: enough to describe an alarm."""

from dataclasses import dataclass, replace
from datetime import datetime

import numpy as np

from features.evaluate.moments import described
from features.live.chunks import Piece
from features.live.scorer import Judged
from features.models.events import Moment
from features.report.annotate import annotated
from features.report.known import Curve, Known, Thing

CURVE_SECONDS = 60.0  # of scores below a picture
KEPT_SECONDS = 2.5  # of pieces: an alarm is over when it is seen no more for a second


@dataclass(frozen=True)
class Sight:
    """What is most unusual in an alarm, at the moment of its highest score so far.

    frame    its number since the source began
    seconds  when it was shown, since the source began
    reason   in the model's words
    told     how much of it there is, and how rare that is; "" if the model does not measure it
    box      x1, y1, x2, y2 in pixels of the judged frame; None if the model scores no objects
    picture  uint8 (h, w, 3) RGB: the frame, with what is known of it
    """

    frame: int
    seconds: float
    reason: str
    box: list[int] | None
    picture: np.ndarray
    told: str = ""


@dataclass
class Recent:
    """The last pieces, and the scores of the last minute.

    model      the model's name in pictures
    fps        judged frames per second
    threshold  a score above it is an alarm
    """

    model: str
    fps: float
    threshold: float

    def __post_init__(self) -> None:
        self.frames = 0  # that were judged so far
        self._pieces: list[tuple[int, Piece, Judged]] = []  # with the number of the first frame
        self._scores = np.empty(0)

    def add(self, piece: Piece, judged: Judged) -> None:
        """Take what a model says of a piece."""
        self._pieces.append((self.frames, piece, judged))
        self._scores = np.concatenate([self._scores, judged.frames])[-round(CURVE_SECONDS * self.fps) :]
        self.frames += len(judged.frames)
        while len(self._pieces) > 2 and self._pieces[1][0] < self.frames - KEPT_SECONDS * self.fps:
            del self._pieces[0]

    def seconds(self, frame: int) -> float:
        """When a frame was shown, in seconds since the source began."""
        number, piece, _ = self._place(frame)
        return round(piece.seconds + number / self.fps, 2)

    def sight(self, alarm: Moment) -> Sight:
        """What is unusual at the peak of an alarm, and where. The peak is in one of the last pieces."""
        number, piece, judged = self._place(alarm.peak)
        moment = replace(alarm, first=number, last=number, peak=number)
        found = described(moment, judged.objects, judged.reasons, judged.names, self.fps, judged.measures)
        score = float("nan") if found.amount else alarm.score  # what is told in words needs no number
        thing = Thing(found.box, score=score, reason=found.reason, unusual=True)
        now = max(0, len(self._scores) - (self.frames - alarm.peak))
        clock, curve = f"{datetime.now():%Y-%m-%d %H:%M:%S}", Curve(self._scores, self.threshold)
        said = found.amount or found.reason
        known = Known([thing] if found.box else [], clock, self.model, curve, now, said, bool(found.amount))
        frame = piece.pictures[found.frame + 1 if found.box else number + 1]
        box = [round(side) for side in found.box] if found.box else None
        return Sight(alarm.peak, self.seconds(alarm.peak), found.reason, box, annotated(frame, known), found.told)

    def _place(self, frame: int) -> tuple[int, Piece, Judged]:
        """The number of a frame in its piece, and the piece. Of an older frame, the oldest piece that is kept."""
        first, piece, judged = next((entry for entry in reversed(self._pieces) if entry[0] <= frame), self._pieces[0])
        return max(0, frame - first), piece, judged
