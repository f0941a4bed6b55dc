"""Scoring of a live source as one timeline, so that its alarms are those of the recorded video."""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

import numpy as np

from features.evaluate.scores import SpeedMeasures
from features.live.chunks import Chunk
from features.live.scorer import ChunkScores, LiveScorer
from features.live.stalls import BlockCorrector
from features.live.window.context import stream_context
from features.live.window.scoring import SlidingWindow, TooShort
from features.models.unusual.blocks import Block, read_blocks
from features.models.unusual.cue import Detections
from features.models.unusual.feedback import mark_from_evidence
from features.models.unusual.model import UnusualModel
from features.models.unusual.score_scale import can_alarm
from features.models.unusual.scorer import Detector, FrameScores, TimelineScorer
from features.models.unusual.statistics import describe_sensitivity, reason_phrases
from features.models.unusual.video_scores import object_arrays, speed_ratios
from features.video.rate import snap_rate
from features.video.regions.ignored import fill_ignored


@dataclass(frozen=True)
class ViewStatus:
    """The state of the camera's view from `seconds` on: a key of `STATUS_WORDS`, and the error that caused it."""

    state: str
    seconds: float
    cause: str = ""


Result = tuple[Chunk, ChunkScores] | ViewStatus


class StreamScorer(Protocol):
    """Turns the chunks of a source into scored chunks, which may come later and be cut differently.

    `sensitivity` describes where the model's alarms begin, if that is known, or that its scores are approximate.
    """

    sensitivity: Sequence[str]

    def push(self, piece: Chunk, shown: np.ndarray) -> Iterator[Result]:
        """Score the next chunk. The results hold the frames `shown` in place of those that the model saw."""

    def finish(self) -> Iterator[Result]:
        """Return the remaining results when the source ends or is interrupted."""


def stream_scorer(
    scorer: LiveScorer, threshold: float, regions: tuple[str, ...] = (), ignored: np.ndarray | None = None
) -> StreamScorer:
    """Return the way to score a stream with this model.

    regions, ignored  what to ignore, both as stored regions and as a mask. `unusual` applies the regions itself, so
                      that it still recognises the camera; other models see the masked pixels as grey
    """
    if isinstance(scorer.model, UnusualModel):
        detector = scorer.model.detector(scorer.trained).without_camera_names()
        return TimelineStream(scorer, replace(detector, mark_above=threshold, ignore=(*detector.ignore, *regions)))
    return _WindowStream(scorer, threshold, ignored)


class _WindowStream:
    """Scores each frame once its context has arrived, and holds it for display until then."""

    def __init__(self, scorer: LiveScorer, threshold: float, ignored: np.ndarray | None) -> None:
        self._scorer = scorer
        self._threshold = threshold
        self._ignored = ignored
        self._context = stream_context(scorer.model.recipe, scorer.recipes)
        self.sensitivity: Sequence[str] = self._context.caveats
        self._window: SlidingWindow | None = None
        self._waiting: deque[Chunk] = deque()

    def push(self, piece: Chunk, shown: np.ndarray) -> Iterator[Result]:
        """Take the next chunk, and yield the results that are now final."""
        if self._window and not self._window.frames.is_continued_by(piece):
            yield from self.finish()
        masked = replace(piece, pictures=fill_ignored(piece.pictures, self._ignored))
        if self._window:
            self._window.frames.add(masked)
        else:
            self._window = SlidingWindow(self._scorer, self._context, masked)
        self._waiting.append(replace(piece, pictures=shown))
        yield from self._with_frames(self._window.score(self._threshold))

    def finish(self) -> Iterator[Result]:
        """Score the remaining frames as the end of a video. Later chunks start a new one."""
        window = self._window
        self._window = None
        if window is None:
            return
        try:
            yield from self._with_frames(window.finish(self._threshold))
        except TooShort as error:
            yield ViewStatus("unscored", float(self._waiting[0].times[0]), str(error))
            self._waiting.clear()

    def _with_frames(self, scores: ChunkScores | None) -> Iterator[Result]:
        """Pair scores with the oldest waiting frames."""
        done = 0
        while scores and done < len(scores.frames):
            chunk = self._waiting.popleft()
            count = min(chunk.count, len(scores.frames) - done)
            if count < chunk.count:
                self._waiting.appendleft(chunk.part(count, chunk.count))
            yield ViewStatus("ok", float(chunk.times[0]))
            yield chunk.part(0, count), scores.part(done, done + count)
            done += count


