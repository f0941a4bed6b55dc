"""Training and scoring of the `unusual` model."""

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

JUDGED_SECONDS = 24 * 3600.0  # per camera; more video does not improve the return period estimate


def learned(videos: Iterable[Features], looks: Sequence[Look], normal: bool) -> list[Place]:
    """Fit one model per camera. `normal` is False if the videos may contain anomalies."""
    cameras = by_camera(videos, looks)
    models = [_fit_camera(camera, camera_videos, looks, normal) for camera, camera_videos in cameras]
    pairs = [(model, camera_videos) for model, (_, camera_videos) in zip(models, cameras, strict=True)]
    if normal:
        return [
            replace(model, rarity=_fit_return_periods([(model, camera_videos)], looks))
            for model, camera_videos in pairs
        ]
    # Share one scale across cameras; otherwise every camera's top event would get about the same score.
    return_periods = _fit_return_periods(pairs, looks)
    return [replace(model, rarity=return_periods) for model in models]


def stranger(video: Features, looks: Sequence[Look]) -> Place:
    """Fit a model for an unseen camera from the video itself."""
    model = _fit_camera(camera_of(video, looks), [video], looks, normal=False)
    return replace(model, rarity=_fit_return_periods([(model, [video])], looks))


def look_at(video: Features, place: Place, said: Normal) -> dict[Look, Seen]:
    """Measure each enabled cue in a video. `said` is the user feedback for this camera."""
    cues: dict[Look, Seen] = {}
    if place.passages is not None:
        cues["speed"] = movers.seen(video, place.passages, place.seconds, said)
    if place.persons is not None:
        cues["persons"] = persons_seen(video, place.persons, place.numbers.get(video.source), said)
    return cues


def camera_of(video: Features, looks: Sequence[Look]) -> Camera:
    """Return the signature that identifies a video's camera."""
    shape = (video.height, video.width)
    if "speed" not in looks:
        return Camera(video.camera, None, shape)
    with video.open("motion") as motion:
        return Camera(video.camera, motion["view"][:], shape)


def by_camera(videos: Iterable[Features], looks: Sequence[Look]) -> list[tuple[Camera, list[Features]]]:
    """Group videos by camera. Each group has the signature of its first video."""
    groups: list[tuple[Camera, list[Features]]] = []
    for video in videos:
        camera = camera_of(video, looks)
        index = found(camera, [known for known, _ in groups])
        if index is None:
            groups.append((camera, [video]))
        else:
            groups[index][1].append(video)
    return groups


def _fit_camera(camera: Camera, videos: Sequence[Features], looks: Sequence[Look], normal: bool) -> Place:
    passages, persons = None, None
    if "speed" in looks:
        passages = Passages.none()
        for video in videos:
            passages += movers.passages_of(video)
    if "persons" in looks:
        persons = UsualPersons.of((persons_in(video) for video in videos), normal)
    seconds = sum(video.frames / video.rate for video in videos) if normal else 0.0
    video_indices = {video.source: number for number, video in enumerate(videos)}
    hours = day.learned(videos, passages) if normal and passages is not None else None
    return Place(camera, passages, persons, {}, seconds, video_indices, hours)


def _fit_return_periods(
    cameras: Iterable[tuple[Place, Sequence[Features]]], looks: Sequence[Look]
) -> dict[str, Rarity]:
    """Fit the return period model of each cue, pooled over the given cameras and their videos."""
    maxima: dict[str, list[np.ndarray]] = {look: [] for look in looks}
    for model, videos in cameras:
        for video in _limit_duration(videos, JUDGED_SECONDS):
            if model.passages is not None:
                maxima["speed"] += movers.usual_amounts(video, model.passages, model.seconds)
            if model.persons is not None:
                cue = persons_seen(video, model.persons, model.numbers[video.source], Normal())
                maxima["persons"].append(by_second(cue.amounts, video.rate))
    return {look: Rarity.of(values) for look, values in maxima.items()}


def _limit_duration(videos: Iterable[Features], seconds: float) -> Iterator[Features]:
    """Yield videos until their total duration reaches `seconds`."""
    for video in videos:
        if seconds <= 0:
            return
        yield video
        seconds -= video.frames / video.rate


NO_NORMAL = (
    "no normal videos: events are ranked against what is usual in these videos, and no alarms are raised; "
    "every video has a top event, even if nothing unusual happens"
)
# Pose estimation errors look anomalous, so this is subtracted from the person cue's log return period when the speed
# cue is also used.
DOUBT = 1.0
STRANGER = "no normal footage from this camera; the video is compared only with itself"


