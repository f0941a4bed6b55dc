"""The reader of every table that labels ranges of videos, such as `Video,Start,End` and `a.mp4,0:08,0:09`.

It needs no videos. `folder.range_labels` applies its rows to those, and `interval_tables` to the table's own lengths.
"""

import math
import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import zip_longest
from pathlib import Path

import numpy as np

from features.datasets.annotations.frame_ranges import Intervals, includes_end, length_columns, sort_intervals
from features.datasets.annotations.interval_columns import (
    NO_BOUND,
    ORDINAL,
    Pair,
    find_pairs,
    has_interval,
    has_nonzero_interval,
    reject_ambiguous_repeats,
    reject_other_units,
    reject_unnamed_pairs,
    reject_unread_interval,
    without_ordinal,
)
from features.datasets.annotations.range_label_column import LabelColumn
from features.errors import DatasetError
from features.utils.readers.clock_times import TimeCell, parse_clock_time
from features.utils.readers.label_words import SPREADSHEET_ERROR, is_error_text
from features.utils.readers.tables import NUMBER, VIDEO, ColumnKind, Sheet, normalize_spaces, read_sheet

COLUMNS = "the columns Video, Start and End"
HOURS_ADVICE = "a spreadsheet stores a typed 0:08 as 8 minutes, so type 0:00:08 for seconds, or '8:00 for minutes"
LABEL_PRIORITY = (0, -1, 1)  # where ranges overlap, the later of these labels wins
_SHEETS_ADVICE = (
    "replace the workbook with one CSV file for each sheet that lists anomalies, such as labels/train.csv and "
    "labels/test.csv"
)
# Loose on purpose: a table with an unknown unit is reported, not overlooked.
_ANY_START = ColumnKind("start", r"\w*(start|begin|from|first|onset)\w*")
_ANY_END = ColumnKind("end", r"\w*(end|stop|last|until|finish|offset)\w*|(time|frame)?to\w*")
_FPS = ColumnKind("fps", "framerate|framespersecond")
_CLOCK_FORMAT = re.compile(r"(h+:)?(m+|min):(sec|s+)([.,]\w+)?|(?<![a-z])(in|at)(?![a-z])", re.IGNORECASE)
_TOTAL = ColumnKind("total", "(grand|sub)?totals?|sum|summe|gesamt")
_IN_FRAMES = ColumnKind("frames", r"\w*(frame|frm|image|img)\w*")
_IN_SECONDS = ColumnKind("seconds", r"\w*sec\w*|\w*(start|begin|from|onset|end|stop|to|until|finish|time|stamp)s")
_IN_MILLISECONDS = ColumnKind("milliseconds", r"\w*(?<!fro)ms")
_SECONDS_SUFFIX = re.compile(r"(?<=\d)\s*(s|secs?|seconds?)$", re.IGNORECASE)
_LABELS = {"normal": 0, "abnormal": 1, "unknown": -1}
_FRAME_ROUNDING = 1e-6  # frames: a difference of computed times is not exact, even to a spreadsheet's 15 digits


@dataclass(frozen=True)
class Range:
    """One range of a video.

    where       its file, row and cells, with which a message starts
    start, end  seconds, or frame numbers if `in_frames`
    label       1 abnormal, 0 normal, -1 unknown
    doubtful    whether a spreadsheet may have turned its m:ss into h:mm:00
    times       if the row has both frame numbers and times, the latter
    """

    where: str
    start: float
    end: float
    label: int
    in_frames: bool = False
    doubtful: bool = False
    times: Times | None = None


@dataclass(frozen=True)
class Times:
    """The times next to a range of frames.

    text      their cells
    readings  each (start, end) in seconds that they may mean, the usual one first; none if they are not times
    """

    text: str
    readings: Sequence[tuple[float, float]]


@dataclass(frozen=True)
class Row:
    """One row. Without `ranges`, its `label` covers the whole video. `fps` is NaN unless the row states it.

    `has_range` is true without `ranges` if a normal row has times but no frame numbers. Those times need no reading.
    """

    where: str
    video: str
    label: int
    ranges: list[Range]
    has_range: bool
    fps: float


