"""Per-video SVG charts over time: score curves and per-person timelines.

The browser stretches each chart to the width of its card, so x is a fraction of the video's length and the charts
contain no text. Output is byte-for-byte reproducible.
"""

from collections.abc import Iterator, Sequence

import numpy as np
from markupsafe import Markup

from features.evaluate.metrics.frame_level import UNKNOWN_LABEL
from features.evaluate.scores import Outage
from features.models.events import AnomalyEvent
from features.report.charts import ChartLine, CurveSwitch, LineStyle
from features.report.colours import HEAT_COLOURS, to_hex
from features.report.data import ReportVideo
from features.utils.run_lengths import find_runs
from features.utils.text import formatting

CHART_WIDTH, CHART_HEIGHT = 1000, 100  # SVG user units
CEILING, FLOOR = 3, 94  # curves are drawn between these; event markers go below
MAX_CURVE_POINTS = 300  # maximum per curve; about the width of a card in pixels
MAX_LANE_SEGMENTS = 160  # colour segments per lane; segments narrower than two pixels are invisible
MAX_TICKS = 5
TICK_STEPS_SECONDS = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 18000, 36000, 86400)


def frame_edges(video: ReportVideo) -> np.ndarray:
    """Return the x coordinates of the frame boundaries, float64 (frames + 1,)."""
    if video._played is None or not video.seconds:
        return np.linspace(0, CHART_WIDTH, video.frames + 1)
    return np.asarray(np.append(video._played, video.seconds) * (CHART_WIDTH / video.seconds))


def time_ticks(video: ReportVideo) -> list[tuple[float, str]]:
    """Return the time axis ticks as (per cent of the width, label). Uses frame numbers without timestamps."""
    if video.seconds:
        step = next((step for step in TICK_STEPS_SECONDS if video.seconds <= MAX_TICKS * step), TICK_STEPS_SECONDS[-1])
        first = step * int(np.ceil(video.delay / step))
        marks = [time - video.delay for time in range(first, int(video.delay + 0.96 * video.seconds) + 1, step)]
        return [
            (100 * at / video.seconds, formatting.format_timestamp(video.delay + video._with_gaps(at), 0))
            for at in marks
        ]
    sizes = (base * 10**power for power in range(12) for base in (1, 2, 5))
    numbers = np.arange(video.frames) if video.numbers is None else video.numbers
    total = int(numbers.max(initial=-1)) + 1
    step = next(step for step in sizes if total <= MAX_TICKS * step)
    rows = np.arange(video.frames)
    labels = {at: f"{at:,}" if at else "frame 0" for at in range(0, total, step)}
    return [(100 * float(np.interp(at, numbers, rows)) / video.frames, label) for at, label in labels.items()]


def plot_score_curves(
    video: ReportVideo,
    curves: Sequence[ChartLine],
    marked: Sequence[tuple[AnomalyEvent, bool]],
    levels: Sequence[tuple[float, LineStyle]],
    label: str,
    outages: Sequence[Outage] = (),
) -> Markup:
    """Plot a video's scores (x in frames, y from 0 to 1), with the ground truth shaded and events marked.

    marked  events, and whether each is an alarm
    levels  horizontal lines such as thresholds, clipped to 0..1
    outages  stretches in which no alarm could be raised
    """
    at = frame_edges(video)
    parts = [*_ground_truth_bars(video.labels, at)]
    parts += [_bar("outage", at[outage.first], at[outage.last + 1]) for outage in outages]
    parts += [_bar("gap", at[frame + 1] - 2, at[frame + 1] + 2) for frame, _ in video._gaps]
    for event, alarm in marked:
        parts.append(_bar("alarm" if alarm else "moment", at[event.first], at[event.last + 1], FLOOR))
    for level, style in levels:
        y = _score_to_y(min(max(level, 0.0), 1.0))
        parts.append(_render_line(f"M0 {y}H{CHART_WIDTH}", style))
    parts += [_render_line(_path(at[curve.x], curve.y), curve.look, curve.switch) for curve in reversed(curves)]
    return _render_svg("curves", CHART_HEIGHT, parts, label)


def plot_timelines(video: ReportVideo, lanes: Sequence[np.ndarray], label: str) -> Markup:
    """Plot one row per person over time, coloured by score.

    lanes  for each person, the index into `HEAT_COLOURS` of each frame; -1 if unscored
    """
    at = frame_edges(video)
    parts = [*_ground_truth_bars(video.labels, at)]
    for step, colour in enumerate(HEAT_COLOURS):
        bars = [
            f"M{at[start]:.0f} {10 * row + 2}H{at[stop]:.0f}v6H{at[start]:.0f}z"
            for row, lane in enumerate(lanes)
            for start, stop in label_spans(_max_pool(lane), step)
        ]
        if bars:
            parts.append(Markup('<path style="fill: {}" d="{}"/>').format(to_hex(colour), "".join(bars)))
    return _render_svg("lanes", 10 * len(lanes), parts, label)