class TimelineStream:
    """Pushes chunks through the streaming scorer of `unusual`, and holds their frames until they are scored."""

    def __init__(self, scorer: LiveScorer, detector: Detector) -> None:
        self._scorer, self._detector = scorer, detector
        self.sensitivity: Sequence[str] = describe_sensitivity(detector)
        self._timeline = TimelineScorer(detector)
        self._corrector = BlockCorrector()
        self._frames = 0  # pushed to the timeline so far
        self._unrecorded = 0.0  # the seconds in recording gaps so far, which are no time on the timeline
        # The frames without a score yet, with one frame of context on each side, and the latest block's last frame.
        self._waiting: Chunk | None = None
        self._last: Block | None = None

    def push(self, piece: Chunk, shown: np.ndarray) -> Iterator[Result]:
        """Score the next chunk, and yield the results that are now final."""
        if self._waiting is not None and self._waiting.pictures.shape[1:] != shown.shape[1:]:
            yield from self.finish()
        # A chunk repeats the last frame of the one before. Only a timeline's first chunk starts with a new frame.
        start = int(self._waiting is not None)
        count = len(piece.pictures)
        self._hold(replace(piece, pictures=shown))
        with self._scorer.features(piece) as video:
            kinds = self._scorer.model.recipe.reads
            time = float(piece.times[start]) - self._unrecorded
            blocks = list(read_blocks(video, kinds, slice(start, count), self._frames, time))
            self._unrecorded += float(np.ptp((video.seconds - video._footage_seconds)[start:]))
        *blocks, end = (replace(block, fps=snap_rate(piece.fps)) for block in blocks)
        # The next chunk has the last frame too. It is only used if there is none.
        blocks.append(end.part(0, end.frames - 1))
        self._last, self._frames = end.part(end.frames - 1, end.frames), self._frames + count - 1 - start
        corrected = [final for block in blocks if block.frames for final in self._corrector.push(block)]
        yield from self._results(self._score(corrected))

    def finish(self) -> Iterator[Result]:
        """End the timeline. Later chunks start a new one."""
        if self._last is not None:
            corrected = [*self._corrector.push(self._last), *self._corrector.finish()]
            parts = [*self._score(corrected), *self._timeline.finish()]
            yield from self._results(parts, stop=self._frames)
        self._timeline = TimelineScorer(self._detector)
        self._corrector = BlockCorrector()
        self._frames = 0
        self._waiting = self._last = None

    def _score(self, blocks: Sequence[Block]) -> list[FrameScores]:
        return [part for block in blocks for part in self._timeline.push(block)]

    def _hold(self, piece: Chunk) -> None:
        if (held := self._waiting) is not None:
            pictures = np.concatenate([held.pictures[:-1], piece.pictures[1:]])
            times = np.concatenate([held.times[:-1], piece.times[1:]])
            piece = replace(held, pictures=pictures, times=times, lost=held.lost + piece.lost)
        self._waiting = piece

    def _results(self, parts: Sequence[FrameScores], stop: int | None = None) -> Iterator[Result]:
        """Pair final scores with their frames. The timeline's first frame and those from `stop` on are only context."""
        if not parts or self._waiting is None:
            return
        held = self._waiting
        first = max(1, parts[0].first)
        stop = stop or parts[-1].stop
        for part in (part for part in parts if part.first < stop):
            yield ViewStatus(self._state(part), float(held.times[part.first - first + 1]))
        if (count := stop - first) <= 0:
            return
        rest = {"pictures": held.pictures[count:], "times": held.times[count:], "first": held.first + count}
        self._waiting = replace(held, seconds=float(held.times[count + 1]), lost=0.0, **rest)  # type: ignore[arg-type]
        scored = replace(held, pictures=held.pictures[: count + 2], times=held.times[: count + 2])
        yield scored, self._chunk_scores(parts, first, stop)

    def _state(self, part: FrameScores) -> str:
        """Return the state of the view, or `untrained` if none of its camera's cues is calibrated."""
        if part.state != "ok" or part.camera is None or self._detector.threshold is None:
            return part.state
        camera = self._detector.cameras[part.camera]
        return "ok" if any(can_alarm(camera, name) for name in camera.statistics) else "untrained"

    def _chunk_scores(self, parts: Sequence[FrameScores], first: int, stop: int) -> ChunkScores:
        scores = np.concatenate([part.scores for part in parts])[first - parts[0].first : stop - parts[0].first]
        objects = Detections.joined([part.objects for part in parts])
        objects = objects.only((objects.frames >= first) & (objects.frames < stop))
        arrays = object_arrays(replace(objects, frames=objects.frames - first))
        detector = self._detector
        normal = max((detector.cameras[part.camera].seconds for part in parts if part.camera is not None), default=0.0)
        measures = SpeedMeasures(speed_ratios(arrays), normal, arrays["values"], reason_phrases(detector))
        mark = mark_from_evidence(detector, parts, first, stop)
        frames = scores.astype(np.float32)
        return ChunkScores(frames, arrays["objects"], arrays["reasons"], detector.reasons, measures, mark)
