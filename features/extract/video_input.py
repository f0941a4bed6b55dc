"""A video as an extractor receives it: its frames in blocks, its upstream features and its precomputed files."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.base import Video, files_of
from features.errors import SourceError
from features.extract.cuts import Segment
from features.extract.frames.stored import StoredFrames
from features.store.artifact import Artifact
from features.store.layout import kind_of
from features.video.index import VideoIndex
from features.video.reading import DEFAULT_LIMITS, ReaderName, read_blocks
from features.video.sampling import Sampling, frame_size, sampled_frames

BLOCK_BYTES = 64 << 20


@dataclass(frozen=True)
class VideoInput:
    """One video as an extractor receives it. Frames are decoded, sampled and resized according to the `frames` recipe.

    Attributes:
        video: The dataset's entry for the video.
        index: Frame count, timestamps and size of the source.
        sampling: The frame sampling and resizing policy.
        upstream: The artifacts of the features in the recipe's `reads`, by feature name.
        stored: The `frames` artifact, or None if frames are decoded from the source.
        threads: Number of decoding threads.
        reader: Passed to `read_blocks`.
        checksum_cache: Passed to `read_blocks`.
        segment: The part of a long video to compute, or None for all of it. `numbers`, `frames`, `blocks` and
            `upstream` then cover only the segment and its overlap.
    """

    video: Video
    index: VideoIndex
    sampling: Sampling
    upstream: Mapping[str, Artifact]
    stored: Artifact | None
    threads: int = field(default=1, kw_only=True)
    reader: ReaderName | None = field(default=None, kw_only=True)
    checksum_cache: Path | None = field(default=None, kw_only=True)
    segment: Segment | None = field(default=None, kw_only=True)

    @property
    def names(self) -> Sequence[str]:
        """The video ID, as a one-element sequence for the artifact's metadata."""
        return (self.video.id,)

    @property
    def path(self) -> Path:
        """The path of the video file or image folder."""
        return self.video.path

    @property
    def files(self) -> Mapping[str, Path]:
        """The video's precomputed files, by role."""
        return self.video.files

    @property
    def before(self) -> Mapping[str, int]:
        """The offset of this video's entries in each precomputed file that covers many videos, by role."""
        return self.video.before

    @cached_property
    def numbers(self) -> np.ndarray:
        """The source indices of the sampled frames, int64 (frames,)."""
        numbers = sampled_frames(self.index, self.sampling)
        return numbers if self.segment is None else numbers[self.segment.frames]

    @property
    def frames(self) -> int:
        """The number of sampled frames."""
        return len(self.numbers)

    @property
    def height(self) -> int:
        """The frame height in pixels, after resizing."""
        return frame_size(self.index, self.sampling)[0]

    @property
    def width(self) -> int:
        """The frame width in pixels, after resizing."""
        return frame_size(self.index, self.sampling)[1]

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        """Iterate over the sampled frames in blocks.

        Stored frames are used if available; otherwise the video is decoded.

        Args:
            rows: Maximum number of frames per block.

        Returns:
            An iterator of RGB arrays, uint8 (up to `rows`, height, width, 3).

        Raises:
            SourceError: The source is a recording without frames.
        """
        if self.video.recording is not None:
            raise SourceError(f"{self.video.path} was published without frames; request only imported features")
        if self.segment is None:
            return self._read_frame_blocks(rows, 0, None)
        runs = [self._read_frame_blocks(rows, run.start, run.stop) for run in self.segment.runs]
        return runs[0] if len(runs) == 1 else regroup(runs, rows)

    @property
    def _can_skip_frames(self) -> bool:
        """Whether `_selected_blocks` may stand in for `blocks`. A subclass may supply other pixels."""
        return type(self) is VideoInput and self.video.recording is None

    def _selected_blocks(self, rows: int, positions: np.ndarray) -> Iterator[np.ndarray]:
        """Like `blocks`, for the frames at these increasing positions. No others are converted or decompressed."""
        frames = np.arange(self.frames) if self.segment is None else self.segment.frames
        selected = frames[positions]
        if self.stored is None:
            return self._decode(rows, int(frames[0]), int(frames[-1]) + 1, selected - frames[0])
        stored, runs = StoredFrames(self.stored), np.split(selected, np.flatnonzero(np.diff(selected) > 1) + 1)
        blocks = (stored.blocks(rows, int(run[0]), int(run[-1]) + 1) for run in runs)
        return next(blocks) if len(runs) == 1 else regroup(blocks, rows)  # regrouping copies each frame

    def _read_frame_blocks(self, rows: int, start: int, stop: int | None) -> Iterator[np.ndarray]:
        if self.stored is not None:
            return StoredFrames(self.stored).blocks(rows, start, stop)
        return self._decode(rows, start, stop)

    def _decode(self, rows: int, start: int, stop: int | None, only: np.ndarray | None = None) -> Iterator[np.ndarray]:
        return read_blocks(
            self.video.path.absolute(),  # the user's code may change the working folder while a thread reads ahead
            self.index,
            self.sampling,
            rows,
            reader=self.reader,
            limits=replace(DEFAULT_LIMITS, threads=self.threads),
            checksum_cache=self.checksum_cache,
            start=start,
            stop=stop,
            only=only,
        )


@dataclass(frozen=True, kw_only=True)
class StreamPart(VideoInput):
    """Consecutive sampled frames of a live stream, with the facts that only the whole stream shows.

    images  each uint8 (height, width, 3) RGB
    rate    sampled frames per second
    states  feature -> what its extractor carries from part to part
    clips   the `ClipIndices` to compute, or None if the backend chooses them
    """

    images: Sequence[np.ndarray]
    rate: float
    states: dict[str, Any]
    clips: Any = None

    def _decode(self, rows: int, start: int, stop: int | None, only: np.ndarray | None = None) -> Iterator[np.ndarray]:
        images = self.images[start:stop]
        return (np.stack(images[first : first + rows]) for first in range(0, len(images), rows))


def regroup(runs: Iterable[Iterator[np.ndarray]], rows: int) -> Iterator[np.ndarray]:
    """Chain several sequences of blocks into blocks of `rows` frames."""
    frames = (frame for run in runs for block in run for frame in block)
    while block := list(islice(frames, rows)):
        yield np.stack(block)


def precomputed_files(video: VideoInput, role: str, example: str) -> list[Path]:
    """Return a video's precomputed files for a role. For a recording, that is its source, unless that has another role.

    A variant's own role, such as `clips-audio`, is never that of a source.

    Raises SourceError if there are none. `example` is the suffix of a typical file name, for the message.
    """
    if paths := files_of(video.files, role):
        return paths
    if video.index.reader == "none" and role == kind_of(role) and video.path not in video.files.values():
        return [video.path]
    name = video.names[0]
    raise SourceError(
        f"{name} has no precomputed {role}; put a file such as {name.rsplit('/', 1)[-1]}{example} in the "
        f"folder set as {role!r} under 'published' in the config"
    )


def frames_per_block(height: int, width: int, batch: int) -> int:
    """Return the number of frames per block: 16 or one batch if that is larger, capped at 64 MB, and at least 1."""
    return max(1, min(max(16, batch), BLOCK_BYTES // (height * width * 3)))
