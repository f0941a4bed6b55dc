"""The scores of a run's models, and the events in them that the report shows."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace

import numpy as np

from features.config.defaults import person_detection_advice
from features.config.stages import ModelStage
from features.evaluate.events import DescribedEvent, top_events
from features.evaluate.scores import Scores
from features.models.events import median_smooth
from features.pipeline.run import Run
from features.report.data import ReportVideo
from features.report.previews import PersonTimelines

TOP_EVENTS = 3  # events per video that are shown even if they are not alarms
MIN_RELATIVE_SCORE = 0.5  # fraction of the top event's score that the other events need
MAX_EVENTS_PER_VIDEO = 100  # per video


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
            key = run.scores_key(stage)
            scores = Scores(stack.enter_context(run.store.open("scores", key)))
            persons = PersonTimelines(scores) if scores.identified and "poses" in run.keys else None
            scorers.append(ModelScores(stage, key, frozenset(scores.sources), scores, persons))
        yield scorers


def with_events(run: Run, videos: Sequence[ReportVideo], scorers: Sequence[ModelScores]) -> list[ReportVideo]:
    """Add each model's events to the videos, with the first model's remarks and the first per-person scores.

    Score curves are replaced by the smoothed ones in which events are detected. A video that was not evaluated gets the
    curves of the models that scored it.
    """
    rows = {video.id: row for row, video in enumerate(run.videos)}
    updated = []
    for video in videos:
        source, fps = run.videos.digests[rows[video.id]], run.fps(rows[video.id])
        scored_by = [scorer for scorer in scorers if source in scorer.sources]
        events = {scorer.name: _events_to_show(scorer.scores, source, fps) for scorer in scored_by}
        curves = video.curves or {scorer.name: scorer.scores.frames(source) for scorer in scored_by}
        curves = {
            name: np.where(np.isfinite(curve), median_smooth(curve, fps), np.nan) for name, curve in curves.items()
        }
        persons = next((scorer.persons.timelines(source) for scorer in scored_by if scorer.persons), [])
        remarks = _video_remarks(run, scored_by[0].scores, source) if scored_by else ()
        updated.append(replace(video, curves=curves, moments=events, persons=persons, remarks=remarks))
    return updated


def _video_remarks(run: Run, scores: Scores, source: str) -> tuple[str, ...]:
    """Return the remarks on a video. If motion found no objects, add advice on other ways to detect people."""
    remarks = scores.remarks_of(source)
    advice = person_detection_advice(run.config.weights) if remarks and not len(scores.objects(source)) else ""
    return (*remarks, advice) if advice else remarks


def _events_to_show(scores: Scores, source: str, fps: float) -> list[DescribedEvent]:
    """Return a video's top events, and all other events that are alarms."""
    threshold = scores.threshold.value if scores.threshold else np.inf
    events = top_events(scores, source, fps, MAX_EVENTS_PER_VIDEO)
    highest = _prominent_events(events[:TOP_EVENTS]) if scores.measured else events[:TOP_EVENTS]
    return [event for event in events if event in highest or event.moment.score > threshold]


def _prominent_events(events: Sequence[DescribedEvent]) -> list[DescribedEvent]:
    """Keep the top event and uncommon ones that score nearly as high, provided that they have an object."""
    min_score = MIN_RELATIVE_SCORE * events[0].moment.score if events else 0.0
    others = [event for event in events[1:] if event.moment.score >= min_score and not event.common]
    return [event for event in (*events[:1], *others) if event.box]
