"""Decoding the packets of a live source, and the time of each frame."""

import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from fractions import Fraction
from statistics import median_low
from typing import Any

import av

from features.video.live.backlog import Dropped
from features.video.live.state import Gap, SourceState
from features.video.rate import MIN_TICKS_PER_FRAME

# Video is missing if a step exceeds both this many seconds and this many usual steps. An event fits in far less than
# the gaps at which `features.video.rate` splits a recording.
MISSING_SECONDS = 2.0
MISSING_STEPS = 5


def decode_packets(
    packets: Iterable[Any], stream: Any, wait: float, on_error: Callable[[Exception], None]
) -> Iterator[Any]:
    """Yield PyAV frames and each `Dropped`. Undecodable packets are skipped, for up to `wait` seconds."""
    latest = time.monotonic()
    try:
        for packet in packets:
            for frame in _decode(packet, stream):
                yield frame
                latest = time.monotonic()
            if time.monotonic() - latest > wait:
                raise TimeoutError
    except (av.FFmpegError, TimeoutError) as error:
        on_error(error)
    yield from _flush(stream)


def _decode(packet: Any, stream: Any) -> list[Any]:
    if isinstance(packet, Dropped):
        return [*_flush(stream), packet]
    with suppress(av.InvalidDataError):
        return list(packet.decode())
    return []


def _flush(stream: Any) -> list[Any]:
    """Return the frames that the decoder still holds, and reset it."""
    frames = []
    with suppress(av.FFmpegError):
        frames = stream.decode(None)
    stream.codec_context.flush_buffers()
    return frames


class FrameClock:
    """Times the frames of one connection, and notes their rate and gaps in `state`.

    A backward clock jump counts as one normal interval. AVI has no presentation timestamps, and in some files they run
    backwards. Decoding timestamps are used in those cases; see `features.video.decoding.timestamps`.
    """

    def __init__(self, time_base: Fraction, interval: float, has_pts: bool, state: SourceState) -> None:
        self._time_base = time_base
        self._has_pts = has_pts
        self._state = state
        self._interval = interval
        self._steps = deque([interval], maxlen=9)  # with gaps, so that a time lapse soon has none
        self._frames = 0
        self._length = 0.0  # of these frames, without gaps

    def time(self, frames: Iterable[Any]) -> Iterator[tuple[float, Any]]:
        """Yield (seconds since the first frame, PyAV frame)."""
        seconds = Fraction()  # a sum of floats would drift from the grid of `fps` within hours
        last = None
        dropped = 0
        for frame in frames:
            if isinstance(frame, Dropped):
                dropped += frame.packets
                continue
            if last is not None:
                step = self._step(last, frame)
                step = Fraction(self._interval) * (1 + dropped) if step is None else step
                self._note(Gap(float(seconds), float(seconds + step), bool(dropped)), float(step))
                seconds += step
            last = frame
            dropped = 0
            yield float(seconds), frame

    def _step(self, last: Any, frame: Any) -> Fraction | None:
        step = self._between(last.pts, frame.pts) if self._has_pts else None
        if step is not None:
            return step
        self._has_pts = self._has_pts and frame.dts is None
        return self._between(last.dts, frame.dts)

    def _between(self, one: int | None, other: int | None) -> Fraction | None:
        """Return the seconds between two timestamps, or None if either is missing or they run backwards."""
        return None if one is None or other is None or other < one else (other - one) * self._time_base

    def _note(self, span: Gap, step: float) -> None:
        if span.dropped or step > longest_step(self._steps):
            self._state.new_gaps.append(span)
        elif step:
            self._interval = step
            self._frames += 1
            self._length += step
            self._state.rate = self._frames / self._length
        self._steps.append(step)


def longest_step(steps: Iterable[float]) -> float:
    """Return the most seconds between two frames that are not a gap, given some recent steps."""
    return max(MISSING_SECONDS, MISSING_STEPS * median_low(steps))


def undo_rounding(frames: Iterable[tuple[float, Any]], rate: float, tick: float) -> Iterator[tuple[float, Any]]:
    """Restore the times of a constant `rate` that a container has rounded to ticks, like `exact_seconds`."""
    is_constant = tick * MIN_TICKS_PER_FRAME <= 1 / rate
    for number, (seconds, frame) in enumerate(frames):
        is_constant = is_constant and abs(seconds - number / rate) < tick
        yield number / rate if is_constant else seconds, frame
