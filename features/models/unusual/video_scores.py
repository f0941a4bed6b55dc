"""The scores of stored videos: a timeline is streamed through the scorer, and its scores are cut at the files."""

from collections import deque
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Any

import numpy as np

from features.models.base import Features, VideoScores
from features.models.unusual.cue import MEMORY_SECONDS, Detections
from features.models.unusual.recipe import cue_class
from features.models.unusual.return_period import below_threshold
from features.models.unusual.scorer import Detector, FrameScores, TimelineScorer
from features.models.unusual.stays import find_stays
from features.models.unusual.timeline import Timeline
from features.models.unusual.views.view_tracker import View
from features.video.rate import snap_rate

BACKDATE_SECONDS = 60.0  # an object that is recognised within this time also scores from the frame where it appeared
LOOK_AHEAD_SECONDS = BACKDATE_SECONDS + 10  # the scorer lags by a few seconds
# Backdated scores peak by this fraction, this soon after the object appeared. The event then shows its arrival, and a
# stay that fills most of a video is not a plateau at the median, which would be no event at all.
ONSET_GAIN, ONSET_SECONDS = 0.02, 2.0


def context_range(timeline: Timeline, rows: range) -> tuple[int, int]:
    """Return the range of frames that the scores of these videos depend on."""
    return timeline.around(
        timeline.offsets[rows.start], timeline.offsets[rows.stop], MEMORY_SECONDS, LOOK_AHEAD_SECONDS
    )


def stream_scores(
    detector: Detector, timeline: Timeline, kinds: Collection[str], frames: tuple[int, int], assumed: View | None
) -> Iterator[FrameScores]:
    """Score a range of a timeline's frames, reading the features `kinds`."""
    scorer = TimelineScorer(detector, assumed)
    for block in timeline.blocks(kinds, *frames):
        yield from scorer.push(block)
    yield from scorer.finish()


def score_videos(
    detector: Detector, timeline: Timeline, rows: range, kinds: Collection[str], assumed: View | None
) -> Iterator[VideoScores]:
    """Yield the scores of consecutive videos of a timeline."""
    stream = stream_scores(detector, timeline, kinds, context_range(timeline, rows), assumed)
    parts: deque[FrameScores] = deque()
    for row in rows:
        start, stop = timeline.offsets[row : row + 2]
        _, needed = timeline.around(start, stop, 0, BACKDATE_SECONDS)
        while (not parts or parts[-1].stop < needed) and (part := next(stream, None)):
            parts.append(part)
        while parts and parts[0].stop <= start:
            parts.popleft()
        yield _video_scores(detector, timeline.videos[row], start, parts)


def _video_scores(detector: Detector, video: Features, start: int, parts: Sequence[FrameScores]) -> VideoScores:
    """Cut a video's scores out of the stream's `parts`, which reach further for the sake of backdating."""
    stop = start + video.frames
    own = [part for part in parts if part.first < stop]
    scores = _cut(own, [part.scores for part in own], start, stop)
    found = Detections.joined([Detections.none(len(detector.reasons)), *(part.objects for part in parts)])
    found = replace(found, frames=found.frames - start, since=found.since - start)
    values = found.values
    fps = snap_rate(video.rate)
    stays = _stays(detector, found, fps)
    found = replace(found, values=np.arange(len(values)))  # so that each copy leads back to its row
    earlier = _backdated(found, scores, fps, detector.threshold)
    scores[earlier.frames] = earlier.amounts
    objects = Detections.joined([found.only((found.frames >= 0) & (found.frames < video.frames)), earlier])
    rows = objects.values.astype(np.int64)
    arrays = {"scores": scores, "stays": stays[rows], **object_arrays(replace(objects, values=values[rows]))}
    return VideoScores(arrays, _facts(video, start, own))


