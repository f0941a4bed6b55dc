"""Reading the compressed packets of a live source."""

import time
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import dropwhile
from typing import Any

import av

from features.video.rate import GAP_SECONDS

REMEMBERED_PACKETS = 10_000  # minutes of video; FFmpeg joins a live playlist three segments from its end


def read_packets(
    container: Any, stream: Any, wait: float, on_error: Callable[[Exception], None], is_live_playlist: bool
) -> Iterator[Any]:
    """Yield a stream's packets until none arrives for `wait` seconds. `on_error` gets what ended it early."""
    latest = time.monotonic()
    try:
        for packet in container.demux():
            if is_live_playlist and time.monotonic() - latest > wait:
                _stop_reloading(container)
                latest = time.monotonic()
            if packet.stream.index == stream.index and packet.size:
                yield packet
                latest = time.monotonic()
            if time.monotonic() - latest > wait:  # only audio is arriving
                raise TimeoutError
    except (av.FFmpegError, TimeoutError) as error:  # the stream disconnected, or the file stopped growing
        on_error(error)


def _stop_reloading(container: Any) -> None:
    """End a playlist. At a timeout, FFmpeg returns the packets that it holds, and would then wait as long again."""
    for stream in container.streams:
        stream.discard = av.stream.Discard.all


def pace_packets(packets: Iterable[Any], interval: float) -> Iterator[Any]:
    """Yield packets in real time, but skip gaps. Those without timestamps are `interval` seconds apart."""
    due = time.monotonic()
    previous = None
    for packet in packets:
        step = interval if None in (previous, packet.dts) else float((packet.dts - previous) * packet.time_base)
        due += step if 0 <= step <= GAP_SECONDS else interval
        previous = packet.dts
        time.sleep(max(0.0, due - time.monotonic()))
        yield packet


class PlaylistHistory:
    """The packets that a playlist has delivered. It offers them again at each reconnection."""

    def __init__(self) -> None:
        self._seen: deque[tuple[int, int]] = deque(maxlen=REMEMBERED_PACKETS)

    def __bool__(self) -> bool:
        return bool(self._seen)

    def skip_seen(self, packets: Iterable[Any], complete: bool) -> Iterator[Any]:
        """Yield the packets from the first new one on.

        A restarted encoder repeats timestamps, so the content counts too. But a playlist that is `complete` by now is
        read from its very start, which may be before the first packet seen.
        """
        seen = set(self._seen)
        latest = self._seen[-1][0] if self._seen and complete else None

        def is_old(packet: Any) -> bool:
            return _identify(packet) in seen or (latest is not None and (packet.pts or 0) <= latest)

        for packet in dropwhile(is_old, packets):
            self._seen.append(_identify(packet))
            yield packet


def _identify(packet: Any) -> tuple[int, int]:
    return packet.pts or 0, zlib.crc32(packet)
