"""The per-frame and per-object measurements of a cue, and the merging of several cues into scores."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from features.models.unusual.return_period import ReturnPeriodModel


@dataclass(frozen=True)
class CueMeasurements:
    """The measurements of one cue in one video.

    amounts  float64 (frames,): the maximum measurement in each frame
    objects  float32 (n, 5): frame, x1, y1, x2, y2 in pixels; sorted by frame
    reasons  float32 (n, 3): each object's measurement for each of the model's `REASONS`
    times    float32 (n,): each object's speed as a multiple of the usual speed; NaN if it was not measured
    remark   a caveat about the video, for the report
    """

    amounts: np.ndarray
    objects: np.ndarray
    reasons: np.ndarray
    times: np.ndarray
    remark: str = ""

    def rare(self, rarity: ReturnPeriodModel, doubt: float = 0.0) -> "CueMeasurements":
        """Return a copy with the measurements converted to log return periods, minus the penalty `doubt`."""
        strength = np.linalg.norm(self.reasons, axis=1)
        periods = np.maximum(rarity(strength) - doubt, 0)
        reasons = self.reasons * (periods / np.maximum(strength, 1e-6))[:, None]
        return replace(self, amounts=rarity(self.amounts) - doubt, reasons=reasons)


def merge_cues(looks: Sequence[CueMeasurements], frames: int) -> tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]:
    """Merge the scored cues of one video by taking the maximum in each frame.

    Returns the frame scores (frames,), the objects of all cues with their scores (n, 6), their reasons, and their speed
    ratios.
    """
    frame_scores = np.max([np.zeros(frames), *(cue.amounts for cue in looks)], axis=0)
    count = max(cue.reasons.shape[1] for cue in looks)
    reasons = np.concatenate([np.pad(cue.reasons, ((0, 0), (0, count - cue.reasons.shape[1]))) for cue in looks])
    objects, times = (np.concatenate([getattr(cue, name) for cue in looks]) for name in ("objects", "times"))
    order = np.argsort(objects[:, 0], kind="stable")
    table = np.column_stack([objects, np.linalg.norm(reasons, axis=1)])
    return frame_scores, table[order], reasons[order], times[order]
