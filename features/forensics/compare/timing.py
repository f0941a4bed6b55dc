"""Temporal alignment of two sets of clip features, estimated from the features alone.

The hypotheses are a shift, a frame rate change, lexicographic frame order, and averaging into segments. Each is a
matrix that maps clips of the first set to rows of the second. Clips in between are linearly interpolated, which is
approximate but good enough to choose between hypotheses.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Literal

import numpy as np
from scipy.sparse import csr_array

from features.extract.clips.segments import SEGMENT_RULES
from features.forensics.compare.jackknife import MIN_Z_SCORE, UNKNOWN_ESTIMATE, Estimate, jackknife, leave_out_masks
from features.forensics.compare.vectors import centre_rows, correlation, mean_over_crops, self_similarity

# Maximum offset between the two sets, in clips.
MAX_SHIFT = 6
# Minimum number of rows that a hypothesis must cover.
MIN_ROWS = 4
# Common frame rates. Re-timing changes the clip duration by a ratio of two of them.
COMMON_FRAME_RATES = (25, 30, 24, 15, 50, 60, 20, 10, 12.5)
# Segment counts used in training by RTFM and its successors, by UR-DMU and HL-Net, and by VadCLIP.
SEGMENT_COUNTS = (32, 200, 256)


@dataclass(frozen=True)
class TimeMap:
    """An alignment hypothesis.

    name      description of the second set; "" for the identity
    rows      int64 (n,): the rows of the second set that it covers
    weights   (n, clips of the first set): weight of each clip in each row; rows sum to 1
    shift     number of clips by which the second set starts later
    segments  whether the rows of the second set are means of clips
    """

    name: str
    rows: np.ndarray
    weights: csr_array
    shift: int = 0
    segments: bool = False

    @property
    def single(self) -> bool:
        """Whether each row is a single clip rather than a mean of several."""
        return bool((np.diff(self.weights.indptr) == 1).all())


def shift_map(clips: int, rows: int, by: int) -> TimeMap:
    """Build the hypothesis that row t is clip t + by."""
    kept = np.arange(max(0, -by), min(rows, clips - by))
    name = "" if by == 0 else f"its clips begin {abs(by)} {'later' if by > 0 else 'earlier'}"
    return TimeMap(name, kept, _interval_weights(kept + by, kept + by + 1, clips), by)


def retime_map(clips: int, rows: int, pace: float, name: str) -> TimeMap:
    """Build the hypothesis that row t covers the interval from `pace` * t to `pace` * (t + 1), in clips."""
    kept = np.arange(min(rows, int(np.floor(clips / pace + 1e-9))))
    return TimeMap(name, kept, _interval_weights(pace * kept, pace * (kept + 1), clips))


def segment_map(clips: int, rows: int, rule: str, used: int) -> TimeMap:
    """Build the hypothesis that row k is segment k of the first `used` clips, under one of `SEGMENT_RULES`."""
    start, stop = SEGMENT_RULES[rule](used, rows)
    of = "the clips" if used == clips else f"the first {used} of {clips} clips"
    return TimeMap(
        f"its rows are segments of {of} by the rule {rule}",
        np.arange(rows),
        _interval_weights(start, stop, clips),
        segments=True,
    )


def lexicographic_map(clips: int, rows: int, length: int, frames: int, first: int) -> TimeMap:
    """Build the hypothesis that frame files were sorted as text (10 before 2) and then cut into clips."""
    numbers = np.array(sorted(range(first, first + frames), key=str)) - first
    kept = np.arange(min(rows, frames // length))
    source_clips = np.minimum(numbers[: len(kept) * length] // length, clips - 1)
    weights = csr_array(
        (np.full(len(source_clips), 1 / length), (np.repeat(kept, length), source_clips)),
        shape=(len(kept), clips),
        dtype=np.float64,
    )
    example = ", ".join(str(number + first) for number in numbers[:4])
    return TimeMap(f"its frames are in the order of names sorted as text ({example}, ...)", kept, weights)


def candidate_maps(clips: int, rows: int, length: int = 16, frames: int | None = None) -> Iterator[TimeMap]:
    """Yield all hypotheses for these clip and row counts, simplest first. `frames` is the video length, if known."""
    max_shift = min(MAX_SHIFT, max(clips, rows) - MIN_ROWS)
    shifts = sorted(range(-max_shift, max_shift + 1), key=abs)
    yield from _with_enough_rows([shift_map(clips, rows, by) for by in shifts])
    yield from _with_enough_rows([retime_map(clips, rows, pace, name) for pace, name in _rate_ratios(clips, rows)])
    if rows in SEGMENT_COUNTS and rows != clips:
        for rule in SEGMENT_RULES:
            yield from (segment_map(clips, rows, rule, clips - less) for less in range(3) if clips - less > 0)
    frame_count = frames or clips * length
    # With ten frames or fewer, lexicographic and numeric order are the same.
    if frame_count > 10:
        yield from _with_enough_rows([lexicographic_map(clips, rows, length, frame_count, first) for first in (0, 1)])


def _rate_ratios(clips: int, rows: int) -> Iterator[tuple[float, str]]:
    """Yield ratios of common frame rates that fit the clip counts and shift the end by at least one clip."""
    ratios: dict[float, tuple[float, float]] = {}
    for before in COMMON_FRAME_RATES:
        for after in COMMON_FRAME_RATES:
            ratios.setdefault(round(before / after, 6), (before, after))
    for pace, (before, after) in sorted(ratios.items()):
        least, most = (clips - 1) / (rows + 1), (clips + 1) / max(rows - 1, 1)
        if least <= pace <= most and abs(pace - 1) * rows >= 1:
            yield pace, f"clip duration ratio {pace:.3g}, as if re-timed from {before:g} to {after:g} frames per second"


def _with_enough_rows(hypotheses: list[TimeMap]) -> Iterator[TimeMap]:
    """Yield the alignment hypotheses that cover at least `MIN_ROWS` rows."""
    yield from (each for each in hypotheses if len(each.rows) >= MIN_ROWS)


def _interval_weights(start: np.ndarray, stop: np.ndarray, clips: int) -> csr_array:
    """Return the weight of each clip in the intervals from `start` to `stop`, both (n,) in units of clips."""
    entries: list[tuple[int, int, float]] = []
    for row, (first, after) in enumerate(zip(start.tolist(), stop.tolist(), strict=True)):
        for clip in range(int(first), min(clips, int(np.ceil(after - 1e-9)))):
            overlap = min(after, clip + 1) - max(first, clip)
            if overlap > 1e-9:
                entries.append((row, clip, overlap / (after - first)))
    rows, columns, values = np.array(entries).reshape(-1, 3).T
    return csr_array((values, (rows.astype(np.int64), columns.astype(np.int64))), shape=(len(start), clips))


# Minimum mean centred cosine for two sets to show the same clips, without and with a change in timing. Two videos from
# one camera and network reach 0.14 and 0.26 (21 pairs of RTFM's files). The second threshold is higher because it
# applies to the best of many hypotheses, and because a full frame shows a moving object earlier than a crop does, which
# resembled a shift of two clips with a score of 0.57.
MIN_ALIGNED_COSINE, MIN_SHIFTED_COSINE = 0.3, 0.7
# Above this cosine, alternative hypotheses are not reported.
EXACT_COSINE = 0.999
# Minimum self-similarity correlation for features from two networks to show the same video. Measured on RTFM's files
# against 32-segment files of ShanghaiTech: of 854 pairs of different videos from one camera, 1 in 20 reaches 0.34 and 1
# in 100 reaches this value. Three of the seven same-video pairs reach it.
MIN_SAME_VIDEO_CORRELATION = 0.45
# Mean and standard deviation of that correlation for the pairs of different videos.
UNRELATED_CORRELATION = (0.06, 0.17)
# Shifts smaller than this fraction of a clip are ignored.
MIN_SHIFT = 0.1

Evidence = Literal["numbers", "likeness", ""]


@dataclass(frozen=True)
class ScoredTimeMap:
    """An alignment hypothesis with its score.

    score  -1 to 1: the mean centred cosine with the second set (evidence `numbers`), or the correlation of the two
           self-similarity matrices (evidence `likeness`)
    on     maps rows (n,) to (1 + blocks,): the score on those rows, then with each block left out
    """

    guess: TimeMap
    score: float
    on: Callable[[np.ndarray], np.ndarray] = field(repr=False)

    def above(self, other: ScoredTimeMap) -> Estimate:
        """Return the score gain over another hypothesis, on the rows that both cover."""
        rows = np.intersect1d(self.guess.rows, other.guess.rows)
        if len(rows) < MIN_ROWS:
            return UNKNOWN_ESTIMATE
        gain = self.on(rows) - other.on(rows)
        return jackknife(float(gain[0]), gain[1:])


@dataclass(frozen=True)
class TimeAlignment:
    """The estimated temporal alignment of two sets.

    best      the best hypothesis, or the identity if none is significantly better
    equal     alternatives that are not significantly worse, best first
    evidence  what shows that both sets are from the same video; "" if nothing does
    part      additional sub-clip offset of the second set relative to `best`, in clips
    """

    best: ScoredTimeMap
    equal: tuple[ScoredTimeMap, ...]
    evidence: Evidence
    part: Estimate

    @property
    def part_of_clip(self) -> bool:
        """Whether the sub-clip offset is significant."""
        return abs(self.part.value) >= max(MIN_SHIFT, MIN_Z_SCORE * self.part.error)

    @property
    def drift(self) -> float:
        """The total offset of the second set in clips, including a significant sub-clip offset."""
        return self.best.guess.shift + (self.part.value if self.part_of_clip else 0.0)

    @property
    def between(self) -> bool:
        """Whether the second set's clips fall between those of the first."""
        return self.part_of_clip or not (self.best.guess.single or self.best.guess.segments)


