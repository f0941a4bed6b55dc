"""Measurement of speed and people in a whole video."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from features._compat.unused.speeds import relative_pace
from features.extract.poses.table import read_people
from features.models.base import Features
from features.models.unusual._cues.speed_cue import (
    CAMERA_MOVES_REMARK,
    CHUNK_FRAMES,
    NO_MOTION_REMARK,
    iter_speeds,
    peak_region,
)
from features.models.unusual._measurements.camera_motion import MIN_CAMERA_SPEED
from features.models.unusual._measurements.kinematics import Kinematics, measure_kinematics
from features.models.unusual._measurements.person_bank import REASONS, PersonBank, max_person_score
from features.models.unusual._measurements.speeds import SpeedHistograms, usual_speeds
from features.models.unusual.cue_stream import MAX_SPIKE_FACTOR
from features.models.unusual.marks import CameraFeedback
from features.models.unusual.return_period import ReturnPeriodModel, per_second_maxima
from features.models.unusual.smoothing import smooth_measurements

TOO_FAST_COLUMN = REASONS.index("too fast")
PERSON_CUE_PENALTY = 1.0  # subtracted from the person cue's log return period when the speed cue is also used
# In a busy minute, everything moves faster. With little normal video, a clip is therefore normalised by its own pace.
# After this many seconds of normal video, its own pace has half the weight.
OWN_PACE_SECONDS = 30.0
MIN_PARTS = 4  # minimum number of parts for leave-one-out calibration on normal video
MAX_PACE_FACTOR = 3.0  # cap on the pace correction, since the anomaly itself may cause the high pace
MIN_CLIP_SECONDS = 10.0  # seconds; shorter clips cannot serve as their own reference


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


def iter_video_speeds(video: Features) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield a video's window speeds and camera speeds in chunks."""
    with video.open("motion") as artifact:
        yield from iter_speeds(artifact["motion"])


def speed_histograms(video: Features) -> SpeedHistograms:
    """Compute the speed histograms of a video."""
    histograms = SpeedHistograms.none()
    for speeds, _ in iter_video_speeds(video):
        histograms += SpeedHistograms.of(speeds, video.rate)
    return histograms


def calibration_maxima(video: Features, passages: SpeedHistograms, normal: float) -> Iterator[np.ndarray]:
    """Yield the per-second maximum speed ratios of a training video, for calibration.

    Each part of a normal video is compared with the histograms `passages` minus its own contribution.

    normal  seconds of normal video from this camera
    """
    part_frames = max(1, int(normal * video.rate / MIN_PARTS)) if normal else CHUNK_FRAMES
    for chunk, _ in iter_video_speeds(video):
        for speeds in np.array_split(chunk, -(-len(chunk) // part_frames)):
            own = SpeedHistograms.of(speeds, video.rate)
            usual = _adjusted_speeds(passages - own if normal else passages, own, len(speeds) / video.rate, normal)
            yield per_second_maxima(smooth_measurements((speeds / usual).max(axis=(1, 2)), video.rate), video.rate)


def measure_speed_cue(
    video: Features, passages: SpeedHistograms, normal: float, said: CameraFeedback
) -> CueMeasurements:
    """Measure the speed cue in a video: each frame's maximum speed ratio, with a box around it.

    passages  the camera's speed histograms
    normal    seconds of normal video from this camera
    said      user feedback for this camera
    """
    usual = _adjusted_speeds(passages, speed_histograms(video), video.frames / video.rate, normal)
    cell_size = np.array([video.width, video.height] * 2) / np.array([usual.shape[1], usual.shape[0]] * 2)
    amounts = [np.zeros(0)]
    rows = [np.zeros((0, 6))]
    camera_speeds = [np.zeros(0)]
    first = 0
    for speeds, camera in iter_video_speeds(video):
        ratios = said.times(speeds / usual, speeds)
        maxima = ratios.max(axis=(1, 2))
        for frame in np.flatnonzero(maxima > 1).tolist():
            rows.append(np.array([[first + frame, *(peak_region(ratios[frame]) * cell_size), maxima[frame]]]))
        amounts.append(maxima)
        camera_speeds.append(camera)
        first += len(ratios)
    smoothed = smooth_measurements(np.concatenate(amounts), video.rate)
    objects = np.concatenate(rows)
    objects = objects[objects[:, 5] <= MAX_SPIKE_FACTOR * smoothed[objects[:, 0].astype(np.int64)]]
    reasons = np.zeros((len(objects), len(REASONS)), np.float32)
    reasons[:, TOO_FAST_COLUMN] = objects[:, 5]
    camera_moves = float(np.median(np.concatenate(camera_speeds))) > MIN_CAMERA_SPEED
    remark = CAMERA_MOVES_REMARK if camera_moves else "" if len(objects) else NO_MOTION_REMARK
    return CueMeasurements(smoothed, objects[:, :5], reasons, reasons[:, TOO_FAST_COLUMN], remark)


def _adjusted_speeds(
    histograms: SpeedHistograms, own: SpeedHistograms, seconds: float, normal_seconds: float
) -> np.ndarray:
    """Return the usual speeds, float64 (rows, columns), adjusted for the pace of a clip with histograms `own`."""
    usual = usual_speeds(histograms, by_place=normal_seconds > 0)
    if seconds < MIN_CLIP_SECONDS:
        return usual
    pace = relative_pace(own, usual) ** own_pace_weight(normal_seconds)
    return np.asarray(usual * np.clip(pace, 1 / MAX_PACE_FACTOR, MAX_PACE_FACTOR))


def own_pace_weight(normal: float) -> float:
    """Return the weight, in 0..1, of a clip's own pace, given `normal` seconds of normal video."""
    return OWN_PACE_SECONDS / (OWN_PACE_SECONDS + normal)


def read_kinematics(video: Features) -> Kinematics:
    """Read a video's poses and tracks, and measure their kinematics."""
    with video.open("poses") as poses, video.open("tracks") as tracks:
        return measure_kinematics(read_people(poses, tracks), video.seconds)


def relative_foot_positions(persons: Kinematics, video: Features) -> np.ndarray:
    """Return the foot positions as fractions of the frame's width and height, float64 (n, 2)."""
    x1, _, x2, y2 = persons.boxes.astype(np.float64).T
    return np.asarray(np.nan_to_num(np.column_stack([(x1 + x2) / 2 / video.width, y2 / video.height])))


def measure_person_cue(video: Features, usual: PersonBank, number: int | None, said: CameraFeedback) -> CueMeasurements:
    """Measure the person cue in a video. `number` is its index in the bank, if any; `said` is the user feedback."""
    persons = read_kinematics(video)
    rarity = said.rarity(usual.rarity(persons, number), relative_foot_positions(persons, video))
    amounts = smooth_measurements(max_person_score(rarity, persons.frames, video.frames), video.rate)
    rows = np.flatnonzero(rarity.any(axis=1))
    objects = np.column_stack([persons.frames, persons.boxes])[rows].astype(np.float64)
    return CueMeasurements(amounts, objects, rarity[rows], np.full(len(rows), np.nan, np.float32))
