"""Which columns of a table give the video, the frame and the number of each row, and whether another one could.

Names of columns are anybody's. So a table is refused if a column is left over that may say something of these three.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise, takewhile

import numpy as np

from features.errors import DatasetError
from features.utils.tables import FRAME, FRAMES, KINDS, LABEL, SCORE, SPLIT, VIDEO, Column, Sheet
from features.video.source import IMAGE_SUFFIXES

# Columns that tell the order of rows, and are no scores.
TIME = Column("time", r"\w*frames?|frame\w*|time(stamps?|s|ms|secs?|seconds?)?|seconds?|secs?|ms|pts|fps")
# High where nothing happens. `normalized` says nothing of that.
NORMAL = Column(
    "normal",
    r"\w*(?<!ab)(?<!a)(?<!un)(?<!no[nt])normal(?!i[sz])\w*|\w*(?<!ir)regular(?!i[sz])\w*|\w*(psnr|ssim)\w*"
    r"|(log)?likelihoods?|logprob\w*|similarity|inliers?\w*",
)
# A label or a score: its values tell.
ABNORMAL = Column("abnormal", r"(?!is|has|true)\w*(abnormal|anormal|anomal)\w*(?<!label)")
# The picture of a frame: its video, or "", and its number. `a/01_0014/img_12.jpg` is 12 of `a/01_0014`.
PICTURE = re.compile(
    r"(.*?)(?:(?<![a-z])(?:frames?|frm|images?|img|bild(?:er)?)|[-_/\\ ]){0,20}(?<![0-9])([0-9]+)"
    rf"(?:{'|'.join(map(re.escape, IMAGE_SUFFIXES))})",
    re.IGNORECASE | re.DOTALL,
)
CLOCK = re.compile(r"[-\d./ T]*?\d+(:\d+)+([.,]\d+)?|\d+([.,]\d+)? ?(ms|s|secs?|min)", re.IGNORECASE)
DECIMAL = re.compile(r"\d+(?:\.\d+)?")
VALUE = Column("value", "values?")
# What a system says, be it a number or yes and no.
PREDICTED = Column("predicted", r"\w*(pred|detect|estimat|thresh|alarm)\w*")
OF_VIDEO = Column("video label", r"(video|clip)\w*")
TRUTHS = (1, 0, -1, 255)
# So many rows of a video in an order are no accident.
COUNTED = 4
# So many scores that only rise, or only fall, are sorted.
SORTED = 8


def value_column(sheet: Sheet, kind: Column, chosen: str = "") -> int:
    """The column with the scores or the labels. Tables of scores may name it after the model.

    Raises DatasetError if there is none, if it could be several, or if it is high where all is normal.
    """
    if chosen:
        found = [place for place, name in enumerate(sheet.head) if name.casefold() == chosen.casefold()]
    else:
        found = _labels(sheet) if kind is LABEL else _scores(sheet)
    names = ", ".join(sheet.head[place] for place in found)
    if len(found) > 1:
        advice = "keep the true one" if kind is LABEL else f"call one of them {kind.name!r}, or name it with --column"
        if not any(each.fits(sheet.head[place]) for place in found for each in (LABEL, SCORE, ABNORMAL, NORMAL)):
            advice += f"; if each is a video, write rows of video, frame, {kind.name}"
        raise DatasetError(f"{sheet.path}: each of the columns {names} may be the {kind.name}; {advice}")
    if not found:
        head = ", ".join(filter(None, sheet.head))
        raise DatasetError(f"{sheet.path}: its head is {head}, expected video, frame, {chosen or kind.name}")
    if NORMAL.fits(names):
        raise DatasetError(
            f"{sheet.path}: {names!r} seems to be high where all is normal; turn its values round and call it "
            f"{kind.name!r}"
        )
    return found[0]


def _labels(sheet: Sheet) -> list[int]:
    """The columns that may be the labels. Those with the same values are one.

    Beside scores, a column `label` may hold what the system says. So there any other column of 0 and 1 counts, too.
    """
    predicted = sheet.columns(SCORE | PREDICTED)
    named = [place for place in sheet.columns(LABEL | ABNORMAL) if place not in predicted]
    named = [place for place in named if _holds_truths(sheet, place)] or named
    named = [place for place in named if not OF_VIDEO.fits(sheet.head[place])] or named
    unknown = [place for place in _others(sheet, (*KINDS, TIME, PREDICTED)) if _holds_truths(sheet, place)]
    others = [place for place in unknown if not NORMAL.fits(sheet.head[place])] or ([] if named else unknown)
    if named:
        others = [place for place in others if predicted and len({*sheet.texts(place)}) > 1]
    different: dict[tuple[str, ...], int] = {}
    for place in [*named, *others]:
        different.setdefault(tuple(sheet.texts(place)), place)
    return [*different.values()] or [place for place in predicted if VALUE.fits(sheet.head[place])]


def _scores(sheet: Sheet) -> list[int]:
    """The columns that may be the scores."""
    named = [place for place in sheet.columns(SCORE) if not NORMAL.fits(sheet.head[place])]
    if [sheet.head[place].casefold() for place in named] == [SCORE.name]:
        return named
    abnormal = [place for place in sheet.columns(LABEL | ABNORMAL) if place not in named]
    graded = [place for place in abnormal if _numbers(sheet, place) is not None and not _holds_truths(sheet, place)]
    if named or graded:
        return sorted([*named, *graded])
    unsure = [place for place in abnormal if ABNORMAL.fits(sheet.head[place])]
    return sorted({*unsure, *_others(sheet, (*KINDS, TIME))}) or sheet.columns(SCORE | LABEL)


def _others(sheet: Sheet, known: Sequence[Column]) -> list[int]:
    """The columns of numbers whose names are of no known kind."""
    unknown = [at for at, name in enumerate(sheet.head) if name and not any(kind.fits(name) for kind in known)]
    return [place for place in unknown if _numbers(sheet, place) is not None]


def _numbers(sheet: Sheet, place: int) -> np.ndarray | None:
    """The numbers of a column, NaN for infinite ones; None if it has others than numbers."""
    try:
        found = sheet.numbers(place)
    except DatasetError:
        return None
    return np.where(np.isinf(found), np.nan, found)


def _holds_truths(sheet: Sheet, place: int) -> bool:
    values = _numbers(sheet, place)
    return values is not None and bool(np.isin(values[~np.isnan(values)], TRUTHS).all())


def video_column(sheet: Sheet) -> int | None:
    """The column that names the video. A mere `id` that is another one in each row numbers these."""
    place = sheet.column(VIDEO)
    if place is not None and sheet.head[place].casefold() == "id" and len({*sheet.texts(place)}) == len(sheet.rows) > 1:
        return None
    return place


def frame_column(sheet: Sheet, videos: Sequence[np.ndarray]) -> int | None:
    """The column with the number of the frame. One that is the same in all rows of a video is none: it counts them."""
    found = sheet.columns(FRAME)
    if [sheet.head[place].casefold() for place in found] != [FRAME.name]:
        found = [place for place in found if any(len({sheet.rows[row][place] for row in rows}) > 1 for rows in videos)]
    return found[0] if len(found) == 1 else sheet.column(FRAME) if found else None


def with_frames(sheet: Sheet) -> Sheet:
    """The table with the columns `frame` and `video` in place of one with pictures, such as `01_0014/123.jpg`.

    Columns that are there already stay.
    """
    for place in range(len(sheet.head)):
        matches = takewhile(bool, (PICTURE.fullmatch(row[place]) for row in sheet.rows))
        pictures = [match.groups() for match in matches if match]
        if len(pictures) == len(sheet.rows):
            break
    else:
        return sheet
    videos, numbers = zip(*pictures, strict=True)
    head, *rows = ([*row[:place], *row[place + 1 :]] for row in (sheet.head, *sheet.rows))
    rest = replace(sheet, head=head, rows=rows)
    if all(FRAMES.fits(head[at]) for at in rest.columns(FRAME)):
        rest = _joined(rest, FRAME.name, numbers)
    if video_column(rest) is None and all(videos):
        rest = _joined(rest, VIDEO.name, videos)
    return rest


def _joined(sheet: Sheet, name: str, cells: Sequence[str]) -> Sheet:
    """The table with one more column."""
    rows = [[*row, cell] for row, cell in zip(sheet.rows, cells, strict=True)]
    return replace(sheet, head=[*sheet.head, name], rows=rows)


def refuse_rest(
    sheet: Sheet, value: int, video: int | None, frame: int | None, videos: Sequence[np.ndarray], alone: bool = False
) -> None:
    """Raise DatasetError if another column than these three may name the videos, or tell the order of the rows.

    videos  the rows of each
    alone   whether all rows are of one video
    """
    rest = [
        place
        for place, name in enumerate(sheet.head)
        if place not in (value, video, frame)
        and not any(kind.fits(name) for kind in (SCORE, LABEL, ABNORMAL, NORMAL, SPLIT))
        and len({*sheet.texts(place)}) > 1
    ]
    for place in rest if video is None and not alone else ():
        if not (FRAMES | FRAME | TIME).fits(sheet.head[place]) and _may_name(sheet, place, frame):
            raise DatasetError(
                f"{sheet.path}: {_called(sheet, place)} may name the videos; call it 'video', or leave it out if all "
                "rows are of one video"
            )
    if frame is not None:
        return
    values = sheet.numbers(value)
    by_value = all(_is_sorted(values[rows]) for rows in videos)
    for place in rest:
        if _in_disorder(sheet, place, videos, by_value):
            raise DatasetError(
                f"{sheet.path}: its rows are not in the order of {_called(sheet, place)}; if that is the number of the "
                "frame, call it 'frame', else sort the rows by their frames and leave it out"
            )
    if by_value and max(len(np.unique(values[rows])) for rows in videos) >= SORTED:
        raise DatasetError(
            f"{sheet.path}: its rows are in the order of {_called(sheet, value)}; add a column 'frame' with the number "
            "of the frame"
        )


def _called(sheet: Sheet, place: int) -> str:
    return f"the column {sheet.head[place]!r}" if sheet.head[place] else f"column {place + 1} without a name"


def _ranks(sheet: Sheet, place: int) -> np.ndarray | None:
    """Numbers that have the order of a column, which may hold texts with numbers in them; None if one has none."""
    numbers = _numbers(sheet, place)
    if numbers is not None:
        return numbers
    parts = [tuple(map(float, DECIMAL.findall(cell))) for cell in sheet.texts(place)]
    ranks = {part: rank for rank, part in enumerate(sorted({*parts}))}
    return np.array([ranks[part] for part in parts], np.float64) if all(parts) else None


def _is_whole(numbers: np.ndarray) -> bool:
    return bool((numbers == np.floor(numbers)).all())


def _may_name(sheet: Sheet, place: int, frame: int | None) -> bool:
    """Whether cells repeat as names of videos do: in one piece each, or telling equal numbers of frames apart."""
    cells, numbers = sheet.texts(place), _numbers(sheet, place)
    if len({*cells}) == len(cells) or all(map(CLOCK.fullmatch, cells)) or not (numbers is None or _is_whole(numbers)):
        return False
    if frame is None:
        return numbers is None or _in_pieces(cells)
    frames = sheet.texts(frame)
    if len({*frames}) < len(frames):
        return len({*zip(cells, frames, strict=True)}) == len(frames)
    order = _ranks(sheet, frame)
    return order is not None and "" not in cells and _in_pieces([cells[row] for row in np.argsort(order)])


def _in_pieces(cells: Sequence[str]) -> bool:
    return 1 + sum(one != other for one, other in pairwise(cells)) == len({*cells})


def _in_disorder(sheet: Sheet, place: int, videos: Sequence[np.ndarray], by_value: bool) -> bool:
    """Whether a column tells the order of rows, and they have another one.

    It does if it is a time, if it has equal steps, or if it is a text or a whole number that is another one in each row
    of a video. If the rows are in the order of their values, `by_value`, any text or whole number may tell it.
    """
    numbers = _ranks(sheet, place)
    if numbers is None or not any((np.diff(numbers[rows]) < 0).any() for rows in videos):
        return False
    if TIME.fits(sheet.head[place]) or all(map(CLOCK.fullmatch, sheet.texts(place))):
        return True
    whole = _is_whole(numbers)
    long = [numbers[rows] for rows in videos if len(rows) >= COUNTED]
    return (by_value and whole) or (
        bool(long) and all((whole and len(np.unique(row)) == len(row)) or _counts(row) for row in long)
    )


def _is_sorted(values: np.ndarray) -> bool:
    """Whether numbers only rise, or only fall."""
    return bool((values[1:] >= values[:-1]).all() or (values[1:] <= values[:-1]).all())


def _counts(numbers: np.ndarray) -> bool:
    """Whether numbers have nearly equal steps, once they are sorted: times are rounded."""
    steps = np.diff(np.sort(numbers))
    middle = np.median(steps)
    return bool(middle > 0 and np.mean((steps > middle / 1.5) & (steps < middle * 1.5)) > 0.8)