def _render_svg(kind: str, height: int, parts: Sequence[Markup], label: str) -> Markup:
    return Markup(
        '<svg class="{}" role="img" aria-label="{}" viewBox="0 0 {} {}" preserveAspectRatio="none">{}</svg>'
    ).format(kind, label, CHART_WIDTH, height, Markup("").join(parts))


def _bar(kind: str, start: float, stop: float, top: int = 0) -> Markup:
    """Return a rectangle that covers a time interval, from `top` to the bottom edge."""
    width = max(stop - start, 2)
    return Markup('<rect class="{}" x="{:.0f}" y="{}" width="{:.0f}" height="100%"/>').format(kind, start, top, width)


def _render_line(path: str, look: LineStyle, switch: CurveSwitch | None = None) -> Markup:
    dashes = f"; stroke-dasharray: {','.join(map(str, look.dashes))}" if look.dashes else ""
    style = f"stroke: var(--{look.colour}); stroke-width: {look.width}{dashes}"
    switched = f" curve-{switch.number}{'' if switch.is_on else ' off'}" if switch else ""
    return Markup('<path class="line{}" style="{}" d="{}"/>').format(switched, style, path)


def _path(x: np.ndarray, y: np.ndarray) -> str:
    """Return an SVG path through points with y from 0 to 1, with breaks where y is NaN."""
    finite = np.isfinite(y)
    points = np.column_stack([np.rint(x), _score_to_y(np.where(finite, y, 0.0))]).astype(int)
    segments = []
    for start, stop in find_runs(finite).tolist():
        steps = np.diff(points[start:stop], axis=0).ravel().tolist()
        segments.append(f"M{points[start, 0]} {points[start, 1]}l{' '.join(map(str, steps or [1, 0]))}")
    return "".join(segments).replace(" -", "-")  # a sign separates numbers too


def _score_to_y(fraction: np.ndarray | float) -> np.ndarray:
    """Map a score from 0 to 1 to a y coordinate inside the chart and above the event markers."""
    return np.asarray(np.rint(CEILING + (FLOOR - 2 * CEILING) * (1 - np.asarray(fraction))), np.int64)


def _max_pool(steps: np.ndarray) -> np.ndarray:
    """Max-pool colour indices into `MAX_LANE_SEGMENTS` segments, keeping the length, so short peaks stay visible."""
    size = -(-len(steps) // MAX_LANE_SEGMENTS)
    if size <= 1:
        return steps
    highest = np.maximum.reduceat(steps, np.arange(0, len(steps), size))
    return np.repeat(highest, size)[: len(steps)]


def _ground_truth_bars(labels: np.ndarray | None, at: np.ndarray) -> Iterator[Markup]:
    """Yield the background rectangles for unlabelled and abnormal frames."""
    for value, kind in ((UNKNOWN_LABEL, "unknown"), (1, "shade")):
        for start, stop in label_spans(labels, value):
            yield _bar(kind, at[start], at[stop])


def downsample_min_max(values: np.ndarray, points: int = MAX_CURVE_POINTS) -> tuple[np.ndarray, np.ndarray]:
    """Downsample a curve to at most `points` (x, y) points by keeping the minimum and maximum of each bin."""
    if len(values) <= points:
        return np.arange(len(values)), values
    borders = np.linspace(0, len(values), points // 2 + 1).astype(int)
    starts, stops = borders[:-1], borders[1:]
    # A shorter bin repeats its last value.
    bins = values[np.minimum(starts[:, None] + np.arange((stops - starts).max()), stops[:, None] - 1)]
    finite = np.isfinite(bins)
    lowest = np.where(finite, bins, np.inf).argmin(axis=1)
    highest = np.where(finite, bins, -np.inf).argmax(axis=1)
    x = np.union1d(starts + lowest, starts + highest)
    return x, values[x]


def label_spans(labels: np.ndarray | None, value: int, pieces: int = MAX_CURVE_POINTS) -> list[tuple[int, int]]:
    """Return the runs [start, stop) where labels equal `value`. For long videos, the ends are rounded outwards."""
    if labels is None or len(labels) == 0:
        return []
    step = -(-len(labels) // pieces)
    hits = np.add.reduceat(np.asarray(labels) == value, np.arange(0, len(labels), step)) > 0
    return [(start * step, min(stop * step, len(labels))) for start, stop in find_runs(hits).tolist()]
