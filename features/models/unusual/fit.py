"""Fitting and calibration of the per-camera models of normal activity, in bounded memory."""

from collections import deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, reduce
from itertools import chain, groupby
from typing import NamedTuple

import numpy as np

from features.models.base import Features
from features.models.unusual.blocks import Block
from features.models.unusual.camera_model import CameraModel
from features.models.unusual.cue import CueContext, Statistics
from features.models.unusual.cue_stream import CueStream
from features.models.unusual.cues.hour_cue import covers_a_day, fit_daily_profile
from features.models.unusual.cues.speed_cue import SpeedCue
from features.models.unusual.evidence import seen_seconds
from features.models.unusual.ignored import without_regions
from features.models.unusual.measurements.traffic import find_traffic
from features.models.unusual.recipe import cue_class, cue_features
from features.models.unusual.return_period import ReturnPeriodModel, per_second_maxima
from features.models.unusual.scorer import split_by_stretch
from features.models.unusual.timeline import Timeline, find_timelines
from features.models.unusual.views.alignment import Alignment
from features.models.unusual.views.camera_signature import CameraSignature, read_signature
from features.models.unusual.views.view_monitor import VIEW_STATES, Stretch, ViewMonitor
from features.models.unusual.views.view_tracker import View, recognise_camera

FOLDS = 5
MAX_CALIBRATION_SECONDS = 24 * 3600.0  # per camera; more video does not improve the return period estimate
LEARN_SECONDS = 120.0  # cues learn from stretches of about this length, which are held in memory
# A fold that is part of a longer timeline is measured with this much footage before and after it, as in scoring.
WARM_UP_SECONDS, LOOK_AHEAD_SECONDS = 90.0, 5.0

CameraStatistics = dict[str, Statistics]


class _Fold(NamedTuple):
    """What the cues learned from one fold, its seconds of usable footage, and those of them with traffic."""

    statistics: CameraStatistics
    seconds: float
    traffic: float


@dataclass(frozen=True)
class Span:
    """The frames from `start` to `stop` - 1 of a timeline."""

    timeline: Timeline
    start: int
    stop: int


@dataclass(frozen=True)
class CameraFootage:
    """The videos of one camera.

    alignments  SHA-256 of each video -> its map to the view in `camera`
    kinds       the features to read
    states      the states of the view in which footage is used
    ignore      the regions that the cues do not see
    """

    camera: CameraSignature
    videos: Sequence[Features]
    alignments: Mapping[str, Alignment]
    kinds: Collection[str]
    states: Collection[str] = ("ok",)
    ignore: tuple[str, ...] = ()

    @cached_property
    def timelines(self) -> list[Timeline]:
        """The videos, with consecutive ones joined."""
        return find_timelines(self.videos, lambda earlier, later: 1.0)

    def stretches(self, span: Span) -> Iterator[Iterator[Block]]:
        """Yield the aligned blocks of each uninterrupted stretch of a span. Outages are left out."""
        for usable, parts in groupby(self._states(span), lambda part: part[0].state in self.states):
            if usable:
                aligned = (block.aligned(self.alignments[block.source]) for _, block in parts)
                yield (without_regions(block, self.ignore) for block in aligned)

    def _states(self, span: Span) -> Iterator[tuple[Stretch, Block]]:
        first = span.timeline.videos[span.timeline.rows(span.start, span.stop).start]
        monitor = ViewMonitor([self.camera], View(0, self.alignments[first.source]))
        undecided = deque[Block]()
        for block in span.timeline.blocks(self.kinds, span.start, span.stop):
            undecided.append(block)
            yield from split_by_stretch(undecided, monitor.push(block))
        yield from split_by_stretch(undecided, monitor.finish())


def group_footage(videos: Iterable[Features], kinds: Collection[str]) -> list[CameraFootage]:
    """Group videos by camera. Each group has the view of its first video."""
    cameras: list[CameraSignature] = []
    groups: list[list[tuple[Features, Alignment]]] = []
    for video in videos:
        signature = read_signature(video, kinds)
        if view := recognise_camera(signature, cameras):
            groups[view.camera].append((video, view.alignment))
        else:
            cameras.append(signature)
            groups.append([(video, Alignment(signature.shape, signature.shape))])
    return [
        CameraFootage(camera, [video for video, _ in group], {video.source: each for video, each in group}, kinds)
        for camera, group in zip(cameras, groups, strict=True)
    ]


