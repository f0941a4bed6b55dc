"""Timestamps for live sources that send none, such as MJPEG over HTTP. FFmpeg would assume 25 fps."""

import time
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from typing import Any

import numpy as np

from features.video.live.state import SourceState

TIME_BASE = Fraction(1, 10**9)
MEASURING_SECONDS = 2.0  # packets wait this long at the start and after a pause, while their rate is measured
RATE_SECONDS = 5.0  # the rate then follows the arrivals of this long
MIN_ARRIVALS = 3
BURST_SECONDS = 0.05  # packets within this time count as one arrival
RATE_TOLERANCE = 0.03  # a smaller change is noise, and would make `fps` repeat and skip frames
JITTER_SECONDS = 0.3  # arrivals may be this far from their timestamps before the clock is corrected
PAUSE_SECONDS = 1.0


def stamp_arrivals(packets: Iterable[Any], interval: float, state: SourceState) -> Iterator[Any]:
    """Set the timestamps of packets, in `TIME_BASE`. They must be read as soon as they arrive."""
    arrivals = ((time.monotonic(), packet) for packet in packets)
    clock = ArrivalClock(interval)
    for seconds, packet in clock.smooth(arrivals):
        assert clock.origin is not None
        state.arrived = clock.origin
        packet.pts = packet.dts = round(seconds / TIME_BASE)
        yield packet


class ArrivalClock:
    """Estimates when frames were captured from when they arrive. `interval` applies until one is measured."""

    def __init__(self, interval: float) -> None:
        self._interval = interval
        self._arrivals: deque[float] = deque()
        self.origin: float | None = None  # the capture of the first frame, on the clock of the arrivals
        self._seconds = 0.0  # of the latest frame

    def smooth(self, arrivals: Iterable[tuple[float, Any]]) -> Iterator[tuple[float, Any]]:
        """Map (arrival, item) to (seconds since the first item, item)."""
        held: list[Any] = []
        for arrival, item in arrivals:
            is_after_pause = not self._arrivals or arrival - self._arrivals[-1] > PAUSE_SECONDS + self._interval
            if is_after_pause and held and self._can_measure():
                yield from self._release(held)
            if not held and not is_after_pause:
                yield self._follow(arrival), item
                continue
            if not held:
                self._arrivals.clear()
            self._arrivals.append(arrival)
            held.append(item)
            if arrival - self._arrivals[0] >= MEASURING_SECONDS and self._can_measure():
                yield from self._release(held)
        if held:
            yield from self._release(held)

    def _release(self, held: list[Any]) -> Iterator[tuple[float, Any]]:
        """Time the items after a pause. A backlog fills the pause; without one, it remains as a gap."""
        self._measure()
        offsets = np.arange(len(held)) * self._interval
        captured = float((np.array(self._arrivals) - offsets).min())  # no frame arrives early
        if self.origin is None:
            self.origin = captured
            first = 0.0
        else:
            first = self._seconds + self._interval
            missing = captured - self.origin - first
            first += round(missing / self._interval) * self._interval if missing > JITTER_SECONDS else 0.0
        yield from zip((first + offsets).tolist(), held, strict=True)
        self._seconds = first + float(offsets[-1])
        held.clear()

    def _follow(self, arrival: float) -> float:
        """Advance by one interval, stretched or shortened if the clock has drifted from the arrivals."""
        assert self.origin is not None
        self._arrivals.append(arrival)
        while len(self._arrivals) > MIN_ARRIVALS and arrival - self._arrivals[0] > RATE_SECONDS:
            self._arrivals.popleft()
        self._measure()
        error = arrival - self.origin - self._seconds - self._interval
        drift = error - np.clip(error, -JITTER_SECONDS, JITTER_SECONDS)
        self._seconds += self._interval * float(1 + np.clip(drift / RATE_SECONDS, -0.2, 0.2))
        return self._seconds

    def _can_measure(self) -> bool:
        """Return whether the recent arrivals show a rate, which a burst does not."""
        elapsed = np.array(self._arrivals) - self._arrivals[0]
        return bool(elapsed[-1] >= MEASURING_SECONDS / 4) and len(np.unique(elapsed // BURST_SECONDS)) >= MIN_ARRIVALS

    def _measure(self) -> None:
        """Update the interval, preferring the current one and then a whole number of frames per second."""
        if not self._can_measure():
            return
        measured = _median_interval(self._arrivals)
        whole = 1 / max(1, round(1 / measured))
        preferred = (whole,) if self.origin is None else (self._interval, whole)
        self._interval = next((each for each in preferred if abs(each / measured - 1) < RATE_TOLERANCE), measured)


def _median_interval(arrivals: Sequence[float]) -> float:
    """Return the Theil-Sen slope of arrival times. They are sampled evenly in time, so that a burst counts once."""
    times = np.array(arrivals)
    moments = np.linspace(times[0] + BURST_SECONDS, times[-1] - BURST_SECONDS, 16)  # the last burst may be incomplete
    frames = np.unique(np.searchsorted(times, moments, side="right") - 1)
    if len(frames) == 1:
        frames = np.append(frames, len(times) - 1)
    earlier, later = (frames[side] for side in np.triu_indices(len(frames), 1))
    return float(np.median((times[later] - times[earlier]) / (later - earlier)))
