"""Object labels for anomalous events: a detector runs only on the events that the report shows.

Its detections are cached in a small file next to the report, so a rebuilt report only processes new events.
"""

import json
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import islice
from pathlib import Path
from typing import Any

from features.config.event_labeler import LABELER_ADVICE, LABELER_DOWNLOAD_COMMAND, labeler_name
from features.errors import FeaturesError, SourceError
from features.evaluate.events.object_names import (
    MIN_CONFIDENCE,
    NAMED_CLASSES,
    NamedDetection,
    name_object,
    with_article,
)
from features.evaluate.events.ranking import DescribedEvent
from features.extract.boxes.backend import BoxBackendRecipe
from features.extract.runtime.devices import configure_machine
from features.models.unusual.cues.speed_cue import iter_speeds
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.steps.reporting.previews import MAX_PREVIEW_SECONDS
from features.pipeline.steps.reporting.scored_events import ModelScores
from features.report.data import ReportVideo
from features.report.media.footage import Footage
from features.report.sections.cards import MAX_EVENTS_PER_CARD, highlighted_events, videos_with_cards
from features.store.digest import digest
from features.utils.files.atomic import write_text
from features.utils.text.formatting import format_count

CACHE_FILE = "names.json"  # the detection cache, next to the report in the work folder
MAX_LISTED_VIDEOS = 3  # list up to this many videos without labels; above that, give their count
CACHE_VERSION = 1  # of the cache; increment it when the entries change
MAX_LABELLED_EVENTS = 100  # events to label, which takes a few minutes on one core
MAX_NORMAL_FRAMES = 30  # frames of normal videos to sample, if an event's label is not a person
MIN_GAP_SECONDS = 2.0  # minimum seconds between two such frames
UNSEEN_SUFFIX = "not normally seen here"
# Longer side of the detector's input, in pixels. Models may have scored smaller frames, in which it would find less.
DETECTOR_MAX_SIDE = 1280

EventLocation = tuple[int, tuple[float, float, float, float] | None]  # a frame and a box in it


@dataclass(frozen=True)
class LabelledEvents:
    """Videos whose events are labelled, as far as the detector recognised their objects.

    said   a note on the labels for the reader; "" if none
    to_do  the command that downloads a detector, if none is configured
    whole  whether the detector processed all requested events
    """

    videos: list[ReportVideo]
    said: str = ""
    to_do: str = ""
    whole: bool = True


def label_events(run: Run, videos: Sequence[ReportVideo], scorers: Sequence[ModelScores], work: Path) -> LabelledEvents:
    """Label the objects of the videos' events. Detections are cached in the folder `work`."""
    events: dict[str, list[DescribedEvent]] = {}
    for video, event in islice(events_to_label(videos, scorers), MAX_LABELLED_EVENTS):
        events.setdefault(video.id, []).append(event)
    recipe = run.labeler
    if not events or recipe is None:
        advised = events and not run.config.names and scorers[0].scores.measured
        return (
            LabelledEvents([*videos], LABELER_ADVICE, LABELER_DOWNLOAD_COMMAND)
            if advised
            else LabelledEvents([*videos])
        )
    labeler = DetectionCache(run, recipe, read_detection_cache(work / CACHE_FILE), scorers)
    rows = {video.id: row for row, video in enumerate(run.videos)}
    names: dict[str, dict[EventLocation, str]] = {}
    errors: dict[str, str] = {}
    for name, listed in events.items():
        try:
            names[name] = labeler.names(rows[name], listed)
        except Exception as error:  # the event descriptions still hold without labels
            errors[name] = _error_reason(name, error)
    write_text(work / CACHE_FILE, json.dumps(labeler.used, indent=0))
    labelled = [with_event_labels(video, names.get(video.id, {})) for video in videos]
    return LabelledEvents(labelled, _labels_note(labeler_name(recipe), names, errors, labeler.looks), whole=not errors)


