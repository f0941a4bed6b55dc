"""Look-up of scored videos and their alarms, using only the store."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from features.errors import ConfigError
from features.evaluate.events.ranking import top_events
from features.evaluate.events.timelines import EventPart, ScoredFile, Timeline, group_timelines
from features.evaluate.scores import Scores
from features.models.base import Features
from features.models.events import MIN_EVENT_GAP_SECONDS
from features.pipeline.commands.source_frames import SourceFrames
from features.registry import did_you_mean
from features.store.artifact import Artifact
from features.store.library import Library
from features.store.lookup.video_metadata import VideoMetadata
from features.store.manifest import Manifest


@dataclass(frozen=True)
class ScoredVideo:
    """A video that was scored by the model trained on the dataset `learned`."""

    learned: str
    dataset: str
    video: str
    root: Manifest

    @property
    def source(self) -> str:
        """The SHA-256 content digest of the source video."""
        return self.root.datasets[self.dataset][self.video]


@dataclass(frozen=True)
class AlarmSpan:
    """The frames `first` to `last` of a high-scoring event in one video.

    alarm      the score that triggers an alarm
    elsewhere  the parts of the same alarm in the neighbouring recorder files
    """

    first: int
    last: int
    alarm: float
    elsewhere: tuple[EventPart, ...] = ()


def training_datasets(library: Library) -> dict[str, str]:
    """Return model key -> the dataset that it was trained on."""
    datasets: dict[str, str] = {}
    finished = filter(None, map(library.selection.last_finished_training, library.roots))
    for manifest in [*library.earlier_roots, *finished, *library.roots]:
        if not manifest.frozen.get("learned"):
            datasets |= _model_datasets(manifest)
    return datasets


def _model_datasets(manifest: Manifest) -> dict[str, str]:
    """Return model key -> dataset name, for the models of one manifest."""
    return {key: name.partition("/")[0] for name, key in manifest.named.get("model", {}).items()}


def find_scored_video(library: Library, name: str, learned: str | None) -> ScoredVideo:
    """Find a scored video by its ID, its file name, or `DATASET/VIDEO`.

    `learned` restricts the search to the model trained on that dataset. Raises ConfigError unless exactly one video
    matches.
    """
    candidates = [each for each in _scored_videos(library) if learned in (None, each.learned)]
    matches = [each for each in candidates if name in (each.video, f"{each.dataset}/{each.video}")]
    matches = matches or [each for each in candidates if name.rpartition(".")[0] == each.video]
    if not matches:
        available = list(dict.fromkeys(each.video for each in candidates))
        listed = ", ".join(available[:8]) + (", ..." if len(available) > 8 else "")
        raise ConfigError(
            f"no scored video is named {name!r}{did_you_mean(name, available)}; available: {listed or 'none'}"
        )
    if len({each.learned for each in matches}) > 1:
        models = ", ".join(sorted({each.learned for each in matches}))
        raise ConfigError(f"{name} was scored by the models trained on {models}; choose one with --model NAME")
    if len({each.source for each in matches}) > 1:
        listed = ", ".join(f"{each.dataset}/{each.video}" for each in matches)
        raise ConfigError(f"several videos are named {name}; choose one of: {listed}")
    return matches[0]


def _scored_videos(library: Library) -> Iterator[ScoredVideo]:
    """Yield all scored videos, those of the newest run first."""
    trained_on = training_datasets(library)
    for manifest in library.roots:
        # Two datasets with the same normal videos share one model. A dataset that trained its own is attributed to
        # that.
        own = {} if manifest.frozen.get("learned") else _model_datasets(manifest)
        learned = next((name for key, name in (own or trained_on).items() if key in _model_datasets(manifest)), None)
        scored = _scored_sources(library, manifest) if learned else ()
        for dataset, videos in manifest.datasets.items():
            yield from (
                ScoredVideo(str(learned), dataset, video, manifest) for video in videos if videos[video] in scored
            )


def _scored_sources(library: Library, manifest: Manifest) -> Collection[str]:
    """Return the sha256 of the videos that have scores. Normal training videos have none."""
    for key in manifest.named.get("scores", {}).values():
        if library.store.has("scores", key):
            with library.store.open("scores", key) as scores:
                return frozenset(scores.meta["statistics"]["sources"])
    return ()


def load_source_frames(library: Library, judged: ScoredVideo) -> SourceFrames:
    """Look up the source frames of a scored video."""
    return SourceFrames.from_store(library, judged.video, judged.source)


def open_scored_features(library: Library, judged: ScoredVideo, label: str) -> tuple[VideoMetadata, Features]:
    """Return a scored video's metadata, and its features for the model with this label."""
    facts = library.dataset(judged.dataset)[judged.video]

    def open_feature(kind: str) -> Artifact:
        return library.read(judged.dataset, judged.video, judged.root.feature(label, kind))

    return facts, Features(
        judged.source,
        facts.frames,
        facts.height,
        facts.width,
        "test",
        open_feature,
        id=judged.video,
        clock=lambda: facts.seconds,
        _footage_clock=lambda: facts._footage_seconds,
    )


def find_alarm_span(
    library: Library, judged: ScoredVideo, label: str, facts: VideoMetadata, seconds: float
) -> AlarmSpan:
    """Find the alarm at a time in a video. If the model has no threshold, any prominent event counts.

    Raises ConfigError if the video is shorter, or if there is no alarm at that time. The message then lists the video's
    alarms.
    """
    end = float(facts.seconds[-1])
    clock = load_source_frames(library, judged).describe
    if seconds > end + MIN_EVENT_GAP_SECONDS:
        raise ConfigError(f"{judged.video} ends at {clock(end)}; there is no {clock(seconds)}")
    with library.read_named(f"{judged.dataset}/{label}", "scores") as artifact:
        spans = _alarm_spans(Scores(artifact), judged, facts.fps)
    times = [(float(facts.seconds[span.first]), float(facts.seconds[span.last])) for span in spans]
    for span, (start, stop) in zip(spans, times, strict=True):
        if start - MIN_EVENT_GAP_SECONDS <= seconds <= stop + MIN_EVENT_GAP_SECONDS:
            return span
    listed = ", ".join(f"{clock(start)} to {clock(stop)}" for start, stop in sorted(times))
    raise ConfigError(
        f"{judged.video} has no alarm at {clock(seconds)}; {f'its alarms are {listed}' if listed else 'it has none'}"
    )


def _alarm_spans(scores: Scores, judged: ScoredVideo, fps: float) -> list[AlarmSpan]:
    """Return a video's parts of the alarms in its timeline or, without a threshold, its events; highest first."""
    if scores.threshold is None:
        events = [event.moment for event in top_events(scores, judged.source, fps)]
        return [AlarmSpan(event.first, event.last, event.score / 2) for event in events]
    sources = judged.root.datasets[judged.dataset]
    videos = next((each for each in group_timelines(scores, sources) if judged.video in each), [judged.video])
    timeline = Timeline.read(scores, [ScoredFile(video, sources[video], fps) for video in videos])
    return [
        AlarmSpan(own.moment.first, own.moment.last, scores.threshold.value, tuple(p for p in parts if p != own))
        for own, parts in sorted(timeline.alarms_in(judged.video), key=lambda alarm: -alarm[0].moment.score)
    ]
