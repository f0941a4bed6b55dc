"""Per-frame detections and scores as plain records, drawn by `features.report.annotate`."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from features.datasets.people import NO_TRACK_ID


@dataclass(frozen=True)
class FrameDetection:
    """An object or person detected in a frame.

    Attributes:
        box: x1, y1, x2, y2 in frame pixels, or None if unknown.
        joints: Keypoints (17, 3) in COCO order: x and y in pixels, and confidence. None if unknown.
        name: Class name, such as `person`.
        track: Track ID, or `NO_TRACK_ID` if untracked.
        score: Anomaly score (higher is more anomalous), or NaN if unscored.
        reason: The model's main reason for the score, such as `too fast`.
        unusual: Whether to highlight the detection as anomalous.
    """

    box: Sequence[float] | None = None
    joints: np.ndarray | None = None
    name: str = ""
    track: int = NO_TRACK_ID
    score: float = float("nan")
    reason: str = ""
    unusual: bool = False


@dataclass(frozen=True)
class ScoreCurve:
    """The anomaly scores of a video, or of the last minutes of a stream.

    Attributes:
        scores: Frame scores (frames,).
        threshold: Scores above this value are alarms. None disables alarms.
    """

    scores: np.ndarray
    threshold: float | None = None

    @cached_property
    def scale(self) -> tuple[float, float]:
        """The range of the score axis.

        Includes the threshold even if some scores are far above it. A threshold far above all scores is excluded so
        that the curve stays visible.
        """
        finite = self.scores[np.isfinite(self.scores)]
        low, high = (float(finite.min()), float(finite.max())) if len(finite) else (0.0, 1.0)
        threshold_offset = 0.0 if self.threshold is None else self.threshold - low
        if not 0 < threshold_offset <= 2 * (high - low):
            return low, high
        return low, low + min(max(high - low, 1.5 * threshold_offset), 4 * threshold_offset)


@dataclass(frozen=True)
class FrameInfo:
    """The information to draw on a frame. All fields are optional.

    Attributes:
        things: Detections in the frame.
        clock: Time stamp text.
        model: Name of the model that produced the scores.
        curve: Scores of this frame and the frames around it.
        now: Index of this frame in `curve`.
        reason: The model's description of the current anomaly.
        told: Whether `reason` includes a measurement, in which case the numeric score is hidden.
    """

    things: Sequence[FrameDetection] = ()
    clock: str = ""
    model: str = ""
    curve: ScoreCurve | None = None
    now: int = 0
    reason: str = ""
    told: bool = False

    @property
    def score(self) -> float:
        """The frame's score, or NaN if there is none."""
        return float("nan") if self.curve is None else float(self.curve.scores[self.now])

    @property
    def alarm(self) -> bool:
        """Whether the score is above the threshold."""
        return self.curve is not None and self.curve.threshold is not None and self.score > self.curve.threshold
