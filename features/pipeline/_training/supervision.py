"""Which videos a model may train on."""

from features.datasets.base import Video
from features.models.base import Supervision


def is_training_example(video: Video, one_class: bool) -> bool:
    """Return whether a video is labelled and, for a one-class model, labelled normal."""
    return video.annotation is not None and not (one_class and video.annotation.abnormal)


def suits_supervision(video: Video, taught: Supervision) -> bool:
    """Return whether a model with this supervision may train on a video. Without labels, not on abnormal ones."""
    if taught == "pixels":
        return bool(video.truth)
    return bool(taught) or not (video.split == "train" and video.annotation and video.annotation.abnormal)