class Unusual(Model[UnusualRecipe]):
    """Models what is usual for each camera: the speed at each location, and the motion and pose of people."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Fit and write the camera models and the alarm threshold. Without normal videos, fit on the test videos."""
        normal = all(video.split == "train" for video in videos)
        # Sort by digest, so that the model, like its key, does not depend on the video names.
        models = learned(sorted(videos, key=lambda video: video.source), self.recipe.use, normal)
        memory.write(out, models)
        progress(f"{count(len(videos), 'video')} from {count(len(models), 'camera')}")
        if not normal:
            out.note(remarks=[NO_NORMAL])
            return
        per_hour, hours = self.recipe.false_alarms, sum(model.seconds for model in models) / 3600
        calibration = {
            "value": threshold(per_hour),
            "quantile": 1 - per_hour / 3600,
            "per_hour": per_hour,
            "hours": hours,
        }
        calibration["estimated"] = True
        out.note(threshold=calibration)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each frame by its rarest cue, and each moving region and person individually."""
        models, statistics = memory.read(model), model.meta["statistics"]
        days = Days(place.hours for place in models)
        writer = ScoresWriter(out, reasons=days.reasons, times=True)
        remarks = {}
        for number, video in enumerate(videos, start=1):
            remarks[video.source] = self._score(video, models, writer, days)
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        out.note(**days.noted())
        writer.close()
        unseen = [source for source, notes in remarks.items() if STRANGER in notes]
        out.note(of_videos={source: notes for source, notes in remarks.items() if notes}, strangers=unseen)
        out.note(**{name: statistics[name] for name in ("remarks", "threshold") if name in statistics})

    def mark(self, model: Artifact, video: Features, frames: slice, alarm: float) -> Mark | None:
        """Build the feedback that keeps `frames` below the alarm threshold."""
        models = memory.read(model)
        if not video.camera:  # the store does not keep the dataset's camera names
            models = [replace(place, camera=replace(place.camera, name="")) for place in models]
        place, _ = self._camera_model(video, models)
        return mark_of(video, place, Normal.before(place.numbers, self.recipe.normal), frames, alarm)

    def _score(self, video: Features, models: Sequence[Place], writer: ScoresWriter, days: Days) -> list[str]:
        """Write the scores of one video, and return the remarks to show with them."""
        model, known = self._camera_model(video, models)
        cues = look_at(video, model, Normal.before(model.numbers, self.recipe.normal))
        scored = [
            cue.rare(model.rarity[name], DOUBT if name == "persons" and len(cues) > 1 else 0.0)
            for name, cue in cues.items()
        ]
        scored += days.look(video, model.hours, model.passages, [cue.amounts for cue in scored])
        frames, objects, reasons, times = rarest(scored, video.frames)
        if not known:  # without normal footage from this camera, stay below the alarm threshold
            frames = np.minimum(frames, 0.99 * threshold(self.recipe.false_alarms))
        writer.video(video.source, frames, objects, reasons=days.widened(reasons), times=times)
        return [*([] if known else [STRANGER]), *(cue.remark for cue in cues.values() if cue.remark)]

    def _camera_model(self, video: Features, models: Sequence[Place]) -> tuple[Place, bool]:
        """Return the model for the video's camera, and whether that camera was seen in training.

        A short clip cannot serve as its own reference, so it uses the most similar known camera.
        """
        camera, cameras = camera_of(video, self.recipe.use), [model.camera for model in models]
        index = found(camera, cameras)
        if index is None and video.frames / video.rate < SHORT:
            index = found(camera, cameras, least=-0.99)
        return (stranger(video, self.recipe.use), False) if index is None else (models[index], True)


# Fraction of the alarm threshold above which activity is marked as normal. Lower scores raise no alarm and are left
# unchanged, because they may still be of interest later.
SHARE = 0.8


def mark_of(video: Features, place: Place, normal: Normal, frames: slice, alarm: float) -> Mark | None:
    """Build a mark from the activity in `frames` that scores near or above the threshold `alarm`, or return None.

    normal  earlier feedback for this camera
    """
    speed_ratio, positions, speeds = _fast_motion(video, place, normal, frames, SHARE * alarm)
    feet, rarity = _unusual_people(video, place, normal, frames, SHARE * alarm)
    if not len(positions) and not len(feet):
        return None
    camera = next(iter(place.numbers))
    return Mark(camera=camera, speeds=areas(positions, speeds), persons=areas(feet, rarity), times=speed_ratio)


def _fast_motion(
    video: Features, model: Place, feedback: Normal, frames: slice, least: float
) -> tuple[float, np.ndarray, np.ndarray]:
    """Find motion that scores above `least`. Returns the peak speed ratio, positions (n, 2) and speeds (n, 1)."""
    if model.passages is None:
        return 0.0, np.zeros((0, 2)), np.zeros((0, 1))
    usual = usual_speeds(model.passages, by_place=model.seconds > 0)
    # Long clips are also normalised by their own pace. Allow for that, so that the mark holds in any clip.
    usual = usual * min(1.0, own_pace(passages_of(video), usual)) ** own_share(model.seconds)
    max_ratio, max_speeds = 0.0, np.zeros(usual.shape)
    for speeds in _speed_chunks(video, frames):
        ratios = feedback.times(speeds / usual, speeds)
        rare = model.rarity["speed"](ratios) > least
        max_ratio = max(max_ratio, float(ratios[rare].max(initial=0)))
        max_speeds = np.maximum(max_speeds, np.where(rare, speeds, 0).max(axis=0))
    row, column = np.nonzero(max_speeds)
    positions = (np.column_stack([column, row]) + 0.5) / np.array(max_speeds.shape)[::-1]
    return max_ratio, positions, max_speeds[row, column][:, None]


def _speed_chunks(video: Features, frames: slice) -> Iterator[np.ndarray]:
    """Yield the window speeds of `frames` in chunks."""
    with video.open("motion") as motion:
        starts = range(frames.start, frames.stop, STRETCH)
        parts = (motion["motion"][start : min(start + STRETCH, frames.stop)] for start in starts)
        yield from (speeds for speeds, _ in window_speeds(parts))


def _unusual_people(
    video: Features, model: Place, feedback: Normal, frames: slice, least: float
) -> tuple[np.ndarray, np.ndarray]:
    """Find people who score above `least`. Returns their foot positions (n, 2) and scores (n, reasons)."""
    if model.persons is None:
        return np.zeros((0, 2)), np.zeros((0, 3))
    persons = persons_in(video)
    feet = feet_of(persons, video)
    rarity = feedback.rarity(model.persons.rarity(persons, model.numbers.get(video.source)), feet)
    rare = model.rarity["persons"](np.linalg.norm(rarity, axis=1)) > least
    rows = rare & (persons.frames >= frames.start) & (persons.frames < frames.stop)
    return feet[rows], rarity[rows]
