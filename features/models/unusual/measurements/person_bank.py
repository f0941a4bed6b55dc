"""A memory bank of normal poses, and the scores of a person's speed, limb motion and pose against it."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, fields
from functools import cached_property
from typing import TYPE_CHECKING, ClassVar

import numpy as np

from features.datasets.people import NO_TRACK_ID
from features.models.unusual.measurements.kinematics import Kinematics, TrackWindows

if TYPE_CHECKING:
    from scipy.spatial import KDTree

REASONS = ("too fast", "unusual movement", "unusual posture")
MAX_BANK_SIZE = 6000
CELL_HEIGHTS = 1 / 8  # locations are rounded to this many body heights, so that poses share their statistics
NUM_NEIGHBOURS = 50  # number of nearest reference samples that define what is usual at a location
WHOLE_FRAME_WEIGHT = 0.2  # weight of the whole-frame statistics, since a location may have few samples
# Camera-independent priors, in body heights: the RMS horizontal and vertical speed, then the median, 90th percentile
# and mean excess over it for each reason. They are the means of five cameras. The excess of the width is raised by
# half, because bags and long strides widen a few walkers a lot.
PRIOR_PACE = np.array([0.65, 0.18])
PRIOR_SUMMARY = np.array([[1.23, 0.71, 0.35], [1.94, 1.30, 0.43], [0.48, 0.61, 0.075]])
PRIOR_TRACKS = 100  # weight of the prior, in normal tracks
# Its weight where normal people exceed it, as under a steep camera. Doubting them for long would raise false alarms.
RISING_PRIOR_TRACKS = 15
UNLABELLED_TRACK_WEIGHT = 0.2  # weight of a track from a video that may contain anomalies
SMOOTHING_SECONDS = 2.0  # seconds over which a person's scores are averaged
HISTORY_SECONDS = 4.0  # who was unusual this long ago probably still is
DAMPING_SCORE = 2.0  # scores above this are averaged on a logarithmic scale
FULL_WEIGHT_SECONDS = 1.0  # seconds after which a track has full weight; many shorter ones are false detections
PART_SECONDS, MIN_PARTS = 60.0, 4  # a single video is split into parts: maximum seconds, minimum number
BATCH_SIZE = 4096  # number of poses scored at a time


@dataclass(frozen=True)
class PersonBank:
    """A memory bank of poses from normal videos: a uniform reservoir sample of bounded size.

    places   float32 (m, 2): foot position (bottom centre of the box) in pixels
    heights  float32 (m,): body height in pixels
    sizes    float32 (m, 4): as in `Kinematics`
    videos   int64 (m,): video index, in order of insertion
    tracks   int64 (m,): track ID within the video
    seconds  float64 (m,): time within the video
    trust    float32 (m,): weight of the track
    draws    float64 (m,): random priority; the samples with the smallest values are kept
    count    int64 (1,): number of videos
    """

    places: np.ndarray
    heights: np.ndarray
    sizes: np.ndarray
    videos: np.ndarray
    tracks: np.ndarray
    seconds: np.ndarray
    trust: np.ndarray
    draws: np.ndarray
    count: np.ndarray

    _prior_pace: ClassVar[np.ndarray] = PRIOR_PACE
    _prior_summary: ClassVar[np.ndarray] = PRIOR_SUMMARY
    _rising_prior_tracks: ClassVar[int] = RISING_PRIOR_TRACKS
    _neighbours: ClassVar[int] = NUM_NEIGHBOURS

    @classmethod
    def of(cls, videos: Iterable[Kinematics], normal: bool = True) -> PersonBank:
        """Build the bank one video at a time. `normal` is False if the videos may contain anomalies."""
        numbers, times = np.empty(0, np.int64), np.empty(0)
        places, sizes, heights = np.empty((0, 2), np.float32), np.empty((0, 4), np.float32), np.empty(0, np.float32)
        empty = cls(places, heights, sizes, numbers, numbers, times, heights, times, np.zeros(1, np.int64))
        return empty.with_more(videos, normal)

    def with_more(self, videos: Iterable[Kinematics], normal: bool = True) -> PersonBank:
        """Return the bank with more videos added. The result equals that of building it from all videos at once."""
        bank = self
        for persons in videos:
            bank = bank._add_video(persons, 1 if normal else UNLABELLED_TRACK_WEIGHT)
        return bank

    def joined(self, other: PersonBank) -> PersonBank:
        """Return a bank with the samples of both, subsampled to `MAX_BANK_SIZE` rows."""
        theirs = other._per_person_arrays() | {"videos": other.videos + self.count[0]}
        merged = {name: np.concatenate([column, theirs[name]]) for name, column in self._per_person_arrays().items()}
        kept = np.sort(np.argsort(merged["draws"], kind="stable")[:MAX_BANK_SIZE])
        return type(self)(**{name: column[kept] for name, column in merged.items()}, count=self.count + other.count)

    def arrays(self) -> dict[str, np.ndarray]:
        """Return the fields as arrays, for `from_arrays`."""
        return {field.name: getattr(self, field.name) for field in fields(self)}

    @classmethod
    def from_arrays(cls, arrays: Mapping[str, np.ndarray]) -> PersonBank:
        """Rebuild the bank from the result of `arrays`."""
        return cls(**{field.name: np.asarray(arrays[field.name]) for field in fields(cls)})

    def rarity(self, persons: Kinematics, video: int | None = None) -> np.ndarray:
        """Score each pose for each of `REASONS`, float32 (n, 3), as roughly -ln(local tail probability).

        Typical values and untracked people score 0. Scores are averaged along each track.

        video  index of the video if it is in the bank, so that it is excluded from its own reference. If it is the only
               video, each part is scored against the other parts
        """
        scores = np.zeros((len(persons), len(REASONS)))
        for reference, rows in self._leave_one_out(persons, video):
            for batch in np.split(rows, range(BATCH_SIZE, len(rows), BATCH_SIZE)):
                scores[batch] = reference._score_rows(persons, batch)
        return np.asarray(self._average(persons, scores), np.float32)

    def _add_video(self, persons: Kinematics, trust: float) -> PersonBank:
        """Return a bank that includes a video's tracked persons, subsampled to `MAX_BANK_SIZE` rows."""
        video = int(self.count[0])
        valid = np.isfinite(persons.sizes).all(axis=1) & (persons.heights > 0) & (persons.tracks != NO_TRACK_ID)
        new = {
            "places": persons.feet,
            "heights": persons.heights,
            "sizes": persons.sizes,
            "videos": np.full(len(persons), video),
            "tracks": persons.tracks,
            "seconds": persons.seconds,
            "trust": np.full(len(persons), trust, np.float32),
            "draws": np.random.default_rng(video).random(len(persons)),
        }
        merged = {
            name: np.concatenate([column, new[name][valid]]) for name, column in self._per_person_arrays().items()
        }
        kept = np.sort(np.argsort(merged["draws"], kind="stable")[:MAX_BANK_SIZE])
        return type(self)(**{name: column[kept] for name, column in merged.items()}, count=self.count + 1)

    def _per_person_arrays(self) -> dict[str, np.ndarray]:
        return {name: column for name, column in self.arrays().items() if name != "count"}

    def _select_rows(self, rows: np.ndarray) -> PersonBank:
        return type(self)(
            **{name: column[rows] for name, column in self._per_person_arrays().items()}, count=self.count
        )

    def _leave_one_out(self, persons: Kinematics, video: int | None) -> Iterator[tuple[PersonBank, np.ndarray]]:
        """Yield leave-one-out pairs: a reference bank, and the rows of `persons` to score against it."""
        all_rows = np.arange(len(persons))
        if video is None or not len(self.videos):
            yield self, all_rows
            return
        own = self.videos == video
        if not own.all():
            yield self._select_rows(~own), all_rows
            return
        first, last = float(self.seconds.min()), float(self.seconds.max())
        part = min(PART_SECONDS, (last - first) / MIN_PARTS + 1e-3)
        query_parts, bank_parts = ((seconds - first) // part for seconds in (persons.seconds, self.seconds))
        for number in np.unique(query_parts):
            yield self._select_rows(bank_parts != number), np.flatnonzero(query_parts == number)

    @cached_property
    def _location_tree(self) -> "KDTree":
        """A k-d tree of the persons' foot positions."""
        from scipy.spatial import KDTree  # slow to import, and only needed with poses

        return KDTree(self.places)

    @cached_property
    def track_weights(self) -> np.ndarray:
        """The weight of each track in the bank: 1 if it is known to be normal."""
        _, first = np.unique(np.stack([self.videos, self.tracks]), axis=1, return_index=True)
        return np.asarray(self.trust[first])

    @cached_property
    def _bank_weights(self) -> tuple[float, float]:
        """The weight of the bank, from 0 towards 1, where its statistics are below the prior and where above."""
        tracks = float(self.track_weights.sum())
        normal = int((self.track_weights == 1).sum())
        below = tracks / (tracks + PRIOR_TRACKS)
        return below, max(below, normal / (normal + self._rising_prior_tracks))

    @cached_property
    def _relative_sizes(self) -> np.ndarray:
        """The kinematic measurements divided by each person's height."""
        return np.asarray(self.sizes / self.heights[:, None], np.float64)

    @cached_property
    def _whole_frame(self) -> tuple[np.ndarray, np.ndarray]:
        """Whole-frame statistics: the mean squared speeds (2,) and the distribution summary (3, 3)."""
        squares = (self._relative_sizes[:, :2] ** 2).mean(axis=0)
        return squares, _summarise(
            _reason_values(self._relative_sizes, np.sqrt(self._blend(squares, squares, self._prior_pace**2)))
        )

    def _blend(self, local: np.ndarray, whole_frame: np.ndarray, prior: np.ndarray) -> np.ndarray:
        """Blend a local statistic with its whole-frame value and the camera-independent prior."""
        observed = (1 - WHOLE_FRAME_WEIGHT) * local + WHOLE_FRAME_WEIGHT * whole_frame
        below, above = self._bank_weights
        return np.asarray(prior + (observed - prior) * np.where(observed > prior, above, below))

    def _score_rows(self, persons: Kinematics, rows: np.ndarray) -> np.ndarray:
        """Score the poses at `rows` without temporal smoothing, float64 (k, 3)."""
        heights = np.maximum(persons.heights[rows], 1)
        sizes = persons.sizes[rows]
        if not len(self.places):
            return _surprisal(_reason_values(sizes / heights[:, None], self._prior_pace), self._prior_summary)
        if not len(rows):
            return np.zeros((0, len(REASONS)))
        side = CELL_HEIGHTS * float(np.median(self.heights))
        cells, cell = np.unique(np.round(persons.feet[rows] / side), axis=0, return_inverse=True)
        usual_heights, pace, usual = self._usual_at(cells * side)
        # A truncated body looks too small, and therefore too fast.
        heights = np.where(persons.cut[rows], np.maximum(heights, usual_heights[cell]), heights)
        return _surprisal(_reason_values(sizes / heights[:, None], pace[cell]), usual[:, cell])

    def _usual_at(self, places: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Return the usual height (k,), pace (k, 2) and distribution summary (3, k, 3) at foot positions (k, 2)."""
        neighbours = self._location_tree.query(places, range(1, min(self._neighbours, len(self.places)) + 1))[1]
        local, (squares, spread) = self._relative_sizes[neighbours], self._whole_frame
        pace = np.sqrt(self._blend((local[..., :2] ** 2).mean(axis=1), squares, self._prior_pace**2))
        summary = _summarise(_reason_values(local, pace[:, None]))
        usual = self._blend(summary, spread[:, None], self._prior_summary[:, None])
        return np.median(self.heights[neighbours], axis=1), pace, usual

    @staticmethod
    def _average(persons: Kinematics, scores: np.ndarray) -> np.ndarray:
        return average_over_tracks(persons, scores, HISTORY_SECONDS)


class PersonBankV2(PersonBank):
    """The bank of a stored model of version 2. Its tail and marks hold only with the settings of that version."""

    _prior_pace = np.array([0.70, 0.22])
    _prior_summary = np.array([[1.14, 0.72, 0.35], [1.84, 1.37, 0.44], [0.75, 0.70, 0.08]])
    _rising_prior_tracks = PRIOR_TRACKS
    _neighbours = 100

    @staticmethod
    def _average(persons: Kinematics, scores: np.ndarray) -> np.ndarray:
        tracks = TrackWindows(persons.tracks, persons.seconds)
        return np.asarray(np.nan_to_num(tracks.mean(scores, SMOOTHING_SECONDS)) * _duration_weights(tracks))


def average_over_tracks(persons: Kinematics, scores: np.ndarray, history: float = 0.0) -> np.ndarray:
    """Average the scores (n, k) of poses along their tracks. Like a geometric mean, it discounts a few wild poses.

    With `history`, a score rises as quickly as without, but falls only half as far for that many seconds.
    """
    tracks = TrackWindows(persons.tracks, persons.seconds)
    damped = np.log1p(scores / DAMPING_SCORE)
    means = np.expm1(np.nan_to_num(tracks.mean(damped, SMOOTHING_SECONDS)))
    if history:
        longer = np.expm1(np.nan_to_num(tracks.mean(damped, SMOOTHING_SECONDS, history)))
        means = np.maximum(means, (means + longer) / 2)
    return np.asarray(DAMPING_SCORE * means * _duration_weights(tracks))


def _duration_weights(tracks: TrackWindows) -> np.ndarray:
    """Return a weight (n, 1) that is below 1 for short tracks."""
    return np.asarray(np.minimum(tracks.lasting(SMOOTHING_SECONDS) / FULL_WEIGHT_SECONDS, 1)[:, None])


def max_person_score(rarity: np.ndarray, frames: np.ndarray, count: int) -> np.ndarray:
    """Score each frame by its most unusual person, using the L2 norm over reasons. Returns float64 (count,).

    rarity  (n, 3): scores of the poses in `frames` (n,)
    """
    maxima = np.zeros(count)
    np.maximum.at(maxima, frames, np.sqrt((rarity.astype(np.float64) ** 2).sum(axis=1)))
    return maxima


def _reason_values(measures: np.ndarray, pace: np.ndarray) -> np.ndarray:
    """Convert measures (..., 4) to one value per reason, float64 (..., 3). `pace` (..., 2) is the usual speed.

    Vertical motion weighs more than horizontal motion, because a camera that looks down foreshortens it.
    """
    speed = np.sqrt(((measures[..., :2] / pace) ** 2).sum(axis=-1))
    return np.concatenate([speed[..., None], measures[..., 2:]], axis=-1)


def _summarise(amounts: np.ndarray) -> np.ndarray:
    """Summarise values (..., m, 3) by median, 90th percentile and mean excess over it, float64 (3, ..., 3)."""
    ordered = np.sort(amounts, axis=-2)
    count = ordered.shape[-2]
    tail = ordered[..., int(0.9 * count) :, :]
    return np.stack([ordered[..., count // 2, :], tail[..., 0, :], tail.mean(axis=-2) - tail[..., 0, :]])


def _surprisal(amounts: np.ndarray, usual: np.ndarray) -> np.ndarray:
    """Estimate -ln(tail probability), float64 (k, 3), with an exponential tail above the 90th percentile.

    `usual` is a distribution summary. The result is 0 up to the median, and NaN for missing values.
    """
    median, high, excess = usual
    below = np.log(2) + np.log(5) * (amounts - median) / (high - median)
    above = np.log(10) + (amounts - high) / excess
    return np.where(amounts <= median, 0, np.where(amounts < high, below, above))
