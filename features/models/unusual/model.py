"""Learning and scoring of `unusual`."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.models.base import Features, Model, Say
from features.models.scores import ScoresWriter
from features.models.unusual import day, memory, movers
from features.models.unusual.day import Days
from features.models.unusual.marks import Mark, Normal, areas
from features.models.unusual.memory import Camera, Place, found
from features.models.unusual.movers import SHORT, STRETCH, own_share, passages_of
from features.models.unusual.persons import UsualPersons, feet_of, persons_in, persons_seen
from features.models.unusual.rarity import Rarity, Seen, by_second, rarest, threshold
from features.models.unusual.recipe import Look, UnusualRecipe
from features.models.unusual.speeds import Passages, own_pace, usual_speeds, window_speeds
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.formatting import count

# Learns what is usual before each camera, from one video after the other.

JUDGED_SECONDS = 24 * 3600.0  # of normal video say how often there is as much; more would say it no better


def learned(videos: Iterable[Features], looks: Sequence[Look], normal: bool) -> list[Place]:
    """What is usual before each camera of these videos; `normal` is False if they may have anomalies."""
    cameras = by_camera(videos, looks)
    places = [_usual(camera, its, looks, normal) for camera, its in cameras]
    pairs = [(place, its) for place, (_, its) in zip(places, cameras, strict=True)]
    if normal:
        return [replace(place, rarity=_rarity([(place, its)], looks)) for place, its in pairs]
    # One scale for all: else the highest moment of each camera would be as unusual as that of any other.
    rarity = _rarity(pairs, looks)
    return [replace(place, rarity=rarity) for place in places]


def stranger(video: Features, looks: Sequence[Look]) -> Place:
    """What is usual in a video of a camera that is not known."""
    place = _usual(camera_of(video, looks), [video], looks, normal=False)
    return replace(place, rarity=_rarity([(place, [video])], looks))


def look_at(video: Features, place: Place, said: Normal) -> dict[Look, Seen]:
    """What there is in a video of each kind that is looked at; `said` is what people have called normal there."""
    looks: dict[Look, Seen] = {}
    if place.passages is not None:
        looks["speed"] = movers.seen(video, place.passages, place.seconds, said)
    if place.persons is not None:
        looks["persons"] = persons_seen(video, place.persons, place.numbers.get(video.source), said)
    return looks


def camera_of(video: Features, looks: Sequence[Look]) -> Camera:
    """What tells the camera of a video."""
    shape = (video.height, video.width)
    if "speed" not in looks:
        return Camera(video.camera, None, shape)
    with video.open("motion") as motion:
        return Camera(video.camera, motion["view"][:], shape)


def by_camera(videos: Iterable[Features], looks: Sequence[Look]) -> list[tuple[Camera, list[Features]]]:
    """The videos of each camera, and what the first of them saw."""
    groups: list[tuple[Camera, list[Features]]] = []
    for video in videos:
        camera = camera_of(video, looks)
        number = found(camera, [known for known, _ in groups])
        if number is None:
            groups.append((camera, [video]))
        else:
            groups[number][1].append(video)
    return groups


def _usual(camera: Camera, videos: Sequence[Features], looks: Sequence[Look], normal: bool) -> Place:
    passages, persons = None, None
    if "speed" in looks:
        passages = Passages.none()
        for video in videos:
            passages += movers.passages_of(video)
    if "persons" in looks:
        persons = UsualPersons.of((persons_in(video) for video in videos), normal)
    seconds = sum(video.frames / video.rate for video in videos) if normal else 0.0
    numbers = {video.source: number for number, video in enumerate(videos)}
    hours = day.learned(videos, passages) if normal and passages is not None else None
    return Place(camera, passages, persons, {}, seconds, numbers, hours)


def _rarity(places: Iterable[tuple[Place, Sequence[Features]]], looks: Sequence[Look]) -> dict[str, Rarity]:
    """How often the videos of these places have as much of each kind."""
    amounts: dict[str, list[np.ndarray]] = {look: [] for look in looks}
    for place, videos in places:
        for video in _first(videos, JUDGED_SECONDS):
            if place.passages is not None:
                amounts["speed"] += movers.usual_amounts(video, place.passages, place.seconds)
            if place.persons is not None:
                seen = persons_seen(video, place.persons, place.numbers[video.source], Normal())
                amounts["persons"].append(by_second(seen.amounts, video.rate))
    return {look: Rarity.of(found) for look, found in amounts.items()}


def _first(videos: Iterable[Features], seconds: float) -> Iterator[Features]:
    """As many of the first videos as last so long together."""
    for video in videos:
        if seconds <= 0:
            return
        yield video
        seconds -= video.frames / video.rate


NO_NORMAL = (
    "there are no normal videos: moments are ranked by what is usual in these videos, and there are no alarms; "
    "each video has a highest moment, which need not be unusual"
)
# Networks for persons err, and an error looks unusual. So what only they say must be rarer by this factor of e.
DOUBT = 1.0
STRANGER = "no normal video is of this camera; it is judged by what is usual in itself"


class Unusual(Model[UnusualRecipe]):
    """Remembers what is usual before each camera: how fast things pass each place, how persons move and stand."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Write the places. Without normal videos, what is usual in the test videos is taken for normal."""
        normal = all(video.split == "train" for video in videos)
        # By digest: a model must not depend on what its videos are called, since its key does not.
        places = learned(sorted(videos, key=lambda video: video.source), self.recipe.use, normal)
        memory.write(out, places)
        progress(f"{count(len(videos), 'video')} of {count(len(places), 'camera')}")
        if not normal:
            out.note(remarks=[NO_NORMAL])
            return
        per_hour, hours = self.recipe.false_alarms, sum(place.seconds for place in places) / 3600
        found = {"value": threshold(per_hour), "quantile": 1 - per_hour / 3600, "per_hour": per_hour, "hours": hours}
        found["estimated"] = True
        out.note(threshold=found)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each frame by what is rarest in it, and each thing that moves and each person for itself."""
        places, facts = memory.read(model), model.meta["statistics"]
        days = Days(place.hours for place in places)
        scores = ScoresWriter(out, reasons=days.reasons, times=True)
        remarks = {}
        for number, video in enumerate(videos, start=1):
            remarks[video.source] = self._score(video, places, scores, days)
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        out.note(**days.noted())
        scores.close()
        strangers = [source for source, said in remarks.items() if STRANGER in said]
        out.note(of_videos={source: said for source, said in remarks.items() if said}, strangers=strangers)
        out.note(**{name: facts[name] for name in ("remarks", "threshold") if name in facts})

    def mark(self, model: Artifact, video: Features, frames: slice, alarm: float) -> Mark | None:
        """What must count as normal, so that these frames are no alarm."""
        places = memory.read(model)
        if not video.camera:  # the store does not keep what a data set calls its cameras
            places = [replace(place, camera=replace(place.camera, name="")) for place in places]
        place, _ = self._place(video, places)
        return mark_of(video, place, Normal.before(place.numbers, self.recipe.normal), frames, alarm)

    def _score(self, video: Features, places: Sequence[Place], scores: ScoresWriter, days: Days) -> list[str]:
        """Write the scores of a video. Returns what a reader must know of it."""
        place, known = self._place(video, places)
        looks = look_at(video, place, Normal.before(place.numbers, self.recipe.normal))
        rare = [
            seen.rare(place.rarity[look], DOUBT if look == "persons" and len(looks) > 1 else 0.0)
            for look, seen in looks.items()
        ]
        rare += days.look(video, place.hours, place.passages, [seen.amounts for seen in rare])
        frames, objects, reasons, times = rarest(rare, video.frames)
        if not known:  # nobody has said what is normal there, so there are no alarms
            frames = np.minimum(frames, 0.99 * threshold(self.recipe.false_alarms))
        scores.video(video.source, frames, objects, reasons=days.widened(reasons), times=times)
        return [*([] if known else [STRANGER]), *(seen.remark for seen in looks.values() if seen.remark)]

    def _place(self, video: Features, places: Sequence[Place]) -> tuple[Place, bool]:
        """What is usual before the video's camera, and whether it is known. A short piece says too little of itself."""
        camera, cameras = camera_of(video, self.recipe.use), [place.camera for place in places]
        number = found(camera, cameras)
        if number is None and video.frames / video.rate < SHORT:
            number = found(camera, cameras, least=-0.99)
        return (stranger(video, self.recipe.use), False) if number is None else (places[number], True)


