"""Conversion between timestamps and source frame numbers, for commands that have the store but not the video."""

from dataclasses import dataclass

import numpy as np

from features.errors import ConfigError
from features.store.library import Library
from features.utils.text.formatting import format_timestamp
from features.video.index import VideoIndex
from features.video.scan import open_scan_cache


@dataclass(frozen=True)
class SourceFrames:
    """The frames of a video before sampling, numbered from 0. `index` is None if the store never scanned it."""

    video: str
    index: VideoIndex | None = None

    @classmethod
    def from_store(cls, library: Library, video: str, source: str | None) -> SourceFrames:
        """Look up the frames of the video whose sha256 is `source`."""
        return cls(video, open_scan_cache(library.store).index_by_digest(source) if source else None)

    @property
    def has_clock(self) -> bool:
        """False for a folder of images without a stated rate, whose times are nominal."""
        return self.index is None or self.index.clock != "none"

    @property
    def delay(self) -> float:
        """The seconds by which a player's clock is ahead of the timestamps."""
        return self.index.delay if self.index else 0.0

    def frame_at(self, seconds: float) -> int | None:
        """Return the number of the frame nearest to a time; None if unknown."""
        if self.index is None:
            return None
        return int(self.index.whole[np.abs(np.asarray(self.index.seconds) - seconds).argmin()])

    def seconds_of(self, frame: int) -> float:
        """Return a frame's timestamp. Raises ConfigError if it is out of range or the video has no index."""
        if self.index is None:
            raise ConfigError(f"this store does not know the frame numbers of {self.video}; give a time, such as 0:14")
        if frame > self.index.whole[-1]:
            raise ConfigError(f"{self.video} ends at frame {self.index.whole[-1]:,}; there is no frame {frame:,}")
        return float(self.index.seconds[np.searchsorted(self.index.whole, frame)])

    def describe(self, seconds: float, decimals: int = 1) -> str:
        """Format a timestamp as the report does: `0:04.1` as in a player, or `frame 102` in a folder of images."""
        if not self.has_clock:
            return f"frame {self.frame_at(seconds):,}"
        return format_timestamp(seconds + self.delay, decimals)
