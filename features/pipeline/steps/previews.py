"""What models found in each video, and the films of it: one of each video, and one of each moment at the page's top."""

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

VERSION = 3  # of the films; raise it if they are drawn in another way
FPS = 5  # pictures per second in the film of a whole video
MOST = 600  # pictures in it, without those of moments; so long videos have fewer per second
MARGIN_SECONDS = 1.0  # before and after a moment
REACH_SECONDS = 4.0  # on each side of the peak of a long moment
HIGHEST = 3  # moments of each video that are shown even if they are no alarms
BESIDE = 0.5  # of the highest score that the other ones need
MOST_MOMENTS = 100  # of each video
# The videos with the highest scores get films until these are so long together. All others get their first frame.
FILMED_SECONDS = 2 * 3600.0


@dataclass(frozen=True)
class Scorer:
    """A model with its scores of the videos with these `sources`. `persons` is None if it does not score persons."""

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
    """The models of the config, the first one first, with their scores open."""
    with ExitStack() as stack:
        found = []
        for stage in run.stages.models:
            key = run.scores_key(stage)
            scores = Scores(stack.enter_context(run.store.open("scores", key)))
            persons = ScoredPersons(scores) if scores.identified and "poses" in run.keys else None
            found.append(Scorer(stage, key, frozenset(scores.sources), scores, persons))
        yield found


def with_moments(run: Run, videos: Sequence[Video], scorers: Sequence[Scorer]) -> list[Video]:
    """The videos with the moments that models found in them, and the persons that the first such model scored.

    The first model also says what a reader must know of each video.

    Curves become the steady scores, in which moments are found. A video that was not evaluated has the curves of the
    models that scored it.
    """
    rows = {video.id: row for row, video in enumerate(run.videos)}
    found = []
    for video in videos:
        source, fps = run.videos.digests[rows[video.id]], run.fps(rows[video.id])
        mine = [scorer for scorer in scorers if source in scorer.sources]
        moments = {scorer.name: _worth_showing(scorer.scores, source, fps) for scorer in mine}
        curves = video.curves or {scorer.name: scorer.scores.frames(source) for scorer in mine}
        curves = {name: np.where(np.isfinite(curve), steady(curve, fps), np.nan) for name, curve in curves.items()}
        persons = next((scorer.persons.timelines(source) for scorer in mine if scorer.persons), [])
        remarks = _remarks(run, mine[0].scores, source) if mine else ()
        found.append(replace(video, curves=curves, moments=moments, persons=persons, remarks=remarks))
    return found


def _remarks(run: Run, scores: Scores, source: str) -> tuple[str, ...]:
    """What a reader must know of a video. Where motion shows nothing, that is also how to find people otherwise."""
    said = scores.remarks_of(source)
    more = how_to_see_more(run.config.weights) if said and not len(scores.objects(source)) else ""
    return (*said, more) if more else said


def _worth_showing(scores: Scores, source: str, fps: float) -> list[Unusual]:
    """The highest moments of a video, and all others that are alarms."""
    limit = scores.threshold.value if scores.threshold else np.inf
    found = unusual_moments(scores, source, fps, MOST_MOMENTS)
    highest = _unlike_the_rest(found[:HIGHEST]) if scores.measured else found[:HIGHEST]
    return [each for each in found if each in highest or each.moment.score > limit]


def _unlike_the_rest(found: Sequence[Unusual]) -> list[Unusual]:
    """The highest moment, and others that are nearly as high and not common, if there is an object to see in them."""
    least = BESIDE * found[0].moment.score if found else 0.0
    others = [each for each in found[1:] if each.moment.score >= least and not each.common]
    return [each for each in (*found[:1], *others) if each.box]


def filmed(run: Run, videos: Sequence[Video], scorers: Sequence[Scorer], folder: Path, threads: int = 1) -> list[Video]:
    """All videos. Those that the page shows have films, which lie in `folder`. Each video is decoded once at most."""
    rows = {video.id: row for row, video in enumerate(run.videos)}
    moments = [(scorer, video, found) for scorer in scorers for video, found in striking(videos, scorer.name)]
    shown = pictured(videos, scorers[0].name if scorers else "")
    progress = Progress({video.id: video.frames for video in shown})
    done: dict[str, Video] = {}
    seconds = 0.0
    for video in shown:
        filming = Filming(run, rows[video.id], threads)
        clips = [(scorer, found) for scorer, where, found in moments if where.id == video.id]
        takes = [filming.whole(video, scorers[:1], short=seconds > FILMED_SECONDS)]
        takes += [filming.moment(scorer, found) for scorer, found in clips]
        try:
            whole, *parts = shoot(filming.footage, takes, folder)
        except SourceError as error:
            LOGGER.warning("%s has no picture on the page: %s", video.id, error)
            progress.end(video.id)
            continue
        except FeaturesError:  # about the store, not about this video
            raise
        except Exception:
            LOGGER.exception("%s has no picture on the page: a defect of the program, not of your data", video.id)
            progress.end(video.id)
            continue
        named = {(scorer.name, found.moment.peak): part for (scorer, found), part in zip(clips, parts, strict=True)}
        done[video.id] = replace(video, film=whole, clips=named)
        seconds += whole.seconds
        progress.count(video.id, video.frames, video.frames)
    return [done.get(video.id, video) for video in videos]


