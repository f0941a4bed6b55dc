"""The speed cue: the speed of anything that moves, as a multiple of the usual speed at its location."""

from collections.abc import Iterator

import numpy as np
from scipy.ndimage import label

from features.models.base import Features
from features.models.unusual.marks import Normal
from features.models.unusual.persons import REASONS
from features.models.unusual.rarity import Seen, by_second, smooth
from features.models.unusual.speeds import SHAKY, Passages, own_pace, usual_speeds, window_speeds
from features.store.lazy import LazyArray

FAST = REASONS.index("too fast")
STRETCH = 500  # number of frames held in memory at a time
LEAP = 3.0  # a frame that exceeds the smoothed value by this factor is a flow error, and gets no box
# In a busy minute, everything moves faster. With little normal video, a clip is therefore normalised by its own pace.
# After this many seconds of normal video, its own pace has half the weight.
OWN_SECONDS = 30.0
LEAST_PARTS = 4  # minimum number of parts for leave-one-out calibration on normal video
MOST = 3.0  # cap on the pace correction, since the anomaly itself may cause the high pace
SHORT = 10.0  # seconds; shorter clips cannot serve as their own reference
MOVES = "the camera is moving; only motion relative to the background is scored"
STILL = "nothing moved; motion analysis cannot detect people who are standing or lying still"


def stretches(video: Features) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield a video's window speeds and camera speeds in chunks."""
    with video.open("motion") as artifact:
        yield from stretches_of(artifact["motion"])


def stretches_of(motion: LazyArray) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield the window speeds and camera speeds of a stored `motion` array in chunks."""
    return window_speeds(motion[start : start + STRETCH] for start in range(0, motion.shape[0], STRETCH))


def passages_of(video: Features) -> Passages:
    """Compute the speed histograms of a video."""
    histograms = Passages.none()
    for speeds, _ in stretches(video):
        histograms += Passages.of(speeds, video.rate)
    return histograms


def usual_amounts(video: Features, passages: Passages, normal: float) -> Iterator[np.ndarray]:
    """Yield the per-second maximum speed ratios of a training video, for calibration.

    Each part of a normal video is compared with the histograms `passages` minus its own contribution.

    normal  seconds of normal video from this camera
    """
    part_frames = max(1, int(normal * video.rate / LEAST_PARTS)) if normal else STRETCH
    for chunk, _ in stretches(video):
        for speeds in np.array_split(chunk, -(-len(chunk) // part_frames)):
            own = Passages.of(speeds, video.rate)
            usual = _adjusted_speeds(passages - own if normal else passages, own, len(speeds) / video.rate, normal)
            yield by_second(smooth((speeds / usual).max(axis=(1, 2)), video.rate), video.rate)


def seen(video: Features, passages: Passages, normal: float, said: Normal) -> Seen:
    """Measure the speed cue in a video: each frame's maximum speed ratio, with a box around it.

    passages  the camera's speed histograms
    normal    seconds of normal video from this camera
    said      user feedback for this camera
    """
    usual = _adjusted_speeds(passages, passages_of(video), video.frames / video.rate, normal)
    cell_size = np.array([video.width, video.height] * 2) / np.array([usual.shape[1], usual.shape[0]] * 2)
    amounts, rows, camera_speeds, first = [np.zeros(0)], [np.zeros((0, 6))], [np.zeros(0)], 0
    for speeds, camera in stretches(video):
        ratios = said.times(speeds / usual, speeds)
        maxima = ratios.max(axis=(1, 2))
        for frame in np.flatnonzero(maxima > 1).tolist():
            rows.append(np.array([[first + frame, *(region(ratios[frame]) * cell_size), maxima[frame]]]))
        amounts.append(maxima)
        camera_speeds.append(camera)
        first += len(ratios)
    smoothed, objects = smooth(np.concatenate(amounts), video.rate), np.concatenate(rows)
    objects = objects[objects[:, 5] <= LEAP * smoothed[objects[:, 0].astype(np.int64)]]
    reasons = np.zeros((len(objects), len(REASONS)), np.float32)
    reasons[:, FAST] = objects[:, 5]
    camera_moves = float(np.median(np.concatenate(camera_speeds))) > SHAKY
    remark = MOVES if camera_moves else "" if len(objects) else STILL
    return Seen(smoothed, objects[:, :5], reasons, reasons[:, FAST], remark)


def _adjusted_speeds(histograms: Passages, own: Passages, seconds: float, normal_seconds: float) -> np.ndarray:
    """Return the usual speeds, float64 (rows, columns), adjusted for the pace of a clip with histograms `own`."""
    usual = usual_speeds(histograms, by_place=normal_seconds > 0)
    if seconds < SHORT:
        return usual
    pace = own_pace(own, usual) ** own_share(normal_seconds)
    return np.asarray(usual * np.clip(pace, 1 / MOST, MOST))


def own_share(normal: float) -> float:
    """Return the weight, in 0..1, of a clip's own pace, given `normal` seconds of normal video."""
    return OWN_SECONDS / (OWN_SECONDS + normal)


def region(times: np.ndarray) -> np.ndarray:
    """Return the box x1, y1, x2, y2, in cells, of the connected region above half of the peak speed ratio."""
    parts, _ = label(times >= times.max() / 2)
    rows, columns = np.nonzero(parts == parts.flat[times.argmax()])
    return np.array([columns.min(), rows.min(), columns.max() + 1, rows.max() + 1], np.float64)
