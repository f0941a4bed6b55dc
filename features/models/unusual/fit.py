"""Fitting of the per-camera models of normal activity, one video at a time."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

import numpy as np

from features.models.base import Features
from features.models.unusual import speed_cue, time_of_day
from features.models.unusual.camera_model import CameraModel, CameraSignature, match_camera
from features.models.unusual.marks import CameraFeedback
from features.models.unusual.person_cue import PersonBank, measure_person_cue, read_kinematics
from features.models.unusual.recipe import CueName
from features.models.unusual.return_period import ReturnPeriodModel, per_second_maxima
from features.models.unusual.speeds import SpeedHistograms

MAX_CALIBRATION_SECONDS = 24 * 3600.0  # per camera; more video does not improve the return period estimate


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
    shape = (video.height, video.width)
    if "speed" not in looks:
        return CameraSignature(video.camera, None, shape)
    with video.open("motion") as motion:
        return CameraSignature(video.camera, motion["view"][:], shape)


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
            passages += speed_cue.speed_histograms(video)
    if "persons" in looks:
        persons = PersonBank.of((read_kinematics(video) for video in videos), normal)
    seconds = sum(video.frames / video.rate for video in videos) if normal else 0.0
    video_indices = {video.source: number for number, video in enumerate(videos)}
    hours = time_of_day.fit_daily_profile(videos, passages) if normal and passages is not None else None
    return CameraModel(camera, passages, persons, {}, seconds, video_indices, hours)


def _fit_return_periods(
    cameras: Iterable[tuple[CameraModel, Sequence[Features]]], looks: Sequence[CueName]
) -> dict[str, ReturnPeriodModel]:
    """Fit the return period model of each cue, pooled over the given cameras and their videos."""
    maxima: dict[str, list[np.ndarray]] = {look: [] for look in looks}
    for model, videos in cameras:
        for video in _limit_duration(videos, MAX_CALIBRATION_SECONDS):
            if model.passages is not None:
                maxima["speed"] += speed_cue.calibration_maxima(video, model.passages, model.seconds)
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