def fit_camera_models(
    videos: Iterable[Features], cues: Sequence[str], normal: bool, ignore: tuple[str, ...] = ()
) -> list[CameraModel]:
    """Fit one model per camera. Unless the videos are `normal`, nothing is calibrated, and cues use their priors."""
    cameras = group_footage(videos, cue_features(cues))
    if normal:  # recordings of a covered lens must not become a camera of their own, for which that is normal
        cameras = [each for each in cameras if each.camera.name or not each.camera.is_featureless] or cameras
    return [_fit_camera(replace(footage, ignore=ignore), sorted(cues), normal) for footage in cameras]


def _fit_camera(footage: CameraFootage, cues: Sequence[str], normal: bool) -> CameraModel:
    folds = split_into_folds(footage.timelines, FOLDS if normal else 1)
    learned = [_fit_fold(footage, spans, cues, normal) for spans in folds]
    if footage.states != VIEW_STATES and not any(fold.seconds for fold in learned):
        # The view is covered throughout. The cues still need statistics, but such a camera cannot raise alarms.
        return _fit_camera(replace(footage, states=VIEW_STATES), cues, normal=False)
    statistics = reduce(_merge, (fold.statistics for fold in learned))
    seconds = sum(fold.seconds for fold in learned) if normal else 0.0
    traffic = sum(fold.traffic for fold in learned)
    if 0 < seconds <= LEARN_SECONDS and "motion" in footage.kinds:
        # The folds of so little footage can be shorter than a slow walker takes to count as traffic.
        (spans,) = split_into_folds(footage.timelines, 1)
        whole = _fit_fold(footage, spans, [name for name in cues if cue_class(name).relative], normal)
        statistics, traffic = {**statistics, **whole.statistics}, whole.traffic
    model = CameraModel(footage.camera, statistics, seconds, list(footage.alignments), traffic=traffic)
    if not seconds:
        return model
    rarity = _calibrate(footage, folds, learned, model)
    if "speed" in cues and covers_a_day(footage.videos):
        blocks = chain.from_iterable(each for span in chain(*folds) for each in footage.stretches(span))
        usual = SpeedCue(statistics["speed"], CueContext(seconds)).usual
        statistics = {"hours": fit_daily_profile(blocks, usual), **statistics}
    return replace(model, statistics=statistics, rarity=rarity)


