"""The clips of a stream: on the grid that its recording would have, and each embedded once."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import floor

import numpy as np

from features.extract.clips.preprocessing.clip_indices import ClipIndices
from features.extract.clips.preprocessing.view import View
from features.extract.clips.table import START, STOP
from features.live.scorer import LiveScorer
from features.live.window.frames import FrameBuffer
from features.live.window.rows import KeptFeature
from features.models.base import ScoreContext
from features.video.live.stream import sample_stream
from features.video.sampling import Sampling
from features.video.windows import clip_count, clip_windows


class ClipGrid:
    """Divides a stream into clips, like `split_into_clips` for a whole video."""

    def __init__(self, view: View, rate: float) -> None:
        assert view.stride is not None
        self.count = 0  # frames so far
        self._view = view
        self._stride = view.stride
        self._rate = rate
        self._origin: float | None = None
        self._recent: list[tuple[float, int]] = []  # (seconds since the origin, frame), for resampling
        self._settled = 0  # it is known how often each earlier frame is picked
        # The picked frames from the start of the latest clip on. The tail rules need that clip.
        self._picks: list[int] = []
        self._old_clips = 0  # in `_picks`: 0 or 1

    @property
    def next_start(self) -> int:
        """A frame before which no later clip starts. A tail rule may start one at the last picked frame."""
        return self._picks[min(self._old_clips * self._stride, len(self._picks) - 1)] if self._picks else 0

    def add(self, times: np.ndarray, ended: bool) -> ClipIndices:
        """Take the timestamps of the next frames, and return the clips that they complete."""
        view = self._view
        frames = range(self.count, self.count + len(times))
        self.count = frames.stop
        self._picks += frames if view.fps is None else self._resample(times, frames, view.fps, ended)
        picks = np.array(self._picks, np.int64)
        windows = clip_windows(len(picks), view.length, view.stride, view.tail)
        new = slice(self._old_clips, None if ended else clip_count(len(picks), view.length, view.stride, "drop"))
        windows = replace(windows, start=windows.start[new], stop=windows.stop[new])
        if len(windows):
            del self._picks[: windows.start[-1]]
            self._old_clips = 1
        return ClipIndices(picks, windows, None if view.shown is None else np.array(view.shown))

    def _resample(self, times: np.ndarray, frames: range, fps: float, ended: bool) -> list[int]:
        """Return the next frames that the view's rate picks. No rule looks further than two steps to either side."""
        self._origin = float(times[0]) if self._origin is None else self._origin
        self._recent += zip((times - self._origin).tolist(), frames, strict=True)
        shift = floor(self._recent[0][0] * fps) / fps
        shifted = [(seconds - shift, frame) for seconds, frame in self._recent]
        sampled = sample_stream(shifted, Sampling("fps", fps=fps, resampling=self._view.resampling), 1 / self._rate)
        latest = self._recent[-1][0]
        pending_time, pending = next(pair for pair in self._recent if pair[0] > latest - 2 / fps)
        settled = range(self._settled, self.count if ended else pending)
        self._settled = settled.stop
        old = sum(seconds < pending_time - 2 / fps for seconds, _ in self._recent)
        del self._recent[: max(0, old - 1)]
        return [frame for _, frame in sampled if frame in settled]


class ClipRows(KeptFeature):
    """The `clips` feature."""

    def __init__(self, view: View, scorer: LiveScorer, frames: FrameBuffer, upstream: Sequence[KeptFeature]) -> None:
        super().__init__("clips", scorer, frames, upstream)
        self._grid = ClipGrid(view, frames.rate)
        self._rows = {START: np.empty(0, np.int64), STOP: np.empty(0, np.int64)}
        self._released = 0  # number of rows

    def advance(self, available: int, ended: bool) -> None:
        """Embed the clips that are complete, and at the end those of the tail rule."""
        if available <= self._grid.count:
            return
        first = self.needs_from
        clips = self._grid.add(self._frames.times(range(self._grid.count, available)), ended)
        if len(clips):
            result = self._compute(range(first, available), replace(clips, picks=clips.picks - first))
            for name, values in result.take().items():
                new = values + first if name in (START, STOP) else values
                self._rows[name] = np.concatenate([self._rows.get(name, new[:0]), new])
        self.done = available if len(self._rows[START]) else 0

    @property
    def needs_from(self) -> int:
        """The start of the next clip."""
        return self._grid.next_start

    def scorable(self, context: ScoreContext) -> int:
        """Return the first frame that a clip without its later context covers, or may be the nearest to."""
        complete = max(0, len(self._rows[START]) - context.after)
        covered = int(self._rows[STOP][:complete].max(initial=0))
        return int(self._rows[START][complete:].min(initial=min(covered, self._grid.next_start)))

    def context_start(self, frame: int, context: ScoreContext) -> int:
        """Return the start of the first clip of the context. A frame between clips may take the earlier one's score."""
        starts = self._rows[START]
        if not len(starts):
            return 0
        ended = np.searchsorted(np.maximum.accumulate(self._rows[STOP]), frame, side="right")
        row = (self._released + ended - 1 - context.before) // context.multiple * context.multiple
        return int(starts[max(0, row - self._released) :].min())

    def release(self, before: int) -> None:
        """Forget the clips that start earlier."""
        kept = self._rows[START] >= before
        self._released += int((~kept).sum())
        self._rows = {name: values[kept] for name, values in self._rows.items()}

    def _arrays(self, frames: range, as_video: bool) -> Mapping[str, Sequence[np.ndarray]]:
        inside = (self._rows[START] >= frames.start) & (self._rows[STOP] <= frames.stop)
        arrays = {name: [self._rows[name][inside]] for name in self._specs}
        return arrays | {name: [self._rows[name][inside] - frames.start] for name in (START, STOP)}
