"""Peaks and plateaus in a video's scores."""

from collections.abc import Callable, Iterable

import numpy as np

from features.evaluate.alarms import find_alarms
from features.models.events import AnomalyEvent, find_events


def peaks_or_plateaus(smoothed: np.ndarray, fps: float, level: Callable[[], float]) -> Iterable[AnomalyEvent]:
    """Return the events in a video's smoothed scores (frames,), highest first.

    A maximum that fills half of the video is its median, so it is compared with the `level` of all videos instead.
    """
    if not is_mostly_at_maximum(smoothed):
        return find_events(smoothed, fps)
    highest, base = float(smoothed.max()), level()
    plateaus = find_alarms(smoothed, fps, (highest + base) / 2) if highest > base else []
    return sorted(plateaus, key=lambda event: -event.score)


def is_mostly_at_maximum(smoothed: np.ndarray) -> bool:
    return bool(len(smoothed) and smoothed.max() <= np.median(smoothed))
