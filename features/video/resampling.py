"""The frames that FFmpeg and MediaPipe choose when they resample a video to a constant rate.

Both assign each frame to the output slot round(t * fps), using the container's timestamps as they are. FFmpeg's `fps`
filter fills a slot with the last frame up to it. MediaPipe's `PacketResamplerCalculator` takes, of those frames, the
one nearest to the slot's time. Unlike them, these functions skip recording gaps instead of repeating a frame.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Literal

import numpy as np

from features.video.rate import GAP_SECONDS, GAP_STEPS

Resampling = Literal["previous", "ffmpeg", "mediapipe"]
# Both tools compute with integers. This many seconds decide an exact tie the same way in floating point.
TIE_TOLERANCE = 1e-9


def output_slot(seconds: Any, fps: float) -> np.ndarray:
    """Round times to int64 numbers of output frames, with halves rounded up."""
    return np.asarray(np.floor((seconds + TIE_TOLERANCE) * fps + 0.5), np.int64)


def resample(seconds: np.ndarray, gaps: Sequence[int], fps: float, rule: Resampling) -> np.ndarray:
    """Return the int64 numbers of the chosen frames, given all frame times and the frames that precede a gap."""
    slots = output_slot(seconds, fps)
    stops = slots[[*gaps, -1]] + 1
    if rule == "ffmpeg" and len(seconds) > 1:  # it stops when the last frame ends
        stops[-1] = max(slots[0] + 1, output_slot(seconds[-1] + np.median(np.diff(seconds)), fps))
    starts = slots[[0, *(gap + 1 for gap in gaps)]]
    wanted = np.unique(np.concatenate([np.arange(start, stop) for start, stop in zip(starts, stops, strict=True)]))
    latest = np.searchsorted(slots, wanted, side="right") - 1
    if rule == "ffmpeg":
        return latest.astype(np.int64)
    nearest = np.searchsorted((seconds[:-1] + seconds[1:]) / 2, wanted / fps + TIE_TOLERANCE, side="right")
    return np.asarray(np.minimum(nearest, latest), np.int64)


def resample_stream(
    frames: Iterable[tuple[float, Any]], fps: float, rule: Resampling, step: float
) -> Iterator[tuple[float, Any]]:
    """Apply `resample` to a stream of (time, frame) pairs. `step` is the expected frame interval in seconds."""
    number, latest, chosen = 0, None, None
    for pair in frames:
        seconds = pair[0]
        slot = int(output_slot(pair[0], fps))
        if latest is not None and chosen is not None:
            gap = seconds - latest[0] > max(GAP_SECONDS, GAP_STEPS * step)
            step = step if gap else seconds - latest[0]
            if slot > number:
                yield chosen
                yield from [latest] * (0 if gap else slot - number - 1)
                chosen = latest
        number = slot
        if rule == "ffmpeg" or chosen is None or (chosen[0] + seconds) / 2 <= slot / fps + TIE_TOLERANCE:
            chosen = pair
        latest = pair
    if latest is not None and chosen is not None:
        ends = rule == "ffmpeg" and np.isfinite(step)
        yield from [chosen] * (max(1, int(output_slot(latest[0] + step, fps))) - number if ends else 1)