def _stays(detector: Detector, found: Detections, fps: float) -> np.ndarray:
    """Return the first, last and highest-scoring frame of each object's stay, float32 (k, 3); NaN if it has none."""
    stays = np.full((len(found.frames), 3), np.nan, np.float32)
    for cue in {cue_class(name) for camera in detector.cameras for name in camera.statistics}:
        if cue.stays:
            rows = found.reasons[:, detector.reasons.index(cue.reasons[0])] > 0
            stays[rows] = find_stays(found.only(rows), fps)
    return stays


def object_arrays(objects: Detections) -> dict[str, np.ndarray]:
    """Return the `objects` (k, 6), `reasons` and `values` of a `scores` artifact."""
    table = np.column_stack([objects.frames, objects.boxes, objects.amounts])
    columns = {"objects": table, "reasons": objects.reasons, "values": objects.values}
    return {name: values.astype(np.float32) for name, values in columns.items()}


def speed_ratios(arrays: Mapping[str, np.ndarray]) -> np.ndarray:
    """Return each object's multiple of the usual speed, or NaN: the value of those whose first reason scores."""
    return np.where(arrays["reasons"][:, 0] > 0, arrays["values"], np.nan)


def _cut(parts: Sequence[FrameScores], values: Sequence[np.ndarray], start: int, stop: int) -> np.ndarray:
    """Concatenate per-frame `values` of consecutive parts, and return those from `start` to `stop` - 1."""
    first = parts[0].first if parts else start
    return np.concatenate([np.zeros(0), *values])[start - first : stop - first]


def _backdated(found: Detections, scores: np.ndarray, fps: float, threshold: float | None) -> Detections:
    """Copy objects that were recognised late to the frames since they appeared, wherever that raises the score.

    The copies stay below the alarm threshold, so that alarms are the same as on a live stream, which cannot go back.
    """
    horizon = round(BACKDATE_SECONDS * fps)
    late = found.only((found.since < found.frames) & (found.frames - found.since <= horizon) & (found.frames > 0))
    best = np.full(len(scores), -1)
    for row in np.argsort(late.amounts, kind="stable").tolist():
        best[max(0, late.since[row]) : late.frames[row]] = row
    frames = np.flatnonzero(best >= 0)
    copies = late.only(best[frames])
    amounts = copies.amounts * (1 + ONSET_GAIN * _onset_weights(copies, frames, fps))
    amounts = amounts if threshold is None else below_threshold(amounts, threshold)
    reasons = copies.reasons * (amounts / np.maximum(copies.amounts, 1e-9))[:, None]
    return replace(copies, frames=frames, since=frames, reasons=reasons).only(amounts > scores[frames])


def _onset_weights(copies: Detections, frames: np.ndarray, fps: float) -> np.ndarray:
    """Return weights that rise from 0 at each object's `since` to 1 soon after, and fall to 0 at its own frame."""
    length = copies.frames - copies.since
    rise = np.minimum(ONSET_SECONDS * fps, length / 2)
    return np.asarray(np.minimum((frames - copies.since) / rise, (copies.frames - frames) / (length - rise)))


def _facts(video: Features, start: int, parts: Sequence[FrameScores]) -> dict[str, Any]:
    """Return a video's `camera`, its `outages`, and what each cue has to say about it in `cues`."""
    stop, outages = start + video.frames, []
    for state, group in groupby(parts, lambda part: part.state):
        same = list(group)
        if state != "ok":
            outages.append([max(same[0].first, start) - start, min(same[-1].stop, stop) - start - 1, state])
    cues = {}
    for name in sorted({name for part in parts for name in part.series}):
        series = {
            key: _cut(parts, [_series(part, name, key) for part in parts], start, stop)
            for key in {key for part in parts for key in part.series.get(name, ())}
        }
        if facts := cue_class(name).summarise(video, series):
            cues[name] = facts
    cameras = [part.camera for part in parts if part.camera is not None]
    return {"camera": cameras[0] if cameras else None, "outages": outages, "cues": cues}


def _series(part: FrameScores, cue: str, key: str) -> np.ndarray:
    """Return one series of a cue; zeros for frames that it did not measure."""
    return part.series.get(cue, {}).get(key, np.zeros(len(part.scores)))
