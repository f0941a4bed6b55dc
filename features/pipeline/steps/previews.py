"""Preview videos for the report: an overview of each video, and a clip of each event at the top of the page."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass, replace
from functools import cached_property, partial
from pathlib import Path

import numpy as np

from features.config.defaults import how_to_see_more
from features.config.stages import ModelStage
from features.datasets.people import People
from features.errors import FeaturesError, SourceError
from features.evaluate.moments import Unusual, unusual_moments
from features.evaluate.scores import Scores
from features.extract.poses.table import read_people, tracks_of
from features.models.events import Moment, steady
from features.pipeline.ground_truth import masks_of
from features.pipeline.job import LOGGER, Progress
from features.pipeline.run import Run
from features.report import overlays as marks
from features.report.cards import pictured, striking
from features.report.data import Video
from features.report.previews import Footage, ScoredPersons, Take, shoot
from features.store.digest import digest

VERSION = 3  # of the previews; increment it when the drawing changes
FPS = 5  # frame rate of a video's overview
MOST = 600  # frames in an overview, not counting events, so long videos get a lower rate
MARGIN_SECONDS = 1.0  # before and after an event
REACH_SECONDS = 4.0  # on each side of the peak of a long event
HIGHEST = 3  # events per video that are shown even if they are not alarms
BESIDE = 0.5  # fraction of the top event's score that the other events need
MOST_MOMENTS = 100  # per video
# The highest-scoring videos get previews up to this total duration. The rest get only their first frame.
FILMED_SECONDS = 2 * 3600.0


@dataclass(frozen=True)
class Scorer:
    """A model with its scores for the videos with these `sources`. `persons` is None unless it scores people."""

    stage: ModelStage
    key: str
    sources: frozenset[str]
    scores: Scores
    persons: ScoredPersons | None

    @property
    def name(self) -> str:
        """The model's label."""
        return self.stage.label


@contextmanager
def open_scorers(run: Run) -> Iterator[list[Scorer]]:
    """Open the scores of the config's models, in config order."""
    with ExitStack() as stack:
        scorers = []
        for stage in run.stages.models:
            key = run.scores_key(stage)
            scores = Scores(stack.enter_context(run.store.open("scores", key)))
            persons = ScoredPersons(scores) if scores.identified and "poses" in run.keys else None
            scorers.append(Scorer(stage, key, frozenset(scores.sources), scores, persons))
        yield scorers


def with_moments(run: Run, videos: Sequence[Video], scorers: Sequence[Scorer]) -> list[Video]:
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
        curves = {name: np.where(np.isfinite(curve), steady(curve, fps), np.nan) for name, curve in curves.items()}
        persons = next((scorer.persons.timelines(source) for scorer in scored_by if scorer.persons), [])
        remarks = _video_remarks(run, scored_by[0].scores, source) if scored_by else ()
        updated.append(replace(video, curves=curves, moments=events, persons=persons, remarks=remarks))
    return updated


def _video_remarks(run: Run, scores: Scores, source: str) -> tuple[str, ...]:
    """Return the remarks on a video. If motion found no objects, add advice on other ways to detect people."""
    remarks = scores.remarks_of(source)
    advice = how_to_see_more(run.config.weights) if remarks and not len(scores.objects(source)) else ""
    return (*remarks, advice) if advice else remarks


def _events_to_show(scores: Scores, source: str, fps: float) -> list[Unusual]:
    """Return a video's top events, and all other events that are alarms."""
    threshold = scores.threshold.value if scores.threshold else np.inf
    events = unusual_moments(scores, source, fps, MOST_MOMENTS)
    highest = _prominent_events(events[:HIGHEST]) if scores.measured else events[:HIGHEST]
    return [event for event in events if event in highest or event.moment.score > threshold]


def _prominent_events(events: Sequence[Unusual]) -> list[Unusual]:
    """Keep the top event and uncommon ones that score nearly as high, provided that they have an object."""
    min_score = BESIDE * events[0].moment.score if events else 0.0
    others = [event for event in events[1:] if event.moment.score >= min_score and not event.common]
    return [event for event in (*events[:1], *others) if event.box]


def filmed(run: Run, videos: Sequence[Video], scorers: Sequence[Scorer], folder: Path, threads: int = 1) -> list[Video]:
    """Render previews into `folder` for the videos that the report shows. Each video is decoded at most once."""
    rows = {video.id: row for row, video in enumerate(run.videos)}
    events = [(scorer, video, event) for scorer in scorers for video, event in striking(videos, scorer.name)]
    shown = pictured(videos, scorers[0].name if scorers else "")
    progress = Progress({video.id: video.frames for video in shown})
    rendered: dict[str, Video] = {}
    seconds = 0.0
    for video in shown:
        builder = Filming(run, rows[video.id], threads)
        clips = [(scorer, event) for scorer, source, event in events if source.id == video.id]
        takes = [builder.whole(video, scorers[:1], short=seconds > FILMED_SECONDS)]
        takes += [builder.moment(scorer, event) for scorer, event in clips]
        try:
            whole, *parts = shoot(builder.footage, takes, folder)
        except SourceError as error:
            LOGGER.warning("%s has no preview in the report: %s", video.id, error)
            progress.end(video.id)
            continue
        except FeaturesError:  # a store error, not specific to this video
            raise
        except Exception:
            LOGGER.exception("%s has no preview in the report: internal error, not caused by your data", video.id)
            progress.end(video.id)
            continue
        event_clips = {
            (scorer.name, event.moment.peak): part for (scorer, event), part in zip(clips, parts, strict=True)
        }
        rendered[video.id] = replace(video, film=whole, clips=event_clips)
        seconds += whole.seconds
        progress.count(video.id, video.frames, video.frames)
    return [rendered.get(video.id, video) for video in videos]


