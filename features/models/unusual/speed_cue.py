"""The speed cue: the speed of anything that moves, as a multiple of the usual speed at its location."""

from collections.abc import Iterator

import numpy as np
from scipy.ndimage import label

from features.models.base import Features
from features.models.unusual.camera_motion import MIN_CAMERA_SPEED
from features.models.unusual.cues import CueMeasurements
from features.models.unusual.marks import CameraFeedback
from features.models.unusual.person_cue import REASONS
from features.models.unusual.return_period import per_second_maxima, smooth_measurements
from features.models.unusual.speeds import SpeedHistograms, relative_pace, usual_speeds, window_speeds
from features.store.lazy import LazyArray

TOO_FAST_COLUMN = REASONS.index("too fast")
CHUNK_FRAMES = 500  # number of frames held in memory at a time
MAX_SPIKE_FACTOR = 3.0  # a frame that exceeds the smoothed value by this factor is a flow error, and gets no box
# In a busy minute, everything moves faster. With little normal video, a clip is therefore normalised by its own pace.
# After this many seconds of normal video, its own pace has half the weight.
OWN_PACE_SECONDS = 30.0
MIN_PARTS = 4  # minimum number of parts for leave-one-out calibration on normal video
MAX_PACE_FACTOR = 3.0  # cap on the pace correction, since the anomaly itself may cause the high pace
MIN_CLIP_SECONDS = 10.0  # seconds; shorter clips cannot serve as their own reference
CAMERA_MOVES_REMARK = "the camera is moving; only motion relative to the background is scored"
NO_MOTION_REMARK = "nothing moved; motion analysis cannot detect people who are standing or lying still"


def iter_video_speeds(video: Features) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield a video's window speeds and camera speeds in chunks."""
    with video.open("motion") as artifact:
        yield from iter_speeds(artifact["motion"])


def iter_speeds(motion: LazyArray) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield the window speeds and camera speeds of a stored `motion` array in chunks."""
    return window_speeds(motion[start : start + CHUNK_FRAMES] for start in range(0, motion.shape[0], CHUNK_FRAMES))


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
    amounts, rows, camera_speeds, first = [np.zeros(0)], [np.zeros((0, 6))], [np.zeros(0)], 0
    for speeds, camera in iter_video_speeds(video):
        ratios = said.times(speeds / usual, speeds)
        maxima = ratios.max(axis=(1, 2))
        for frame in np.flatnonzero(maxima > 1).tolist():
            rows.append(np.array([[first + frame, *(peak_region(ratios[frame]) * cell_size), maxima[frame]]]))
        amounts.append(maxima)
        camera_speeds.append(camera)
        first += len(ratios)
    smoothed, objects = smooth_measurements(np.concatenate(amounts), video.rate), np.concatenate(rows)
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


def peak_region(times: np.ndarray) -> np.ndarray:
    """Return the box x1, y1, x2, y2, in cells, of the connected region above half of the peak speed ratio."""
    parts, _ = label(times >= times.max() / 2)
    rows, columns = np.nonzero(parts == parts.flat[times.argmax()])
    return np.array([columns.min(), rows.min(), columns.max() + 1, rows.max() + 1], np.float64)
