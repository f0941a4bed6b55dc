"""The tables of ranges that belong to one split each, such as `labels/train.csv` or `labels/train/events.csv`."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from features.datasets.annotations.range_table import RangeTable, Row
from features.datasets.folder.video_names import VideoNames
from features.datasets.splits import PARTS
from features.errors import DatasetError
from features.utils.text.layout import MAX_LISTED, join_first

RowsByVideo = dict[str, list[Row]]


def split_in_path(path: str) -> str | None:
    """Return the split that a relative path is named after. The outermost folder that names any decides.

    >>> [split_in_path(path) for path in ("testing_gt.csv", "test/training room.csv", "train_test.csv", "latest.csv")]
    ['test', 'test', None, None]
    """
    for name in path.lower().split("/"):
        if splits := {PARTS[word] for word in re.findall("[a-z]+", name) if word in PARTS}:
            return splits.pop() if len(splits) == 1 else None
    return None


def read_rows(table: RangeTable, table_name: str, names: VideoNames) -> list[Row]:
    """Return a table's rows. In `test.csv`, a name that fits `train/01` and `test/01` is completed to the latter."""
    split = split_in_path(table_name)
    rows = table.rows()
    return [replace(row, video=_name_in_split(row.video, split, names)) for row in rows] if split else rows


def _name_in_split(name: str, split: str, names: VideoNames) -> str:
    videos = names.candidates(name)
    own = [video for video in videos if _split_of_video(video) == split]
    return own[0] if len(videos) > 1 and len(own) == 1 else name


def _split_of_video(name: str) -> str | None:
    return split_in_path(str(PurePosixPath(name).parent))


def reject_other_split(table_name: str, by_video: RowsByVideo, videos: Iterable[str]) -> None:
    """Raise DatasetError if an anomaly in `test.csv` that names no folder labels a training video, or the reverse.

    Its row may mean one of the test `videos` that has been moved or renamed.
    """
    split = split_in_path(table_name)
    strays = [
        (video, row)
        for video, rows in by_video.items()
        for row in rows
        if {split, _split_of_video(video)} == {"train", "test"} and row.label != 0 and not _split_of_video(row.video)
    ]
    if strays and split in map(_split_of_video, videos):
        video, row = strays[0]
        raise DatasetError(
            f"{row.where}: {row.video!r} fits only {video}, which is in the other split; correct the name, or write "
            f"{video!r} if you mean that video"
        )


def join_tables(tables: Mapping[str, RowsByVideo]) -> RowsByVideo:
    """Join the rows of tables, which are given by their paths in `labels/`, the outermost first.

    A table in a subfolder may repeat what a merged table above it says. Otherwise, two tables of one video may be two
    versions of its labels, so they raise DatasetError. So do several tables that are not each a split's own.
    """
    top_folder = PurePosixPath(next(iter(tables))).parent
    joined: RowsByVideo = {}
    used = []
    for name, by_video in tables.items():
        is_below = top_folder in PurePosixPath(name).parent.parents
        if is_below and _repeats(by_video, joined):
            continue
        _reject_overlap(joined, by_video)
        joined |= by_video
        used.append(name)

    if len(used) > 1:
        _require_one_per_split(used)
    return joined


def _repeats(table: RowsByVideo, merged: RowsByVideo) -> bool:
    return all(_meaning(rows) == _meaning(merged.get(video, ())) for video, rows in table.items())


def _meaning(rows: Sequence[Row]) -> set[tuple[float, ...]]:
    """Return what a video's rows say, whatever their order and spelling."""
    spans = {(span.label, span.in_frames, span.start, span.end) for row in rows for span in row.ranges}
    return {*spans, *((row.label,) for row in rows)}


def _reject_overlap(one: RowsByVideo, other: RowsByVideo) -> None:
    if video := min(one.keys() & other.keys(), default=""):
        raise DatasetError(
            f"{one[video][0].where} and {other[video][0].where} both label {video}; move its rows into one table, or "
            "remove the table that is a copy"
        )


def _require_one_per_split(tables: Sequence[str]) -> None:
    """Reject tables that are not each a split's own. Others may list normal ranges, or a model's predictions."""
    splits = [split_in_path(name) for name in tables]
    if None in splits or len(set(splits)) < len(splits):
        raise DatasetError(
            f"there are several tables of ranges: {join_first(tables, MAX_LISTED)}; merge those that list "
            "anomalies into one, or into one for each split, such as train.csv and test.csv, and move the others away"
        )
