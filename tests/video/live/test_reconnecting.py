"""A camera that disconnects is reconnected; a video file simply ends."""

import threading
from collections.abc import Iterator
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import numpy as np
import pytest

from features.errors import SourceError, Transient
from features.video.live import stream as live
from features.video.live.stream import ConnectionEvent, LiveFrame, reconnecting_frames
from features.video.sampling import Sampling
from tests.support.lab import write_video
from tests.support.stream_server import serve

pytestmark = pytest.mark.integration

TEN = Sampling("fps", fps=10)


class Clock:
    """A mock clock that advances only by sleeping."""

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


def mock_connections(monkeypatch: pytest.MonkeyPatch, clock: Clock, *lengths: int | None) -> None:
    """Mock connections that each yield `length` frames at 1 fps, or fail for None. The last one ends normally."""
    remaining = list(lengths)

    def frames(*_: object) -> Iterator[LiveFrame]:
        length = remaining.pop(0)
        if length is None:
            raise SourceError("cannot be opened")
        for second in range(length):
            yield LiveFrame(float(second), np.zeros((2, 2, 3), np.uint8), (2, 2))
            clock.now += 1
        if remaining:
            raise Transient("no pictures")

    monkeypatch.setattr(live, "live_frames", frames)


def test_timestamps_follow_the_clock_and_an_outage_is_reported_once(
    monkeypatch: pytest.MonkeyPatch, clock: Clock
) -> None:
    mock_connections(monkeypatch, clock, 3, None, None, 0, 2)
    items = [part if isinstance(part, ConnectionEvent) else part.seconds for part in reconnecting_frames("x", TEN)]
    # The delays are 1, 2, 4 and 8 s. The last frame came one second before the outage.
    assert items == [0, 1, 2, ConnectionEvent(), ConnectionEvent(16), 18, 19]


def test_backoff_grows_to_a_minute_and_resets_after_a_good_connection(
    monkeypatch: pytest.MonkeyPatch, clock: Clock
) -> None:
    mock_connections(monkeypatch, clock, 1, *[None] * 7, 100, None, 1)
    list(reconnecting_frames("x", TEN))
    assert clock.pauses == [1, 2, 4, 8, 16, 32, 60, 60, 1, 2]


def test_a_source_that_never_gave_a_frame_is_an_error(monkeypatch: pytest.MonkeyPatch, clock: Clock) -> None:
    mock_connections(monkeypatch, clock, None, 5)
    with pytest.raises(SourceError, match="cannot be opened"):
        next(reconnecting_frames("x", TEN))
    assert clock.pauses == []


@pytest.fixture
def stream(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> bytes:
    """Two seconds of video, as a camera would send them."""
    monkeypatch.setattr(live, "WAIT_SECONDS", 1.0)
    monkeypatch.setattr(live, "INITIAL_BACKOFF", 0.01)
    monkeypatch.setattr(live, "MAX_BACKOFF", 0.1)
    write_video(tmp_path / "a.ts", frames=50)
    return (tmp_path / "a.ts").read_bytes()


@pytest.mark.parametrize("silent", [0, 3])
def test_camera_that_disconnects_twice(stream: bytes, silent: float) -> None:
    frames = reconnecting_frames(serve(stream, 3, silent), TEN)
    items = [next(frames) for _ in range(3 * 20 + 4)]
    breaks = [number for number, part in enumerate(items) if isinstance(part, ConnectionEvent)]
    assert breaks == [20, 21, 42, 43]
    seconds = [part.seconds for part in items if isinstance(part, LiveFrame)]
    assert seconds == sorted(set(seconds))


def test_video_file_at_a_url_ends(stream: bytes, tmp_path: Path) -> None:
    class Quiet(SimpleHTTPRequestHandler):
        def __init__(self, *args: object) -> None:
            super().__init__(*args, directory=str(tmp_path))  # type: ignore[arg-type]

        def log_message(self, *_: object) -> None: ...

    with ThreadingHTTPServer(("127.0.0.1", 0), Quiet) as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        frames = list(reconnecting_frames(f"http://127.0.0.1:{server.server_port}/a.ts", TEN))
        server.shutdown()
    assert len(frames) == 20
