"""Example dataset: videos listed in a CSV file.

`videos.csv` in the dataset's folder has one row per video. `first` and `last` are the first and last anomalous frame,
and are empty for a normal video:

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
    """The videos in `videos.csv`, identified by their paths. The dataset has no options."""

    name = "listed"

    def videos(self) -> Sequence[Video]:
        """Return one video per row, training videos first.

        Raises:
            DatasetError: The file is missing or malformed.
        """
        videos = [Video(name, self.folder / name, line["split"]) for name, line in self._lines.items()]
        return sorted(videos, key=lambda video: (video.split == "test", video.id))

    def published_labels(self, video_id: str) -> FrameLabels:
        """Return a video's frame count and anomalous interval."""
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
