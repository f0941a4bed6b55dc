"""Streaming scores of one timeline. `run`, `score` and `watch` all push their frames through `TimelineScorer`."""

from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from features.models.unusual.blocks import Block
from features.models.unusual.camera_model import CameraModel
from features.models.unusual.cue import CueContext, Detections, Measurements
from features.models.unusual.cue_stream import CueStream
from features.models.unusual.evidence import has_evidence, ranking_weight
from features.models.unusual.ignored import without_regions
from features.models.unusual.marks import CameraFeedback, Mark
from features.models.unusual.recipe import cue_class
from features.models.unusual.score_scale import score_scales
from features.models.unusual.views.view_monitor import Stretch, ViewMonitor, ViewState
from features.models.unusual.views.view_tracker import View

# Fraction of the alarm threshold above which activity is marked as normal. Lower scores raise no alarm and are left
# unchanged, because they may still be of interest later.
MARK_THRESHOLD_FRACTION = 0.8
# A quiet scene can look frozen, so it is still scored.
SCORED_STATES = ("ok", "frozen")
# These columns come first in every model, whichever cues it uses.
BASE_REASONS = ("too fast", "unusual movement", "unusual posture")


@dataclass(frozen=True)
class Detector:
    """A fitted model with its settings.

    threshold   the alarm threshold; None without normal footage
    marks       the events that users marked as normal
    mark_above  if set, evidence for new marks is collected for alarms above this score
    ignore      the regions that the cues do not see
    """

    cameras: Sequence[CameraModel]
    threshold: float | None
    marks: Sequence[Mark] = ()
    mark_above: float | None = None
    ignore: tuple[str, ...] = ()

    def without_camera_names(self) -> Detector:
        """Return a copy that recognises cameras by their view, for footage without the dataset's camera names."""
        return replace(self, cameras=[replace(each, camera=replace(each.camera, name="")) for each in self.cameras])

    @property
    def reasons(self) -> tuple[str, ...]:
        """The reasons of all cues, which are the columns of the objects' scores."""
        cues = [cue_class(name) for name in sorted({name for camera in self.cameras for name in camera.statistics})]
        uncalibrated = filter(None, (cue.uncalibrated_reason for cue in cues))
        return tuple(dict.fromkeys((*BASE_REASONS, *(reason for cue in cues for reason in cue.reasons), *uncalibrated)))


@dataclass(frozen=True)
class FrameScores:
    """The final scores of consecutive frames that share a camera and a state.

    first     the first frame's index on the timeline
    scores    float64 (n,)
    camera    the camera's index, or None if none was recognised
    objects   boxes in the video's own pixels, with one score for each of the detector's reasons
    evidence  cue -> its `Measurements.evidence`
    series    cue -> its `Measurements.series`
    """

    first: int
    scores: np.ndarray
    state: ViewState
    camera: int | None
    objects: Detections
    evidence: Mapping[str, np.ndarray] = field(default_factory=dict)
    series: Mapping[str, Mapping[str, np.ndarray]] = field(default_factory=dict)

    @property
    def stop(self) -> int:
        """The index after the last frame."""
        return self.first + len(self.scores)


class TimelineScorer:
    """Scores a timeline in bounded memory. Every frame is returned once and in order, at most a few seconds late.

    assumed  the camera, if the footage is part of the model's own
    """

    def __init__(self, detector: Detector, assumed: View | None = None) -> None:
        self._detector = detector
        self._monitor = ViewMonitor([model.camera for model in detector.cameras], assumed)
        self._undecided: deque[Block] = deque()
        self._cues: _CameraScorer | None = None

    def push(self, block: Block) -> list[FrameScores]:
        """Process the next block, and return the scores that are now final."""
        self._undecided.append(block)
        return list(self._score(self._monitor.push(block)))

    def finish(self) -> list[FrameScores]:
        """End the timeline, and return the remaining scores."""
        return [*self._score(self._monitor.finish()), *self._stop_cues()]

    def _score(self, stretches: Sequence[Stretch]) -> Iterator[FrameScores]:
        for stretch, block in split_by_stretch(self._undecided, stretches):
            view = stretch.view if stretch.state in SCORED_STATES else None
            if self._cues and self._cues.view != view:
                yield from self._stop_cues()
            if view is None:
                camera = stretch.view.camera if stretch.view else None
                nothing = Detections.none(len(self._detector.reasons))
                yield FrameScores(block.first, np.zeros(block.frames), stretch.state, camera, nothing)
            else:
                self._cues = self._cues or _CameraScorer(self._detector, view, block)
                yield from self._cues.push(block, stretch.state)

    def _stop_cues(self) -> list[FrameScores]:
        cues, self._cues = self._cues, None
        return cues.finish() if cues else []


