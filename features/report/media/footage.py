"""Access to the sampled frames of a source video, for drawing."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import numpy as np

from features.errors import SourceError
from features.video.index import VideoIndex
from features.video.rate import close_gaps
from features.video.reading import DEFAULT_LIMITS, read_frames_at
from features.video.sampling import Sampling, frame_size, sampled_frames

BLANK_COLOUR = (232, 234, 237)
MAX_ASPECT_RATIO = 4  # maximum height / width: H.264 limits the frame size, and very narrow previews are useless


@dataclass(frozen=True)
class Footage:
    """The sampled frames of a video from which its features were computed.

    Frames are decoded again from the source, on `threads` threads. A source without images (its index has the reader
    `none`) yields blank frames of the recorded size. With `source_detail`, frames that are requested at some width may
    be larger than the sampled ones, up to the size of the source. `is_unchanged` says whether the source still has the
    indexed content, which matters to a caller that caches what it draws under the index's digest.
    """

    path: Path
    index: VideoIndex
    sampling: Sampling
    threads: int = 1
    source_detail: bool = False
    is_unchanged: Callable[[], bool] = lambda: True

    @cached_property
    def sampled(self) -> np.ndarray:
        """The indices of the sampled frames in the video, int64 (count,)."""
        return sampled_frames(self.index, self.sampling)

    @property
    def source_numbers(self) -> np.ndarray:
        """The frame numbers shown to users, int64 (count,). They count frames that are missing from the source."""
        return np.asarray(self.index.whole[self.sampled])

    @property
    def count(self) -> int:
        """The number of sampled frames."""
        return len(self.sampled)

    @property
    def fps(self) -> float:
        """Sampled frames per second."""
        return self.index.fps * self.count / self.index.frames

    @cached_property
    def times(self) -> np.ndarray:
        """The timestamps of the sampled frames in seconds, float64 (count,)."""
        return np.take(self.index.seconds, self.sampled)

    @property
    def player_times(self) -> np.ndarray:
        """The times at which a player shows the sampled frames of the source, float64 (count,)."""
        return np.asarray(self.index.player_seconds[self.sampled])

    @cached_property
    def played(self) -> np.ndarray:
        """The timestamps with recording gaps removed, as played in a preview."""
        return np.take(close_gaps(np.array(self.index.seconds), self.index.gaps), self.sampled)

    @cached_property
    def key_frames(self) -> np.ndarray:
        """The indices of the first sampled frame at or after each seek point, int64. They are the cheapest to read."""
        points = [point.frame for point in self.index.seek.points] if self.index.seek else []
        indices = np.unique(np.searchsorted(self.sampled, points))
        return indices[indices < self.count]

    def size(self, width: int | None = None) -> tuple[int, int]:
        """Return the frames' height and width, scaled down to fit `width` and the maximum aspect ratio."""
        height, full_width, _ = frame_size(self.index, self.sampling)
        if self.source_detail and width is not None and full_width < width:
            height, full_width = self.index.height, self.index.width
        if width is None or (full_width <= width and height <= MAX_ASPECT_RATIO * width):
            return height, full_width
        if height > MAX_ASPECT_RATIO * full_width:
            return MAX_ASPECT_RATIO * width, max(1, round(MAX_ASPECT_RATIO * width * full_width / height))
        return max(1, round(height * width / full_width)), width

    def frames(self, numbers: Sequence[int], width: int | None = None) -> Iterator[np.ndarray]:
        """Yield the sampled frames with these ascending indices as RGB uint8 (h, w, 3), resized as by `size`."""
        size = self.size(width)
        if self.index.reader == "none":
            return (np.full((*size, 3), BLANK_COLOUR, np.uint8) for _ in numbers)
        limits = replace(DEFAULT_LIMITS, threads=self.threads)
        chosen = self.sampled[list(numbers)]
        scaler = self.sampling.scaler if width is None else "swscale"
        images = read_frames_at(
            self.path, self.index, chosen, size, quick=width is not None, limits=limits, scaler=scaler
        )
        return self._checked(images, len(chosen))

    def _checked(self, images: Iterator[np.ndarray], count: int) -> Iterator[np.ndarray]:
        """Yield the images. Raises SourceError before the first or the last if the source has changed."""
        for number, image in enumerate(images, 1):
            if number in (1, count) and not self.is_unchanged():
                raise SourceError(f"{self.path}: changed during the run")
            yield image