# What must count as normal, so that a moment of a video is no alarm.

# Of the score of an alarm. What scores less is left: it is no alarm, and somebody may see something in it later.
SHARE = 0.8


def mark_of(video: Features, place: Place, normal: Normal, frames: slice, alarm: float) -> Mark | None:
    """What was there in some frames and scores near an `alarm` or above it; None if there is nothing.

    normal  what has been called normal before
    """
    fast, where, speeds = _fast(video, place, normal, frames, SHARE * alarm)
    feet, rarity = _rare_persons(video, place, normal, frames, SHARE * alarm)
    if not len(where) and not len(feet):
        return None
    camera = next(iter(place.numbers))
    return Mark(camera=camera, speeds=areas(where, speeds), persons=areas(feet, rarity), times=fast)


def _fast(
    video: Features, place: Place, normal: Normal, frames: slice, least: float
) -> tuple[float, np.ndarray, np.ndarray]:
    """How many times the usual speed there was, and where (n, 2) things moved how fast (n, 1)."""
    if place.passages is None:
        return 0.0, np.zeros((0, 2)), np.zeros((0, 1))
    usual = usual_speeds(place.passages, by_place=place.seconds > 0)
    # A clip is judged by its own pace, too, if it is long. What is marked must be normal in any clip.
    usual = usual * min(1.0, own_pace(passages_of(video), usual)) ** own_share(place.seconds)
    highest, most = 0.0, np.zeros(usual.shape)
    for speeds in _stretches(video, frames):
        times = normal.times(speeds / usual, speeds)
        rare = place.rarity["speed"](times) > least
        highest = max(highest, float(times[rare].max(initial=0)))
        most = np.maximum(most, np.where(rare, speeds, 0).max(axis=0))
    row, column = np.nonzero(most)
    where = (np.column_stack([column, row]) + 0.5) / np.array(most.shape)[::-1]
    return highest, where, most[row, column][:, None]


def _stretches(video: Features, frames: slice) -> Iterator[np.ndarray]:
    """The speeds around each place in some frames, a part of them at a time."""
    with video.open("motion") as motion:
        starts = range(frames.start, frames.stop, STRETCH)
        parts = (motion["motion"][start : min(start + STRETCH, frames.stop)] for start in starts)
        yield from (speeds for speeds, _ in window_speeds(parts))


def _rare_persons(
    video: Features, place: Place, normal: Normal, frames: slice, least: float
) -> tuple[np.ndarray, np.ndarray]:
    """Where persons stood (n, 2) who moved or stood how strangely (n, reasons)."""
    if place.persons is None:
        return np.zeros((0, 2)), np.zeros((0, 3))
    persons = persons_in(video)
    feet = feet_of(persons, video)
    rarity = normal.rarity(place.persons.rarity(persons, place.numbers.get(video.source)), feet)
    rare = place.rarity["persons"](np.linalg.norm(rarity, axis=1)) > least
    rows = rare & (persons.frames >= frames.start) & (persons.frames < frames.stop)
    return feet[rows], rarity[rows]
