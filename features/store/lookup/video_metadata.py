"""Per-video metadata kept in the store, so that readers do not need the original dataset.

Example:
    library = features.open("store")
    for video in library.dataset("plaza").videos:
        print(video.id, video.split, video.fps, video.labels)
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from importlib import import_module
from typing import Any

import numpy as np

from features.errors import NotStored, PackageMissing
from features.store.arrays.specs import Array
from features.utils.gaps import close_gaps, mean_rate
from features.utils.run_lengths import expand_runs


@dataclass(frozen=True)
class VideoMetadata:
    """The metadata of one video. All values refer to the frames that its features were computed from.

    Attributes:
        id: Video ID.
        split: "train" or "test"; "validation" if only the `fit` of your own model reads it, to validate on.
        category: "normal" or the name of the anomaly; "" if the dataset provides none.
        frames: Number of frames.
        height: Frame height in pixels.
        width: Frame width in pixels.
        time_base: Seconds per timestamp tick, as (numerator, denominator).
    """

    id: str
    split: str
    category: str
    frames: int
    height: int
    width: int
    time_base: tuple[int, int] = (1, 25)
    _ticks: Sequence[Sequence[int]] = field(default=(), repr=False)
    _labels: Sequence[Sequence[int]] | None = field(default=None, repr=False)
    _gaps: Sequence[tuple[int, float]] = field(default=(), repr=False, kw_only=True)  # (next frame, seconds) of each

    @classmethod
    def from_row(cls, name: str, row: Sequence[Any]) -> VideoMetadata:
        """Build the metadata of video `name` from its row in a manifest."""
        split, category, frames, height, width, base, ticks, labels = row
        # The gaps follow the time base, because earlier releases reject a longer row.
        return cls(name, split, category, frames, height, width, (base[0], base[1]), ticks, labels, _gaps=base[2:])

    @cached_property
    def seconds(self) -> Array:
        """The timestamp of each frame in seconds: float64 (frames,), read-only."""
        return _read_only(expand_runs(self._ticks).astype(np.float64) * self.time_base[0] / self.time_base[1])

    def seconds_between(self, start: int, stop: int) -> Array:
        """Return a copy of `seconds[start:stop]`. At a constant frame rate, the other frames' are not computed."""
        if len(self._ticks) != 1:
            return self.seconds[start:stop].copy()
        first, step, count = self._ticks[0]
        ticks = first + step * np.arange(*slice(start, stop).indices(count))
        return np.asarray(ticks.astype(np.float64) * self.time_base[0] / self.time_base[1])

    @property
    def _footage_seconds(self) -> Array:
        """Like `seconds`, but no time passes in a recording gap."""
        if not self._gaps:  # earlier releases did not list them
            return close_gaps(self.seconds)
        unrecorded = np.zeros(self.frames)
        for frame, seconds in self._gaps:
            unrecorded[frame] = seconds
        return self.seconds - np.cumsum(unrecorded)

    @property
    def fps(self) -> float:
        """The mean frame rate without recording gaps; 25 for a single frame."""
        return mean_rate(self._footage_seconds, gaps=())

    @cached_property
    def labels(self) -> Array | None:
        """The frame labels (1 anomalous, 0 normal, -1 unknown): int8 (frames,), read-only. None if unlabelled."""
        return None if self._labels is None else _read_only(expand_runs(self._labels).astype(np.int8))


def _read_only(values: Array) -> Array:
    values.flags.writeable = False
    return values


class DatasetMetadata(Mapping[str, VideoMetadata]):
    """A mapping from video ID to metadata, in dataset order. An unknown ID raises `NotStored`.

    Attributes:
        name: Dataset name.
    """

    def __init__(self, name: str, rows: Mapping[str, Sequence[Any]]) -> None:
        self.name, self._rows = name, rows

    def __repr__(self) -> str:
        return f"DatasetFacts({self.name!r}, {len(self)} videos)"

    def __getitem__(self, video: str) -> VideoMetadata:
        if video not in self._rows:
            raise NotStored(f"no video {video!r} in {self.name}; the ID is wrong or the video could not be read")
        return VideoMetadata.from_row(video, self._rows[video])

    # `Mapping` derives these two from a KeyError, which `NotStored` is not.
    def __contains__(self, video: object) -> bool:
        return video in self._rows

    def get(self, key: str, default: Any = None) -> Any:
        """Return the metadata of the video with this ID, or `default` if there is none."""
        return self[key] if key in self._rows else default

    def __iter__(self) -> Iterator[str]:
        return iter(self._rows)

    def __len__(self) -> int:
        return len(self._rows)

    @cached_property
    def videos(self) -> list[VideoMetadata]:
        """The metadata of all videos."""
        return [self[video] for video in self]

    def split(self, name: str) -> list[VideoMetadata]:
        """Select the videos of one split.

        Args:
            name: "train" or "test".

        Returns:
            The metadata of these videos, in dataset order.
        """
        return [video for video in self.videos if video.split == name]

    def table(self) -> Any:
        """Summarise the videos as a table.

        Returns:
            A pandas DataFrame indexed by video ID, with the columns split, category, frames, fps, height, width and
                abnormal (the number of anomalous frames; NaN if unlabelled).

        Raises:
            PackageMissing: pandas is not installed.
        """
        try:
            pandas: Any = import_module("pandas")
        except ImportError:
            raise PackageMissing("a table needs pandas; run pip install pandas") from None
        columns = ("split", "category", "frames", "fps", "height", "width")
        rows = [[getattr(video, name) for name in columns] for video in self.videos]
        table = pandas.DataFrame(rows, index=pandas.Index(list(self), name="video"), columns=list(columns))
        labels = [video.labels for video in self.videos]
        return table.assign(abnormal=[np.nan if row is None else int((row == 1).sum()) for row in labels])
