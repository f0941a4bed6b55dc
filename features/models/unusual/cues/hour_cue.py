"""The time-of-day cue: motion during hours that are normally quiet."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import astuple
from typing import Any

import numpy as np

from features.models.base import Features
from features.models.events import median_smooth
from features.models.unusual.blocks import Block
from features.models.unusual.camera_model import CameraModel
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.cues.speed_cue import peak_region
from features.models.unusual.measurements.time_of_day import (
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


class HourCue(Cue):
    """Measures the log return period of motion at each frame's time of day.

    A camera gets this cue together with `speed`, if its normal footage covers a day.
    """

    reasons = (HOUR_REASON,)
    calibrated = False
    accompanies = True

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        self._profile = HourlyActivity(*statistics["profile"])
        self._usual = np.maximum(statistics["usual"], MIN_USUAL_SPEED)

    def measure(self, block: Block) -> Measurements:
        """Score the frames with motion, with a box around the fastest."""
        ratios = block.speeds / self._usual
        peaks = ratios.max(axis=(1, 2))
        rarity = np.zeros(block.frames) if block.clock is None else self._profile.rarity(block.clock)
        amounts = rarity * (peaks > MIN_SPEED_RATIO)
        frames = np.flatnonzero(amounts)
        boxes = block.cell_boxes(np.array([peak_region(ratios[frame]) for frame in frames]), ratios.shape[1:])
        series = {"peaks": peaks, "speeds": block.speeds.mean(axis=(1, 2)), "rarity": rarity}
        return Measurements(amounts, Detections.of(block.first + frames, boxes, amounts[frames]), series=series)

    @classmethod
    def summarise(cls, video: Features, series: Mapping[str, np.ndarray]) -> dict[str, Any]:
        """Return a video's hourly activity by date, and its visits at unusual hours."""
        if not video.began:
            return {}
        movement = _movement(series["peaks"], series["speeds"], video.rate)
        dates = {date: np.array(astuple(each)).tolist() for date, each in activity_by_date(video, movement).items()}
        visits = find_visits(video, np.flatnonzero(series["rarity"] * movement[0]), movement[1])
        return {"began": video.began, "dates": dates, "visits": [list(visit) for visit in visits]}


def covers_a_day(videos: Iterable[Features]) -> bool:
    """Return whether normal videos cover enough hours of the day for a daily profile."""
    coverage = HourlyActivity.none()
    for video in (video for video in videos if video.began):
        coverage += hourly_activity(frame_times_of_day(video), np.zeros((2, video.frames)), video.rate)
    return coverage.known


def fit_daily_profile(blocks: Iterable[Block], usual: np.ndarray) -> Statistics:
    """Return the cue's statistics. `usual` (rows, columns or 1) is the usual speed at each location."""
    profile = HourlyActivity.none()
    for block in blocks:
        if block.clock is not None:
            peaks = (block.speeds / np.maximum(usual, MIN_USUAL_SPEED)).max(axis=(1, 2))
            profile += hourly_activity(
                block.clock, _movement(peaks, block.speeds.mean(axis=(1, 2)), block.fps), block.fps
            )
    return {"profile": np.stack(astuple(profile)), "usual": usual}


def _movement(peaks: np.ndarray, speeds: np.ndarray, fps: float) -> np.ndarray:
    """Return a motion flag and the mean speed of each flagged frame, float64 (2, frames)."""
    # Median-filter the speed, because compressed video jumps at every keyframe.
    moving = median_smooth(peaks, fps) > MIN_SPEED_RATIO
    return np.stack([moving, moving * speeds])


def daily_activity(
    models: Sequence[CameraModel], cameras: Mapping[str, int], summaries: Mapping[str, Mapping[str, Any] | None]
) -> list[dict[str, object]]:
    """Return each camera's activity over the scored videos, for the report.

    cameras, summaries  SHA-256 of a video -> its camera's index, and its `HourCue.summarise`
    """
    activities: dict[int, CameraActivity] = {}
    for source, summary in summaries.items():
        if summary is None or "hours" not in models[cameras[source]].statistics:
            continue
        usual = HourlyActivity(*models[cameras[source]].statistics["hours"]["profile"])
        activity = activities.setdefault(cameras[source], CameraActivity(usual, example=source))
        for date, hours in summary["dates"].items():
            activity.dates[date] = activity.dates.get(date, HourlyActivity.none()) + HourlyActivity(*np.array(hours))
        if summary["visits"]:
            activity.visits[source] = {"began": summary["began"], "at": summary["visits"]}
    return [activities[camera].noted() for camera in sorted(activities)]