def read_range_sheet(path: Path) -> Sheet:
    """Read a table. It has a `head` only if it has columns for a video, a start and an end. Raises DatasetError."""
    return read_sheet(path, VIDEO, _ANY_START, _ANY_END, sheets_advice=_SHEETS_ADVICE)


def has_bounds(path: Path) -> bool:
    """Return whether a table has columns for a start and an end, whatever else it lacks. Raises DatasetError."""
    return bool(read_sheet(path, _ANY_START, _ANY_END).head)


def has_one_bound(path: Path) -> bool:
    """Return whether a table has columns for a video, and for a start or an end. Raises DatasetError."""
    return bool(read_sheet(path, VIDEO, _ANY_START | _ANY_END).head)


def open_range_table(path: Path) -> Sheet | None:
    """Read a table of ranges; None for another table. Raises DatasetError."""
    sheet = read_range_sheet(path)
    return sheet if sheet.head else None


class RangeTable:
    """The meaning of a table's columns and cells. Raises DatasetError, with the row, for whatever is ambiguous.

    With `in_frames`, the starts and ends are frame numbers even if their columns name no unit.
    """

    def __init__(self, sheet: Sheet, in_frames: bool = False) -> None:
        self.sheet = sheet
        self._names = [without_ordinal(_CLOCK_FORMAT.sub("", name)) for name in sheet.head]
        self.pairs, self._time_pairs = find_bounds(sheet)
        if not self.pairs:
            raise DatasetError(
                f"{sheet.path}: no start and end among the columns {', '.join(filter(None, sheet.head))}; "
                "name them 'Start' and 'End', 'Start (s)' and 'End (s)', or 'Start frame' and 'End frame'"
            )
        self._bounds = [column for pair in self.pairs for column in pair]
        units = {in_frames or _IN_FRAMES.fits(self._names[column]) for column in self._bounds}
        if len(units) > 1:
            raise DatasetError(f"{sheet.path}: only some columns of starts and ends name frames; give all one unit")
        self.in_frames = units.pop()
        self._video = sheet.column(VIDEO) or 0
        self._time_bounds = [column for pair in self._time_pairs for column in pair]
        keys = [self._video, *self._bounds, *self._time_bounds]
        self._rows = [row for row in range(len(sheet.rows)) if not self._is_remark(row)]
        self._reject_totals()
        data = sheet.without_stray_errors(self._rows, keys)
        data.reject_errors(keys)
        self.label_column = LabelColumn(data, keys, self._rows, [row for row in self._rows if self._filled_pairs(row)])
        self._reject_lost_rows(keys)
        self.skipped_errors = sorted({line for line, column in sheet.errors if column in keys})

    def _reject_totals(self) -> None:
        """Reject a row of sums. It would be a video, or without a name a range of the video above it."""
        for row in self._rows:
            cells = self.sheet.rows[row]
            name = cells[self._video] or cells[0]
            if _TOTAL.fits(name):
                raise DatasetError(
                    f"{self._where(row)}: {name!r} seems to be a row of sums; remove it, or name the video by its "
                    "file name or path"
                )

    def _reject_lost_rows(self, keys: Sequence[int]) -> None:
        """Reject a row that only its errors make a remark: it shows two of a video, a whole range and a label."""
        sheet, errors = self.sheet, self.sheet.errors
        labelled = {sheet.lines[row] for row in sheet.filled_rows(self.label_column.used)}
        labelled |= {line for line, column in sheet.merged if column in self.label_column.used}

        def is_lost(line: int) -> bool:
            has_range = any(all((line, each) in errors for each in pair) for pair in (*self.pairs, *self._time_pairs))
            return ((line, self._video) in errors) + has_range + (line in labelled) > 1

        replace(sheet, errors={cell: error for cell, error in errors.items() if is_lost(cell[0])}).reject_errors(keys)

    @property
    def has_times_too(self) -> bool:
        """Whether there are times next to the frame numbers."""
        return bool(self._time_pairs)

    @property
    def used(self) -> list[int]:
        """The columns that have an effect on the labels."""
        return [self._video, *self._bounds, *self._time_bounds, *self.label_column.used]

    def rows(self) -> list[Row]:
        """Return the rows. The end of a range is never part of it."""
        rows = {row: _with_later_ends(each, self.includes_end) for row, each in self._written_rows.items()}
        self.label_column.reject_unread_normal(_segments(rows))
        self._reject_misread_columns()
        return [*rows.values()]

    def _reject_misread_columns(self) -> None:
        """Raise DatasetError if another column may hold a further range, its label, or another unit."""
        if len(self.pairs) > 1:
            reject_ambiguous_repeats(self.sheet, self.pairs)
        if self._numbered:
            intervals = self.intervals
            reject_other_units(intervals.sheet)
            used = [*self.used, *length_columns(self.sheet)]
            reject_unnamed_pairs(intervals.sheet, used, intervals.ends, intervals.by_row(self._valid_lengths))

    @cached_property
    def includes_end(self) -> bool:
        """Whether the frame in the column of ends is part of its range."""
        return bool(self._numbered) and includes_end(self.intervals, self.pairs[0], self.labels, self._valid_lengths)

    @property
    def labels(self) -> np.ndarray:
        """The label of each of the `intervals`."""
        return np.array([span.label for _, span in self._numbered])

    @cached_property
    def intervals(self) -> Intervals:
        """The ranges of frame numbers, with their ends as they are written."""
        return self._intervals(self._numbered)

    def lengths(self) -> dict[str, int]:
        """Return the frame counts that the table gives its videos. Raises DatasetError if one is invalid."""
        nothing = Range("", math.nan, math.nan, 0)
        others = [(row, nothing) for row, each in self._written_rows.items() if not each.ranges]
        parts = [self._intervals(others), self.intervals]
        return {video: length for part in parts if part.videos for video, length in part.lengths().items()}

    @cached_property
    def _valid_lengths(self) -> dict[str, int]:
        with suppress(DatasetError):  # a run needs no lengths
            return self.intervals.lengths()
        return {}

    @cached_property
    def _numbered(self) -> list[tuple[int, Range]]:
        """Each range of frame numbers, after its row."""
        return [(row, span) for row, each in self._written_rows.items() for span in each.ranges if span.in_frames]

    def _intervals(self, spans: Sequence[tuple[int, Range]]) -> Intervals:
        """Return the table with a row for each of these (row, range)."""
        videos = defaultdict[str, list[int]](list)
        for number, (row, _) in enumerate(spans):
            videos[self._written_rows[row].video].append(number)

        cells = [self.sheet.rows[row] for row, _ in spans]
        lines = [self.sheet.lines[row] for row, _ in spans]
        return sort_intervals(
            replace(self.sheet, rows=cells, lines=lines),
            {video: np.array(numbers) for video, numbers in videos.items()},
            starts=np.array([span.start for _, span in spans]),
            ends=np.array([span.end for _, span in spans]),
        )

    @cached_property
    def _written_rows(self) -> dict[int, Row]:
        """The rows by their number, with the ends as they are written. An empty name repeats the one above it."""
        positions = {column: self._positions(column) for column in self._bounds}
        fps = self.sheet.column(_FPS)
        video = ""
        spellings = dict[str, str]()
        rows = {}
        for row in self._rows:
            cells = self.sheet.rows[row]
            video = cells[self._video] or video
            if not video:
                raise DatasetError(f"{self._where(row)} names no video; add its file name")
            video = spellings.setdefault(normalize_spaces(video), video)
            label = self._label(row, video)
            ranges = [*self._ranges(row, video, positions, label)]
            rate = math.nan if fps is None else _rate(cells[fps])
            rows[row] = Row(self._where(row), video, label, ranges, bool(self._filled_pairs(row)), rate)
        return rows

    def _ranges(self, row: int, video: str, positions: dict[int, list[float]], label: int) -> Iterator[Range]:
        for pair, times in self._filled_pairs(row):
            if pair:
                span = self._range(row, video, pair, [positions[column][row] for column in pair], label)
                yield replace(span, times=self._times(row, times)) if times and label != 0 else span
            elif times and label != 0:
                seconds = [self._position(row, column, self._number(row, column)) for column in times]
                yield self._range(row, video, times, seconds, label)

    def _is_remark(self, row: int) -> bool:
        """Return whether a row neither names a video nor has a range of its own."""
        cells = self.sheet.rows[row]
        own = [
            "" if (self.sheet.lines[row], column) in self.sheet.merged else cell for column, cell in enumerate(cells)
        ]
        if any(has_interval(own, pair) for pair in (*self.pairs, *self._time_pairs)):
            return False
        return not own[self._video] or (cells[0].startswith("#") and not is_error_text(cells[0]))

    def _filled_pairs(self, row: int) -> list[tuple[Pair | None, Pair | None]]:
        """Return the columns of each range of a row, and those of its times if the others hold frame numbers."""
        cells = self.sheet.rows[row]
        pairs = [pair if has_interval(cells, pair) else None for pair in self.pairs]
        times = [pair if _has_times(cells, pair) else None for pair in self._time_pairs]
        return [both for both in zip_longest(pairs, times) if any(both)]

    def _label(self, row: int, video: str) -> int:
        """Return a row's label. Unless it states one, it is abnormal if it has a range."""
        stated = _LABELS.get(self.label_column.meaning(row))
        if self._filled_pairs(row):
            return 1 if stated is None else stated
        if stated == 1:
            raise DatasetError(
                f"{self._where(row)}: {video} is abnormal, as {self.label_column.quote(row)}, but has no start and "
                "end; add them, or write normal there"
            )
        if stated is None:
            reject_unread_interval(self.sheet, row, self.pairs[0])
        return stated or 0

    def _where(self, row: int) -> str:
        return f"{self.sheet.path} row {self.sheet.lines[row]}"

    def _positions(self, column: int) -> list[float]:
        """Return a column's seconds or frame numbers, with NaN for empty cells."""
        numbers = self._numbers(column, range(len(self.sheet.rows)))
        return [self._position(row, column, number) for row, number in enumerate(numbers)]

    def _number(self, row: int, column: int) -> float:
        return self._numbers(column, [row])[0]

    def _numbers(self, column: int, rows: Sequence[int]) -> list[float]:
        """Return the numeric values of some cells of a column, with NaN for anything else."""
        texts = [_SECONDS_SUFFIX.sub("", _plain(self.sheet.rows[row][column])) for row in rows]
        numeric = [[text if NUMBER.fullmatch(text) else ""] for text in texts]
        lines = [self.sheet.lines[row] for row in rows]
        return [*replace(self.sheet, head=[self.sheet.head[column]], rows=numeric, lines=lines).numbers(0).tolist()]

    def _position(self, row: int, column: int, number: float) -> float:
        """Return a cell's seconds or frame number. `number` is its numeric value, or NaN."""
        cell, name = self.sheet.rows[row][column], self._names[column]
        if cell.lower() in NO_BOUND and not SPREADSHEET_ERROR.fullmatch(cell):
            return math.nan
        found = f"{self._where(row)}: {self.sheet.head[column]!r} is {cell[:80]!r}"
        has_unit = bool(_SECONDS_SUFFIX.search(cell))
        if self.in_frames and column in self._bounds:
            if has_unit or not math.isfinite(number) or abs(number - round(number)) > _FRAME_ROUNDING:
                raise DatasetError(f"{found}, not a frame number; for times, name the columns 'Start' and 'End'")
            return round(number)
        if (seconds := parse_clock_time(_plain(cell))) is not None:
            return seconds
        if not math.isfinite(number):
            advice = HOURS_ADVICE if isinstance(cell, TimeCell) else "write m:ss or h:mm:ss"
            raise DatasetError(f"{found}, not a time from the start of the video; {advice}")
        if has_unit or number == 0 or _IN_SECONDS.fits(name):
            return number
        if _IN_MILLISECONDS.fits(name):
            return number / 1000
        raise DatasetError(
            f"{found}, which may be seconds or frames; name the columns 'Start (s)' and 'End (s)', "
            "or 'Start frame' and 'End frame'"
        )

    def _range(self, row: int, video: str, pair: Pair, positions: Sequence[float], label: int) -> Range:
        first, last = (self.sheet.rows[row][column] for column in pair)
        start, end = positions
        if math.isnan(start + end):
            raise DatasetError(f"{self._where(row)}: the range has no start or no end; give both")
        where = f"{self._where(row)}: {first} to {last} in {video}"
        doubtful = _ambiguous_cell(first, last, start, end)
        if isinstance(doubtful, TimeCell):
            raise DatasetError(f"{where} is ambiguous; {HOURS_ADVICE}")
        in_frames = self.in_frames and pair in self.pairs
        return Range(where, start, end, label, in_frames, bool(doubtful))

    def _times(self, row: int, pair: Pair) -> Times:
        """Read the times next to frame numbers. They only check those, so their unit may stay open."""
        first, last = (self.sheet.rows[row][column] for column in pair)
        text = f"{first or '(empty)'} to {last or '(empty)'}"
        start = end = math.nan
        scales: tuple[float, ...] = (1, 0.001, 60)  # seconds, milliseconds or minutes
        with suppress(DatasetError):
            start, end = (self._number(row, column) for column in pair)
            start, end = self._position(row, pair[0], start), self._position(row, pair[1], end)
            scales = (1, 1 / 60) if _ambiguous_cell(first, last, start, end) else (1,)
        return Times(text, [(start * scale, end * scale) for scale in scales if start <= end])


