"""The scores of a run's models, and the events in them that the report shows."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace

import numpy as np

from features.config.defaults import person_detection_advice
from features.config.stages import ModelStage
from features.evaluate.events.ranking import DescribedEvent, file_events
from features.evaluate.events.timelines import ScoredFile, Timeline, group_timelines
from features.evaluate.scores import Scores
from features.models.events import median_smooth
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.report.data import ReportVideo
from features.report.media.previews import PersonTimelines

TOP_EVENTS = 3  # events per video that are shown even if they are not alarms
MIN_RELATIVE_SCORE = 0.5  # fraction of the top event's score that the other events need


@dataclass(frozen=True)
class ModelScores:
    """A model with its scores for the videos with these `sources`. `persons` is None unless it scores people."""

    stage: ModelStage
    key: str
    sources: frozenset[str]
    scores: Scores
    persons: PersonTimelines | None

    @property
    def name(self) -> str:
        """The model's label."""
        return self.stage.label


@contextmanager
def open_scorers(run: Run) -> Iterator[list[ModelScores]]:
    """Open the scores of the config's models, in config order."""
    with ExitStack() as stack:
        scorers = []
        for stage in run.stages.models:
            key = ModelData(run, stage).scores_key
            scores = Scores(stack.enter_context(run.store.open("scores", key)))
            persons = PersonTimelines(scores) if scores.identified and "poses" in run.keys else None
            scorers.append(ModelScores(stage, key, frozenset(scores.sources), scores, persons))
        yield scorers


def scorer_of_tracks(scorers: Sequence[ModelScores]) -> ModelScores | None:
    """Return the model whose scores the page shows per person: the first one whose people have track IDs."""
    return next((scorer for scorer in scorers if scorer.persons and scorer.scores._has_tracks), None)


def with_events(run: Run, videos: Sequence[ReportVideo], scorers: Sequence[ModelScores]) -> list[ReportVideo]:
    """Add each model's events and outages to the videos, with the first model's remarks and the scores per person.

    Score curves are replaced by the smoothed ones in which events are detected. A video that was not evaluated gets the
    curves of the models that scored it.
    """
    rows = {video.id: row for row, video in enumerate(run.videos)}
    files = {
        video.id: ScoredFile(video.id, run.videos.digests[rows[video.id]], run.fps(rows[video.id]))
        for video in sorted(videos, key=lambda video: video.began)
    }
    models = [scorer.name for scorer in scorers]
    plotted = next((list(video.curves) for video in videos if video.curves), models)
    updated = {video.id: _with_smooth_baselines(video, models, files[video.id].fps) for video in videos}

    # One model at a time, since the timelines of all models and seeds may take gigabytes.
    for scorer in scorers:
        for name, timeline in _read_timelines(scorer.scores, files).items():
            video = _with_model(updated[name], scorer, timeline, files[name], is_plotted=scorer.name in plotted)
            updated[name] = _with_camera(video, scorer.scores, timeline, files[name]) if scorer is scorers[0] else video

    by_person = scorer_of_tracks(scorers)
    return [_with_details(run, video, files[video.id].source, scorers, by_person) for video in updated.values()]


def _with_smooth_baselines(video: ReportVideo, models: Sequence[str], fps: float) -> ReportVideo:
    """Smooth the curves that are not those of `models`, each by itself."""
    baselines = {name: curve for name, curve in video.curves.items() if name not in models}
    smoothed = {name: _where_scored(curve, median_smooth(curve, fps)) for name, curve in baselines.items()}
    return replace(video, curves={**video.curves, **smoothed})


def _with_model(
    video: ReportVideo, scorer: ModelScores, timeline: Timeline, file: ScoredFile, is_plotted: bool
) -> ReportVideo:
    """Add a model's events and outages, and its curve as smoothed along its timeline."""
    curves = dict(video.curves)
    if is_plotted:
        raw = curves[scorer.name] if scorer.name in curves else scorer.scores.frames(file.source)
        curves[scorer.name] = _where_scored(raw, timeline.smoothed(file.video))

    return replace(
        video,
        curves=curves,
        moments={**video.moments, scorer.name: _events_to_show(scorer.scores, timeline, file)},
        outages={**video.outages, scorer.name: scorer.scores.outages(file.source)},
    )


def _with_details(
    run: Run, video: ReportVideo, source: str, scorers: Sequence[ModelScores], by_person: ModelScores | None
) -> ReportVideo:
    """Add the remarks of the first model that scored a video, and the scores per person."""
    if first := next((scorer for scorer in scorers if source in scorer.sources), None):
        video = replace(video, remarks=_video_remarks(run, first.scores, source))
    if by_person and by_person.persons and source in by_person.sources:
        video = replace(video, persons=by_person.persons.timelines(source))
    return video


def _read_timelines(scores: Scores, files: Mapping[str, ScoredFile]) -> dict[str, Timeline]:
    """Return video ID -> its timeline, for the videos that were scored."""
    timelines: dict[str, Timeline] = {}
    for videos in group_timelines(scores, {video: file.source for video, file in files.items()}):
        timelines |= dict.fromkeys(videos, Timeline.read(scores, [files[video] for video in videos]))
    return timelines


def _where_scored(raw: np.ndarray, smoothed: np.ndarray) -> np.ndarray:
    """Return a smoothed curve with NaN for unscored frames. A median needs no more precision than the raw scores."""
    return np.where(np.isfinite(raw), smoothed, np.nan).astype(raw.dtype)


def _with_camera(video: ReportVideo, scores: Scores, timeline: Timeline, file: ScoredFile) -> ReportVideo:
    """Add what the first model knows about a video's camera: which it is, and which file precedes the video."""
    index = scores.camera(file.source)
    camera = video.camera or ("" if index is None else f"camera {index + 1}")
    return replace(video, camera=camera, follows=timeline.before(file.video))


def _video_remarks(run: Run, scores: Scores, source: str) -> tuple[str, ...]:
    """Return the remarks on a video. If motion found no objects, add advice on other ways to detect people."""
    remarks = scores.remarks_of(source)
    advice = person_detection_advice(run.config.weights) if remarks and not len(scores.objects(source)) else ""
    return (*remarks, advice) if advice else remarks


def _events_to_show(scores: Scores, timeline: Timeline, file: ScoredFile) -> list[DescribedEvent]:
    """Return a video's top events, and all other events that are alarms."""
    threshold = scores.threshold.value if scores.threshold else np.inf
    events = file_events(scores, timeline, file, TOP_EVENTS)
    highest = _prominent_events(events) if scores.measured else events[:TOP_EVENTS]
    return [event for event in events if event in highest or event.moment.score > threshold]


def _prominent_events(events: Sequence[DescribedEvent]) -> list[DescribedEvent]:
    """Keep the rarest event and uncommon ones that are nearly as rare, provided that they have an object.

    Capped scores would let common alarms push out a rare event, the more so the higher the alarm rate.
    """
    rarest = sorted(events, key=lambda event: -event.log_period)[:TOP_EVENTS]
    min_score = MIN_RELATIVE_SCORE * rarest[0].log_period if rarest else 0.0
    others = [event for event in rarest[1:] if event.log_period >= min_score and not event.common]
    return [event for event in (*rarest[:1], *others) if event.box]
