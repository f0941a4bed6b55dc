"""The columns that bound intervals. A row may have several pairs, as in UCF-Crime: `start,end,start2,end2`."""

import re
from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import pairwise, product

import numpy as np

from features.errors import DatasetError
from features.utils.readers.label_words import MISSING_CELLS
from features.utils.readers.tables import LABEL, ColumnKind, Sheet

_SUBJECT = "(?:event|anomaly|abnormal|segment|seg|clip|interval|window|range)?"
_FRAME_UNIT = "(?:frames?|frm|f|images?|img)?(?:idx|index|id|no|nr|num|number)?"
_TIME_UNIT = "(?:(?:time(?:stamp)?|ts|t)?(?:s|secs?|seconds?|ms)?)"
_STARTS, _ENDS = "(?:start|begin|from|first|onset)", "(?:end|stop|to|last|until|finish)"
START = ColumnKind("start", f"{_SUBJECT}{_FRAME_UNIT}{_STARTS}{_FRAME_UNIT}")
END = ColumnKind("end", f"{_SUBJECT}{_FRAME_UNIT}{_ENDS}{_FRAME_UNIT}|offset")
START_TIME = ColumnKind("start time", f"{_SUBJECT}{_TIME_UNIT}{_STARTS}{_TIME_UNIT}")
END_TIME = ColumnKind("end time", f"{_SUBJECT}{_TIME_UNIT}{_ENDS}{_TIME_UNIT}")
UNIT = ColumnKind("unit", "(time|interval)?units?")
# Numbers that are known not to be frames.
OTHER_MEASURES = ColumnKind(
    "measure",
    r"\w*([xywh]|[xy](min|max)|left|right|top|bottom|width|height|fps|id|time|sec|secs|seconds|ms|duration|length)\d?",
)
ORDINAL = re.compile(r"\d+(?:st|nd|rd|th)?|^(?:first|second|third|fourth)(?=.*(?:start|begin|end|stop))", re.IGNORECASE)
NO_BOUND = MISSING_CELLS | {"-1", "-1.0", "-1,0", "none", "#n/a"}
ONE_ROW_EACH = "write one row per interval"

Pair = tuple[int, int]


def without_ordinal(name: str) -> str:
    """Return a column's name without the number of its interval: `start_` for `start_2`."""
    return ORDINAL.sub("", name).strip()


def find_pairs(sheet: Sheet) -> list[Pair]:
    """Return the (start, end) columns of each interval of a row. Raises DatasetError if they are ambiguous."""
    starts, ends = _bound_columns(sheet, START, START_TIME), _bound_columns(sheet, END, END_TIME)
    if not starts or not ends:
        return []
    if len(starts) != len(ends):
        names = ", ".join(sheet.head[column] for column in sorted([*starts, *ends]))
        raise DatasetError(f"{sheet.path}: the columns {names} are not pairs of a start and an end; {ONE_ROW_EACH}")
    return list(zip(starts, ends, strict=True))


def _bound_columns(sheet: Sheet, frames: ColumnKind, times: ColumnKind) -> list[int]:
    """Return the columns of one bound: that without a number, then its repetitions and the numbered ones."""
    kind, head = frames | times, sheet.head
    first = replace(sheet, head=["" if name in head[:column] else name for column, name in enumerate(head)])
    # Frame numbers are more exact than times. With `start_frame`, a plain `start` is ambiguous.
    in_frames = [name for name in first.head if frames.fits(name)]
    if len(in_frames) > 1:
        both = " and ".join(map(repr, in_frames[:2]))
        raise DatasetError(f"{sheet.path}: both {both} could be the {frames.name!r} column; remove one")
    plain = first.column(frames if in_frames else kind)
    repeated = [column for column, name in enumerate(head) if plain is not None and name == head[plain]]
    numbered = [column for column, name in enumerate(head) if not kind.fits(name) and kind.fits(without_ordinal(name))]
    return [*repeated, *sorted(numbered, key=lambda column: [*map(int, re.findall(r"\d+", head[column]))])]


