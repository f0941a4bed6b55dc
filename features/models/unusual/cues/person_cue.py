"""The person cue: how unusual a person's speed, limb motion and pose are at their location."""

import numpy as np

from features.models.unusual.cue import CueContext, Detections, Measurements, Statistics
from features.models.unusual.cues.pose_cue import PoseCue
from features.models.unusual.measurements.kinematics import Kinematics
from features.models.unusual.measurements.person_bank import REASONS, PersonBank, PersonBankV2, max_person_score
from features.models.unusual.measurements.speeds import PRIOR_SECONDS
from features.models.unusual.return_period import ReturnPeriodModel


class PersonCue(PoseCue):
    """Compares each tracked person with the nearest samples in a memory bank of normal poses."""

    reasons = REASONS
    # A short recording lacks the rarer ways to walk. With each of five cameras left out in turn, the others needed a
    # mean excess of 0.9 to 1.2 for one false alarm per hour after a minute of footage. The prior is worth that minute,
    # because the measurement means about the same for any camera.
    prior = ReturnPeriodModel(3.0, 1.1, 60.0)
    share = 0.5
    min_evidence = PRIOR_SECONDS
    mark_field = "persons"

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        self._bank = (PersonBankV2 if context.version == 2 else PersonBank).from_arrays(statistics)

    def score_poses(self, persons: Kinematics, frames: range, shape: tuple[int, int]) -> Measurements:
        """Score each pose for each reason, apart from what users marked as normal there."""
        feet = persons.feet.astype(np.float64) / shape[::-1]
        rarity = self.context.feedback.rarity(self._bank.rarity(persons), feet)
        rows = np.flatnonzero(rarity.any(axis=1) & (persons.frames >= frames.start) & (persons.frames < frames.stop))
        objects = Detections.of(persons.frames[rows], persons.boxes[rows], rarity[rows])
        evidence = np.column_stack([persons.frames, feet, rarity])[rows[objects.amounts > self.context.mark_level]]
        amounts = max_person_score(objects.reasons, objects.frames - frames.start, len(frames))
        return Measurements(amounts, objects, evidence)
