"""The digest of what a manifest says about each video, computed without reading the videos' indexes."""

import hashlib
import json
from collections.abc import Callable

import numpy as np

from features.datasets.base import Annotation, Dataset, Video
from features.errors import DatasetError
from features.pipeline.state.dataset.videos import RunVideos

_NO_LABEL_BYTES = b"none"
# The `labels_digest` of a video without frame labels.
NO_LABELS = hashlib.sha256(_NO_LABEL_BYTES).hexdigest()


def metadata_digest(videos: RunVideos, frames_digest: str, dataset_of: Callable[[Video], Dataset]) -> str:
    """Hash the frame sampling, and the name, split, annotation and frame labels of each usable video."""
    hasher = hashlib.sha256(frames_digest.encode())
    for video, source, problem, frames in zip(
        videos, videos.digests, videos.problems, videos.frames.tolist(), strict=True
    ):
        if source and not problem:
            labels = _label_bytes(dataset_of(video), video.id, frames)
            # The digests in stored manifests lack these fields. The source's digest covers `entry`.
            recording = video.recording and {
                key: value for key, value in vars(video.recording).items() if key not in ("entry", "spare_frames")
            }
            row = (video.id, source, video.split, video.annotation, recording, len(labels))
            hasher.update(json.dumps(row, default=vars).encode() + labels)
    return hasher.hexdigest()


def labels_digest(dataset: Dataset, video: str, frames: int) -> str:
    """Hash one video's frame labels."""
    return hashlib.sha256(_label_bytes(dataset, video, frames)).hexdigest()


def _label_bytes(dataset: Dataset, video: str, frames: int) -> bytes:
    try:
        labels = dataset.labels_for(video, frames)
    except DatasetError:  # the survey reports it, unless frames that cannot be decoded explain it
        return b"invalid"
    return _NO_LABEL_BYTES if labels is None else np.ascontiguousarray(labels, np.int8).tobytes()


def annotation_content(annotation: Annotation | None) -> list[object] | None:
    """Return an annotation as it enters a key. `filed_as` is left out if empty, so that earlier keys stay valid."""
    if annotation is None:
        return None
    content: list[object] = [annotation.category, annotation.runs]
    if annotation.filed_as:
        content.append(annotation.filed_as)
    return content
