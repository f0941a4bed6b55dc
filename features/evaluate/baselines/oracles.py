"""Oracles: reference scores that use the test labels, and so bound what video-level classification can achieve."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from features.evaluate.baselines.catalogue import middle_of_video


@dataclass(frozen=True)
class Oracle:
    """A frame score that is computed from the test labels, as a bound.

    It shows what can be achieved with a perfect video-level label, optionally weighted by position, and no temporal
    localisation.

    description  one line for the report
    compute      maps labels, int8 (frames,) of 1, 0 and -1 (unknown), to float64 (frames,) in 0..1
    """

    name: str
    version: int
    description: str
    compute: Callable[[np.ndarray], np.ndarray]


def perfect_video_label(labels: np.ndarray) -> np.ndarray:
    """Score all frames 1 if the video has an anomalous frame, else 0."""
    return np.full(len(labels), float((labels == 1).any()))


def perfect_label_in_the_middle(labels: np.ndarray) -> np.ndarray:
    """Weight the perfect video label by 1 - |t / n - 1/2| at frame t of n, which peaks mid-video."""
    return np.asarray(perfect_video_label(labels) * middle_of_video({}, len(labels)))


ORACLES: dict[str, Oracle] = {
    oracle.name: oracle
    for oracle in (
        Oracle("perfect video label", 1, "1 in abnormal videos, 0 in normal ones", perfect_video_label),
        Oracle(
            "perfect video label x middle",
            1,
            "the perfect video label, highest in the middle of each video",
            perfect_label_in_the_middle,
        ),
    )
}