def fastest_normal_frames(run: Run, scorers: Sequence[ModelScores]) -> dict[int, list[int]]:
    """Return row -> the frames of normal videos with the fastest motion, where any usual vehicles would be.

    Empty unless a model was trained on normal videos of this run, all from one camera.
    """
    stage = next((each.stage for each in scorers if each.scores.measured and not each.stage.learned), None)
    if stage is None or "motion" not in stage.reads:
        return {}
    with run.store.open("model", ModelData(run, stage).model_key) as model:
        if len(model.meta["statistics"].get("places", ())) != 1:
            return {}
    rows = [row for row in ModelData(run, stage).trained_on.used if run.videos[row].split == "train"]
    speeds = {row: _highest_speeds(run, row, stage.feature("motion")) for row in rows}
    min_gap = {row: MIN_GAP_SECONDS * run.fps(row) for row in rows}
    fastest = sorted((-speed, row, frame) for row in rows for frame, speed in enumerate(speeds[row]))
    selected: dict[int, list[int]] = {}
    for _, row, frame in fastest:
        if all(abs(frame - other) >= min_gap[row] for other in selected.get(row, ())):
            selected.setdefault(row, []).append(frame)
        if sum(map(len, selected.values())) == MAX_NORMAL_FRAMES:
            break
    return selected


def _highest_speeds(run: Run, row: int, feature: str) -> list[float]:
    """Return the highest speed in each frame of a video."""
    with run.store.open("motion", run.keys[feature][row]) as artifact:
        stretches = iter_speeds(artifact["motion"])
        return [speed for speeds, _ in stretches for speed in speeds.max(axis=(1, 2)).tolist()]


def events_to_label(
    videos: Sequence[ReportVideo], scorers: Sequence[ModelScores]
) -> Iterator[tuple[ReportVideo, DescribedEvent]]:
    """Yield the events with an object that the report describes, most prominent first, without duplicates.

    Apart from their alarms, videos ranked too low for a preview are skipped, because each would have to be decoded.
    """
    seen = set()
    threshold = scorers[0].scores.threshold if scorers else None
    names = [scorer.name for scorer in scorers]
    limit = threshold.value if threshold else math.inf
    for video, event in _described_events(videos, names, limit):
        if event.box and (video.id, event) not in seen:
            seen.add((video.id, event))
            yield video, event


def _described_events(
    videos: Sequence[ReportVideo], scorers: Sequence[str], threshold: float
) -> Iterator[tuple[ReportVideo, DescribedEvent]]:
    """Yield the (video, event) pairs that the report shows: the highlighted events, other alarms, then the cards."""
    if not scorers:
        return

    for scorer in scorers:
        yield from highlighted_events(videos, scorer)

    events = [(video, event) for video in videos for event in video.moments.get(scorers[0], ())]
    alarms = [(video, event) for video, event in events if event.moment.score > threshold and not event.continued]
    yield from sorted(alarms, key=lambda alarm: -alarm[1].moment.score)

    seconds = 0.0
    for video in videos_with_cards(videos, scorers[0]):
        if seconds <= MAX_PREVIEW_SECONDS:
            yield from ((video, event) for event in video.moments.get(scorers[0], ())[:MAX_EVENTS_PER_CARD])
        seconds += video.seconds or 0.0


def with_event_labels(video: ReportVideo, names: Mapping[EventLocation, str]) -> ReportVideo:
    """Return the video with its events labelled by their location."""
    events = {
        scorer: [event.called(names.get(event_location(event), "")) for event in listed]
        for scorer, listed in video.moments.items()
    }
    return replace(video, moments=events)


def event_location(found: DescribedEvent) -> EventLocation:
    """Return the frame and box of an event's object."""
    return found.frame, found.box