def estimate_alignment(
    one: np.ndarray, other: np.ndarray, length: int = 16, frames: int | None = None
) -> TimeAlignment | None:
    """Estimate the temporal alignment of `other` to `one`. Returns None if there are too few clips.

    Both are (clips, crops, channels) and may differ in crops and channels. `length` is the frames per clip of `one`,
    and `frames` the video length, if known.
    """
    first, second = mean_over_crops(one), mean_over_crops(other)
    hypotheses = list(candidate_maps(len(first), len(second), length, frames))
    if not hypotheses:
        return None
    if first.shape[1] == second.shape[1]:
        scored = [_score_by_values(guess, first, second) for guess in hypotheses]
        likely = [
            each for each in scored if each.score >= (MIN_SHIFTED_COSINE if each.guess.name else MIN_ALIGNED_COSINE)
        ]
        if likely:
            best, equal = _select_best(scored[:1] + likely, MIN_ALIGNED_COSINE)
            return TimeAlignment(best, equal, "numbers", _subclip_offset(scored, best))
    # Self-similarity is too weak to choose among many hypotheses, so try only segments, or else the identity.
    simple = [guess for guess in hypotheses if guess.segments] or hypotheses[:1]
    best, equal = _select_best(
        [_score_by_self_similarity(guess, first, second) for guess in simple], MIN_SAME_VIDEO_CORRELATION
    )
    return TimeAlignment(best, equal, "likeness" if best.score >= MIN_SAME_VIDEO_CORRELATION else "", UNKNOWN_ESTIMATE)


