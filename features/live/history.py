"""The recent frames and scores of a live source, kept to describe alarms."""

from dataclasses import dataclass, replace
from datetime import datetime

import numpy as np

from features.evaluate.events.ranking import describe_event
from features.live.chunks import Chunk
from features.live.scorer import ChunkScores
from features.models.events import AnomalyEvent
from features.report.annotate import annotate_frame
from features.report.frame_info import FrameDetection, FrameInfo, ScoreCurve

CURVE_SECONDS = 60.0  # length of the score curve below an alarm image
HISTORY_SECONDS = 2.5  # of chunks; an alarm ends after one second without a high score


@dataclass(frozen=True)
class AlarmSnapshot:
    """A snapshot of an alarm at its highest score so far.

    frame    frame number since the start of the source
    seconds  time since the start of the source
    reason   the model's reason for the alarm
    told     description of the magnitude and rarity; "" if the model takes no measurements
    box      x1, y1, x2, y2 in pixels of the scored frame; None if the model does not score objects
    picture  uint8 (h, w, 3) RGB: the annotated frame
    """

    frame: int
    seconds: float
    reason: str
    box: list[int] | None
    picture: np.ndarray
    told: str = ""


@dataclass
class StreamHistory:
    """The most recent chunks, and the scores of the last minute.

    model      model name to draw on images
    fps        frame rate of the scored frames
    threshold  alarm threshold
    """

    model: str
    fps: float
    threshold: float

    def __post_init__(self) -> None:
        self.frames = 0  # number of frames scored so far
        self._start = 0.0  # the time of the context frame before them
        self._chunks: list[tuple[int, Chunk, ChunkScores]] = []  # each with the number of its first frame
        self._scores = np.empty(0)

    def add(self, piece: Chunk, judged: ChunkScores) -> None:
        """Append a chunk and its scores."""
        if not self.frames:
            self._start = round(float(piece.times[0]), 2)
        self._chunks.append((self.frames, piece, judged))
        self._scores = np.concatenate([self._scores, judged.frames])[-round(CURVE_SECONDS * self.fps) :]
        self.frames += len(judged.frames)
        while len(self._chunks) > 2 and self._chunks[1][0] < self.frames - HISTORY_SECONDS * self.fps:
            del self._chunks[0]

    def seconds(self, frame: int) -> float:
        """Return the time of a frame, in seconds since the start of the source."""
        number, piece, _ = self._locate(frame)
        return round(float(piece.times[number + 1]), 2)

    def sight(self, alarm: AnomalyEvent) -> AlarmSnapshot:
        """Describe and locate the anomaly at an alarm's peak, which must be in a recent chunk."""
        number, piece, judged = self._locate(alarm.peak)
        moment = replace(alarm, first=number, last=number, peak=number)
        event = describe_event(moment, judged.objects, judged.reasons, judged.names, self.fps, judged.measures, True)
        score = float("nan") if event.amount else alarm.score  # a description replaces the score
        detection = FrameDetection(event.box, score=score, reason=event.reason, unusual=True)
        now = max(0, len(self._scores) - (self.frames - alarm.peak))
        clock = f"{datetime.now():%Y-%m-%d %H:%M:%S}"
        curve = ScoreCurve(self._scores, self.threshold)
        caption = event.amount or event.reason
        annotations = FrameInfo(
            [detection] if event.box else [], clock, self.model, curve, now, caption, bool(event.amount)
        )
        frame = piece.pictures[event.frame + 1 if event.box else number + 1]
        box = [round(side) for side in event.box] if event.box else None
        return AlarmSnapshot(
            alarm.peak, self.seconds(alarm.peak), event.reason, box, annotate_frame(frame, annotations), event.told
        )

    def _locate(self, frame: int) -> tuple[int, Chunk, ChunkScores]:
        """Return a frame's index in its chunk, the chunk and its scores. Older frames map to the oldest kept chunk."""
        first, piece, judged = next((entry for entry in reversed(self._chunks) if entry[0] <= frame), self._chunks[0])
        return max(0, frame - first), piece, judged
