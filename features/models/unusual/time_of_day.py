"""The time-of-day cue: hourly activity profiles, and scores for motion during normally quiet hours."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

import numpy as np

from features.models.base import Features
from features.models.events import median_smooth
from features.models.unusual.cues import CueMeasurements
from features.models.unusual.person_cue import REASONS
from features.models.unusual.return_period import smooth_measurements
from features.models.unusual.speed_cue import iter_video_speeds, peak_region
from features.models.unusual.speeds import SpeedHistograms, usual_speeds

HOUR_REASON = "unusual hour"
HOUR, DAY = 3600, 86400
# A daily profile requires at least half a minute of normal video in each of this many hours of the day.
MIN_HOURS, MIN_SECONDS_PER_HOUR = 20, 30.0
# Motion threshold, as a fraction of the location's usual speed. Noise reaches 0.2, and a person standing still 0.5.
MIN_SPEED_RATIO = 0.5
MIN_USUAL_SPEED = 0.1  # floor on the usual speed, in shorter frame sides per second; half of it exceeds the noise
TOLERANCE_SECONDS = 1800  # seconds of tolerance for arriving earlier or staying later than usual
VISIT_GAP_SECONDS, MAX_VISITS = (
    60.0,
    100,
)  # minimum seconds between visits; maximum visits recorded per video (the longest)
QUIET_LOG_PERIOD = np.log(600)  # minimum log return period of motion in a quiet hour
# Pooling with other quiet hours can raise an hour's return period by at most this factor. An hour without motion counts
# as having this many seconds of it, which caps its return period at that of 24 such hours.
MAX_POOLING_GAIN, MIN_MOVING_SECONDS = 3, 1 / 8


@dataclass(frozen=True)
class HourlyActivity:
    """Activity by hour of the day. All fields are float64 (24,).

    seen    seconds of video
    moving  seconds with motion
    way     distance moved, in shorter frame sides, averaged over all locations
    """

    seen: np.ndarray
    moving: np.ndarray
    way: np.ndarray

    @classmethod
    def none(cls) -> "HourlyActivity":
        """Return an empty profile."""
        return cls(*np.zeros((3, 24)))

    def __add__(self, other: "HourlyActivity") -> "HourlyActivity":
        return HourlyActivity(self.seen + other.seen, self.moving + other.moving, self.way + other.way)

    @property
    def known(self) -> bool:
        """Whether enough hours are covered to form a daily profile."""
        return int((self.seen >= MIN_SECONDS_PER_HOUR).sum()) >= MIN_HOURS

    def rarity(self, seconds: np.ndarray) -> np.ndarray:
        """Return the log return period of motion at the given `seconds` since midnight, float64.

        Each hour is pooled with all hours that are at least as quiet, because a whole quiet night is stronger evidence
        than one quiet hour. The result is 0 for hours that are busy or were not observed.
        """
        observed = self.seen >= MIN_SECONDS_PER_HOUR
        activity = np.where(observed, self.moving / np.maximum(self.seen, 1), np.inf)
        as_quiet = observed & (activity <= activity[:, None])
        pooled = (as_quiet @ self.seen) / (as_quiet @ self.moving + 1)
        cap = MAX_POOLING_GAIN * self.seen / np.maximum(self.moving, MIN_MOVING_SECONDS)
        by_hour = np.log(np.maximum(np.minimum(pooled, cap), 1))
        by_hour[(by_hour < QUIET_LOG_PERIOD) | ~observed] = 0
        early, late = (
            ((seconds + shift) // HOUR % 24).astype(np.int64) for shift in (-TOLERANCE_SECONDS, TOLERANCE_SECONDS)
        )
        return np.asarray(np.minimum(by_hour[early], by_hour[late]))


def fit_daily_profile(videos: Sequence[Features], passages: SpeedHistograms) -> HourlyActivity | None:
    """Fit a camera's daily profile from its normal videos and speed histograms; None if too few hours are covered."""
    dated = [video for video in videos if video.began]
    coverage = HourlyActivity.none()
    for video in dated:
        coverage += _hourly_activity(_seconds_since_midnight(video), np.zeros((2, video.frames)), video.rate)
    if not coverage.known:
        return None
    usual, profile = _usual_speeds(passages), HourlyActivity.none()
    for video in dated:
        profile += _hourly_activity(_seconds_since_midnight(video), _frame_activity(video, usual), video.rate)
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
    rows, first = [np.zeros((0, 5))], 0
    for speeds, _ in iter_video_speeds(video) if amounts.any() else ():
        for frame in np.flatnonzero((moving * amounts)[first : first + len(speeds)]).tolist():
            rows.append(np.array([[first + frame, *(peak_region(speeds[frame] / usual) * cell_size)]]))
        first += len(speeds)
    objects = np.concatenate(rows)
    reasons = np.zeros((len(objects), len(REASONS) + 1), np.float32)
    reasons[:, -1] = np.maximum(amounts, others)[objects[:, 0].astype(np.int64)]
    return CueMeasurements(amounts, objects, reasons, np.full(len(objects), np.nan, np.float32))


