"""How much moves in each hour of the day, and how rare it is that anything moves at an hour."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

import numpy as np

from features.models.base import Features
from features.models.events import steady
from features.models.unusual.movers import region, stretches
from features.models.unusual.persons import REASONS
from features.models.unusual.rarity import Seen, smooth
from features.models.unusual.speeds import Passages, usual_speeds

REASON = "unusual hour"
HOUR, DAY = 3600, 86400
# A camera's day is known if normal videos show at least half a minute of so many hours of it.
HOURS, LEAST_SECONDS = 20, 30.0
# Of the usual speed of its place. Noise has up to a fifth, and somebody who stands about up to a half.
MOVES = 0.5
SLOWEST = 0.1  # shorter sides per second, taken for usual where all is slower: half of it is more than noise has
EARLY = 1800  # seconds by which somebody may come earlier or stay later than usual
APART, VISITS = 60.0, 100  # seconds between two visits, and the most that are noted of a video, the longest ones
QUIET = np.log(600)  # an hour in which something moves more often is not quiet
# Other hours can make one that many times rarer than what was seen in it alone. If nothing moved in it, it counts as if
# something had for so many seconds: then it says no more than a day of such hours.
BESIDE, LEAST_MOVING = 3, 1 / 8


@dataclass(frozen=True)
class Hours:
    """How much moves in each hour of the day. All are float64 (24,).

    seen    seconds of video
    moving  seconds of them in which something moves
    way     how far it moves, in shorter sides of the picture; the mean of all places
    """

    seen: np.ndarray
    moving: np.ndarray
    way: np.ndarray

    @classmethod
    def none(cls) -> "Hours":
        """Before anything was seen."""
        return cls(*np.zeros((3, 24)))

    def __add__(self, other: "Hours") -> "Hours":
        return Hours(self.seen + other.seen, self.moving + other.moving, self.way + other.way)

    @property
    def known(self) -> bool:
        """Whether enough hours were seen to say what is usual in a day."""
        return int((self.seen >= LEAST_SECONDS).sum()) >= HOURS

    def rarity(self, seconds: np.ndarray) -> np.ndarray:
        """float64: how rare it is that something moves at these `seconds` of the day.

        It is the logarithm of the seconds in which it happens once, in all hours that are as quiet: one quiet hour says
        little, a quiet night says more. It is 0 for hours that are not quiet, and for those that were not seen.
        """
        there = self.seen >= LEAST_SECONDS
        share = np.where(there, self.moving / np.maximum(self.seen, 1), np.inf)
        as_quiet = there & (share <= share[:, None])
        together = (as_quiet @ self.seen) / (as_quiet @ self.moving + 1)
        alone = BESIDE * self.seen / np.maximum(self.moving, LEAST_MOVING)
        by_hour = np.log(np.maximum(np.minimum(together, alone), 1))
        by_hour[(by_hour < QUIET) | ~there] = 0
        early, late = (((seconds + shift) // HOUR % 24).astype(np.int64) for shift in (-EARLY, EARLY))
        return np.asarray(np.minimum(by_hour[early], by_hour[late]))


def learned(videos: Sequence[Features], passages: Passages) -> Hours | None:
    """The usual day of a camera from its normal videos and all that passed in them; None if they show too little."""
    dated = [video for video in videos if video.began]
    seen = Hours.none()
    for video in dated:
        seen += _hours(_seconds(video), np.zeros((2, video.frames)), video.rate)
    if not seen.known:
        return None
    usual, found = _usual(passages), Hours.none()
    for video in dated:
        found += _hours(_seconds(video), _movement(video, usual), video.rate)
    return found


def seen(video: Features, amounts: np.ndarray, usual: np.ndarray, moving: np.ndarray, others: np.ndarray) -> Seen:
    """What moves at an unusual hour.

    amounts  how rare that is in each frame, (frames,)
    usual    speed at each place, float64 (rows, columns)
    moving   whether something moves in each frame, (frames,)
    others   how rare something else is in it, (frames,). The hour is told beside it, however rare that is
    """
    pixels = np.array([video.width, video.height] * 2) / np.array([usual.shape[1], usual.shape[0]] * 2)
    rows, first = [np.zeros((0, 5))], 0
    for speeds, _ in stretches(video) if amounts.any() else ():
        for frame in np.flatnonzero((moving * amounts)[first : first + len(speeds)]).tolist():
            rows.append(np.array([[first + frame, *(region(speeds[frame] / usual) * pixels)]]))
        first += len(speeds)
    objects = np.concatenate(rows)
    found = np.zeros((len(objects), len(REASONS) + 1), np.float32)
    found[:, -1] = np.maximum(amounts, others)[objects[:, 0].astype(np.int64)]
    return Seen(amounts, objects, found, np.full(len(objects), np.nan, np.float32))


def visits(video: Features, there: np.ndarray, way: np.ndarray) -> list[tuple[float, float]]:
    """For each time that somebody came: the second in the video in which most moves, and for how long something does.

    there  numbers of the frames in which something moves at an unusual hour
    way    how fast the whole picture moves, (frames,)
    """
    if not len(there):
        return []
    seconds = video.seconds
    parts = np.split(there, np.flatnonzero(np.diff(seconds[there]) > APART) + 1)
    found = [(round(float(seconds[part[way[part].argmax()]]), 2), round(len(part) / video.rate, 1)) for part in parts]
    return sorted(sorted(found, key=lambda visit: -visit[1])[:VISITS])


def by_date(video: Features, movement: np.ndarray) -> dict[str, Hours]:
    """How much moves in a video in each hour of each date, such as `2026-12-24`."""
    seconds, midnight = _seconds(video), _midnight(datetime.fromisoformat(video.began))
    day = (seconds // DAY).astype(np.int64)
    return {
        f"{midnight + timedelta(days=number):%Y-%m-%d}": _hours(
            seconds[day == number], movement[:, day == number], video.rate
        )
        for number in np.unique(day).tolist()
    }


def _seconds(video: Features) -> np.ndarray:
    """float64 (frames,): seconds since the midnight before the video began."""
    began = datetime.fromisoformat(video.began)
    return np.asarray(video.seconds + (began - _midnight(began)).total_seconds())


def _midnight(time: datetime) -> datetime:
    return time.replace(hour=0, minute=0, second=0, microsecond=0)


def _usual(passages: Passages) -> np.ndarray:
    """float64 (rows, columns): the usual speed at each place, also before a camera where nothing ever moves."""
    return np.asarray(np.maximum(usual_speeds(passages), SLOWEST))


def _movement(video: Features, usual: np.ndarray) -> np.ndarray:
    """float64 (2, frames): 1 where something moves, and how fast the whole picture moves then."""
    highest, whole = [np.zeros(0)], [np.zeros(0)]
    for speeds, _ in stretches(video):
        highest.append((speeds / usual).max(axis=(1, 2)))
        whole.append(speeds.mean(axis=(1, 2)))
    # The steady speed: compressed videos leap at each key frame.
    moving = steady(np.concatenate(highest), video.rate) > MOVES
    return np.stack([moving, moving * np.concatenate(whole)])


def _hours(seconds: np.ndarray, movement: np.ndarray, fps: float) -> Hours:
    """The frames at these `seconds` of the day, by hour."""
    hour = (seconds // HOUR % 24).astype(np.int64)
    return Hours(*(np.bincount(hour, each, 24) / fps for each in (np.ones(len(hour)), *movement)))


class Days:
    """The days of cameras, while one video after the other is judged.

    `reasons` are those of the model: one more if the day of any camera is known.
    """

    def __init__(self, known: Iterable[Hours | None]) -> None:
        self._cameras = [Judged(hours) for hours in known if hours is not None]
        self.reasons = (*REASONS, REASON) if self._cameras else REASONS

    def look(
        self, video: Features, hours: Hours | None, passages: Passages | None, others: Sequence[np.ndarray]
    ) -> list[Seen]:
        """What is unusual at its hour in a video, in a list; [] if the day of its camera, or its own, is not known.

        others  how rare what other looks have found is in each frame
        """
        if hours is None or passages is None or not video.began:
            return []
        usual = _usual(passages)
        movement = _movement(video, usual)
        amounts = hours.rarity(_seconds(video)) * smooth(movement[0], video.rate)
        camera = next(each for each in self._cameras if each.usual is hours)
        for date, those in by_date(video, movement).items():
            camera.dates[date] = camera.dates.get(date, Hours.none()) + those
        camera.example = camera.example or video.source
        if found := visits(video, np.flatnonzero(amounts * movement[0]), movement[1]):
            camera.visits[video.source] = {"began": video.began, "at": found}
        return [seen(video, amounts, usual, movement[0], np.max(others, axis=0))]

    def widened(self, reasons: np.ndarray) -> np.ndarray:
        """The reasons of any look, (n, r), with a column for each of `reasons`."""
        return np.pad(reasons, ((0, 0), (0, len(self.reasons) - reasons.shape[1])))

    def noted(self) -> dict[str, object]:
        """What the page shows, as JSON; {} if no video was judged by its hour."""
        found = [camera.noted() for camera in self._cameras if camera.dates]
        return {"days": found} if found else {}


@dataclass
class Judged:
    """The days of a camera.

    usual    its usual day
    dates    how much moved on each date that was judged
    visits   sha256 of each video in which somebody came at an unusual hour -> when it began, and its `visits`
    example  sha256 of one of its videos
    """

    usual: Hours
    dates: dict[str, Hours] = field(default_factory=dict)
    visits: dict[str, dict[str, object]] = field(default_factory=dict)
    example: str = ""

    def noted(self) -> dict[str, object]:
        """As JSON."""
        dates = {date: _noted(hours) for date, hours in sorted(self.dates.items())}
        return {"usual": _noted(self.usual), "dates": dates, "visits": self.visits, "example": self.example}


def _noted(hours: Hours) -> list[float | None]:
    """How far things move in a second of each hour; None where nothing was seen."""
    each = zip(hours.way.tolist(), hours.seen.tolist(), strict=True)
    return [round(way / seen, 6) if seen else None for way, seen in each]