def split_into_folds(timelines: Sequence[Timeline], count: int) -> list[list[Span]]:
    """Divide footage into up to `count` folds of about equal length. Only long timelines are cut."""
    total = sum(timeline.frames for timeline in timelines)
    done = 0
    folds: list[list[Span]] = [[] for _ in range(count)]
    for timeline in (timeline for timeline in timelines if timeline.frames):
        parts = min(max(1, round(timeline.frames * count / total)), timeline.frames)
        for part in range(parts):
            start, stop = (timeline.frames * each // parts for each in (part, part + 1))
            folds[(2 * done + start + stop) * count // (2 * total)].append(Span(timeline, start, stop))
        done += timeline.frames
    return [spans for spans in folds if spans] or [[]]


def _fit_fold(footage: CameraFootage, spans: Sequence[Span], cues: Sequence[str], normal: bool) -> _Fold:
    """Let the cues learn from one fold."""
    statistics: CameraStatistics = {name: {} for name in cues}
    seconds = traffic = 0.0
    for stretch in (stretch for span in spans for stretch in footage.stretches(span)):
        for blocks in _bounded_parts(stretch):
            learned = {name: cue_class(name).learn(blocks, normal) for name in cues}
            statistics = _merge(statistics, learned)
            seconds += sum(block.frames / block.fps for block in blocks)
            if "motion" in footage.kinds:
                traffic += _traffic_seconds(blocks, learned)
    return _Fold(statistics, seconds, traffic)


def _traffic_seconds(blocks: Sequence[Block], learned: CameraStatistics) -> float:
    """Return the seconds of traffic in blocks. Finding it is most of the training, and the speed cue has done that."""
    if "speed" in learned:
        return float(learned["speed"]["moving"][0])
    return find_traffic(blocks).seconds


def _bounded_parts(blocks: Iterable[Block]) -> Iterator[list[Block]]:
    """Collect consecutive blocks into lists of about `LEARN_SECONDS` at most."""
    part: list[Block] = []
    for block in blocks:
        if part and block.seconds[0] - part[0].seconds[0] >= LEARN_SECONDS:
            yield part
            part = []
        part.append(block)
    yield part


def _merge(one: CameraStatistics, other: CameraStatistics) -> CameraStatistics:
    return {
        name: cue_class(name).merge(one[name], other[name]) if one[name] and other[name] else one[name] or other[name]
        for name in one
    }


def _calibrate(
    footage: CameraFootage,
    folds: Sequence[Sequence[Span]],
    learned: Sequence[_Fold],
    model: CameraModel,
) -> dict[str, ReturnPeriodModel]:
    """Fit each cue's tail by cross-validation: every fold is measured with the statistics of the others."""
    maxima: dict[str, list[np.ndarray]] = {name: [] for name in model.statistics}
    for number, spans in enumerate(folds):
        others = [each for index, each in enumerate(learned) if index != number and each.seconds] or [learned[number]]
        statistics = reduce(_merge, (fold.statistics for fold in others))
        traffic = sum(fold.traffic for fold in others)
        # If this fold has all the traffic, the others would compare it with a usual speed that nobody observed.
        for name, cue in ((name, cue_class(name)) for name in model.statistics):
            if cue.relative and cue.evidence(statistics[name], traffic) < cue.min_evidence:
                statistics = {**statistics, name: model.statistics[name]}
        context = CueContext(sum(fold.seconds for fold in others))
        for span in _limit_duration(spans, MAX_CALIBRATION_SECONDS / len(folds)):
            for name, values in _held_out_maxima(footage, span, statistics, context):
                maxima[name].append(values)
    return {
        name: ReturnPeriodModel.of(values, cue_class(name).prior, seen_seconds(model, name))
        for name, values in maxima.items()
    }


def _held_out_maxima(
    footage: CameraFootage, span: Span, statistics: CameraStatistics, context: CueContext
) -> Iterator[tuple[str, np.ndarray]]:
    """Yield each cue's per-second maxima in each uninterrupted stretch of a span."""
    widened = Span(span.timeline, *span.timeline.around(span.start, span.stop, WARM_UP_SECONDS, LOOK_AHEAD_SECONDS))
    for blocks in footage.stretches(widened):
        first = next(blocks)
        cues = {name: cue_class(name)(each, context) for name, each in statistics.items()}
        streams = [CueStream(name, cue, first.first, first.fps, first.shape) for name, cue in cues.items()]
        inside = slice(max(0, span.start - first.first), max(0, span.stop - first.first))
        for name, amounts in _measure(streams, chain([first], blocks)).items():
            yield name, per_second_maxima(amounts[inside], first.fps)


def _measure(streams: Sequence[CueStream], blocks: Iterable[Block]) -> dict[str, np.ndarray]:
    """Return each cue's final measurement in each frame of a stretch."""
    amounts: dict[str, list[np.ndarray]] = {stream.name: [] for stream in streams}
    for block in chain(blocks, [None]):
        for stream in streams:
            if block is None:
                stream.finish()
            else:
                stream.push(block)
            amounts[stream.name].append(stream.take(stream.ready).amounts)
    return {name: np.concatenate(parts) for name, parts in amounts.items()}


def _limit_duration(spans: Iterable[Span], seconds: float) -> Iterator[Span]:
    """Yield the first `seconds` of the spans."""
    for span in spans:
        video = span.timeline.videos[0]
        frames = min(span.stop - span.start, round(seconds * video.rate))
        if frames <= 0:
            return
        yield replace(span, stop=span.start + frames)
        seconds -= frames / video.rate
