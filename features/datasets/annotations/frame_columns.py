"""Detection of a table's video, frame and value columns.

Column names are arbitrary, so a table is rejected if a leftover column could also play one of these three roles.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise, takewhile

import numpy as np

from features.errors import DatasetError
from features.utils.readers.tables import COLUMN_KINDS, FRAME, FRAMES, LABEL, SCORE, SPLIT, VIDEO, ColumnKind, Sheet
from features.video.source import IMAGE_SUFFIXES

# Columns that give the order of rows and are not scores.
TIME = ColumnKind("time", r"\w*frames?|frame\w*|time(stamps?|s|ms|secs?|seconds?)?|seconds?|secs?|ms|pts|fps")
# Columns that are high for normal frames. `normalized` does not imply that.
NORMAL = ColumnKind(
    "normal",
    r"\w*(?<!ab)(?<!a)(?<!un)(?<!no[nt])normal(?!i[sz])\w*|\w*(?<!ir)regular(?!i[sz])\w*|\w*(psnr|ssim)\w*"
    r"|(log)?likelihoods?|logprob\w*|similarity|inliers?\w*",
)
# Either a label or a score, depending on the values.
ABNORMAL = ColumnKind("abnormal", r"(?!is|has|true)\w*(abnormal|anormal|anomal)\w*(?<!label)")
# A frame's image path: its video (or "") and its number. `a/01_0014/img_12.jpg` is frame 12 of `a/01_0014`.
FRAME_IMAGE_PATH = re.compile(
    r"(.*?)(?:(?<![a-z])(?:frames?|frm|images?|img|bild(?:er)?)|[-_/\\ ]){0,20}(?<![0-9])([0-9]+)"
    rf"(?:{'|'.join(map(re.escape, IMAGE_SUFFIXES))})",
    re.IGNORECASE | re.DOTALL,
)
CLOCK = re.compile(r"[-\d./ T]*?\d+(:\d+)+([.,]\d+)?|\d+([.,]\d+)? ?(ms|s|secs?|min)", re.IGNORECASE)
DECIMAL = re.compile(r"\d+(?:\.\d+)?")
VALUE = ColumnKind("value", "values?")
# A model's output, numeric or binary.
PREDICTED = ColumnKind("predicted", r"\w*(pred|detect|estimat|thresh|alarm)\w*")
VIDEO_LEVEL = ColumnKind("video label", r"(video|clip)\w*")
LABEL_VALUES = (1, 0, -1, 255)
# With at least this many rows in a video, a regular sequence is not a coincidence.
MIN_SEQUENCE_ROWS = 4
# At least this many distinct monotonic scores mean that the table is sorted by score.
MIN_SORTED_SCORES = 8


def value_column(sheet: Sheet, kind: ColumnKind, chosen: str = "", *, option: str = "--column") -> int:
    """Find the score or label column. A score column may be named after the model. The user sets `chosen` by `option`.

    Raises DatasetError if there is none, if it is ambiguous, or if it is high for normal frames.
    """
    if chosen:
        candidates = [column for column, name in enumerate(sheet.head) if name.casefold() == chosen.casefold()]
    else:
        candidates = _label_candidates(sheet) if kind is LABEL else _score_candidates(sheet)
    names = ", ".join(sheet.head[column] for column in candidates)
    if len(candidates) > 1:
        selection = f", or select it with {option}" if option else ""
        advice = "keep only the ground truth" if kind is LABEL else f"rename one to {kind.name!r}{selection}"
        if not any(each.fits(sheet.head[column]) for column in candidates for each in (LABEL, SCORE, ABNORMAL, NORMAL)):
            advice += f"; if each is a video, write rows of video, frame, {kind.name}"
        raise DatasetError(f"{sheet.path}: each of the columns {names} may be the {kind.name}; {advice}")
    if not candidates:
        head = ", ".join(filter(None, sheet.head))
        raise DatasetError(f"{sheet.path}: its header is {head}, expected video, frame, {chosen or kind.name}")
    if NORMAL.fits(names):
        raise DatasetError(
            f"{sheet.path}: {names!r} seems to be high for normal frames; invert its values and rename it to "
            f"{kind.name!r}"
        )
    return candidates[0]


def _label_candidates(sheet: Sheet) -> list[int]:
    """Return the candidate label columns, counting identical columns once.

    Next to scores, a column named `label` may contain predictions, so any other binary column is a candidate too.
    """
    predicted = sheet.columns(SCORE | PREDICTED)
    named = [column for column in sheet.columns(LABEL | ABNORMAL) if column not in predicted]
    named = [column for column in named if _has_label_values(sheet, column)] or named
    named = [column for column in named if not VIDEO_LEVEL.fits(sheet.head[column])] or named
    unknown = [
        column
        for column in _unknown_numeric_columns(sheet, (*COLUMN_KINDS, TIME, PREDICTED))
        if _has_label_values(sheet, column)
    ]
    others = [column for column in unknown if not NORMAL.fits(sheet.head[column])] or ([] if named else unknown)
    if named:
        others = [column for column in others if predicted and len({*sheet.texts(column)}) > 1]
    different: dict[tuple[str, ...], int] = {}
    for column in [*named, *others]:
        different.setdefault(tuple(sheet.texts(column)), column)
    return [*different.values()] or [column for column in predicted if VALUE.fits(sheet.head[column])]


def _score_candidates(sheet: Sheet) -> list[int]:
    """Return the candidate score columns."""
    named = [column for column in sheet.columns(SCORE) if not NORMAL.fits(sheet.head[column])]
    if [sheet.head[column].casefold() for column in named] == [SCORE.name]:
        return named
    abnormal = [column for column in sheet.columns(LABEL | ABNORMAL) if column not in named]
    graded = [
        column for column in abnormal if _numbers(sheet, column) is not None and not _has_label_values(sheet, column)
    ]
    if named or graded:
        return sorted([*named, *graded])
    ambiguous = [column for column in abnormal if ABNORMAL.fits(sheet.head[column])]
    return sorted({*ambiguous, *_unknown_numeric_columns(sheet, (*COLUMN_KINDS, TIME))}) or sheet.columns(SCORE | LABEL)


def _unknown_numeric_columns(sheet: Sheet, known: Sequence[ColumnKind]) -> list[int]:
    """Return the numeric columns whose names match none of the `known` kinds."""
    unknown = [index for index, name in enumerate(sheet.head) if name and not any(kind.fits(name) for kind in known)]
    return [column for column in unknown if _numbers(sheet, column) is not None]


def _numbers(sheet: Sheet, column: int) -> np.ndarray | None:
    """Parse a numeric column, with NaN for infinities; None if it is not numeric."""
    try:
        values = sheet.numbers(column)
    except DatasetError:
        return None
    return np.where(np.isinf(values), np.nan, values)


def _has_label_values(sheet: Sheet, column: int) -> bool:
    values = _numbers(sheet, column)
    return values is not None and bool(np.isin(values[~np.isnan(values)], LABEL_VALUES).all())


def video_column(sheet: Sheet) -> int | None:
    """Find the video column. A column `id` that is unique per row is a row index instead."""
    column = sheet.column(VIDEO)
    if (
        column is not None
        and sheet.head[column].casefold() == "id"
        and len({*sheet.texts(column)}) == len(sheet.rows) > 1
    ):
        return None
    return column


def frame_column(sheet: Sheet, videos: Sequence[np.ndarray]) -> int | None:
    """Find the frame number column. A column that is constant within each video is a frame count instead."""
    candidates = sheet.columns(FRAME)
    if [sheet.head[column].casefold() for column in candidates] != [FRAME.name]:
        candidates = [
            column
            for column in candidates
            if any(len({sheet.rows[row][column] for row in rows}) > 1 for rows in videos)
        ]
    if not candidates:
        return None
    return candidates[0] if len(candidates) == 1 else sheet.column(FRAME)


def split_image_paths(sheet: Sheet) -> Sheet:
    """Replace a column of image paths, such as `01_0014/123.jpg`, by the columns `frame` and `video`.

    Existing columns are kept.
    """
    for column in range(len(sheet.head)):
        matches = takewhile(bool, (FRAME_IMAGE_PATH.fullmatch(row[column]) for row in sheet.rows))
        images = [match.groups() for match in matches if match]
        if len(images) == len(sheet.rows):
            break
    else:
        return sheet
    videos, numbers = zip(*images, strict=True)
    head, *rows = ([*row[:column], *row[column + 1 :]] for row in (sheet.head, *sheet.rows))
    sheet.reject_errors([column])
    errors = {(line, index - (index > column)): error for (line, index), error in sheet.errors.items()}
    rest = replace(sheet, head=head, rows=rows, errors=errors)
    if all(FRAMES.fits(head[index]) for index in rest.columns(FRAME)):
        rest = append_column(rest, FRAME.name, numbers)
    if video_column(rest) is None and all(videos):
        rest = append_column(rest, VIDEO.name, videos)
    return rest


def append_column(sheet: Sheet, name: str, cells: Sequence[str]) -> Sheet:
    """Return the table with a column appended."""
    rows = [[*row, cell] for row, cell in zip(sheet.rows, cells, strict=True)]
    return replace(sheet, head=[*sheet.head, name], rows=rows)


def reject_ambiguous_columns(
    sheet: Sheet, value: int, video: int | None, frame: int | None, videos: Sequence[np.ndarray], alone: bool = False
) -> None:
    """Raise DatasetError if a leftover column could identify the videos or give the order of the rows.

    videos  the row indices of each video
    alone   whether all rows belong to one video
    """
    rest = [
        column
        for column, name in enumerate(sheet.head)
        if column not in (value, video, frame)
        and not any(kind.fits(name) for kind in (SCORE, LABEL, ABNORMAL, NORMAL, SPLIT))
        and len({*sheet.texts(column)}) > 1
    ]
    if video is None and not alone:
        for column in rest:
            if not (FRAMES | FRAME | TIME).fits(sheet.head[column]) and _may_identify_videos(sheet, column, frame):
                raise DatasetError(
                    f"{sheet.path}: {_describe_column(sheet, column)} may identify the videos; rename it to 'video', "
                    "or remove it if all rows belong to one video"
                )
    if frame is not None:
        return
    values = sheet.numbers(value)
    by_value = all(_is_sorted(values[rows]) for rows in videos)
    for column in rest:
        if _is_out_of_order(sheet, column, videos, by_value):
            raise DatasetError(
                f"{sheet.path}: its rows are not in the order of {_describe_column(sheet, column)}; "
                f"if that is the frame "
                "number, rename it to 'frame', otherwise sort the rows by frame and remove it"
            )
    if by_value and max(len(np.unique(values[rows])) for rows in videos) >= MIN_SORTED_SCORES:
        raise DatasetError(
            f"{sheet.path}: its rows are in the order of {_describe_column(sheet, value)}; "
            f"add a column 'frame' with the "
            "frame number"
        )


def _describe_column(sheet: Sheet, column: int) -> str:
    return f"the column {sheet.head[column]!r}" if sheet.head[column] else f"column {column + 1} (unnamed)"


def _ranks(sheet: Sheet, column: int) -> np.ndarray | None:
    """Return sort keys for a column of numbers, or of text with numbers; None if a cell has no number."""
    numbers = _numbers(sheet, column)
    if numbers is not None:
        return numbers
    parts = [tuple(map(float, DECIMAL.findall(cell))) for cell in sheet.texts(column)]
    ranks = {part: rank for rank, part in enumerate(sorted({*parts}))}
    return np.array([ranks[part] for part in parts], np.float64) if all(parts) else None


def _is_whole(numbers: np.ndarray) -> bool:
    return bool((numbers == np.floor(numbers)).all())


def _may_identify_videos(sheet: Sheet, column: int, frame: int | None) -> bool:
    """Return whether cells repeat like video names: in contiguous runs, or separating equal frame numbers."""
    cells = sheet.texts(column)
    numbers = _numbers(sheet, column)
    if len({*cells}) == len(cells) or all(map(CLOCK.fullmatch, cells)) or not (numbers is None or _is_whole(numbers)):
        return False
    if frame is None:
        return numbers is None or _is_contiguous(cells)
    frames = sheet.texts(frame)
    if len({*frames}) < len(frames):
        return len({*zip(cells, frames, strict=True)}) == len(frames)
    order = _ranks(sheet, frame)
    return order is not None and "" not in cells and _is_contiguous([cells[row] for row in np.argsort(order)])


def _is_contiguous(cells: Sequence[str]) -> bool:
    """Return whether equal cells are adjacent, so that each value forms a single run."""
    return 1 + sum(one != other for one, other in pairwise(cells)) == len({*cells})


def _is_out_of_order(sheet: Sheet, column: int, videos: Sequence[np.ndarray], by_value: bool) -> bool:
    """Return whether a column defines a row order that the rows do not follow.

    A column defines an order if it is a time, is evenly spaced, or has text or integers that are unique within each
    video. If the rows are sorted by value (`by_value`), any text or integer column may define it.
    """
    numbers = _ranks(sheet, column)
    if numbers is None or not any((np.diff(numbers[rows]) < 0).any() for rows in videos):
        return False
    if TIME.fits(sheet.head[column]) or all(map(CLOCK.fullmatch, sheet.texts(column))):
        return True
    whole = _is_whole(numbers)
    long = [numbers[rows] for rows in videos if len(rows) >= MIN_SEQUENCE_ROWS]
    return (by_value and whole) or (
        bool(long) and all((whole and len(np.unique(row)) == len(row)) or _is_evenly_spaced(row) for row in long)
    )


def _is_sorted(values: np.ndarray) -> bool:
    """Return whether the values are monotonic."""
    return bool((values[1:] >= values[:-1]).all() or (values[1:] <= values[:-1]).all())


def _is_evenly_spaced(numbers: np.ndarray) -> bool:
    """Return whether the sorted numbers are about evenly spaced, allowing for rounded times."""
    steps = np.diff(np.sort(numbers))
    middle = np.median(steps)
    return bool(middle > 0 and np.mean((steps > middle / 1.5) & (steps < middle * 1.5)) > 0.8)
