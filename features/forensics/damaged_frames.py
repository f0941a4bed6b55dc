"""Aligning a dataset's labels with scores that, like those of a run, leave out the frames that cannot be decoded."""

from collections.abc import Mapping
from contextlib import suppress

import numpy as np

from features.datasets.base import Dataset
from features.errors import DatasetError, SourceError
from features.video.reading import make_index


def labels_of_scored_frames(
    dataset: Dataset, labels: Mapping[str, np.ndarray], scores: Mapping[str, np.ndarray]
) -> dict[str, np.ndarray]:
    """Drop the labels of undecodable frames from each video that has exactly one score per decodable frame.

    As in a run, a missing last label repeats the one before it if the dataset allows that.
    """
    gaps = {video: len(labels[video]) - len(scores[video]) for video in labels if video in scores}
    short = {video for video, gap in gaps.items() if 0 < gap < len(scores[video])}
    aligned = dict(labels)
    if dataset._may_lack_last_label:
        aligned |= {name: np.append(labels[name], labels[name][-1:]) for name, gap in gaps.items() if gap == -1}
    if len(gaps) > 2 and 2 * len(short) > len(gaps):  # the scorer's rule, not damage: no need to read all videos
        return aligned
    try:
        videos = dataset.videos() if short else ()
    except DatasetError:  # an audit needs only the annotation, so there may be no videos
        return aligned
    for video in (video for video in videos if video.id in short and video.recording is None):
        with suppress(SourceError, OSError):  # the audit reports the mismatch
            index = make_index(video.path)
            if index.frames == len(scores[video.id]) and (places := index.places(len(labels[video.id]))) is not None:
                aligned[video.id] = labels[video.id][places]
    return aligned
