"""An estimate of a video's frame count and rate without its recording gaps, for the forecast. Nothing is decoded."""

from contextlib import suppress
from typing import Any

import av
import numpy as np

from features.video.header import VideoHeader
from features.video.rate import GAP_SECONDS, find_gaps, mean_rate

SAMPLE_BYTES = 2_000_000  # of a longer file, only this much is read
MAX_BIT_RATE_RATIO = 4  # between the sample and the whole file; a higher one is taken for gaps


def with_footage(header: VideoHeader, container: Any, stream: Any) -> VideoHeader:
    """Add `footage_frames` and `footage_fps` if there is a sign of a gap."""
    if stream.frames:
        return header._replace(footage_fps=_rate_of_sample_table(stream, header.fps))
    if header.frames <= GAP_SECONDS * header.fps:
        return header

    # Matroska and MPEG-TS state only a duration.
    ticks, size = _read_sample(container, stream)
    seconds = np.sort(ticks) * float(stream.time_base)
    frames = len(ticks) if size < SAMPLE_BYTES else round(len(ticks) * container.size / size)
    if not find_gaps(seconds).size and header.frames <= MAX_BIT_RATE_RATIO * frames:
        return header
    return header._replace(footage_frames=frames, footage_fps=mean_rate(seconds))


def _rate_of_sample_table(stream: Any, fps: float) -> float:
    """Return the rate without gaps, if the duration has room for one and the header times all frames; else 0."""
    spare_seconds = stream.frames / fps - stream.frames / float(stream.guessed_rate or fps)
    if spare_seconds < GAP_SECONDS / 2 or len(stream.index_entries) != stream.frames:
        return 0.0
    return mean_rate(np.sort([entry.timestamp for entry in stream.index_entries]) * float(stream.time_base))


def _read_sample(container: Any, stream: Any) -> tuple[list[int], int]:
    """Return the timestamps of the first packets, and their total size in bytes."""
    ticks: list[int] = []
    size = 0
    with suppress(av.InvalidDataError):  # the index reports the damage
        for packet in container.demux(stream):
            if packet.pts is not None:
                ticks.append(packet.pts)
                size += packet.size
            if size >= SAMPLE_BYTES:
                break
    return ticks, size
