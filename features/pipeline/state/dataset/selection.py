"""Which of a run's videos a step or a model may use."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from features.datasets.base import Video
from features.models.base import Supervision


@dataclass(frozen=True)
class VideoSelection:
    """The videos of a dataset-wide step, split into usable and failed ones.

    used    rows of the usable videos
    failed  row -> why the video cannot be used
    """

    used: Sequence[int]
    failed: Mapping[int, str]

    @property
    def total(self) -> int:
        """Number of videos, used or failed."""
        return len(self.used) + len(self.failed)


def is_training_example(video: Video, one_class: bool) -> bool:
    """Return whether a video is labelled and, for a one-class model, labelled normal."""
    annotation = video._listed_annotation
    return annotation is not None and not (one_class and annotation.abnormal)


def suits_supervision(video: Video, taught: Supervision) -> bool:
    """Return whether a model with this supervision may train on a video. Without labels, not on abnormal ones."""
    if taught == "pixels":
        return bool(video.truth)
    if taught:
        return True
    annotation = video._listed_annotation
    is_labelled_abnormal = annotation is not None and annotation.abnormal
    return not (video.split == "train" and is_labelled_abnormal)
