"""Charts over the time of one video: curves of scores, and below them timelines of persons.

The browser stretches a chart to the width of its card. So a place in it is a share of the video's length, and holds no
text. Equal data give equal bytes.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

import numpy as np
from markupsafe import Markup

from features.evaluate.metrics import UNKNOWN
from features.models.events import Moment
from features.report.charts import Curve, Look
from features.report.colours import HEAT, as_hex
from features.report.data import Video
from features.utils import formatting as text
from features.video.rate import without_gaps

WIDE, HIGH = 1000, 100  # the chart's own units
CEILING, FLOOR = 3, 94  # curves lie between them, marks of moments below
POINTS = 300  # of one drawn curve: about as many as a card has pixels
STEPS = 160  # along one lane; nobody can see colours that are narrower than two pixels
TICKS = 5  # at most
SECONDS = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 18000, 36000, 86400)


def edges(video: Video) -> np.ndarray:
    """float64 (frames + 1,): where each frame begins in a chart, and where the last one ends."""
    if video.times is None or not video.seconds:
        return np.linspace(0, WIDE, video.frames + 1)
    return np.append(without_gaps(video.times), video.seconds) * (WIDE / video.seconds)


def ticks(video: Video) -> list[tuple[float, str]]:
    """Marks of the time axis: (per cent of the width, text). Frames are counted if the video has no clock."""
    if video.seconds:
        step = next((step for step in SECONDS if video.seconds <= TICKS * step), SECONDS[-1])
        marks = range(0, int(0.96 * video.seconds) + 1, step)
        return [(100 * at / video.seconds, text.clock(at + _left_out(video, at), 0)) for at in marks]
    sizes = (base * 10**power for power in range(12) for base in (1, 2, 5))
    numbers = np.arange(video.frames) if video.numbers is None else video.numbers
    total = int(numbers.max(initial=-1)) + 1
    step = next(step for step in sizes if total <= TICKS * step)
    rows = np.arange(video.frames)
    return [(100 * float(np.interp(at, numbers, rows)) / video.frames, f"{at:,}") for at in range(0, total, step)]


def _left_out(video: Video, at: float) -> float:
    """Seconds of the gaps before a place in a chart."""
    if video.times is None:
        return 0.0
    played = without_gaps(video.times)
    frame = int(np.searchsorted(played, at, "right")) - 1
    return float(video.times[frame] - played[frame])


def score_curves(
    video: Video,
    curves: Sequence[Curve],
    marked: Sequence[tuple[Moment, bool]],
    levels: Sequence[tuple[float, Look]],
    label: str,
) -> Markup:
    """Scores of one video (x: frames, y: from 0 to 1), with the ground truth shaded and its moments marked.

    marked  moments, and whether each is an alarm
    levels  drawn as level lines, such as thresholds; one outside 0..1 lies at the edge
    """
    at = edges(video)
    parts = [*_shades(video.labels, at)]
    for moment, alarm in marked:
        parts.append(_bar("alarm" if alarm else "moment", at[moment.first], at[moment.last + 1], FLOOR))
    for level, look in levels:
        y = _height(min(max(level, 0.0), 1.0))
        parts.append(_line(f"M0 {y}H{WIDE}", look))
    parts += [_line(_path(at[curve.x], curve.y), curve.look) for curve in reversed(curves)]
    return _chart("curves", HIGH, parts, label)


def timelines(video: Video, lanes: Sequence[np.ndarray], label: str) -> Markup:
    """One row for each person over the time of a video, in the colours of the scores.

    lanes  the colour of each frame, for each person: a place in `HEAT`, -1 for no score
    """
    at = edges(video)
    parts = [*_shades(video.labels, at)]
    for step, colour in enumerate(HEAT):
        bars = [
            f"M{at[start]:.0f} {10 * row + 2}H{at[stop]:.0f}v6H{at[start]:.0f}z"
            for row, lane in enumerate(lanes)
            for start, stop in spans(_coarse(lane), step)
        ]
        if bars:
            parts.append(Markup('<path style="fill: {}" d="{}"/>').format(as_hex(colour), "".join(bars)))
    return _chart("lanes", 10 * len(lanes), parts, label)


def _chart(kind: str, height: int, parts: Sequence[Markup], label: str) -> Markup:
    return Markup(
        '<svg class="{}" role="img" aria-label="{}" viewBox="0 0 {} {}" preserveAspectRatio="none">{}</svg>'
    ).format(kind, label, WIDE, height, Markup("").join(parts))


def _bar(kind: str, start: float, stop: float, top: int = 0) -> Markup:
    """A stretch of time, from `top` down to the lower edge."""
    width = max(stop - start, 2)
    return Markup('<rect class="{}" x="{:.0f}" y="{}" width="{:.0f}" height="100%"/>').format(kind, start, top, width)


def _line(path: str, look: Look) -> Markup:
    dashes = f"; stroke-dasharray: {','.join(map(str, look.dashes))}" if look.dashes else ""
    style = f"stroke: var(--{look.colour}); stroke-width: {look.width}{dashes}"
    return Markup('<path class="line" style="{}" d="{}"/>').format(style, path)


def _path(x: np.ndarray, y: np.ndarray) -> str:
    """A path through points with y from 0 to 1. It is interrupted where y is NaN."""
    known = np.isfinite(y)
    places = np.column_stack([np.rint(x), _height(np.where(known, y, 0.0))]).astype(int)
    pieces = []
    for start, stop in _runs(known):
        steps = np.diff(places[start:stop], axis=0).ravel().tolist()
        pieces.append(f"M{places[start, 0]} {places[start, 1]}l{' '.join(map(str, steps or [1, 0]))}")
    return "".join(pieces)


def _height(share: np.ndarray | float) -> np.ndarray:
    """The y of a score from 0 to 1. The line stays inside the chart and above the marks of moments."""
    return np.asarray(np.rint(CEILING + (FLOOR - 2 * CEILING) * (1 - np.asarray(share))), np.int64)


def _coarse(steps: np.ndarray) -> np.ndarray:
    """Steps of a long video in `STEPS` stretches. Each has its highest step, so that short peaks stay visible."""
    stretch = -(-len(steps) // STEPS)
    if stretch <= 1:
        return steps
    highest = np.maximum.reduceat(steps, np.arange(0, len(steps), stretch))
    return np.repeat(highest, stretch)[: len(steps)]


def _shades(labels: np.ndarray | None, at: np.ndarray) -> Iterator[Markup]:
    """The ground truth behind a chart over frames."""
    for value, kind in ((UNKNOWN, "unknown"), (1, "shade")):
        for start, stop in spans(labels, value):
            yield _bar(kind, at[start], at[stop])


def thin(values: np.ndarray, points: int = POINTS) -> tuple[np.ndarray, np.ndarray]:
    """x and y of a curve over 0, 1, 2, ... in at most `points` points: the lowest and the highest of each stretch."""
    if len(values) <= points:
        return np.arange(len(values)), values
    borders = np.linspace(0, len(values), points // 2 + 1).astype(int)
    kept = [start + place for start, stop in pairwise(borders) for place in _extremes(values[start:stop])]
    x = np.unique(kept)
    return x, values[x]


def _extremes(block: np.ndarray) -> tuple[int, ...]:
    finite = np.flatnonzero(np.isfinite(block))
    if len(finite) == 0:
        return (0,)
    return int(finite[block[finite].argmin()]), int(finite[block[finite].argmax()])


def spans(labels: np.ndarray | None, value: int, pieces: int = POINTS) -> list[tuple[int, int]]:
    """The runs [start, stop) of labels that equal `value`. In a long video, their ends are rounded outwards."""
    if labels is None or len(labels) == 0:
        return []
    step = -(-len(labels) // pieces)
    hits = np.add.reduceat(np.asarray(labels) == value, np.arange(0, len(labels), step)) > 0
    return [(start * step, min(stop * step, len(labels))) for start, stop in _runs(hits)]


def _runs(hits: np.ndarray) -> list[tuple[int, int]]:
    """The runs [start, stop) in which `hits` is true."""
    ends = np.flatnonzero(np.diff(np.concatenate([[False], hits, [False]]).astype(np.int8)))
    return [(int(start), int(stop)) for start, stop in ends.reshape(-1, 2)]