@dataclass(frozen=True)
class Filming:
    """The builder of the previews for the video in one row of a run."""

    run: Run
    row: int
    threads: int

    @cached_property
    def footage(self) -> Footage:
        """The frames of the video."""
        video, index = self.run.videos[self.row], self.run.index(self.row)
        return Footage(video.path, index, self.run.stages.sampling, self.threads)

    def whole(self, video: Video, scorers: Sequence[Scorer], short: bool) -> Take:
        """Specify the overview of a video with the first model's overlays; only its first frame if `short`."""
        scorer = next((each for each in scorers if self._source in each.sources), None)
        events = [event.moment for event in video.moments.get(scorer.name, ())] if scorer else []
        numbers = np.zeros(1, np.int64) if short else overview(self.footage.played, events)
        poster = events[0].peak if events and not short else 0
        return self._take("whole", scorer, numbers, poster, partial(self._overlay, scorer, numbers.tolist()))

    def moment(self, scorer: Scorer, found: Unusual) -> Take:
        """Specify the clip of one event at the full frame rate, with its anomalous object highlighted."""
        numbers = around(found.moment, self.footage.fps, self.footage.count)

        def drawing() -> marks.Draw:
            if scorer.scores.has_cells:
                return self._overlay(scorer, numbers)
            background = self._overlay(scorer, numbers) if scorer.persons else None
            return marks.unusual(scorer.scores.objects(self._source), found, background)

        poster = found.frame if found.box else found.moment.peak
        return self._take("moment", scorer, np.array(numbers), poster, drawing)

    @property
    def _source(self) -> str:
        return self.run.videos.digests[self.row]

    def _take(
        self, kind: str, scorer: Scorer | None, numbers: np.ndarray, poster: int, drawing: Callable[[], marks.Draw]
    ) -> Take:
        listed, key = numbers.tolist(), scorer.key if scorer else ""
        key_parts = [VERSION, kind, self._source, asdict(self.footage.sampling), key, listed, poster]
        has_attention = scorer is not None and scorer.scores.has_attention
        return Take(digest("film", key_parts)[:32], listed, poster, drawing, panels=1 + has_attention)

    def _overlay(self, scorer: Scorer | None, numbers: Sequence[int]) -> marks.Draw:
        """Return the overlay of a model's output: anomaly maps, skeletons coloured by score, or scored boxes."""
        if scorer is None:
            return marks.boxes(np.zeros((0, 6)))
        if scorer.scores.has_cells:
            return marks.places(scorer.scores.maps(self._source), self._masks(numbers))
        if scorer.persons:
            return scorer.persons.drawing(self._source, people_of(self.run, self.row, scorer.stage))
        return marks.boxes(scorer.scores.objects(self._source))

    def _masks(self, numbers: Sequence[int]) -> dict[int, np.ndarray]:
        """Return the ground-truth masks of these frames; empty if the video has none."""
        masks = masks_of(self.run, self.row)
        wanted = set(numbers)
        return {number: mask for number, mask in enumerate(masks() if masks else ()) if number in wanted}


def overview(times: np.ndarray, moments: Sequence[Moment]) -> np.ndarray:
    """Select int64 overview frames: up to `FPS` per second, fewer in a long video except in its events.

    `times` (frames,) are in seconds.
    """
    dense = _subsample(times, 1 / FPS)
    near = [dense[(dense >= event.first) & (dense <= event.last)] for event in moments]
    peaks = np.array([event.peak for event in moments], np.int64)
    return np.unique(np.concatenate([_subsample(times, max(1 / FPS, float(times[-1]) / MOST)), *near, peaks]))


def _subsample(times: np.ndarray, seconds: float) -> np.ndarray:
    """Return the first frame of each interval of this many seconds."""
    return np.unique(np.floor(times / seconds + 1e-6), return_index=True)[1]


def around(moment: Moment, fps: float, count: int) -> range:
    """Return the frames of an event with a margin; for a long event, only those around its peak."""
    margin, reach = (max(1, round(seconds * fps)) for seconds in (MARGIN_SECONDS, REACH_SECONDS))
    first = max(0, moment.first - margin, moment.peak - reach)
    return range(first, min(count, moment.last + margin + 1, moment.peak + reach + 1))


def people_of(run: Run, row: int, stage: ModelStage) -> People:
    """Read the people of a video as a model sees them. They have IDs if the tracks were built from poses."""
    keys = {kind: run.keys.get(stage.feature(kind)) for kind in ("poses", "tracks")}
    assert keys["poses"] is not None
    with ExitStack() as stack:
        poses = stack.enter_context(run.store.open("poses", keys["poses"][row]))
        if keys["tracks"] is None:
            return read_people(poses)
        tracks = stack.enter_context(run.store.open("tracks", keys["tracks"][row]))
        return read_people(poses, tracks if tracks_of(poses, tracks) else None)