@dataclass
class DetectionCache:
    """Cached object detections in single frames. The detector is loaded only for a frame that is not cached.

    known    frame key -> detections, from earlier reports
    scorers  the models, which determine the normal videos
    used     like `known`, for the frames of this report
    looks    number of frames of normal videos that were inspected
    """

    run: Run
    recipe: BoxBackendRecipe
    known: Mapping[str, Any]
    scorers: Sequence[ModelScores]
    used: dict[str, Any] = field(default_factory=dict)
    looks: int = 0

    def names(self, row: int, moments: Sequence[DescribedEvent]) -> dict[EventLocation, str]:
        """Return location -> object label for these events of a video; "" where no detection matches."""
        index = self.run.index(row)
        if index.reader == "none":  # a pose-only recording has no frames
            return dict.fromkeys(map(event_location, moments), "")
        scale = self._open_footage(row).size()[1] / self.run.size(row)[1]
        detections = self._detect(row, sorted({event.frame for event in moments}))
        labels = {
            event: name_object(_scale_box(event.box, scale), detections[event.frame]) for event in moments if event.box
        }
        return {
            event_location(event): f"{name} {UNSEEN_SUFFIX}" if self._is_new(name, event) else name
            for event, name in labels.items()
        }

    def _is_new(self, name: str, event: DescribedEvent) -> bool:
        """Return whether this is a type of vehicle absent from the normal videos. False for an unseen camera."""
        is_vehicle = name not in ("", with_article("person"))  # tested first, since the normal videos take time
        if not (is_vehicle and event.rarity and self._usual_classes):
            return False
        return name not in map(with_article, self._usual_classes)

    @cached_property
    def _usual_classes(self) -> frozenset[str]:
        """The object classes in the normal videos, skipping videos that can no longer be read."""
        kinds = set()
        for row, frames in fastest_normal_frames(self.run, self.scorers).items():
            try:
                detections = self._detect(row, sorted(frames))
            except SourceError as error:
                LOGGER.warning("cannot check %s for usual objects: %s", self.run.videos[row].id, error)
                continue
            kinds |= {detection.name for in_frame in detections.values() for detection in in_frame}
            self.looks += len(detections)
        return frozenset(kinds)

    def _open_footage(self, row: int) -> Footage:
        sampling = replace(self.run.stages.sampling, max_side=DETECTOR_MAX_SIDE)
        is_unchanged = partial(self.run.is_unchanged, row)
        return Footage(self.run.videos[row].path, self.run.index(row), sampling, is_unchanged=is_unchanged)

    def _detect(self, row: int, frames: Sequence[int]) -> dict[int, list[NamedDetection]]:
        """Return frame -> its detections."""
        footage = self._open_footage(row)
        source = self.run.videos.digests[row]
        key_parts = [CACHE_VERSION, self.recipe.digest, source, footage.sampling.to_json()]
        keys = {frame: digest("sight", [*key_parts, frame])[:32] for frame in frames}
        missing = [frame for frame in frames if keys[frame] not in self.known]
        entries = {keys[frame]: self.known[keys[frame]] for frame in frames if frame not in missing}
        # One frame at a time: in a batch, the last digits would depend on the other frames.
        for frame, image in zip(missing, footage.frames(missing) if missing else (), strict=True):
            rows = self._detector.detect([image])[0].tolist()
            entries[keys[frame]] = [
                [self.recipe.classes.get(int(label), ""), [round(side, 1) for side in box]]
                for *box, score, label in rows
                if score >= MIN_CONFIDENCE
            ]
        self.used |= entries
        wanted = {
            key: [NamedDetection(name, tuple(box)) for name, box in rows if name in NAMED_CLASSES]
            for key, rows in entries.items()
        }
        return {frame: wanted[key] for frame, key in keys.items()}

    @cached_property
    def _detector(self) -> Any:
        """The detector, always on one CPU core, so that a video gets the same labels on every machine."""
        return self.recipe.load(configure_machine("cpu", 1))


def read_detection_cache(file: Path) -> dict[str, Any]:
    """Read the detection cache. Empty if the file is missing or damaged, since it can be rebuilt."""
    try:
        return dict(json.loads(file.read_text(encoding="utf-8")))
    except OSError, ValueError:
        return {}


def _scale_box(box: Sequence[float], scale: float) -> tuple[float, float, float, float]:
    left, top, right, bottom = (side * scale for side in box)
    return left, top, right, bottom


def _error_reason(video: str, error: Exception) -> str:
    """Return one line on why a video has no labels. Unexpected errors are logged with their traceback."""
    if isinstance(error, FeaturesError):
        return str(error)
    LOGGER.error("cannot label the events of %s: internal error, not caused by your data", video, exc_info=error)
    return f"{type(error).__name__}, see the log"


def _labels_note(
    detector: str, names: Mapping[str, Mapping[EventLocation, str]], errors: Mapping[str, str], inspected: int
) -> str:
    """Describe which detector labelled the events, and which videos have no labels and why."""
    by_reason: dict[str, list[str]] = {}
    for video, reason in errors.items():
        by_reason.setdefault(reason, []).append(video)
    listed = {
        reason: ", ".join(ids) if len(ids) <= MAX_LISTED_VIDEOS else format_count(len(ids), "video")
        for reason, ids in by_reason.items()
    }
    notes = [f"objects are labelled by the detector {detector}"] if names else []
    if any(name.endswith(UNSEEN_SUFFIX) for labels in names.values() for name in labels.values()):
        frames = format_count(inspected, "frame")
        notes.append(f"'{UNSEEN_SUFFIX}' is based on the {frames} of normal footage with the fastest movement")
    return "; ".join([*notes, *(f"no object labels in {videos}: {reason}" for reason, videos in listed.items())])
