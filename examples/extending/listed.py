"""A data set: videos that a CSV file lists.

`videos.csv` in the data set's folder has a line for each video. `first` and `last` are its abnormal frames; both are
empty where there are none:

    path,split,frames,first,last
    day1/0001.mp4,train,250,,
    day2/0004.mp4,test,300,120,180
"""

import csv
from collections.abc import Sequence
from functools import cached_property
from typing import Any

from features.errors import DatasetError
from features.plugin import Dataset, FrameLabels, IntervalLabels, Video, reading

COLUMNS = {"path", "split", "frames", "first", "last"}


class Listed(Dataset):
    """The videos of `videos.csv`, training videos first. An id is the video's path. It has no options."""

    name = "listed"

    def videos(self) -> Sequence[Video]:
        """One for each line.

        Raises DatasetError where the file is missing or is no such list.
        """
        found = [Video(name, self.folder / name, line["split"]) for name, line in self._lines.items()]
        return sorted(found, key=lambda video: (video.split == "test", video.id))

    def published_labels(self, video_id: str) -> FrameLabels:
        """The frames of a video, and the abnormal ones among them."""
        line = self._lines[video_id]
        runs = [(int(line["first"]), int(line["last"]) + 1)] if line["first"] else []
        return IntervalLabels(int(line["frames"]), runs)

    @cached_property
    def _lines(self) -> dict[str, Any]:
        file = self.folder / "videos.csv"
        with reading(file, "CSV file", DatasetError, "expected columns path,split,frames,first,last"):
            lines = list(csv.DictReader(file.read_text(encoding="utf-8").splitlines()))
        if not lines or set(lines[0]) != COLUMNS or {line["split"] for line in lines} - {"train", "test"}:
            raise DatasetError(f"{file}: expected columns path,split,frames,first,last, and splits train and test")
        return {line["path"]: line for line in lines}