def split_by_stretch(blocks: deque[Block], stretches: Sequence[Stretch]) -> Iterator[tuple[Stretch, Block]]:
    """Remove the frames of `stretches` from the front of `blocks`, and yield them with their stretch."""
    for stretch in stretches:
        remaining = stretch.frames
        while remaining:
            block = blocks.popleft()
            if block.frames > remaining:
                blocks.appendleft(block.part(remaining, block.frames))
                block = block.part(0, remaining)
            remaining -= block.frames
            yield stretch, block


class _CameraScorer:
    """Runs all cues of one camera, and scores each frame by the rarest."""

    def __init__(self, detector: Detector, view: View, first: Block) -> None:
        model = detector.cameras[view.camera]
        self.view, self._reasons, self._ignore = view, detector.reasons, detector.ignore
        self._scales = score_scales(model, detector.threshold)
        self._uncalibrated = {name for name in model.statistics if not has_evidence(model, name)}
        self._states: deque[tuple[int, ViewState]] = deque()  # of the frames that the cues still hold
        feedback = CameraFeedback.before(model.sources, detector.marks)
        context = CueContext(
            model.seconds, model.sources, feedback, version=model.version, ranking_weight=ranking_weight(model)
        )
        self._streams = []
        for name, statistics in model.statistics.items():
            if detector.mark_above is not None:
                level = self._scales[name].amount_at(MARK_THRESHOLD_FRACTION * detector.mark_above)
                context = replace(context, mark_level=level)
            cue = cue_class(name)(statistics, context)
            self._streams.append(CueStream(name, cue, first.first, first.fps, model.camera.shape))

    def push(self, block: Block, state: ViewState) -> list[FrameScores]:
        self._states.append((block.frames, state))
        aligned = without_regions(block.aligned(self.view.alignment), self._ignore)
        for stream in self._streams:
            stream.push(aligned)
        return list(self._take_ready())

    def finish(self) -> list[FrameScores]:
        for stream in self._streams:
            stream.finish()
        return list(self._take_ready())

    def _take_ready(self) -> Iterator[FrameScores]:
        while ready := min(stream.ready for stream in self._streams):
            frames, state = self._states.popleft()
            if frames > ready:
                self._states.appendleft((frames - ready, state))
            yield self._merge(min(frames, ready), state)

    def _merge(self, count: int, state: ViewState) -> FrameScores:
        """Take the next frames from all cues. Their scores are not summed, so a weak cue cannot dilute a strong one."""
        first = self._streams[0].first
        found = {stream.name: stream.take(count) for stream in self._streams}
        scores = np.max([self._scales[name](each.amounts) for name, each in found.items()], axis=0)
        objects = Detections.joined([self._score_objects(name, each, scores, first) for name, each in found.items()])
        height, width = self.view.alignment.source
        boxes = objects.boxes
        if not self.view.alignment.is_identity:
            boxes = np.clip(self.view.alignment.inverse().boxes(boxes), 0, (width, height) * 2)
        evidence = {name: each.evidence for name, each in found.items() if each.evidence is not None}
        series = {name: each.series for name, each in found.items()}
        return FrameScores(first, scores, state, self.view.camera, replace(objects, boxes=boxes), evidence, series)

    def _score_objects(self, name: str, found: Measurements, scores: np.ndarray, first: int) -> Detections:
        """Convert a cue's objects to scores, in the detector's columns."""
        cue = cue_class(name)
        objects = found.objects
        own = scores[objects.frames - first] if cue.accompanies else self._scales[name](objects.amounts)
        reasons = np.zeros((len(own), len(self._reasons)))
        names = [cue.uncalibrated_reason] if cue.uncalibrated_reason and name in self._uncalibrated else cue.reasons
        columns = [self._reasons.index(reason) for reason in names]
        reasons[:, columns] = objects.reasons * (own / np.maximum(objects.amounts, 1e-9))[:, None]
        return replace(objects, reasons=reasons)