def has_interval(row: Sequence[str], pair: Pair) -> bool:
    """Return whether a row fills a pair of columns. Empty cells and -1 mark an interval that is not needed."""
    return any(row[column].lower() not in NO_BOUND for column in pair)


def has_nonzero_interval(row: Sequence[str], pair: Pair) -> bool:
    """Return whether a row fills a pair of columns with more than zeros, such as `0:00` to `0:00`."""
    return has_interval(row, pair) and any(row[column].strip("0:.,") for column in pair)


def reject_unread_interval(sheet: Sheet, row: int, pair: Pair) -> None:
    """Raise DatasetError if a row that has no interval in the columns `pair` has one in others."""
    starts = [column for column, name in enumerate(sheet.head) if (START | START_TIME).fits(name)]
    ends = [column for column, name in enumerate(sheet.head) if (END | END_TIME).fits(name)]
    for other in product(starts, ends):
        if {*other}.isdisjoint(pair) and has_nonzero_interval(sheet.rows[row], other):
            read, unread = (" and ".join(repr(sheet.head[column]) for column in each) for each in (pair, other))
            raise DatasetError(
                f"{sheet.where(row)} has a range under {unread}, but none under {read}, which are read; "
                "give all ranges in one pair of columns, and remove the other"
            )


def reject_ambiguous_repeats(sheet: Sheet, pairs: Sequence[Pair]) -> None:
    """Raise DatasetError if a row's further intervals may have labels of their own, or may be placeholders."""
    for name in sheet.head:
        if not LABEL.fits(name) and LABEL.fits(without_ordinal(name)) and name[0] not in "yY":
            bounds = ", ".join(sheet.head[column] for pair in pairs for column in pair)
            raise DatasetError(f"{sheet.path}: {name!r} belongs to only some of {bounds}; {ONE_ROW_EACH}")

    for row, (start, end) in product(range(len(sheet.rows)), pairs[1:]):
        if sheet.rows[row][start] == sheet.rows[row][end] == "0":
            raise DatasetError(
                f"{sheet.where(row)}: {sheet.head[start]!r} and {sheet.head[end]!r} are 0, which may mean frame 0 or "
                "no interval; write -1 for no interval"
            )


def reject_other_units(sheet: Sheet) -> None:
    """Raise DatasetError if a column states that the intervals are not in frames."""
    for column in sheet.columns(UNIT):
        for row, cell in enumerate(sheet.texts(column)):
            if re.fullmatch(r"s|secs?|(milli)?seconds?|ms|mins?|minutes?", cell.lower()):
                raise DatasetError(
                    f"{sheet.where(row)}: the unit is {cell!r}, but intervals are read as frames; "
                    "multiply seconds by the frame rate"
                )


def reject_unnamed_pairs(sheet: Sheet, used: Collection[int | None], ends: np.ndarray, frames: np.ndarray) -> None:
    """Raise DatasetError if two unused neighbouring columns hold frames between each row's `ends` and `frames`."""
    unused = [column for column, name in enumerate(sheet.head) if column not in used and not OTHER_MEASURES.fits(name)]
    for pair in ((one, other) for one, other in pairwise(unused) if other == one + 1):
        rows = [number for number, row in enumerate(sheet.rows) if has_interval(row, pair)]
        cells = [[sheet.rows[row][column] for row in rows] for column in pair]
        if not rows or not all(re.fullmatch(r"[0-9]{1,9}(\.0*)?", cell) for column in cells for cell in column):
            continue
        first, last = np.array(cells, np.float64)
        if ((ends[rows] <= first) & (first < last) & (last <= frames[rows])).all():
            one, other = (repr(sheet.head[column]) if sheet.head[column] else f"column {column + 1}" for column in pair)
            raise DatasetError(
                f"{sheet.path}: {one} and {other} may be a second interval; name them 'start2' and 'end2', "
                "or remove them"
            )
