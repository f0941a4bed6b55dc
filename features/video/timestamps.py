"""When the frames of a video are shown, from what its container says of them. Used only in the decoding process."""

from bisect import bisect
from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from itertools import accumulate, islice, pairwise, takewhile
from statistics import median
from typing import Any, NamedTuple

from features.video.decoding import Decoding, Packet
from features.video.index import Clock

# A clock that was set back now and then still tells the steps. One that runs backwards more often tells nothing.
SELDOM = 0.1
# By whether the frames have rising time stamps.
CLOCKS: tuple[Clock, Clock] = ("frame rate", "timestamps")
# Frames that a decoder may hold until later ones are decoded.
MOST_HELD = 16


class Shown(NamedTuple):
    """What is known of when a frame is shown.

    stamp    its own time stamp, in ticks
    decoded  when the packet was decoded that let the decoder give the frame
    packet   its own packet
    """

    stamp: int | None
    decoded: int | None
    packet: Packet | None


@dataclass(frozen=True)
class Times:
    """When frames are shown.

    ticks    of each frame, the first at 0
    base     seconds per tick, as (numerator, denominator)
    clock    where they come from, see `Index.clock`
    missing  numbers, in the whole video, of the frames that were lost between the others
    """

    ticks: list[int]
    base: tuple[int, int]
    clock: Clock
    missing: tuple[int, ...] = ()


def times_of(frames: Sequence[Shown], decoding: Decoding, stream: Any) -> Times:
    """When the frames of a decoded stream are shown.

    AVI has no time stamps: FFmpeg makes them up, and wrongly for H.264. It has the times at which packets are decoded.
    A frame is shown when the packet is decoded that lets the decoder give it.
    """
    own, given = _rising([frame.stamp for frame in frames]), _given([frame.decoded for frame in frames])
    lost, clock = _lost_behind(frames, decoding), CLOCKS[bool(own)]
    if given and (stream.container.format.name == "avi" or not own):
        return _times(given, _gaps_at([packet.decoded for packet in lost], given), stream.time_base, clock)
    if own:
        return _times(own, [packet.shown for packet in lost], stream.time_base, clock)
    known = [frame.stamp for frame in frames if frame.stamp is not None]
    if len(known) == len(frames) and sum(one > other for one, other in pairwise(known)) < SELDOM * len(known):
        return _times(_onward(known), [], stream.time_base, clock)
    places = [frame.packet.number for frame in frames if frame.packet] if lost else range(len(frames))
    base = 1 / (stream.average_rate or Fraction(25))
    return _times(sorted(places), [packet.number for packet in lost], base, clock)


def _rising(stamps: Sequence[int | None]) -> Sequence[int]:
    """The time stamps, if all are known and none is below the one before; else none.

    One that strays beyond those after it is put between its neighbours.
    """
    known = [stamp for stamp in stamps if stamp is not None]
    if len(known) < len(stamps):
        return ()
    falls = [number for number, (one, other) in enumerate(pairwise(known)) if one > other]
    if len(falls) == 1 and (stray := falls[0]) and known[stray - 1] <= known[stray + 1]:
        known[stray] = (known[stray - 1] + known[stray + 1]) // 2
        return known
    return () if falls else known


def _given(decoded: Sequence[int | None]) -> Sequence[int]:
    """The times at which the decoder gives frames, if they rise; else none.

    At the end it gives the frames that it still has, without a time. They follow in usual steps.
    """
    known = list(takewhile(lambda time: time is not None, decoded))
    rising = _rising(known)
    if len(rising) < max(2, len(decoded) - MOST_HELD) or any(time is not None for time in decoded[len(known) :]):
        return ()
    usual = _usual_step(rising)
    return [*rising, *(rising[-1] + usual * late for late in range(1, len(decoded) - len(rising) + 1))]


def _usual_step(stamps: Sequence[int]) -> int:
    return round(median(other - one for one, other in pairwise(stamps) if other >= one))


def _onward(stamps: Sequence[int]) -> Sequence[int]:
    """Time stamps of a clock that was set back: the next frame comes a usual step after the one before."""
    usual = _usual_step(stamps)
    steps = (other - one for one, other in pairwise(stamps))
    return list(accumulate((step if step >= 0 else usual for step in steps), initial=0))


def _lost_behind(frames: Sequence[Shown], decoding: Decoding) -> list[Packet]:
    """The packets without a frame from each damaged place to the next key frame: others need what was lost there."""
    packets = {frame.packet for frame in frames if frame.packet}
    if len(packets) < len(frames):  # this decoder does not say where its frames come from
        return []
    # A stream that was cut begins with packets of which nobody expects frames.
    begin = next((packet.number for packet in decoding.packets if packet.key), 0)
    found: set[Packet] = set()
    for lost in filter(lambda number: number >= begin, decoding.lost):
        behind = islice(decoding.packets, lost + 1, None)
        found |= {decoding.packets[lost], *takewhile(lambda packet: not packet.key, behind)}
    return sorted(found - packets)


def _gaps_at(lost: Sequence[int | None], shown: Sequence[int]) -> Sequence[int]:
    """The times of the frames that are missing where packets were lost, if nothing but steps tells them."""
    usual, places = max(_usual_step(shown), 1), [place for place in lost if place is not None]
    return [
        time
        for one, other in pairwise(shown)
        if other - one > usual and any(one - MOST_HELD * usual < place < other for place in places)
        for time in range(one + usual, other, usual)
    ]


def _times(shown: Sequence[int], lost: Sequence[int | None], base: Fraction, clock: Clock) -> Times:
    """The times of a whole video, in which those `lost` lie before or between the `shown` ones."""
    between = sorted({stamp for stamp in lost if stamp is not None and stamp < shown[-1]}.difference(shown))
    missing = tuple(bisect(shown, stamp) + before for before, stamp in enumerate(between))
    return Times([stamp - shown[0] for stamp in shown], (base.numerator, base.denominator), clock, missing)
