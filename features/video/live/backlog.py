"""The packets of a live source that wait for the model. Compressed, they take a hundredth of their frames' memory."""

import sys
import threading
import time
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

MAX_DELAY_SECONDS = 30.0
MAX_BYTES = 256_000_000


class Dropped(NamedTuple):
    """Takes the place of packets that were dropped."""

    packets: int


class Backlog:
    """A queue between a thread that reads packets and one that decodes them.

    If it `may_drop`, it is emptied once it is full or its oldest packet is overdue. That happens only at a keyframe,
    where decoding can resume. Until then, a full queue makes the reader wait.
    """

    def __init__(self, may_drop: bool) -> None:
        self._may_drop = may_drop
        self._packets: deque[tuple[float, Any]] = deque()  # each with its time of arrival
        self._bytes = 0
        self._dropped = 0
        self._ended = False
        self._error: BaseException | None = None
        self._changed = threading.Condition()

    def fill(self, packets: Iterable[Any]) -> None:
        """Queue all packets, unless the backlog is closed first."""
        try:
            for packet in packets:
                if not self.put(packet):
                    break
        except BaseException as error:  # re-raised in the decoding thread
            self._error = error
        with self._changed:
            self._ended = True
            self._changed.notify_all()

    def put(self, packet: Any) -> bool:
        """Queue a packet. Returns False if the backlog is closed."""
        with self._changed:
            now = time.monotonic()
            is_overdue = self._packets and now - self._packets[0][0] > MAX_DELAY_SECONDS
            if self._may_drop and packet.is_keyframe and (is_overdue or self._bytes >= MAX_BYTES):
                self._dropped += len(self._packets)
                self._clear()
            self._changed.wait_for(lambda: self._bytes < MAX_BYTES)
            if self._ended:
                return False
            self._packets.append((now, packet))
            self._bytes += packet.size
            self._changed.notify_all()
            return True

    def get(self) -> Any:
        """Wait for the next packet, or `Dropped`. Returns None at the end."""
        with self._changed:
            self._changed.wait_for(lambda: self._packets or self._ended)
            if count := self._dropped:
                self._dropped = 0
                return Dropped(count)
            if self._packets:
                _, packet = self._packets.popleft()
                self._bytes -= packet.size
                self._changed.notify_all()
                return packet
        if self._error:
            raise self._error
        return None

    def close(self) -> None:
        """Discard the packets, and make `fill` return."""
        with self._changed:
            self._ended = True
            self._clear()
            self._changed.notify_all()

    def _clear(self) -> None:
        self._packets.clear()
        self._bytes = 0


@contextmanager
def read_ahead(packets: Iterable[Any], may_drop: bool) -> Iterator[Iterator[Any]]:
    """Read packets in a thread, and yield an iterator over them. Afterwards, their container may be closed."""
    backlog = Backlog(may_drop)
    reader = threading.Thread(target=backlog.fill, args=(packets,), daemon=True)
    reader.start()
    try:
        yield iter(backlog.get, None)
    finally:
        backlog.close()
        if not sys.is_finalizing():  # the thread would never run again
            reader.join()
