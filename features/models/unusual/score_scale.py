"""The mapping from each cue's measurements to scores, under one false-alarm budget for all cues."""

from dataclasses import dataclass

import numpy as np

from features.models.unusual.camera_model import CameraModel
from features.models.unusual.evidence import has_evidence, ranking_weight
from features.models.unusual.recipe import cue_class
from features.models.unusual.return_period import ReturnPeriodModel, below_threshold, return_period_threshold

# Models of version 2 split no budget. They lowered the person cue's log return period by 1 if speed was used too.
V2_PERSON_SHARE = float(np.exp(-1))
_AMOUNTS = np.geomspace(1e-4, 1e4, 4000)


@dataclass(frozen=True)
class ScoreScale:
    """Maps one cue's measurements to scores: log return periods of equally high scores from any cue.

    tail   the cue's return period model; None if it measures log return periods itself
    share  its fraction of the false-alarm budget
    cap    the alarm threshold, if the cue must stay below it
    weight  a factor that discounts the scores of a camera that has seen little
    """

    tail: ReturnPeriodModel | None
    share: float = 1.0
    cap: float | None = None
    weight: float = 1.0

    def __call__(self, amounts: np.ndarray) -> np.ndarray:
        """Return the scores, float64. They tend to the log return period plus log(share), and are 0 at 0."""
        scores = np.asarray(amounts if self.tail is None else self.tail(amounts), np.float64)
        if self.share < 1:
            scores = np.maximum(np.logaddexp(scores + np.log(self.share), np.log1p(-self.share)), 0) * (scores > 0)
        return self.weight * (scores if self.cap is None else below_threshold(scores, self.cap))

    def amount_at(self, score: float) -> float:
        """Return the lowest measurement that reaches a score; infinite if none does."""
        reached = self(_AMOUNTS) >= score
        return float(_AMOUNTS[reached.argmax()]) if reached.any() else np.inf


def can_alarm(camera: CameraModel, name: str) -> bool:
    """Return whether a camera's normal footage is long enough, and shows enough, for a cue to raise alarms."""
    return camera.seconds > 0 and camera.seconds >= cue_class(name).min_normal_seconds and has_evidence(camera, name)


def score_scales(camera: CameraModel, threshold: float | None) -> dict[str, ScoreScale]:
    """Return the scale of each of a camera's cues. Without a threshold, scores only rank events."""
    cues = {name: cue_class(name) for name in camera.statistics}
    alarming = {name: cue.share for name, cue in cues.items() if can_alarm(camera, name)}
    scales = {}
    for name, cue in cues.items():
        share = cue.share / sum({**alarming, name: cue.share}.values()) if alarming else 1.0
        if camera.version == 2:
            share = V2_PERSON_SHARE if name == "persons" and "speed" in cues else 1.0
        tail = camera.rarity.get(name, cue.ranking or cue.prior) if cue.calibrated else None
        cap = None if name in alarming else threshold
        weight = ranking_weight(camera) if cue.relative else 1.0
        if cap is None and weight < 1 and not has_evidence(camera, name):
            cap = return_period_threshold(1)  # multiples of a speed that was never observed have no bound of their own
        scales[name] = ScoreScale(tail, share, cap, weight)
    return scales
