"""The location cue: a person moves where nobody goes in normal footage."""

import numpy as np
from scipy.spatial import KDTree

from features.models.unusual.cue import CueContext, Detections, Measurements, Statistics
from features.models.unusual.cues.pose_cue import PoseCue
from features.models.unusual.evidence import MIN_EVIDENCE_SECONDS
from features.models.unusual.measurements.kinematics import Kinematics
from features.models.unusual.measurements.person_bank import (
    PRIOR_PACE,
    PRIOR_SUMMARY,
    PersonBank,
    average_over_tracks,
    max_person_score,
)
from features.models.unusual.return_period import ReturnPeriodModel

MAX_SAMPLES = 1000
NEIGHBOUR_FRACTION = 0.01  # a location is usual if this fraction of the normal poses is near it
# Distances are in standard deviations of the normal poses. Anything up to the first is a usual location.
USUAL_DISTANCE, MAX_DISTANCE = 1.0, 10.0
# Standard deviations of foot x, foot y and height for any camera, in body heights, and their weight in tracks.
PRIOR_SPREAD, PRIOR_SPREAD_TRACKS = np.array([2.0, 1.0, 0.4]), 3
# Little footage leaves most paths unseen. The cue has half its weight after this many tracks, and time in which nobody
# comes counts too.
HALF_WEIGHT_TRACKS, SECONDS_PER_TRACK = 200, 10.0
# Someone who stands still counts for this much, and fully from this multiple of a walker's motion. So arriving is the
# event, and an alarm does not last as long as they stay.
STILL_WEIGHT, FULL_ACTIVITY = 0.1, 2.0
MAX_SIZE_WEIGHT = 1.5  # people count by their relative height: the distant are detected only now and then


class LocationCue(PoseCue):
    """Measures the k-nearest-neighbour distance of a person's foot position and height, weighted by their activity."""

    reasons = ("person in an unusual location",)
    prior = ReturnPeriodModel(0.2, 0.2, 300.0)
    share = 0.15
    min_normal_seconds = 120.0
    min_evidence = MIN_EVIDENCE_SECONDS

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        bank = PersonBank.from_arrays(statistics)
        tracks = float(bank.track_weights.sum())
        evidence = tracks + context.normal_seconds / SECONDS_PER_TRACK
        self._weight = evidence / (evidence + HALF_WEIGHT_TRACKS)
        self._tree: KDTree | None = None
        if len(bank.heights):
            points = np.column_stack([bank.places, bank.heights]).astype(np.float64)
            self._height = float(np.median(bank.heights))
            variance = tracks * points.var(axis=0) + PRIOR_SPREAD_TRACKS * (PRIOR_SPREAD * self._height) ** 2
            self._spread = np.sqrt(variance / (tracks + PRIOR_SPREAD_TRACKS))
            self._tree = KDTree(points[np.argsort(bank.draws, kind="stable")[:MAX_SAMPLES]] / self._spread)

    def score_poses(self, persons: Kinematics, frames: range, shape: tuple[int, int]) -> Measurements:
        """Score each pose by the novelty of its location."""
        novelty = self._weight * self._novelty(persons) * _activity(persons)
        scores = average_over_tracks(persons, novelty[:, None])
        rows = np.flatnonzero(scores.any(axis=1) & (persons.frames >= frames.start) & (persons.frames < frames.stop))
        objects = Detections.of(persons.frames[rows], persons.boxes[rows], scores[rows])
        return Measurements(max_person_score(objects.reasons, objects.frames - frames.start, len(frames)), objects)

    def _novelty(self, persons: Kinematics) -> np.ndarray:
        """Return how far each pose is from the usual locations, (n,). If nobody was seen, every location is new."""
        if self._tree is None:
            return np.full(len(persons), np.log1p(MAX_DISTANCE - USUAL_DISTANCE))
        points = np.column_stack([persons.feet, persons.heights]) / self._spread
        rank = max(1, round(NEIGHBOUR_FRACTION * self._tree.n))
        distances = np.clip(self._tree.query(points, [rank])[0][:, 0], USUAL_DISTANCE, MAX_DISTANCE)
        return np.asarray(
            np.log1p(distances - USUAL_DISTANCE) * np.minimum(persons.heights / self._height, MAX_SIZE_WEIGHT)
        )


def _activity(persons: Kinematics) -> np.ndarray:
    """Return a weight for each pose, from `STILL_WEIGHT` to 1, that grows with its speed or limb motion."""
    relative = np.nan_to_num(persons.sizes / np.maximum(persons.heights, 1)[:, None])
    motion = np.maximum(np.linalg.norm(relative[:, :2] / PRIOR_PACE, axis=1), relative[:, 2] / PRIOR_SUMMARY[0, 1])
    return np.asarray(STILL_WEIGHT + (1 - STILL_WEIGHT) * np.minimum(motion / FULL_ACTIVITY, 1))