def are_same_videos(likenesses: Sequence[float]) -> bool:
    """Return whether the mean self-similarity correlation of several pairs is significantly above chance."""
    mean, spread = UNRELATED_CORRELATION
    return len(likenesses) > 1 and float(np.mean(likenesses)) > mean + 3 * spread / len(likenesses) ** 0.5


def _score_by_values(guess: TimeMap, first: np.ndarray, second: np.ndarray) -> ScoredTimeMap:
    """Score an alignment hypothesis by the mean centred cosine similarity of corresponding rows."""
    mixed = guess.weights @ first

    def on(rows: np.ndarray) -> np.ndarray:
        """Return the score on these rows, followed by its jackknife replicates."""
        values = (centre_rows(mixed[np.searchsorted(guess.rows, rows)]) * centre_rows(second[rows])).sum(axis=1)
        return _leave_out_scores(len(rows), lambda kept: float(values[kept].mean()))

    return ScoredTimeMap(guess, float(on(guess.rows)[0]), on)


def _score_by_self_similarity(guess: TimeMap, first: np.ndarray, second: np.ndarray) -> ScoredTimeMap:
    """Score an alignment hypothesis by the correlation of the two temporal self-similarity matrices."""
    mixed = guess.weights @ first

    def on(rows: np.ndarray) -> np.ndarray:
        """Return the score on these rows, followed by its jackknife replicates."""
        one, other = self_similarity(mixed[np.searchsorted(guess.rows, rows)]), self_similarity(second[rows])
        # Distant pairs lie on short diagonals, where subtracting the mean removes most of the signal.
        distance = np.subtract.outer(np.arange(len(rows)), np.arange(len(rows)))
        near = (distance > 0) & (distance <= max(MIN_ROWS - 1, len(rows) // 2))

        def score(kept: np.ndarray) -> float:
            chosen = near & np.outer(kept, kept)
            return correlation(one[chosen], other[chosen])

        return _leave_out_scores(len(rows), score)

    return ScoredTimeMap(guess, float(on(guess.rows)[0]), on)


def _leave_out_scores(rows: int, score: Callable[[np.ndarray], float]) -> np.ndarray:
    """Return the score on all rows, then with each block left out: (1 + blocks,). `score` takes a row mask."""
    kept = [np.ones(rows, bool), *leave_out_masks(rows)]
    return np.array([score(each) for each in kept])


def _select_best(scored: Sequence[ScoredTimeMap], least: float) -> tuple[ScoredTimeMap, tuple[ScoredTimeMap, ...]]:
    """Select the best hypothesis, falling back to the first unless the gain is significant.

    Also returns the alternatives that score at least `least` and are not significantly worse.
    """
    top = max(scored, key=lambda each: each.score)
    best = top if top.above(scored[0]).clear else scored[0]
    others = [each for each in scored if each is not best and each.score >= least] if best.score < EXACT_COSINE else []
    equal = [each for each in others if not best.above(each).clear]
    return best, tuple(sorted(equal, key=lambda each: -each.score))


def _subclip_offset(scored: Sequence[ScoredTimeMap], best: ScoredTimeMap) -> Estimate:
    """Estimate the sub-clip offset by parabolic interpolation of the scores around the best shift.

    Scoring interpolated clips directly would be biased, because the mean of two clips is more similar to anything than
    a single clip is.
    """
    shifts = {each.guess.shift: each for each in scored if each.guess.single}
    before, after = (shifts.get(best.guess.shift + step) for step in (-1, 1))
    if not best.guess.single or before is None or after is None:
        return UNKNOWN_ESTIMATE
    rows = np.intersect1d(before.guess.rows, after.guess.rows)
    if len(rows) < MIN_ROWS:
        return UNKNOWN_ESTIMATE
    left, peak, right = (each.on(rows) for each in (before, best, after))
    curvature = 2 * peak - left - right
    vertex = np.where(curvature > 1e-9, (right - left) / (2 * np.where(curvature > 1e-9, curvature, 1)), 0.0)
    return jackknife(float(vertex[0]), vertex[1:])
