"""Frames of a live source that are stamped in bursts."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from features.utils.text.urls import redact
from features.video.bursts import (
    BURST_SECONDS,
    MAX_MEAN_FPS,
    STRETCH_SECONDS,
    BurstDetector,
    describe_bursts,
    file_remedy,
    stream_remedy,
)
from features.video.rate import snap_rate


def skip_late_frames(
    frames: Iterable[tuple[float, Any]], detector: BurstDetector, stated_fps: float
) -> Iterator[tuple[float, Any]]:
    """Keep only the last (seconds, frame) of each burst, since the others were captured before their timestamps.

    So a catch-up looks like a skip and not like fast motion, also while `detector` cannot yet tell whether bursts last.
    """
    held = None
    for seconds, frame in frames:
        if held is not None:
            interval = seconds - held[0]
            detector.add(interval)
            fps = detector.total.fps if seconds >= STRETCH_SECONDS else stated_fps
            if interval >= BURST_SECONDS or fps > MAX_MEAN_FPS:
                yield held
        held = seconds, frame
    if held is not None:
        yield held


def burst_remedy(source: str, detector: BurstDetector) -> str:
    """Return how to give a source even timestamps."""
    if Path(source).is_file():
        return file_remedy(Path(source), detector.total.fps)
    return stream_remedy(snap_rate(detector.fps))


def burst_problem(source: str, detector: BurstDetector) -> str:
    """Return why a source that has ended is rejected, if most of its frames were stamped in bursts; else ""."""
    return describe_bursts(redact(source), burst_remedy(source, detector)) if detector.total.are_bursts else ""