@dataclass(frozen=True)
class Filming:
    """The films of one video, which is in this row of the state."""

    run: Run
    row: int
    threads: int

    @cached_property
    def footage(self) -> Footage:
        """The frames of the video."""
        video, index = self.run.videos[self.row], self.run.index(self.row)
        return Footage(video.path, index, self.run.stages.sampling, self.threads)

    def whole(self, video: Video, scorers: Sequence[Scorer], short: bool) -> Take:
        """The whole video with what the first of these models saw; if `short`, its first frame alone."""
        scorer = next((each for each in scorers if self._source in each.sources), None)
        moments = [found.moment for found in video.moments.get(scorer.name, ())] if scorer else []
        numbers = np.zeros(1, np.int64) if short else overview(self.footage.played, moments)
        poster = moments[0].peak if moments and not short else 0
        return self._take("whole", scorer, numbers, poster, partial(self._seen, scorer, numbers.tolist()))

    def moment(self, scorer: Scorer, found: Unusual) -> Take:
        """One moment in full rate, with its unusual object."""
        numbers = around(found.moment, self.footage.fps, self.footage.count)

        def drawing() -> marks.Draw:
            if scorer.scores.has_cells:
                return self._seen(scorer, numbers)
            below = self._seen(scorer, numbers) if scorer.persons else None
            return marks.unusual(scorer.scores.objects(self._source), found, below)

        poster = found.frame if found.box else found.moment.peak
        return self._take("moment", scorer, np.array(numbers), poster, drawing)

    @property
    def _source(self) -> str:
        return self.run.videos.digests[self.row]

    def _take(
        self, what: str, scorer: Scorer | None, numbers: np.ndarray, poster: int, drawing: Callable[[], marks.Draw]
    ) -> Take:
        listed, key = numbers.tolist(), scorer.key if scorer else ""
        shown = [VERSION, what, self._source, asdict(self.footage.sampling), key, listed, poster]
        looks = scorer is not None and scorer.scores.has_attention
        return Take(digest("film", shown)[:32], listed, poster, drawing, panels=1 + looks)

    def _seen(self, scorer: Scorer | None, numbers: Sequence[int]) -> marks.Draw:
        """Draws what a model saw in these frames: places, skeletons coloured by their scores, or else scored boxes."""
        if scorer is None:
            return marks.boxes(np.zeros((0, 6)))
        if scorer.scores.has_cells:
            return marks.places(scorer.scores.maps(self._source), self._masks(numbers))
        if scorer.persons:
            return scorer.persons.drawing(self._source, people_of(self.run, self.row, scorer.stage))
        return marks.boxes(scorer.scores.objects(self._source))

    def _masks(self, numbers: Sequence[int]) -> dict[int, np.ndarray]:
        """The published masks of these frames; none if there are no masks."""
        masks = masks_of(self.run, self.row)
        wanted = set(numbers)
        return {number: mask for number, mask in enumerate(masks() if masks else ()) if number in wanted}


def overview(times: np.ndarray, moments: Sequence[Moment]) -> np.ndarray:
    """int64: frames that show a whole video: up to `FPS` in a second, fewer if it is long, but never in its moments.

    `times` (frames,) are in seconds.
    """
    dense = _spaced(times, 1 / FPS)
    near = [dense[(dense >= moment.first) & (dense <= moment.last)] for moment in moments]
    peaks = np.array([moment.peak for moment in moments], np.int64)
    return np.unique(np.concatenate([_spaced(times, max(1 / FPS, float(times[-1]) / MOST)), *near, peaks]))


def _spaced(times: np.ndarray, seconds: float) -> np.ndarray:
    """The first frame of each stretch of so many seconds."""
    return np.unique(np.floor(times / seconds + 1e-6), return_index=True)[1]


def around(moment: Moment, fps: float, count: int) -> range:
    """The frames of a moment with some before and after it; of a long one, those around the peak."""
    margin, reach = (max(1, round(seconds * fps)) for seconds in (MARGIN_SECONDS, REACH_SECONDS))
    first = max(0, moment.first - margin, moment.peak - reach)
    return range(first, min(count, moment.last + margin + 1, moment.peak + reach + 1))


def people_of(run: Run, row: int, stage: ModelStage) -> People:
    """The persons of a video as a model sees them. They have ids if the tracks were made from poses."""
    keys = {kind: run.keys.get(stage.feature(kind)) for kind in ("poses", "tracks")}
    assert keys["poses"] is not None
    with ExitStack() as stack:
        poses = stack.enter_context(run.store.open("poses", keys["poses"][row]))
        if keys["tracks"] is None:
            return read_people(poses)
        tracks = stack.enter_context(run.store.open("tracks", keys["tracks"][row]))
        return read_people(poses, tracks if tracks_of(poses, tracks) else None)
