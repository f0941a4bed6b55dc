"""Recovery of frame presentation times from container timestamps. Runs only in the decoder process."""

from bisect import bisect
from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from itertools import accumulate, islice, pairwise, takewhile
from statistics import median
from typing import Any, NamedTuple

import av

from features.video.decoding.decoding import DecodingPass, Packet
from features.video.index import PlayerStart, TimestampSource

# Timestamps that jump back on fewer than this fraction of frames still give usable intervals.
MAX_BACKWARD_FRACTION = 0.1
# Indexed by whether the frames have non-decreasing presentation timestamps.
TIMESTAMP_SOURCES: tuple[TimestampSource, TimestampSource] = ("frame rate", "timestamps")
# Maximum number of frames that a decoder may buffer for reordering.
MAX_REORDER_FRAMES = 16
# In seconds. Audio priming and B-frames delay the first frame of many ordinary videos, whose times still start at 0.
_MAX_ORDINARY_DELAY, _MAX_PRIMING = 0.25, 0.15


class FrameTimestamps(NamedTuple):
    """The timestamps of one decoded frame.

    stamp    presentation timestamp (PTS), in ticks
    decoded  decoding timestamp (DTS) of the packet that made the decoder output the frame
    packet   the packet that encodes the frame
    """

    stamp: int | None
    decoded: int | None
    packet: Packet | None


@dataclass(frozen=True)
class FrameTimes:
    """The presentation times of a video's frames.

    ticks    time of each frame, starting at 0
    base     seconds per tick, as (numerator, denominator)
    clock    origin of the times; see `Index.clock`
    missing  original numbers of the frames that were lost before the last one
    """

    ticks: list[int]
    base: tuple[int, int]
    clock: TimestampSource
    missing: tuple[int, ...] = ()


def recover_frame_times(frames: Sequence[FrameTimestamps], decoding: DecodingPass, stream: Any) -> FrameTimes:
    """Determine the presentation times of a decoded stream's frames.

    AVI has only decoding timestamps, and the presentation timestamps that FFmpeg infers are wrong for H.264. An AVI
    frame is therefore timed by the packet that makes the decoder output it.
    """
    pts = _monotonic([frame.stamp for frame in frames])
    dts = _output_times([frame.decoded for frame in frames])
    lost = _lost_packets(frames, decoding)
    clock = TIMESTAMP_SOURCES[bool(pts)]
    if dts and (stream.container.format.name == "avi" or not pts):
        return _build_times(
            dts, _infer_missing_times([packet.decoded for packet in lost], dts), stream.time_base, clock
        )
    if pts:
        return _build_times(pts, [packet.shown for packet in lost], stream.time_base, clock)
    known = [frame.stamp for frame in frames if frame.stamp is not None]
    if len(known) == len(frames) and sum(one > other for one, other in pairwise(known)) < MAX_BACKWARD_FRACTION * len(
        known
    ):
        return _build_times(_remove_backward_jumps(known), [], stream.time_base, clock)
    positions = [frame.packet.number for frame in frames if frame.packet] if lost else range(len(frames))
    return _build_times(sorted(positions), [packet.number for packet in lost], 1 / decoding.rate, clock)


def measure_start(first: Any, decoding: DecodingPass, stream: Any) -> PlayerStart:
    """Measure when a player shows `first`, the first PyAV frame of a pass.

    Like FFmpeg, count from the earliest packet of any stream. The header's start of the video stream would not do: a
    recording may begin with packets that cannot be decoded without an earlier keyframe.
    """
    container, packet = stream.container, decoding.packets[0]
    format_name = container.format.name.partition(",")[0]
    has_pts = format_name not in ("avi", "asf") or first.dts is None
    shown, earliest = (first.pts, packet.shown) if has_pts else (first.dts, packet.decoded)
    if shown is None or earliest is None:  # a raw stream, for which players have no common clock
        return PlayerStart()
    origin = earliest * stream.time_base if container.start_time is None else container.start_time / av.time_base
    delay = shown * stream.time_base - origin
    offset = origin if format_name in ("mov", "matroska") else 0.0
    reordering = stream.codec_context.reorder_depth / (stream.guessed_rate or 25)
    ordinary = max(_MAX_ORDINARY_DELAY, reordering + _MAX_PRIMING)
    return PlayerStart(*(round(float(seconds), 3) if seconds > ordinary else 0.0 for seconds in (delay, offset)))


