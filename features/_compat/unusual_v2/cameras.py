"""Camera models with one field per cue: their fitting, storage and use."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import astuple, dataclass, replace

import numpy as np

from features._compat.unusual_v2.hours import fit_daily_profile
from features._compat.unusual_v2.measure import (
    CueMeasurements,
    calibration_maxima,
    measure_person_cue,
    measure_speed_cue,
    read_kinematics,
    speed_histograms,
)
from features.extract.motion.recipe import motion_grid
from features.models.base import Features
from features.models.unusual import camera_model
from features.models.unusual._measurements.person_bank import PersonBank
from features.models.unusual._measurements.speeds import SpeedHistograms, usual_speeds
from features.models.unusual._measurements.time_of_day import (
    HourlyActivity,
)
from features.models.unusual._views.camera_signature import CameraSignature, match_camera, read_signature
from features.models.unusual.fit import MAX_CALIBRATION_SECONDS
from features.models.unusual.marks import CameraFeedback
from features.models.unusual.recipe import CueName, cue_class, cue_features
from features.models.unusual.return_period import ReturnPeriodModel, per_second_maxima
from features.store.artifact import Artifact, ArtifactWriter

MAX_SHIFT_PIXELS = 6  # tolerated camera shift, in pixels of the background image


@dataclass(frozen=True)
class CameraModel:
    """The model of normal activity for one camera.

    passages  speed histograms; None without the speed cue
    persons   memory bank of poses; None without the person cue
    rarity    cue -> return period model
    seconds   duration of the normal videos; 0 if there are none
    numbers   video SHA-256 -> its index in `persons`
    hours     daily profile; None if the normal videos cover too few hours
    """

    camera: CameraSignature
    passages: SpeedHistograms | None
    persons: PersonBank | None
    rarity: Mapping[str, ReturnPeriodModel]
    seconds: float
    numbers: Mapping[str, int]
    hours: HourlyActivity | None = None


def write_camera_models(out: ArtifactWriter, places: Sequence[CameraModel]) -> None:
    """Write camera models to an artifact."""
    camera_model.write_camera_models(out, [_by_cue(place) for place in places])


def _by_cue(place: CameraModel) -> camera_model.CameraModel:
    statistics = {} if place.persons is None else {"persons": place.persons.arrays()}
    if (speeds := place.passages) is not None:
        statistics["speed"] = {"rows": speeds.rows, "passages": speeds.places, "moving": np.array([speeds.moving])}
        if place.hours is not None:
            statistics["hours"] = {"profile": np.stack(astuple(place.hours)), "usual": usual_speeds(speeds)}
    return camera_model.CameraModel(place.camera, statistics, place.seconds, list(place.numbers), place.rarity, 2)


def read_camera_models(model: Artifact) -> list[CameraModel]:
    """Read the camera models from a model artifact, with their speed, person and time-of-day cues."""
    return [_by_field(each) for each in camera_model.read_camera_models(model)]


def _histograms(speed: Mapping[str, np.ndarray], shape: tuple[int, int]) -> SpeedHistograms:
    """Return a speed cue's statistics as histograms. Later versions count by row only, so their map is empty."""
    if "rows" in speed:
        return SpeedHistograms(speed["rows"], speed["passages"], float(speed["moving"][0]))
    rows, bins = speed["objects"].shape
    return SpeedHistograms(speed["objects"], np.zeros((rows, motion_grid(*shape)[1], bins)), float(speed["moving"][0]))


def _by_field(model: camera_model.CameraModel) -> CameraModel:
    speed, persons, hours = (model.statistics.get(name) for name in ("speed", "persons", "hours"))
    return CameraModel(
        model.camera,
        _histograms(speed, model.camera.shape) if speed else None,
        PersonBank.from_arrays(persons) if persons else None,
        {
            name: model.rarity.get(name, cue_class(name).prior)
            for name in ("speed", "persons")
            if name in model.statistics
        },
        model.seconds,
        {source: position for position, source in enumerate(model.sources)},
        HourlyActivity(*hours["profile"]) if hours else None,
    )