def find_visits(video: Features, there: np.ndarray, way: np.ndarray) -> list[tuple[float, float]]:
    """Group motion at unusual hours into visits: (time of peak motion in the video, duration), in seconds.

    there  indices of the frames with motion at an unusual hour
    way    (frames,): mean speed over the whole frame
    """
    if not len(there):
        return []
    seconds = video.seconds
    parts = np.split(there, np.flatnonzero(np.diff(seconds[there]) > VISIT_GAP_SECONDS) + 1)
    entries = [(round(float(seconds[part[way[part].argmax()]]), 2), round(len(part) / video.rate, 1)) for part in parts]
    return sorted(sorted(entries, key=lambda visit: -visit[1])[:MAX_VISITS])


def activity_by_date(video: Features, movement: np.ndarray) -> dict[str, HourlyActivity]:
    """Split a video's activity into one hourly profile per date, such as `2026-12-24`."""
    seconds, midnight = _seconds_since_midnight(video), _start_of_day(datetime.fromisoformat(video.began))
    day = (seconds // DAY).astype(np.int64)
    return {
        f"{midnight + timedelta(days=number):%Y-%m-%d}": _hourly_activity(
            seconds[day == number], movement[:, day == number], video.rate
        )
        for number in np.unique(day).tolist()
    }


def _seconds_since_midnight(video: Features) -> np.ndarray:
    """Return each frame's time in seconds since midnight on the video's start date, float64 (frames,)."""
    start = datetime.fromisoformat(video.began)
    return np.asarray(video.seconds + (start - _start_of_day(start)).total_seconds())


def _start_of_day(time: datetime) -> datetime:
    return time.replace(hour=0, minute=0, second=0, microsecond=0)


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


def _hourly_activity(seconds: np.ndarray, movement: np.ndarray, fps: float) -> HourlyActivity:
    """Accumulate per-frame activity into an hourly profile. `seconds` is each frame's time since midnight."""
    hour = (seconds // HOUR % 24).astype(np.int64)
    return HourlyActivity(*(np.bincount(hour, each, 24) / fps for each in (np.ones(len(hour)), *movement)))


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
        amounts = hours.rarity(_seconds_since_midnight(video)) * smooth_measurements(movement[0], video.rate)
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


@dataclass
class CameraActivity:
    """The activity of one camera over the scored videos.

    usual    its daily profile from normal videos
    dates    date -> hourly activity on that date
    visits   video SHA-256 -> start time and visits, for videos with motion at an unusual hour
    example  SHA-256 of one of its videos
    """

    usual: HourlyActivity
    dates: dict[str, HourlyActivity] = field(default_factory=dict)
    visits: dict[str, dict[str, object]] = field(default_factory=dict)
    example: str = ""

    def noted(self) -> dict[str, object]:
        """Return the activity as JSON-compatible data."""
        dates = {date: _hourly_speeds(hours) for date, hours in sorted(self.dates.items())}
        return {"usual": _hourly_speeds(self.usual), "dates": dates, "visits": self.visits, "example": self.example}


def _hourly_speeds(hours: HourlyActivity) -> list[float | None]:
    """Return the mean speed in each hour, or None for hours without video."""
    pairs = zip(hours.way.tolist(), hours.seen.tolist(), strict=True)
    return [round(distance / seconds, 6) if seconds else None for distance, seconds in pairs]