def _monotonic(stamps: Sequence[int | None]) -> Sequence[int]:
    """Return the timestamps if all are known and non-decreasing, and () otherwise.

    A single outlier that jumps ahead is replaced by the midpoint of its neighbours.
    """
    known = [stamp for stamp in stamps if stamp is not None]
    if len(known) < len(stamps):
        return ()
    decreases = [number for number, (one, other) in enumerate(pairwise(known)) if one > other]
    if len(decreases) == 1 and (outlier := decreases[0]) and known[outlier - 1] <= known[outlier + 1]:
        known[outlier] = (known[outlier - 1] + known[outlier + 1]) // 2
        return known
    return () if decreases else known


def _output_times(decoded: Sequence[int | None]) -> Sequence[int]:
    """Return the times at which the decoder outputs frames if they are non-decreasing, and () otherwise.

    The frames flushed at the end have no time, so they are extrapolated at the median interval.
    """
    known = list(takewhile(lambda time: time is not None, decoded))
    rising = _monotonic(known)
    if len(rising) < max(2, len(decoded) - MAX_REORDER_FRAMES) or any(
        time is not None for time in decoded[len(known) :]
    ):
        return ()
    interval = _median_interval(rising)
    return [*rising, *(rising[-1] + interval * late for late in range(1, len(decoded) - len(rising) + 1))]


def _median_interval(stamps: Sequence[int]) -> int:
    return round(median(other - one for one, other in pairwise(stamps) if other >= one))


def _remove_backward_jumps(stamps: Sequence[int]) -> Sequence[int]:
    """Remove backward clock jumps by replacing each with the median interval."""
    interval = _median_interval(stamps)
    steps = (other - one for one, other in pairwise(stamps))
    return list(accumulate((step if step >= 0 else interval for step in steps), initial=0))


def _lost_packets(frames: Sequence[FrameTimestamps], decoding: DecodingPass) -> list[Packet]:
    """Return the packets that gave no frame from each damaged packet to the next keyframe. They depend on it."""
    packets = {frame.packet for frame in frames if frame.packet}
    if len(packets) < len(frames):  # this decoder does not link frames to packets
        return []
    # A stream that was cut starts with packets before its first keyframe, which are not expected to decode.
    first_key = next((packet.number for packet in decoding.packets if packet.key), 0)
    affected: set[Packet] = set()
    for lost in filter(lambda number: number >= first_key, decoding.lost):
        following = islice(decoding.packets, lost + 1, None)
        affected |= {decoding.packets[lost], *takewhile(lambda packet: not packet.key, following)}
    return sorted(affected - packets)


def _infer_missing_times(lost: Sequence[int | None], shown: Sequence[int]) -> Sequence[int]:
    """Infer the times of missing frames from unusually long intervals near lost packets."""
    interval, lost_times = max(_median_interval(shown), 1), [lost_time for lost_time in lost if lost_time is not None]
    return [
        time
        for one, other in pairwise(shown)
        if other - one > interval
        and any(one - MAX_REORDER_FRAMES * interval < lost_time < other for lost_time in lost_times)
        for time in range(one + interval, other, interval)
    ]


def _build_times(
    shown: Sequence[int], lost: Sequence[int | None], base: Fraction, clock: TimestampSource
) -> FrameTimes:
    """Build the frame times, and number the `lost` frames that fall before or between the `shown` ones."""
    between = sorted({stamp for stamp in lost if stamp is not None and stamp < shown[-1]}.difference(shown))
    missing = tuple(bisect(shown, stamp) + before for before, stamp in enumerate(between))
    return FrameTimes([stamp - shown[0] for stamp in shown], (base.numerator, base.denominator), clock, missing)
