"""The time-of-day cue for a whole video."""

from collections.abc import Iterable, Sequence

import numpy as np

from features._compat.unusual_v2.measure import (
    CueMeasurements,
    iter_video_speeds,
)
from features.models.base import Features
from features.models.events import median_smooth
from features.models.unusual._cues.speed_cue import peak_region
from features.models.unusual._measurements.person_bank import REASONS
from features.models.unusual._measurements.speeds import SpeedHistograms, usual_speeds
from features.models.unusual._measurements.time_of_day import (
    HOUR_REASON,
    MIN_SPEED_RATIO,
    MIN_USUAL_SPEED,
    CameraActivity,
    HourlyActivity,
    activity_by_date,
    find_visits,
    frame_times_of_day,
    hourly_activity,
)
from features.models.unusual.smoothing import smooth_measurements


def fit_daily_profile(videos: Sequence[Features], passages: SpeedHistograms) -> HourlyActivity | None:
    """Fit a camera's daily profile from its normal videos and speed histograms; None if too few hours are covered."""
    dated = [video for video in videos if video.began]
    coverage = HourlyActivity.none()
    for video in dated:
        coverage += hourly_activity(frame_times_of_day(video), np.zeros((2, video.frames)), video.rate)
    if not coverage.known:
        return None
    usual = _usual_speeds(passages)
    profile = HourlyActivity.none()
    for video in dated:
        profile += hourly_activity(frame_times_of_day(video), _frame_activity(video, usual), video.rate)
    return profile


def build_hour_cue(
    video: Features, amounts: np.ndarray, usual: np.ndarray, moving: np.ndarray, others: np.ndarray
) -> CueMeasurements:
    """Build the time-of-day cue, with a box around the fastest motion in each affected frame.

    amounts  (frames,): log return period of the motion in each frame
    usual    float64 (rows, columns): usual speed at each location
    moving   (frames,): whether each frame has motion
    others   (frames,): scores of the other cues. The reason gets at least this score, so it is always reported
    """
    cell_size = np.array([video.width, video.height] * 2) / np.array([usual.shape[1], usual.shape[0]] * 2)
    rows = [np.zeros((0, 5))]
    first = 0
    for speeds, _ in iter_video_speeds(video) if amounts.any() else ():
        for frame in np.flatnonzero((moving * amounts)[first : first + len(speeds)]).tolist():
            rows.append(np.array([[first + frame, *(peak_region(speeds[frame] / usual) * cell_size)]]))
        first += len(speeds)
    objects = np.concatenate(rows)
    reasons = np.zeros((len(objects), len(REASONS) + 1), np.float32)
    reasons[:, -1] = np.maximum(amounts, others)[objects[:, 0].astype(np.int64)]
    return CueMeasurements(amounts, objects, reasons, np.full(len(objects), np.nan, np.float32))


def _usual_speeds(histograms: SpeedHistograms) -> np.ndarray:
    """Return the usual speed at each location, float64 (rows, columns), with a floor for static scenes."""
    return np.asarray(np.maximum(usual_speeds(histograms), MIN_USUAL_SPEED))


def _frame_activity(video: Features, usual: np.ndarray) -> np.ndarray:
    """Return a motion flag and the mean speed of each flagged frame, float64 (2, frames)."""
    max_ratios, mean_speeds = [np.zeros(0)], [np.zeros(0)]
    for speeds, _ in iter_video_speeds(video):
        max_ratios.append((speeds / usual).max(axis=(1, 2)))
        mean_speeds.append(speeds.mean(axis=(1, 2)))
    # Median-filter the speed, because compressed video jumps at every keyframe.
    moving = median_smooth(np.concatenate(max_ratios), video.rate) > MIN_SPEED_RATIO
    return np.stack([moving, moving * np.concatenate(mean_speeds)])


class TimeOfDayScorer:
    """Scores the time-of-day cue video by video, and collects each camera's activity for the report.

    `reasons` lists the model's reasons, which include "unusual hour" if any camera has a daily profile.
    """

    def __init__(self, known: Iterable[HourlyActivity | None]) -> None:
        self._cameras = [CameraActivity(hours) for hours in known if hours is not None]
        self.reasons = (*REASONS, HOUR_REASON) if self._cameras else REASONS

    def look(
        self,
        video: Features,
        hours: HourlyActivity | None,
        passages: SpeedHistograms | None,
        others: Sequence[np.ndarray],
    ) -> list[CueMeasurements]:
        """Score one video. Returns a list with the cue, or [] if the daily profile or the start time is unknown.

        others  per-frame scores of the other cues
        """
        if hours is None or passages is None or not video.began:
            return []
        usual = _usual_speeds(passages)
        movement = _frame_activity(video, usual)
        amounts = hours.rarity(frame_times_of_day(video)) * smooth_measurements(movement[0], video.rate)
        camera = next(each for each in self._cameras if each.usual is hours)
        for date, activity in activity_by_date(video, movement).items():
            camera.dates[date] = camera.dates.get(date, HourlyActivity.none()) + activity
        camera.example = camera.example or video.source
        if video_visits := find_visits(video, np.flatnonzero(amounts * movement[0]), movement[1]):
            camera.visits[video.source] = {"began": video.began, "at": video_visits}
        return [build_hour_cue(video, amounts, usual, movement[0], np.max(others, axis=0))]

    def widened(self, reasons: np.ndarray) -> np.ndarray:
        """Zero-pad a cue's reasons (n, r) to one column for each entry of `reasons`."""
        return np.pad(reasons, ((0, 0), (0, len(self.reasons) - reasons.shape[1])))

    def noted(self) -> dict[str, object]:
        """Return the `days` statistic for the report, or {} if no video was scored by time of day."""
        days = [camera.noted() for camera in self._cameras if camera.dates]
        return {"days": days} if days else {}
