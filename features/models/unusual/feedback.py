"""Conversion of a false alarm into a mark that suppresses similar events."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from features.models.unusual.marks import Mark, cover_with_areas
from features.models.unusual.recipe import cue_class
from features.models.unusual.scorer import Detector, FrameScores


def mark_from_evidence(detector: Detector, parts: Sequence[FrameScores], start: int, stop: int) -> Mark | None:
    """Build a mark from the activity that scores near or above the threshold in a range of frames, or return None."""
    camera = next((part.camera for part in parts if part.evidence and part.stop > start), None)
    parts = [part for part in parts if part.camera == camera]
    fields: dict[str, Any] = {}
    cues = []
    for name in sorted({name for part in parts for name in part.evidence}):
        rows = np.concatenate([part.evidence[name] for part in parts if name in part.evidence])
        rows = rows[(rows[:, 0] >= start) & (rows[:, 0] < stop)]
        if not len(rows):
            continue
        areas = cover_with_areas(rows[:, 1:3], rows[:, 3:])
        if field := cue_class(name).mark_field:
            fields[field] = areas
        else:
            cues.append((name, areas))
    if camera is None or not (fields or cues):
        return None
    times = _peak_speed(parts, start, stop) if "speeds" in fields else 0.0
    return Mark(camera=detector.cameras[camera].sources[0], cues=tuple(cues), times=times, **fields)


def _peak_speed(parts: Sequence[FrameScores], start: int, stop: int) -> float:
    """Return the highest multiple of the usual speed. It is the value of the objects whose first reason scores."""
    peaks = [0.0]
    for objects in (part.objects for part in parts):
        rows = (objects.frames >= start) & (objects.frames < stop) & (objects.reasons[:, 0] > 0)
        peaks.append(float(np.nanmax(objects.values[rows], initial=0)))
    return max(peaks)