def find_bounds(sheet: Sheet) -> tuple[list[Pair], list[Pair]]:
    """Return the (start, end) columns of a row's ranges and, if those hold frame numbers, the columns of times."""
    sheet = replace(sheet, head=[_CLOCK_FORMAT.sub("", name) for name in sheet.head])
    frames = replace(sheet, head=[name if _IN_FRAMES.fits(name) else "" for name in sheet.head])
    times = replace(sheet, head=["" if _IN_FRAMES.fits(name) else name for name in sheet.head])
    with suppress(DatasetError):  # if the whole table is ambiguous too, its message is the right one
        frame_pairs, time_pairs = find_pairs(frames), find_pairs(times)
        if frame_pairs and time_pairs:
            of_frames, of_times = (ORDINAL.findall(sheet.head[pairs[0][0]]) for pairs in (frame_pairs, time_pairs))
            if of_times in ([], ["1"], of_frames):  # after `start_frame`, `start2` begins another range
                return frame_pairs, time_pairs
    return find_pairs(sheet), []


def _with_later_ends(row: Row, frames: int) -> Row:
    """Move the end of each range of frame numbers."""
    return replace(
        row, ranges=[replace(span, end=span.end + frames) if span.in_frames else span for span in row.ranges]
    )


def _segments(rows: Mapping[int, Row]) -> set[int]:
    """Return the rows with a range that starts with its video, or where another ends, or ends where another starts."""
    starts = defaultdict[str, set[float]](set)
    ends = defaultdict[str, set[float]](lambda: {0})
    for row in rows.values():
        starts[row.video].update(span.start for span in row.ranges)
        ends[row.video].update(span.end for span in row.ranges)
    return {
        number
        for number, row in rows.items()
        if any(span.start in ends[row.video] or span.end in starts[row.video] for span in row.ranges)
    }


def _has_times(cells: Sequence[str], pair: Pair) -> bool:
    """Return whether a row has something in the columns of times next to those of frames."""
    return has_nonzero_interval(cells, pair) or any(is_error_text(cells[column]) for column in pair)


def _plain(cell: str) -> str:
    """Replace full-width characters, and drop the apostrophe with which text is typed into a spreadsheet."""
    return unicodedata.normalize("NFKC", cell).removeprefix("'")


def _ambiguous_cell(first: str, last: str, start: float, end: float) -> str:
    """Return a cell `h:mm:00` of a range that also makes sense if it was typed as `m:ss`; else ""."""
    round_start, round_end = (bool(re.fullmatch(r"\d+:\d\d:00", cell)) for cell in (first, last))
    if round_end and (start / 60 if round_start else start) < end / 60:
        return last
    # Whoever types the hour of an end such as 0:08:30 has typed that of the start too. 8:30.5 needs no hour.
    has_hour = re.fullmatch(r"\d+:\d\d:\d\d", last) and start < end
    return first if round_start and 0 < start / 60 < end and not has_hour else ""


def _rate(cell: str) -> float:
    number = re.match(r"\d+([.,]\d+)?", cell)
    return float(number[0].replace(",", ".")) if number else math.nan
