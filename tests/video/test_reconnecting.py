"""A camera that breaks off is asked again. Films end."""

import threading
from collections.abc import Iterator
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import numpy as np
import pytest

from features.errors import SourceError, Transient
from features.video import stream as live
from features.video.sampling import Sampling
from features.video.stream import ConnectionEvent, LiveFrame, reconnecting_frames
from tests.support.lab import write_video
from tests.support.stream_server import serve

TEN = Sampling("fps", fps=10)


class Clock:
    """Time that passes in pauses alone."""

    def __init__(self) -> None:
        self.now, self.pauses = 100.0, list[float]()

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.pauses.append(seconds)
        self.now += seconds


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    monkeypatch.setattr(live, "time", clock)
    return clock


def scripted(monkeypatch: pytest.MonkeyPatch, clock: Clock, *lengths: int | None) -> None:
    """Each connection gives a frame a second, so many of them. None: it fails. The last one is a film that ends."""
    left = list(lengths)

    def frames(*_: object) -> Iterator[LiveFrame]:
        length = left.pop(0)
        if length is None:
            raise SourceError("cannot be opened")
        for second in range(length):
            yield LiveFrame(float(second), np.zeros((2, 2, 3), np.uint8), (2, 2))
            clock.now += 1
        if left:
            raise Transient("no pictures")

    monkeypatch.setattr(live, "live_frames", frames)


def test_times_go_on_by_the_clock_and_a_break_is_told_once(monkeypatch: pytest.MonkeyPatch, clock: Clock) -> None:
    scripted(monkeypatch, clock, 3, None, None, 0, 2)
    found = [part if isinstance(part, ConnectionEvent) else part.seconds for part in reconnecting_frames("x", TEN)]
    # The pauses are 1, 2, 4 and 8 s. The last frame was a second before the break.
    assert found == [0, 1, 2, ConnectionEvent(), ConnectionEvent(16), 18, 19]


def test_pauses_grow_to_a_minute_and_begin_anew_after_a_good_connection(
    monkeypatch: pytest.MonkeyPatch, clock: Clock
) -> None:
    scripted(monkeypatch, clock, 1, *[None] * 7, 100, None, 1)
    list(reconnecting_frames("x", TEN))
    assert clock.pauses == [1, 2, 4, 8, 16, 32, 60, 60, 1, 2]


def test_a_source_that_never_gave_a_frame_is_an_error(monkeypatch: pytest.MonkeyPatch, clock: Clock) -> None:
    scripted(monkeypatch, clock, None, 5)
    with pytest.raises(SourceError, match="cannot be opened"):
        next(reconnecting_frames("x", TEN))
    assert clock.pauses == []


@pytest.fixture
def stream(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> bytes:
    """Two seconds of a film, as a camera would send them."""
    monkeypatch.setattr(live, "WAIT_SECONDS", 1.0)
    monkeypatch.setattr(live, "INITIAL_BACKOFF", 0.01)
    monkeypatch.setattr(live, "MAX_BACKOFF", 0.1)
    write_video(tmp_path / "a.ts", frames=50)
    return (tmp_path / "a.ts").read_bytes()


@pytest.mark.parametrize("silent", [0, 3])
def test_a_camera_that_is_cut_twice(stream: bytes, silent: float) -> None:
    frames = reconnecting_frames(serve(stream, 3, silent), TEN)
    found = [next(frames) for _ in range(3 * 20 + 4)]
    breaks = [number for number, part in enumerate(found) if isinstance(part, ConnectionEvent)]
    assert breaks == [20, 21, 42, 43]
    seconds = [part.seconds for part in found if isinstance(part, LiveFrame)]
    assert seconds == sorted(set(seconds))


def test_a_film_behind_an_address_ends(stream: bytes, tmp_path: Path) -> None:
    class Quiet(SimpleHTTPRequestHandler):
        def __init__(self, *args: object) -> None:
            super().__init__(*args, directory=str(tmp_path))  # type: ignore[arg-type]

        def log_message(self, *_: object) -> None: ...

    with ThreadingHTTPServer(("127.0.0.1", 0), Quiet) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        found = list(reconnecting_frames(f"http://127.0.0.1:{server.server_port}/a.ts", TEN))
        server.shutdown()
    assert len(found) == 20
