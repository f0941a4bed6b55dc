"""Tables in which a row holds the score or label of an interval of frames: `video,start,end,score`."""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np

from features.datasets.annotations.frame_columns import value_column
from features.datasets.annotations.video_lists import MAX_FRAMES
from features.errors import DatasetError
from features.utils.tables import FRAME, FRAMES, LABEL, SCORE, VIDEO, ColumnKind, Sheet

LOGGER = logging.getLogger("features")

_SUBJECT = "(?:event|anomaly|abnormal|segment|seg|clip|interval|window|range)?"
_FRAME_UNIT = "(?:frames?|frm|f|images?|img)?(?:idx|index|id|no|nr|num|number)?"
_TIME_UNIT = "(?:(?:time(?:stamp)?|ts|t)?(?:s|secs?|seconds?|ms)?)"
_STARTS, _ENDS = "(?:start|begin|from|first|onset)", "(?:end|stop|to|last|until|finish)"
START = ColumnKind("start", f"{_SUBJECT}{_FRAME_UNIT}{_STARTS}{_FRAME_UNIT}")
END = ColumnKind("end", f"{_SUBJECT}{_FRAME_UNIT}{_ENDS}{_FRAME_UNIT}|offset")
START_TIME = ColumnKind("start time", f"{_SUBJECT}{_TIME_UNIT}{_STARTS}{_TIME_UNIT}")
END_TIME = ColumnKind("end time", f"{_SUBJECT}{_TIME_UNIT}{_ENDS}{_TIME_UNIT}")
TIME_TOLERANCE = 0.1  # fraction of a row's duration by which rounded times may be off


@dataclass(frozen=True)
class _Intervals:
    """The intervals of a table. `videos` maps each name to its rows, sorted by start."""

    sheet: Sheet
    videos: Mapping[str, np.ndarray]
    starts: np.ndarray
    ends: np.ndarray

    def spacings(self) -> np.ndarray:
        """Return each start minus the preceding end, over all videos."""
        return np.concatenate([self.starts[rows[1:]] - self.ends[rows[:-1]] for rows in self.videos.values()])


def interval_values(
    sheet: Sheet, videos: Mapping[str, np.ndarray], kind: ColumnKind, chosen: str = ""
) -> dict[str, np.ndarray] | None:
    """Expand intervals to video -> float64 (frames,), NaN in gaps; None if each row is one frame or clip.

    Args:
        sheet: The table.
        videos: The rows of each video.
        kind: SCORE or LABEL.
        chosen: The name of the column to read, if several could match.

    Raises:
        DatasetError: Intervals overlap, are in seconds, or leave frames without a label.
    """
    start, end = sheet.column(START | START_TIME), sheet.column(END | END_TIME)
    if (
        start is None
        or end is None
        or any(_varies_within_video(sheet, column, videos) for column in sheet.columns(FRAME))
    ):
        return None
    starts, ends = _positions(sheet, start), _positions(sheet, end)
    ordered = {video: rows[np.argsort(starts[rows], kind="stable")] for video, rows in videos.items()}
    intervals = _Intervals(sheet, ordered, starts, ends)
    if _is_frame_per_row(intervals):
        return None
    for row in np.flatnonzero(np.isnan(starts + ends))[:1]:
        raise DatasetError(f"{sheet.where(row)}: the interval has no start or no end; give both, or remove the row")
    whole = all(cell.isdecimal() or _is_whole(cell) for column in (start, end) for cell in sheet.texts(column))
    if not (whole and START.fits(sheet.head[start]) and END.fits(sheet.head[end])):
        if _is_regular(intervals):
            return None
        raise DatasetError(
            f"{sheet.path}: {sheet.head[start]!r} and {sheet.head[end]!r} give intervals, but not as frame numbers; "
            "multiply times by the frame rate, and name the columns 'start' and 'end'"
        )
    values = _values(sheet, (start, end), kind, chosen)
    return _expand(intervals, values, _includes_end(intervals, sheet.head[end]), kind)


def _varies_within_video(sheet: Sheet, column: int, videos: Mapping[str, np.ndarray]) -> bool:
    return any(len({sheet.rows[row][column] for row in rows}) > 1 for rows in videos.values())


def _is_whole(cell: str) -> bool:
    try:
        return float(cell.replace(",", ".")).is_integer()
    except ValueError:
        return False


def _positions(sheet: Sheet, column: int) -> np.ndarray:
    """Parse a column of numbers or clock times; `1:05.2` is 65.2 seconds."""
    if not all(":" in cell for cell in sheet.texts(column)):
        return sheet.numbers(column)
    try:
        parts = [[float(part) for part in cell.replace(",", ".").split(":")] for cell in sheet.texts(column)]
    except ValueError:
        return sheet.numbers(column)  # raises, with the line
    return np.array([np.polyval(time, 60) for time in parts])


def _is_frame_per_row(intervals: _Intervals) -> bool:
    """Return whether rows are really frames: they repeat one event's bounds, or are windows with stride 1."""
    steps = np.concatenate([np.diff(intervals.starts[rows]) for rows in intervals.videos.values()])
    sliding = (steps == 1).all() and (intervals.spacings() < 0).all()
    return bool(len(steps) and (sliding or np.isnan(steps).all() or np.mean(np.nan_to_num(steps) == 0) > 0.9))


