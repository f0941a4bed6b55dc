"""What the `unusual` model records beside its scores: outages, timelines, sensitivity and remarks."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from features.models.unusual.camera_model import CameraModel
from features.models.unusual.cues.hour_cue import daily_activity
from features.models.unusual.evidence import describe_need
from features.models.unusual.recipe import cue_class
from features.models.unusual.score_scale import can_alarm, score_scales
from features.models.unusual.scorer import Detector
from features.models.unusual.timeline import Timeline
from features.video.regions.stored import stored_mask

UNSEEN_CAMERA_REMARK = "camera not recognised, so alarms are off; the video is compared only with itself"


def describe_sensitivity(detector: Detector) -> list[str]:
    """Say where alarms begin for each camera, and which cues lack the normal footage to raise any."""
    if detector.threshold is None:
        return []
    sentences = []
    for number, camera in enumerate(detector.cameras, start=1):
        prefix = f"camera {number}: " if len(detector.cameras) > 1 else ""
        for name, scale in score_scales(camera, detector.threshold).items():
            cue = cue_class(name)
            amount = scale.amount_at(detector.threshold)
            if name in _waiting_cues(camera):
                sentences.append(f"{prefix}alarms for '{cue.reasons[0]}' need {describe_need(camera, name)}")
            elif np.isfinite(amount) and (sentence := cue.sensitivity(amount)):
                sentences.append(prefix + sentence)
    if detector.ignore:
        ignored = stored_mask(detector.ignore, *detector.cameras[0].camera.shape).mean()
        sentences.insert(0, f"{max(1, round(100 * ignored))} % of the frame is ignored")
    return sentences


def _waiting_cues(camera: CameraModel) -> list[str]:
    """Return the cues that raise no alarms yet, but would with more normal footage."""
    silent = (name for name in camera.statistics if not can_alarm(camera, name))
    return [name for name in silent if np.isfinite(cue_class(name).min_normal_seconds)]


def _capped_reasons(camera: CameraModel) -> list[str]:
    """Return the reasons whose scores are compressed to below the alarm threshold."""
    cues = [cue_class(name) for name in sorted(camera.statistics) if not can_alarm(camera, name)]
    return [reason for cue in cues for reason in (*cue.reasons, cue.uncalibrated_reason) if reason]


def reason_phrases(detector: Detector) -> dict[str, str]:
    """Return reason -> the words for its objects' values, for the reasons that have any."""
    cues = [cue_class(name) for camera in detector.cameras for name in camera.statistics]
    return {reason: cue.phrase for cue in cues for reason in cue.reasons if cue.phrase}


def scores_statistics(
    detector: Detector, timelines: Sequence[Timeline], facts: Mapping[str, Mapping[str, Any]]
) -> dict[str, Any]:
    """Return the statistics of a `scores` artifact. `facts` holds the facts of each video, by its SHA-256."""
    cameras = {source: each["camera"] for source, each in facts.items() if each["camera"] is not None}
    statistics = {
        **_video_statistics(facts, _untrained_outages(detector, timelines, cameras)),
        "timelines": [[video.source for video in each.videos] for each in timelines if len(each.videos) > 1],
        **_camera_statistics(detector, cameras),
    }

    hours = {source: each["cues"].get("hours") for source, each in facts.items()}
    if days := daily_activity(detector.cameras, cameras, hours):
        statistics["days"] = days
    return statistics


def _video_statistics(facts: Mapping[str, Mapping[str, Any]], untrained: Mapping[str, Any]) -> dict[str, Any]:
    """Return the videos with remarks, with an unrecognised camera, and with outages, such as those in `untrained`."""
    remarks = {source: _remarks(each) for source, each in facts.items()}
    outages = {source: each["outages"] for source, each in facts.items() if each["outages"]}
    return {
        "of_videos": {source: each for source, each in remarks.items() if each},
        "strangers": [source for source, each in facts.items() if each.get("unrecognised")],
        "outages": {**outages, **untrained},
    }


def _camera_statistics(detector: Detector, cameras: Mapping[str, int]) -> dict[str, Any]:
    """Return what the cameras can detect. `cameras` has the camera of each video."""
    waiting = {name for camera in set(cameras.values()) for name in _waiting_cues(detector.cameras[camera])}
    return {
        "cameras": cameras,
        "normal_seconds": {source: detector.cameras[camera].seconds for source, camera in cameras.items()},
        "sensitivity": describe_sensitivity(detector),
        "uncalibrated": [cue_class(name).reasons[0] for name in sorted(waiting)],
        "capped": [_capped_reasons(camera) for camera in detector.cameras],
        "phrases": reason_phrases(detector),
    }


def _untrained_outages(
    detector: Detector, timelines: Sequence[Timeline], cameras: Mapping[str, int]
) -> dict[str, list[list[int | str]]]:
    """Return an outage for each whole video whose camera has too little normal footage for any cue to alarm."""
    if detector.threshold is None:
        return {}
    deaf = [not any(can_alarm(camera, name) for name in camera.statistics) for camera in detector.cameras]
    videos = (video for timeline in timelines for video in timeline.videos if video.source in cameras)
    return {video.source: [[0, video.frames - 1, "untrained"]] for video in videos if deaf[cameras[video.source]]}


def _remarks(facts: Mapping[str, Any]) -> list[str]:
    of_cues = [remark for each in facts["cues"].values() for remark in each.get("remarks", ())]
    return [*([UNSEEN_CAMERA_REMARK] if facts.get("unrecognised") else []), *of_cues]
