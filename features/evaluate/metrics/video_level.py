"""Video-level detection: each video's highest score against whether it has an anomaly."""

from collections.abc import Mapping

import numpy as np

from features.evaluate.metrics.frame_level import UNKNOWN_LABEL, LabelledFrames

VIDEO_LEVEL_AUC = "video_level_auc"


def is_abnormal(frames: LabelledFrames, stated: bool | None) -> bool:
    """Return whether a video has an anomaly: by its video-level label if it has one, or else by its frame labels."""
    return bool((frames.labels == 1).any()) if stated is None else stated


def highest_scores(videos: Mapping[str, LabelledFrames], stated: Mapping[str, bool]) -> dict[str, LabelledFrames]:
    """Reduce each video to one label and one score. `stated` has the video-level labels that exist.

    Unlabelled frames may hold an anomaly, so they are left out of a video that is normal only by its frame labels.
    """
    reduced = {}
    for video, frames in videos.items():
        abnormal = is_abnormal(frames, stated.get(video))
        scores = frames.scores if abnormal or video in stated else frames.scores[frames.labels != UNKNOWN_LABEL]
        if len(scores):
            reduced[video] = LabelledFrames(np.array([abnormal], np.int8), scores.max(keepdims=True))
    return reduced
