"""What is unusual gets a name: a detector looks at the moments that the page shows, and at nothing else.

What it saw lies in a small file beside the page, so a page that is made again asks only about new moments.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import Any

from features.config.event_labeler import TO_GET, TO_LEARN, called, namer
from features.errors import FeaturesError, SourceError
from features.evaluate.moments import Unusual
from features.evaluate.naming import NAMED, SURE, Thing, name_of
from features.extract.boxes.backend import BoxBackendRecipe
from features.extract.runtime.devices import machine_for
from features.models.unusual.movers import stretches_of
from features.pipeline.job import LOGGER
from features.pipeline.run import Run
from features.pipeline.steps.previews import FILMED_SECONDS, Scorer
from features.report.cards import NAMED as ON_A_CARD
from features.report.cards import pictured, striking
from features.report.data import Video
from features.report.previews import Footage
from features.store.digest import digest
from features.utils.atomic import write_text
from features.utils.formatting import count

FILE = "names.json"  # in the work folder, beside the page: what the detector saw
LISTED = 3  # videos without names; of more, their number
VERSION = 1  # of what is kept; raise it if other things are kept of a picture
MOST = 100  # moments that are looked at: some minutes of one core
LOOKS = 30  # pictures of normal videos at most, if something has a name that is no person's
APART = 2.0  # seconds between two of them
NEW = "where none was seen"
# Pixels of the longer side of the pictures. Models may have judged smaller ones, in which a detector finds less.
SEEN = 1280

Place = tuple[int, tuple[float, float, float, float] | None]  # a frame and a box in it


@dataclass(frozen=True)
class Named:
    """Videos whose moments have names, as far as a detector knows them.

    said   what a reader must know of the names; "" if nothing
    to_do  the command that gets a detector, if nobody has chosen one
    whole  whether the detector could look at all that it was asked about
    """

    videos: list[Video]
    said: str = ""
    to_do: str = ""
    whole: bool = True


def named(run: Run, videos: Sequence[Video], scorers: Sequence[Scorer], work: Path) -> Named:
    """The videos with names for what is unusual in them. The folder `work` keeps what the detector saw."""
    moments: dict[str, list[Unusual]] = {}
    for video, found in islice(told(videos, scorers), MOST):
        moments.setdefault(video.id, []).append(found)
    recipe = namer(run.config)
    if not moments or recipe is None:
        advised = moments and not run.config.names and scorers[0].scores.measured
        return Named([*videos], TO_LEARN, TO_GET) if advised else Named([*videos])
    sights = Sights(run, recipe, read_sights(work / FILE), scorers)
    rows = {video.id: row for row, video in enumerate(run.videos)}
    names: dict[str, dict[Place, str]] = {}
    troubles: dict[str, str] = {}
    for name, listed in moments.items():
        try:
            names[name] = sights.names(rows[name], listed)
        except Exception as error:  # the words of its moments are true without names
            troubles[name] = _reason(name, error)
    write_text(work / FILE, json.dumps(sights.used, indent=0))
    done = [with_names(video, names.get(video.id, {})) for video in videos]
    return Named(done, _said(called(recipe), names, troubles, sights.looks), whole=not troubles)


def busiest(run: Run, scorers: Sequence[Scorer]) -> dict[int, list[int]]:
    """Row -> frames of normal videos in which things are fastest: if vehicles are usual here, there they are.

    There are none unless a model has learned from normal videos of this run, all of one camera.
    """
    stage = next((each.stage for each in scorers if each.scores.measured and not each.stage.learned), None)
    if stage is None or "motion" not in stage.reads:
        return {}
    with run.store.open("model", run.model_key(stage)) as model:
        if len(model.meta["statistics"].get("places", ())) != 1:
            return {}
    rows = [row for row in run.trained_on(stage).used if run.videos[row].split == "train"]
    speeds = {row: _highest_speeds(run, row, stage.feature("motion")) for row in rows}
    apart = {row: APART * run.fps(row) for row in rows}
    fastest = sorted((-speed, row, frame) for row in rows for frame, speed in enumerate(speeds[row]))
    found: dict[int, list[int]] = {}
    for _, row, frame in fastest:
        if all(abs(frame - other) >= apart[row] for other in found.get(row, ())):
            found.setdefault(row, []).append(frame)
        if sum(map(len, found.values())) == LOOKS:
            break
    return found


def _highest_speeds(run: Run, row: int, feature: str) -> list[float]:
    """The highest speed in each frame of a video."""
    with run.store.open("motion", run.keys[feature][row]) as artifact:
        stretches = stretches_of(artifact["motion"])
        return [speed for speeds, _ in stretches for speed in speeds.max(axis=(1, 2)).tolist()]


def told(videos: Sequence[Video], scorers: Sequence[Scorer]) -> Iterator[tuple[Video, Unusual]]:
    """The moments with an object that the page tells in words, the most striking first, each of them once.

    Cards of videos that are too far down for a film are left out: to get there, each video must be decoded.
    """
    seen = set()
    for video, found in _told(videos, [scorer.name for scorer in scorers]):
        if found.box and (video.id, found) not in seen:
            seen.add((video.id, found))
            yield video, found


def _told(videos: Sequence[Video], scorers: Sequence[str]) -> Iterator[tuple[Video, Unusual]]:
    for scorer in scorers:
        yield from striking(videos, scorer)
    seconds = 0.0
    for video in pictured(videos, scorers[0]) if scorers else ():
        if seconds <= FILMED_SECONDS:
            yield from ((video, found) for found in video.moments.get(scorers[0], ())[:ON_A_CARD])
        seconds += video.seconds or 0.0


def with_names(video: Video, names: Mapping[Place, str]) -> Video:
    """A video whose moments have the names of their places."""
    moments = {
        scorer: [found.called(names.get(place_of(found), "")) for found in listed]
        for scorer, listed in video.moments.items()
    }
    return replace(video, moments=moments)


def place_of(found: Unusual) -> Place:
    """Where the object of a moment is."""
    return found.frame, found.box


@dataclass
class Sights:
    """What a detector sees in single frames. It is loaded when a frame is new.

    known    key of a frame -> what was seen there, from earlier pages
    scorers  they tell which videos are normal
    used     as `known`, for the frames of this page
    looks    pictures of normal videos that were looked at
    """

    run: Run
    recipe: BoxBackendRecipe
    known: Mapping[str, Any]
    scorers: Sequence[Scorer]
    used: dict[str, Any] = field(default_factory=dict)
    looks: int = 0

    def names(self, row: int, moments: Sequence[Unusual]) -> dict[Place, str]:
        """Place -> name of what is there, "" if nothing fits, for these moments of a video."""
        index = self.run.index(row)
        if index.reader == "none":  # a recording has no pictures
            return dict.fromkeys(map(place_of, moments), "")
        scale = self._footage(row).size()[1] / self.run.size(row)[1]
        seen = self._seen(row, sorted({found.frame for found in moments}))
        named = {found: name_of(_scaled(found.box, scale), seen[found.frame]) for found in moments if found.box}
        return {
            place_of(found): f"{name} {NEW}" if self._is_new(name, found) else name for found, name in named.items()
        }

    def _is_new(self, name: str, found: Unusual) -> bool:
        """Whether it is a vehicle of a kind that the normal videos do not show. Before another camera nobody knows."""
        kind = name.removeprefix("a ")
        return kind not in ("", "person") and bool(found.rarity and self._usual) and kind not in self._usual

    @cached_property
    def _usual(self) -> frozenset[str]:
        """The kinds of things in normal videos. One that cannot be read any more is left out."""
        kinds = set()
        for row, frames in busiest(self.run, self.scorers).items():
            try:
                seen = self._seen(row, sorted(frames))
            except SourceError as error:
                LOGGER.warning("%s does not say what is usual: %s", self.run.videos[row].id, error)
                continue
            kinds |= {thing.name for things in seen.values() for thing in things}
            self.looks += len(seen)
        return frozenset(kinds)

    def _footage(self, row: int) -> Footage:
        sampling = replace(self.run.stages.sampling, max_side=SEEN)
        return Footage(self.run.videos[row].path, self.run.index(row), sampling)

    def _seen(self, row: int, frames: Sequence[int]) -> dict[int, list[Thing]]:
        """Frame -> the things in it."""
        footage, source = self._footage(row), self.run.videos.digests[row]
        shown = [VERSION, self.recipe.digest, source, asdict(footage.sampling)]
        keys = {frame: digest("sight", [*shown, frame])[:32] for frame in frames}
        missing = [frame for frame in frames if keys[frame] not in self.known]
        found = {keys[frame]: self.known[keys[frame]] for frame in frames if frame not in missing}
        # One picture at a time: in a batch, the last digits depend on the other pictures.
        for frame, picture in zip(missing, footage.frames(missing) if missing else (), strict=True):
            rows = self._detector.detect([picture])[0].tolist()
            found[keys[frame]] = [
                [self.recipe.classes.get(int(label), ""), [round(side, 1) for side in box]]
                for *box, score, label in rows
                if score >= SURE
            ]
        self.used |= found
        wanted = {key: [Thing(name, tuple(box)) for name, box in rows if name in NAMED] for key, rows in found.items()}
        return {frame: wanted[key] for frame, key in keys.items()}

    @cached_property
    def _detector(self) -> Any:
        """The network, always on one core of the CPU: so the same video gets the same words everywhere."""
        return self.recipe.load(machine_for("cpu", 1))


def read_sights(file: Path) -> dict[str, Any]:
    """What earlier pages have seen; nothing if the file is missing or damaged, since it can be seen again."""
    try:
        return dict(json.loads(file.read_text(encoding="utf-8")))
    except (OSError, ValueError):
        return {}


def _scaled(box: Sequence[float], scale: float) -> tuple[float, float, float, float]:
    left, top, right, bottom = (side * scale for side in box)
    return left, top, right, bottom


def _reason(video: str, error: Exception) -> str:
    """Why a video gets no names, in one line. What is no message of ours is a defect, and the log gets its trace."""
    if isinstance(error, FeaturesError):
        return str(error)
    LOGGER.error("%s gets no names: a defect of the program, not of your data", video, exc_info=error)
    return f"{type(error).__name__}, see the log"


def _said(detector: str, names: Mapping[str, Mapping[Place, str]], troubles: Mapping[str, str], looks: int) -> str:
    """Who names what is unusual, and which videos have no names for it, with the reason."""
    about: dict[str, list[str]] = {}
    for video, why in troubles.items():
        about.setdefault(why, []).append(video)
    which = {why: ", ".join(ids) if len(ids) <= LISTED else count(len(ids), "video") for why, ids in about.items()}
    named = [f"the network {detector} names what is unusual"] if names else []
    if any(name.endswith(NEW) for found in names.values() for name in found.values()):
        pictures = count(looks, "picture")
        named.append(f"'{NEW}' speaks of {pictures} of the normal videos, those with the fastest movement")
    return "; ".join([*named, *(f"no names in {videos}: {why}" for why, videos in which.items())])
