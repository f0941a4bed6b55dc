"""The recent frames of a stream."""

from bisect import bisect_left
from typing import Any

import numpy as np

from features.extract.video_input import StreamPart
from features.live.chunks import Chunk
from features.live.scorer import LIVE_VIDEO, chunk_index
from features.video.sampling import Sampling


class FrameBuffer:
    """The timestamps and pixels of recent frames. Pixels are released earlier, as soon as no feature needs them.

    count    number of frames so far
    longest  most frames that a chunk has added
    """

    def __init__(self, first: Chunk) -> None:
        self.rate = first.fps
        self.began = first.began
        self.count = 0
        self.longest = 0
        self._size = first.pictures.shape[1:3]
        self._times: list[float] = []
        self._images: dict[int, np.ndarray] = {}
        self._states: dict[str, Any] = {}
        self.add(first)

    def is_continued_by(self, chunk: Chunk) -> bool:
        """Return whether a chunk starts with the last two frames."""
        return chunk.pictures.shape[1:3] == self._size and chunk.times[:2].tolist() == self._times[-2:]

    def add(self, chunk: Chunk) -> None:
        """Append the frames of a chunk that are new."""
        new = slice(2 if self.count else 0, None)
        self._times += chunk.times[new].tolist()
        self._images.update(enumerate(chunk.pictures[new], self.count))
        self.count += len(chunk.times[new])
        self.longest = max(self.longest, chunk.count)

    def times(self, frames: range) -> np.ndarray:
        """Return the timestamps of some frames, float64 (frames,)."""
        assert frames.start >= self._first
        return np.array(self._times[frames.start - self._first : frames.stop - self._first])

    def original(self, frame: int) -> int:
        """Return the frame that this one repeats to reach the sampled rate, or else the frame itself."""
        return self._first + bisect_left(self._times, self._times[frame - self._first])

    def video(self, frames: range) -> StreamPart:
        """Return some frames as the input of an extractor. It has no pixels if they were released."""
        index = chunk_index(self.times(frames), *self._size)
        images = [self._images[frame] for frame in frames] if frames.start in self._images else []
        return StreamPart(LIVE_VIDEO, index, Sampling(), {}, None, images=images, rate=self.rate, states=self._states)

    def release(self, times: int, pixels: int) -> None:
        """Forget the timestamps and the pixels before these frames."""
        del self._times[: max(0, min(times, self.count - 2) - self._first)]
        self._images = {frame: image for frame, image in self._images.items() if frame >= pixels}

    @property
    def _first(self) -> int:
        return self.count - len(self._times)
