"""Annotations of a `folder` dataset: video-level labels and frame labels, combined for training."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence

import numpy as np

from features.datasets.annotations.video_labels import VideoLabel, merge_labels
from features.datasets.base import Annotation, Video, annotation_of_frames
from features.datasets.splits import ONE_CLASS_NOTE
from features.utils.run_lengths import find_runs
from features.utils.text.formatting import format_count
from features.utils.text.layout import MAX_LISTED, join_first


def annotation_from(video: str, label: VideoLabel | None, frames: np.ndarray | None) -> Annotation | None:
    """Combine a video-level label and frame labels into an annotation; None if neither is conclusive.

    The abnormal frames count as known only if every frame is labelled. Raises DatasetError if the two conflict.
    """
    if derived := annotation_of_frames(frames):
        label = merge_labels(video, label, VideoLabel(derived.category, "its frame labels"))
    return None if label is None else Annotation(label.category, derived.runs if derived else None)


def abnormal_runs(labels: np.ndarray) -> tuple[tuple[int, int], ...]:
    """Return the half-open intervals (start, stop) in which labels (frames,) are 1.

    >>> abnormal_runs(np.array([1, 0, 0, 1, 1]))
    ((0, 1), (3, 5))
    """
    return tuple((start, stop) for start, stop in find_runs(labels == 1).tolist())


def implicitly_normal(training: Sequence[Video], labelled: Collection[str]) -> list[Video]:
    """Return the unlabelled training videos if the user has labelled only the anomalies.

    If some videos are labelled normal, a missing label implies nothing. `labelled` has the IDs of videos with any kind
    of label.
    """
    known = [video.annotation for video in training if video.annotation]
    if not known or not all(annotation.abnormal for annotation in known):
        return []
    return [video for video in training if video.id not in labelled]


def label_summary(labels: Mapping[str, VideoLabel]) -> list[str]:
    """Return notes on the video-level labels: their counts, and which folders were read as categories."""
    if not labels:
        return []
    counts = Counter(label.category for label in labels.values())
    notes = [
        f"video-level labels: "
        f"{join_first([f'{number:,} {category}' for category, number in counts.most_common()], MAX_LISTED)}"
    ]
    if inferred := sorted({label.category for label in labels.values() if label.inferred}):
        notes.append(
            f"folders next to the normal one are read as anomaly categories: {join_first(inferred, MAX_LISTED)}; "
            f"if that is wrong, "
            "label their videos in split.csv, or set the dataset option labels: none"
        )
    return notes


def one_class_note(training: Sequence[Video]) -> list[str]:
    """Return a note that lists the training videos excluded from one-class training."""
    abnormal = [video.id for video in training if video.annotation and video.annotation.abnormal]
    if not abnormal:
        return []
    return [f"{ONE_CLASS_NOTE} {format_count(len(abnormal), 'abnormal video')}: {join_first(abnormal, MAX_LISTED)}"]
