"""The window of features that a model scores, as it slides along a stream."""

from dataclasses import replace

from features.errors import SourceError, UserCodeError
from features.live.chunks import Chunk
from features.live.scorer import ChunkScores, LiveScorer
from features.live.window.clips import ClipRows
from features.live.window.context import StreamContext, fixed_clips
from features.live.window.frames import FrameBuffer
from features.live.window.rows import FrameRows, KeptFeature
from features.utils.text.formatting import format_count

MIN_FRAMES = 16  # in a window for code with an unknown context, which may fail on fewer


class TooShort(Exception):
    """The video between two interruptions is too short for the model."""


class SlidingWindow:
    """Scores the video between two interruptions. Like a chunk's, its first and last frame are only context."""

    def __init__(self, scorer: LiveScorer, context: StreamContext, first: Chunk) -> None:
        self.frames = FrameBuffer(first)
        self._scorer = scorer
        self._context = context
        self._next = 1  # the first frame without a score
        self._start = 0  # of the window
        self._features: dict[str, KeptFeature] = {}
        for kind in context.kept:
            recipe = scorer.recipes[kind]
            arguments = scorer, self.frames, [self._features[name] for name in dict.fromkeys(recipe.reads)]
            view = fixed_clips(recipe)
            self._features[kind] = ClipRows(view, *arguments) if view else FrameRows(kind, *arguments)

    def score(self, alarm: float) -> ChunkScores | None:
        """Return the scores of the next frames whose context has arrived, if there are any."""
        # The latest frame waits, so that the last part of a feature has two frames, and with them a row of flow.
        end = self._advance(self.frames.count - 1, ended=False)
        scorable = (self._features[kind].scorable(context) for kind, context in self._context.rows.items())
        stop = min([end - self._context.frames.after, *scorable])
        if stop <= self._next or (self._context.unbounded and end < MIN_FRAMES):
            return None
        scores = self._score(stop, end, alarm)
        self._slide()
        return scores

    def finish(self, alarm: float) -> ChunkScores | None:
        """Return the remaining scores, if there are any. Raises TooShort if no frame can be scored."""
        count = self.frames.count
        end = self._advance(count, ended=True)
        if end < self._scorer.model.recipe.window:
            raise TooShort(format_count(count, "frame"))
        try:
            return self._score(count - 1, end, alarm) if self._next < count - 1 else None
        except (SourceError, UserCodeError) as error:
            if self._next > 1:
                raise
            raise TooShort(f"{format_count(count, 'frame')}: {error}") from error

    def _advance(self, count: int, ended: bool) -> int:
        """Compute the kept features of `count` frames, and return for how many frames the window has them all."""
        for feature in self._features.values():
            feature.advance(min([count, *(each.done for each in feature.upstream)]), ended)
        return min([count, *(self._features[kind].done for kind in self._context.rows)])

    def _score(self, stop: int, end: int, alarm: float) -> ChunkScores:
        """Score the frames before `stop`, in a window that reaches to `end`."""
        window = range(self._start, end)
        part = self.frames.video(window)
        with self._scorer.scratch_store() as store:
            for kind in self._context.rows:
                self._features[kind].write(store, window, as_video=True)
            for kind in self._context.recomputed:
                self._scorer.extract(kind, replace(part, states={}), store)
            video = self._scorer.model_input(store, part.index, self.frames.times(window), self.frames.began)
            scores = self._scorer._score(store, video, range(self._next - window.start, stop - window.start), alarm)
        self._next = stop
        return scores

    def _slide(self) -> None:
        """Move the window's start to the context of the next frame, and release what lies before it."""
        context = self._context
        starts = (self._features[kind].context_start(self._next, rows) for kind, rows in context.rows.items())
        start = min([self._next - context.frames.before, *starts])
        if context.unbounded:  # the window of a short remainder is then no shorter than the first
            start = min(start, self.frames.count - max(MIN_FRAMES, self.frames.longest) - 2)
        self._start = max(self._start, start)
        needed = min([self.frames.count, *(feature.needs_from for feature in self._features.values())])
        earliest = min(needed, self._start)
        for kind, feature in self._features.items():
            feature.release(earliest if kind in context.rows else needed)
        decodes = any(self._scorer.recipes[kind].decodes for kind in context.recomputed)
        self.frames.release(times=earliest, pixels=earliest if decodes else needed)