def _is_regular(intervals: _Intervals) -> bool:
    """Return whether rows are ordered and equally long, like frames or clips. A video's last may be shorter."""
    videos = intervals.videos.values()
    steps = np.concatenate([np.diff(intervals.starts[rows]) for rows in videos])
    if not len(steps) or any((np.diff(rows) < 0).any() for rows in videos):
        return False
    step = np.median(steps)
    lengths = intervals.ends - intervals.starts
    starts_at_zero = all(intervals.starts[rows[0]] <= step for rows in videos)
    even = np.allclose(steps, step, rtol=TIME_TOLERANCE, atol=0) and (lengths <= step * (1 + TIME_TOLERANCE)).all()
    return bool(starts_at_zero and even and (intervals.spacings() < step / 2).all())


def _values(sheet: Sheet, bounds: Sequence[int], kind: ColumnKind, chosen: str) -> np.ndarray:
    """Return each row's score or label. Intervals without a label column are taken as abnormal."""
    rest = replace(sheet, head=["" if column in bounds else name for column, name in enumerate(sheet.head)])
    if kind is LABEL and all((VIDEO | FRAMES | FRAME).fits(name) for name in rest.head if name):
        return np.ones(len(sheet.rows))
    return sheet.numbers(value_column(rest, kind, chosen))


def _lengths(intervals: _Intervals) -> dict[str, int]:
    """Return the frame count of each video, if the table has a column for it."""
    sheet = intervals.sheet
    columns = [
        column
        for column, name in enumerate(sheet.head)
        if FRAMES.fits(name) and name.casefold() not in ("length", "len")  # usually that of the interval
    ]
    if len(columns) != 1 or _varies_within_video(sheet, columns[0], intervals.videos):
        return {}
    counts = sheet.whole(columns[0])
    if np.isin(counts - (intervals.ends - intervals.starts), (0, 1)).all() and intervals.starts.max() > 1:
        return {}  # it counts the frames of each interval
    return {video: int(counts[rows[0]]) for video, rows in intervals.videos.items()}


def _includes_end(intervals: _Intervals, end_name: str) -> bool:
    """Infer whether `end` is inclusive, from how rows adjoin and from the column's name."""
    if "last" in end_name.lower():
        return True
    spacings, lengths = intervals.spacings(), _lengths(intervals)
    if (spacings == 0).any():
        return bool((spacings == 1).any())  # if rows adjoin in both ways, the overlap is reported
    if (spacings == 1).any() or (intervals.starts == intervals.ends).any():
        return True
    last_ends = {video: intervals.ends[rows[-1]] for video, rows in intervals.videos.items()}
    if "stop" in end_name.lower() or any(last_ends[video] == frames for video, frames in lengths.items()):
        return _counts_from_one(intervals)
    LOGGER.warning("%s: the frame in column %r is assumed to be part of its interval", intervals.sheet.path, end_name)
    return True


def _counts_from_one(intervals: _Intervals) -> bool:
    """Return whether each video's intervals start at 1 and reach its length, if that is known."""
    lengths = _lengths(intervals)
    return all(
        intervals.starts[rows[0]] == 1 and intervals.ends[rows[-1]] >= lengths.get(video, 0)
        for video, rows in intervals.videos.items()
    )


def _expand(intervals: _Intervals, values: np.ndarray, includes_end: bool, kind: ColumnKind) -> dict[str, np.ndarray]:
    """Expand intervals to one value per frame of each video."""
    sheet, lengths = intervals.sheet, _lengths(intervals)
    # The audit decides where scores begin: it knows the lengths of the videos.
    origin = int((kind is LABEL or bool(lengths)) and _counts_from_one(intervals))
    starts, stops = intervals.starts - origin, intervals.ends - origin + includes_end
    for row in np.flatnonzero((starts < 0) | (stops <= starts))[:1]:
        raise DatasetError(f"{sheet.where(row)}: the interval is empty or negative; expected 0 <= start <= end")
    sizes = {video: lengths.get(video, int(stops[rows].max())) for video, rows in intervals.videos.items()}
    if sum(map(abs, sizes.values())) > MAX_FRAMES:
        raise DatasetError(
            f"{sheet.path}: 'start' and 'end' cover more than {MAX_FRAMES:,} frames; give frames, not times"
        )
    only_anomalies = kind is LABEL and bool(lengths) and bool((values > 0).all())
    expanded = {}
    for video, rows in intervals.videos.items():
        for row in rows[stops[rows] > sizes[video]][:1]:
            raise DatasetError(f"{sheet.where(row)}: the interval ends after the video's {sizes[video]:,} frames")
        for row in () if only_anomalies else rows[1:][starts[rows[1:]] < stops[rows[:-1]]][:1]:
            raise DatasetError(
                f"{sheet.where(row)}: the interval from 'start' to 'end' overlaps another; "
                f"give each frame one {kind.name}"
            )
        frames = expanded[video] = np.full(sizes[video], 0.0 if only_anomalies else np.nan)
        for row in rows:
            frames[int(starts[row]) : int(stops[row])] = values[row]
        if kind is not SCORE:
            _require_labels(sheet, video, frames)
    return expanded


def _require_labels(sheet: Sheet, video: str, labels: np.ndarray) -> None:
    """Raise DatasetError if any frame is covered by no interval (its label is NaN)."""
    for frame in np.flatnonzero(np.isnan(labels))[:1]:
        raise DatasetError(
            f"{sheet.path}: no interval from 'start' to 'end' covers frame "
            f"{frame}{f' of {video}' if video else ''}; add "
            "rows for the normal frames, or list only anomalies and add a column 'frames' with the video's length"
        )
