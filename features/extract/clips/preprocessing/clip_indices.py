"""Selection of the sampled frames that make up each clip."""

from dataclasses import dataclass, replace

import numpy as np

from features.errors import SourceError
from features.extract.clips.preprocessing.view import View
from features.extract.cuts import Segment
from features.extract.feature import VideoInput
from features.extract.video_input import StreamPart
from features.video.resampling import Resampling
from features.video.sampling import Sampling, sampled_frames
from features.video.windows import ClipWindows, clip_windows

# A longer single clip does not fit in memory. The `whole` tail rule is meant for videos of a few seconds.
MAX_CLIP_LENGTH = 2000


@dataclass(frozen=True)
class ClipIndices:
    """The frame indices of a video's clips. All indices refer to the sampled frames.

    picks    int64 (picks,): the frames selected at the network's frame rate, non-decreasing
    windows  the clips, as ranges of `picks`
    seen     int64 offsets within a clip of the frames passed to the network; None for all
    """

    picks: np.ndarray
    windows: ClipWindows
    seen: np.ndarray | None = None

    def __len__(self) -> int:
        """Return the number of clips."""
        return len(self.windows)

    def frames(self, clip: int) -> np.ndarray:
        """Return the int64 (length,) indices of a clip's input frames, in order."""
        steps = self.windows.frames(clip)
        return np.asarray(self.picks[steps if self.seen is None else steps[self.seen]])

    def length(self, clip: int) -> int:
        """Return the number of input frames of a clip."""
        if self.seen is not None:
            return len(self.seen)
        return self.windows.length or int(self.windows.valid[clip])

    def shown(self, frames: int) -> np.ndarray:
        """Return a bool (frames,) mask of the frames that any clip uses."""
        used = np.zeros(frames, bool)
        if self.seen is not None:
            positions = np.minimum(self.windows.start[:, None] + self.seen, self.windows.stop[:, None] - 1)
            used[self.picks[positions]] = True
            return used
        steps = np.zeros(len(self.picks) + 1, np.int64)
        np.add.at(steps, self.windows.start, 1)
        np.add.at(steps, self.windows.stop, -1)
        used[self.picks[np.cumsum(steps[:-1]) > 0]] = True
        return used

    def place(self, clip: int, first: int, count: int | None) -> tuple[int, int, int]:
        """Return (start, stop, valid), as in `ClipRows`, for `count` picks of a clip from `first`; None for all."""
        start = int(self.windows.start[clip]) + first
        stop = int(self.windows.stop[clip])
        stop = stop if count is None else min(start + count, stop)
        return int(self.picks[start]), int(self.picks[stop - 1]) + 1, stop - start

    def within(self, segment: Segment) -> ClipIndices:
        """Return the clips that start in a segment, with frame indices relative to its start."""
        clips = slice(*np.searchsorted(self.picks[self.windows.start], (segment.start, segment.stop)))
        windows = replace(self.windows, start=self.windows.start[clips], stop=self.windows.stop[clips])
        return ClipIndices(self.picks - segment.start, windows, self.seen)


def split_into_clips(view: View, video: VideoInput) -> ClipIndices:
    """Divide a video into clips as the view specifies.

    Raises SourceError if the video is too short for a clip, or too long to be a single clip.
    """
    if isinstance(video, StreamPart) and isinstance(video.clips, ClipIndices):
        return video.clips
    if video.segment is not None:  # resampling and the tail rule depend on the whole video
        return split_into_clips(view, replace(video, segment=None)).within(video.segment)
    picks = resample_indices(view.fps, video, view.resampling)
    clips = clip_windows(len(picks), view.length, view.stride, view.tail)
    if not len(clips):
        raise SourceError(
            f"{video.path}: {len(picks)} frames are too few for a clip of {view.length} (tail rule {view.tail!r}); "
            "exclude the video, or set tail: repeat"
        )
    if view.length is None and clips.valid.max() > MAX_CLIP_LENGTH:
        raise SourceError(
            f"{video.path}: {len(picks)} frames are too many for one clip (at most {MAX_CLIP_LENGTH}); "
            f"set a clip length"
        )
    return ClipIndices(picks, clips, None if view.shown is None else np.array(view.shown))


def resample_indices(fps: float | None, video: VideoInput, resampling: Resampling = "previous") -> np.ndarray:
    """Resample the sampled frames to a constant rate by timestamp, and return their int64 indices."""
    if fps is None:
        return np.arange(video.frames, dtype=np.int64)
    seconds = tuple(np.asarray(video.index.seconds, np.float64)[video.numbers].tolist())
    sampled = replace(video.index, frames=len(seconds), seconds=seconds)
    return sampled_frames(sampled, Sampling("fps", fps=fps, resampling=resampling))