def fit_cameras(videos: Iterable[Features], looks: Sequence[CueName], normal: bool) -> list[CameraModel]:
    """Fit one model per camera. `normal` is False if the videos may contain anomalies."""
    cameras = group_by_camera(videos, looks)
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


def fit_unseen_camera(video: Features, looks: Sequence[CueName]) -> CameraModel:
    """Fit a model for an unseen camera from the video itself."""
    model = _fit_camera(read_camera_signature(video, looks), [video], looks, normal=False)
    return replace(model, rarity=_fit_return_periods([(model, [video])], looks))


def read_camera_signature(video: Features, looks: Sequence[CueName]) -> CameraSignature:
    """Return the signature that identifies a video's camera."""
    return read_signature(video, cue_features(looks))


def group_by_camera(
    videos: Iterable[Features], looks: Sequence[CueName]
) -> list[tuple[CameraSignature, list[Features]]]:
    """Group videos by camera. Each group has the signature of its first video."""
    groups: list[tuple[CameraSignature, list[Features]]] = []
    for video in videos:
        camera = read_camera_signature(video, looks)
        index = match_camera(camera, [known for known, _ in groups])
        if index is None:
            groups.append((camera, [video]))
        else:
            groups[index][1].append(video)
    return groups


def _fit_camera(
    camera: CameraSignature, videos: Sequence[Features], looks: Sequence[CueName], normal: bool
) -> CameraModel:
    """Fit one camera's speed histograms, person bank and time-of-day profile, as the enabled cues require."""
    passages, persons = None, None
    if "speed" in looks:
        passages = SpeedHistograms.none()
        for video in videos:
            passages += speed_histograms(video)
    if "persons" in looks:
        persons = PersonBank.of((read_kinematics(video) for video in videos), normal)
    seconds = sum(video.frames / video.rate for video in videos) if normal else 0.0
    video_indices = {video.source: number for number, video in enumerate(videos)}
    hours = fit_daily_profile(videos, passages) if normal and passages is not None else None
    return CameraModel(camera, passages, persons, {}, seconds, video_indices, hours)


def _fit_return_periods(
    cameras: Iterable[tuple[CameraModel, Sequence[Features]]], looks: Sequence[CueName]
) -> dict[str, ReturnPeriodModel]:
    """Fit the return period model of each cue, pooled over the given cameras and their videos."""
    maxima: dict[str, list[np.ndarray]] = {look: [] for look in looks}
    for model, videos in cameras:
        for video in _limit_duration(videos, MAX_CALIBRATION_SECONDS):
            if model.passages is not None:
                maxima["speed"] += calibration_maxima(video, model.passages, model.seconds)
            if model.persons is not None:
                cue = measure_person_cue(video, model.persons, model.numbers[video.source], CameraFeedback())
                maxima["persons"].append(per_second_maxima(cue.amounts, video.rate))
    return {look: ReturnPeriodModel.of(values) for look, values in maxima.items()}


def _limit_duration(videos: Iterable[Features], seconds: float) -> Iterator[Features]:
    """Yield videos until their total duration reaches `seconds`."""
    for video in videos:
        if seconds <= 0:
            return
        yield video
        seconds -= video.frames / video.rate


def measure_cues(video: Features, place: CameraModel, said: CameraFeedback) -> dict[CueName, CueMeasurements]:
    """Measure each enabled cue in a video. `said` is the user feedback for this camera."""
    cues: dict[CueName, CueMeasurements] = {}
    if place.passages is not None:
        cues["speed"] = measure_speed_cue(video, place.passages, place.seconds, said)
    if place.persons is not None:
        cues["persons"] = measure_person_cue(video, place.persons, place.numbers.get(video.source), said)
    return cues
