"""Batching of a video's clips, from only the frames that they show."""

from collections.abc import Collection, Generator, Iterator
from dataclasses import dataclass
from itertools import groupby, islice

import numpy as np

from features.extract.clips.preprocessing.clip_indices import ClipIndices
from features.extract.clips.preprocessing.packing import ClipPacker
from features.extract.clips.preprocessing.streams import STREAMS, InputStream
from features.extract.clips.preprocessing.transforms import resize_threads
from features.extract.clips.preprocessing.view import CROP_COUNTS, View
from features.extract.feature import VideoInput
from features.extract.runtime.packed import PackedBatch

BLOCK_BYTES = 16 << 20  # bytes of decoded frames read at a time

BatchRow = tuple[int, int]


@dataclass(frozen=True)
class ClipBatch:
    """A batch of clip crops.

    rows    (clip, crop) of each row; all crops of a clip come before the next clip
    inputs  network input per stream, float32 (rows, channels, length, height, width), or packed for its device
    frames  number of video frames read so far
    """

    rows: list[BatchRow]
    inputs: dict[str, np.ndarray | PackedBatch]
    frames: int


def clip_batches(
    view: View, cuts: ClipIndices, video: VideoInput, size: int, packed: Collection[str] = (), device: str = "cpu"
) -> Generator[ClipBatch]:
    """Yield all crops of all clips in batches of up to `size`, holding only one batch's frames and one block.

    The streams named in `packed` are left for the device to crop and normalise. A GPU as `device` also resizes.
    """
    frames = FrameBuffer(view, cuts, video, packed, device)
    for rows in batch_rows(cuts, CROP_COUNTS[view.crops], size):
        first, last = rows[0][0], rows[-1][0]
        frames.read(int(cuts.frames(last)[-1]))
        frames.forget(int(cuts.frames(first)[0]))
        yield ClipBatch(rows, frames.inputs(rows), frames.done)
    frames.read(video.frames - 1)


def batch_rows(cuts: ClipIndices, crops: int, size: int) -> Iterator[list[BatchRow]]:
    """Yield every (clip, crop) pair in order, in groups of up to `size` whose clips have equal length."""
    pairs = ((clip, crop) for clip in range(len(cuts)) for crop in range(crops))
    for _, same_length in groupby(pairs, key=lambda row: cuts.length(row[0])):
        while group := list(islice(same_length, size)):
            yield group


class FrameBuffer:
    """Sliding buffer of preprocessed frames for each stream. `done` is the number of frames read so far."""

    def __init__(self, view: View, cuts: ClipIndices, video: VideoInput, packed: Collection[str], device: str) -> None:
        self.done = 0
        self._cuts = cuts
        self._device = device
        self._streams = {name: STREAMS[name](view, video) for name in view.streams}
        self._packers = {name: ClipPacker(self._streams[name], cuts) for name in packed}
        rows = min(16, max(resize_threads(view.resize), BLOCK_BYTES // (video.height * video.width * 3)))
        self._blocks = shown_blocks(cuts, video, rows)

    def read(self, last: int) -> None:
        """Read frames up to and including index `last`."""
        while self.done <= last:
            numbers, frames, self.done = next(self._blocks)
            for stream in self._streams.values():
                stream.take(numbers, frames, self._device)

    def forget(self, before: int) -> None:
        """Evict the frames with an index below `before`."""
        for stream in self._streams.values():
            stream.forget(before)

    def inputs(self, rows: list[BatchRow]) -> dict[str, np.ndarray | PackedBatch]:
        """Return the network input of each stream for these (clip, crop) rows."""
        return {
            name: self._packers[name].pack(rows) if name in self._packers else self._crop_on_host(stream, rows)
            for name, stream in self._streams.items()
        }

    def _crop_on_host(self, stream: InputStream, rows: list[BatchRow]) -> np.ndarray:
        batch = stream.empty(len(rows), self._cuts.length(rows[0][0]))
        for row, (clip, crop) in enumerate(rows):
            stream.clip(self._cuts.frames(clip), crop, batch[row])
        return batch


def shown_blocks(cuts: ClipIndices, video: VideoInput, rows: int) -> Iterator[tuple[np.ndarray, np.ndarray, int]]:
    """Yield up to `rows` of the frames that clips show: their indices, their pixels, and the next index to be read."""
    shown = cuts.shown(video.frames)
    if isinstance(video, VideoInput) and video._can_skip_frames and shown.any() and not shown.all():
        pending = np.flatnonzero(shown)
        blocks = video._selected_blocks(rows, pending)
    else:
        pending = np.arange(video.frames)
        blocks = video.blocks(rows)
    for block in blocks:
        numbers, pending = np.split(pending, [len(block)])
        keep = slice(None) if shown[numbers].all() else shown[numbers]  # a mask would copy the block
        yield numbers[keep], block[keep], int(pending[0]) if len(pending) else video.frames
