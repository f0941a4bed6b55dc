"""The one rule by which a table's starts and ends become frames, for a run and an audit alike.

Frames count from 0. The end is included, unless adjacent rows or the column's name show that it is not. A table that
shows signs of another numbering is rejected.
"""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

from features.datasets.annotations.interval_columns import Pair
from features.errors import DatasetError
from features.utils.readers.tables import FRAMES, Sheet

_NAME_THE_END = "name its column 'Last frame' if the end is part of a range, or 'Stop frame' if it is not"
_COUNT_FROM_ZERO = "subtract 1 from all starts and ends"


@dataclass(frozen=True)
class Intervals:
    """A table with one interval in each row. `videos` maps each name to its rows, sorted by start."""

    sheet: Sheet
    videos: Mapping[str, np.ndarray]
    starts: np.ndarray
    ends: np.ndarray

    def neighbours(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the rows that precede another of their video, and those others."""
        videos = self.videos.values()
        return np.concatenate([rows[:-1] for rows in videos]), np.concatenate([rows[1:] for rows in videos])

    def spacings(self) -> np.ndarray:
        """Return each start minus the preceding end, over all videos."""
        earlier, later = self.neighbours()
        return np.asarray(self.starts[later] - self.ends[earlier])

    def first_rows(self) -> np.ndarray:
        """Return the row with the earliest start of each video."""
        return np.array([rows[0] for rows in self.videos.values()])

    def lengths(self) -> dict[str, int]:
        """Return the frame count of each video, if the table has a column for it. Raises DatasetError if invalid."""
        columns = length_columns(self.sheet)
        if len(columns) != 1 or varies_within_video(self.sheet, columns[0], self.videos):
            return {}
        counts = self.sheet.whole(columns[0])
        if np.isin(counts - (self.ends - self.starts), (0, 1)).all() and self.starts.max() > 1:
            return {}  # it counts the frames of each interval
        return {video: int(counts[rows[0]]) for video, rows in self.videos.items()}

    def by_row(self, lengths: Mapping[str, int]) -> np.ndarray:
        """Return the length of each row's video, float64 (rows,); infinite if it is not given."""
        frames = np.full(len(self.starts), np.inf)
        for video, length in lengths.items():
            frames[self.videos[video]] = length
        return frames


def sort_intervals(sheet: Sheet, videos: Mapping[str, np.ndarray], starts: np.ndarray, ends: np.ndarray) -> Intervals:
    """Build the intervals of a table, given the rows of each video in any order."""
    ordered = {video: rows[np.argsort(starts[rows], kind="stable")] for video, rows in videos.items()}
    return Intervals(sheet, ordered, starts, ends)


def length_columns(sheet: Sheet) -> list[int]:
    """Return the columns that may hold the frame count of a video. `length` is usually that of the interval."""
    return [
        column
        for column, name in enumerate(sheet.head)
        if FRAMES.fits(name) and name.casefold() not in ("length", "len")
    ]


def varies_within_video(sheet: Sheet, column: int, videos: Mapping[str, np.ndarray]) -> bool:
    """Return whether some video has different cells in a column."""
    return any(len({sheet.rows[row][column] for row in rows}) > 1 for rows in videos.values())


def includes_end(intervals: Intervals, pair: Pair, labels: np.ndarray | None, lengths: Mapping[str, int]) -> bool:
    """Return whether the end of each interval is one of its frames.

    Args:
        intervals: At least one interval.
        pair: The columns of their starts and ends.
        labels: (rows,): 0 normal, -1 unknown, else abnormal. None for scores, whose first frame the audit finds.
        lengths: The frame counts that the table gives its videos.

    Raises:
        DatasetError: The table may count its frames in two ways.
    """
    if labels is not None:
        _reject_counting_from_one(intervals, labels)

    shown = _shown_end(intervals, intervals.sheet.head[pair[1]].lower(), labels)
    if shown is False:
        return False

    is_assumed = shown is None
    if is_assumed and labels is not None:
        _reject_touching_anomalies(intervals, labels)
    return not _ends_after_last_frame(intervals, intervals.by_row(lengths), is_assumed)


def _shown_end(intervals: Intervals, name: str, labels: np.ndarray | None) -> bool | None:
    """Return whether the rows and the name of their column of ends show that those are included; None if neither."""
    if "last" in name:
        return True
    adjacent = _adjacent_spacings(intervals, labels)
    if len(adjacent) == 1:
        return adjacent == {1}
    if "stop" in name:
        return False
    return True if adjacent else None  # rows that adjoin in both ways overlap


def _adjacent_spacings(intervals: Intervals, labels: np.ndarray | None) -> set[float]:
    """Return the spacings, 0 or 1, of the rows that divide a video. Two anomalies may also meet by chance."""
    spacings = intervals.spacings()
    divides_videos = len(set(spacings.tolist())) == 1 and not intervals.starts[intervals.first_rows()].any()
    if labels is not None and not divides_videos:
        earlier, later = (labels[rows] for rows in intervals.neighbours())
        spacings = spacings[np.minimum(earlier, later) == 0]  # a normal row beside a normal or an abnormal one
    return set(spacings.tolist()) & {0, 1}


def _reject_counting_from_one(intervals: Intervals, labels: np.ndarray) -> None:
    """Raise DatasetError if no row starts at frame 0, and each video with a normal row starts at frame 1."""
    first_rows = [rows[0] for rows in intervals.videos.values() if (labels[rows] == 0).any()]
    if first_rows and (intervals.starts[first_rows] == 1).all() and 0 not in intervals.starts:
        raise DatasetError(
            f"{intervals.sheet.where(first_rows[0])}: the rows start at frame 1, but frames count from 0; "
            f"{_COUNT_FROM_ZERO}, or add the rows of frame 0"
        )


def _reject_touching_anomalies(intervals: Intervals, labels: np.ndarray) -> None:
    """Raise DatasetError if an anomaly starts at the end of another, the only sign that ends may be excluded."""
    earlier, later = intervals.neighbours()
    has_length = intervals.starts[earlier] < intervals.ends[earlier]
    touching = later[(intervals.spacings() == 0) & has_length & (labels[earlier] > 0) & (labels[later] > 0)]
    if touching.size:
        raise DatasetError(
            f"{intervals.sheet.where(touching[0])}: frame {intervals.starts[touching[0]]:.0f} is both a start and an "
            f"end; {_NAME_THE_END}"
        )


def _ends_after_last_frame(intervals: Intervals, frames: np.ndarray, is_assumed: bool) -> bool:
    """Return whether each end is the length of its video. Raises DatasetError if only some are."""
    at_length = np.flatnonzero(intervals.ends == frames)
    if not at_length.size:
        return False
    if is_assumed and len(at_length) == len(frames) and 1 not in intervals.starts:
        return True

    length = int(frames[at_length[0]])
    others = ", name the column of ends 'Stop frame' if no end is part of its range," if is_assumed else ","
    raise DatasetError(
        f"{intervals.sheet.where(at_length[0])}: the range ends at frame {length}, but the video's frames are 0 to "
        f"{length - 1}; write {length - 1}{others} or {_COUNT_FROM_ZERO} if they count from 1"
    )
