"""A mark from a whole video."""

from collections.abc import Iterator

import numpy as np

from features._compat.unused.speeds import relative_pace
from features._compat.unusual_v2.cameras import CameraModel
from features._compat.unusual_v2.measure import (
    own_pace_weight,
    read_kinematics,
    relative_foot_positions,
    speed_histograms,
)
from features.models.base import Features
from features.models.unusual._cues.speed_cue import (
    CHUNK_FRAMES,
)
from features.models.unusual._measurements.speeds import usual_speeds, window_speeds
from features.models.unusual.marks import CameraFeedback, Mark, cover_with_areas
from features.models.unusual.scorer import MARK_THRESHOLD_FRACTION


def build_mark(video: Features, place: CameraModel, normal: CameraFeedback, frames: slice, alarm: float) -> Mark | None:
    """Build a mark from the activity in `frames` that scores near or above the threshold `alarm`, or return None.

    normal  earlier feedback for this camera
    """
    speed_ratio, positions, speeds = _fast_motion(video, place, normal, frames, MARK_THRESHOLD_FRACTION * alarm)
    feet, rarity = _unusual_people(video, place, normal, frames, MARK_THRESHOLD_FRACTION * alarm)
    if not len(positions) and not len(feet):
        return None
    camera = next(iter(place.numbers))
    return Mark(
        camera=camera,
        speeds=cover_with_areas(positions, speeds),
        persons=cover_with_areas(feet, rarity),
        times=speed_ratio,
    )


def _fast_motion(
    video: Features, model: CameraModel, feedback: CameraFeedback, frames: slice, least: float
) -> tuple[float, np.ndarray, np.ndarray]:
    """Find motion that scores above `least`. Returns the peak speed ratio, positions (n, 2) and speeds (n, 1)."""
    if model.passages is None:
        return 0.0, np.zeros((0, 2)), np.zeros((0, 1))
    usual = usual_speeds(model.passages, by_place=model.seconds > 0)
    # Long clips are also normalised by their own pace. Allow for that, so that the mark holds in any clip.
    usual = usual * min(1.0, relative_pace(speed_histograms(video), usual)) ** own_pace_weight(model.seconds)
    max_ratio = 0.0
    max_speeds = np.zeros(usual.shape)
    for speeds in _speed_chunks(video, frames):
        ratios = feedback.times(speeds / usual, speeds)
        rare = model.rarity["speed"](ratios) > least
        max_ratio = max(max_ratio, float(ratios[rare].max(initial=0)))
        max_speeds = np.maximum(max_speeds, np.where(rare, speeds, 0).max(axis=0))
    row, column = np.nonzero(max_speeds)
    positions = (np.column_stack([column, row]) + 0.5) / np.array(max_speeds.shape)[::-1]
    return max_ratio, positions, max_speeds[row, column][:, None]


def _speed_chunks(video: Features, frames: slice) -> Iterator[np.ndarray]:
    """Yield the window speeds of `frames` in chunks."""
    with video.open("motion") as motion:
        starts = range(frames.start, frames.stop, CHUNK_FRAMES)
        parts = (motion["motion"][start : min(start + CHUNK_FRAMES, frames.stop)] for start in starts)
        yield from (speeds for speeds, _ in window_speeds(parts))


def _unusual_people(
    video: Features, model: CameraModel, feedback: CameraFeedback, frames: slice, least: float
) -> tuple[np.ndarray, np.ndarray]:
    """Find people who score above `least`. Returns their foot positions (n, 2) and scores (n, reasons)."""
    if model.persons is None:
        return np.zeros((0, 2)), np.zeros((0, 3))
    persons = read_kinematics(video)
    feet = relative_foot_positions(persons, video)
    rarity = feedback.rarity(model.persons.rarity(persons, model.numbers.get(video.source)), feet)
    rare = model.rarity["persons"](np.linalg.norm(rarity, axis=1)) > least
    rows = rare & (persons.frames >= frames.start) & (persons.frames < frames.stop)
    return feet[rows], rarity[rows]
