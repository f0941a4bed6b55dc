"""Live sources keep their time and their frames. No test depends on how fast the machine is."""

import os
import threading
from itertools import islice
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from features.errors import Transient
from features.live import chunks
from features.video.live import arrival, backlog, stream
from features.video.live.arrival import ArrivalClock
from features.video.live.backlog import Backlog, Dropped
from features.video.live.state import SourceState
from features.video.live.stream import LiveFrame, reconnecting_frames
from features.video.sampling import Sampling
from tests.support.stream_server import numbered_stream, serve
from tests.support.web_server import serving

TEN = Sampling("fps", fps=10)


def number(image):
    return round(float(image.mean()) / 4)


def smoothed(arrivals):
    return np.array([seconds for seconds, _ in ArrivalClock(0.04).smooth((each, None) for each in arrivals)])


@pytest.mark.parametrize("fps", [0.5, 2, 5, 7.5, 10, 10.2, pytest.param(30, marks=pytest.mark.integration)])
@pytest.mark.parametrize("fault", ["none", "probing", "stall", "hole", "bunches"])
def test_arrivals_give_the_times_of_capture(fps, fault):
    captured = np.arange(0, 30, 1 / fps)
    paused = (captured > 10) & (captured < 18)
    captured = captured[~paused] if fault == "hole" else captured
    arrivals = captured + np.random.default_rng(int(fps * 10)).uniform(0, 0.03, len(captured))
    if fault == "probing":
        arrivals = np.maximum(arrivals, 4)
    elif fault == "stall":
        arrivals[paused] = 18
    elif fault == "bunches":
        arrivals = arrivals[np.minimum(np.arange(len(arrivals)) | (3 if fps > 4 else 0), len(arrivals) - 1)]
    times = smoothed(1000 + np.maximum.accumulate(arrivals) + np.arange(len(arrivals)) * 1e-6)
    np.testing.assert_allclose(times, captured, atol=0.6)
    np.testing.assert_allclose(np.diff(times), np.diff(captured), rtol=0.1)


def test_the_clock_follows_a_camera_that_halves_its_rate():
    captured = np.concatenate([np.arange(0, 10, 0.1), np.arange(10, 40, 0.2)])
    errors = np.abs(smoothed(captured) - captured)
    assert errors.max() < 2 and errors[-1] < 0.4


@pytest.mark.parametrize(("seconds", "size", "kept"), [(0.29, 1, 100), (0.5, 1, 30), (0, 3_200_000, 20)])
def test_the_backlog_is_dropped_at_a_keyframe_when_overdue_or_full(monkeypatch, seconds, size, kept):
    monkeypatch.setattr(backlog, "time", SimpleNamespace(monotonic=iter(np.arange(100) * seconds).__next__))
    packets = [SimpleNamespace(number=n, size=size, is_keyframe=n % 10 == 0) for n in range(100)]
    queue = Backlog(may_drop=True)
    queue.fill(packets)
    assert list(iter(queue.get, None)) == [Dropped(100 - kept)] * (kept < 100) + packets[-kept:]


def test_large_frames_make_short_chunks(monkeypatch):
    monkeypatch.setattr(chunks, "_MAX_CHUNK_BYTES", 100)
    frames = [LiveFrame(n / 10, np.zeros((2, 2, 3), np.uint8), (2, 2)) for n in range(20)]
    assert [chunk.pictures.nbytes for chunk in chunks.split_into_chunks(frames, 10, 2)] == [96] * 3


@pytest.mark.parametrize(
    ("by_arrival", "lengths", "wait"),
    [(True, (100, 3), 0), (True, (100, 3), 4), (True, (3, 100), 0), (False, (100, 3), 0), (False, (100, 100), 4)],
)
def test_an_outage_keeps_its_length_although_first_frames_are_held(monkeypatch, by_arrival, lengths, wait):
    def connection(source, sampling, paced, on_download, state):
        """Answer after `wait` seconds, send 10 fps, and hold the frames of the first two seconds."""
        count = next(counts)
        start = clock.now + wait
        if by_arrival:
            state.arrived = start
        for frame in range(count):
            clock.now = start + max(frame, min(20, count - 1)) / 10
            yield LiveFrame(frame / 10, None, (2, 2))
        raise Transient("lost")

    def sleep(seconds):
        clock.now += seconds

    counts = iter(lengths)
    clock = SimpleNamespace(now=50.0, monotonic=lambda: clock.now, sleep=sleep)
    monkeypatch.setattr(stream, "time", clock)
    monkeypatch.setattr(stream, "live_frames", connection)
    *_, back = islice(reconnecting_frames("camera", TEN), lengths[0] + 2)
    assert back.seconds == pytest.approx(stream.INITIAL_BACKOFF + wait)


@pytest.mark.integration
class TestOnLoopback:
    def test_mjpeg_is_timed_by_its_arrival(self, monkeypatch):
        monkeypatch.setattr(arrival, "time", SimpleNamespace(monotonic=iter(np.arange(99) / 5).__next__))
        images = [cv2.imencode(".jpg", np.full((16, 16, 3), 4 * n, np.uint8))[1].tobytes() for n in range(40)]
        head = b"HTTP/1.1 200 OK\r\nContent-Type: multipart/x-mixed-replace; boundary=x\r\n\r\n"
        parts = [b"--x\r\nContent-Type: image/jpeg\r\nContent-Length: %d\r\n\r\n%b\r\n" % (len(i), i) for i in images]
        url, state = serve(head + b"".join(parts), 1, silent=2).replace("tcp:", "http:"), SourceState()
        frames = list(islice(reconnecting_frames(url, TEN, state=state), 60))
        assert [number(frame.picture) for frame in frames] == [n // 2 for n in range(60)]
        assert state.rate == pytest.approx(5) and state.arrived == pytest.approx(0)

    def test_a_pipe_has_no_timeout(self, tmp_path, monkeypatch):
        monkeypatch.setattr(stream, "WAIT_SECONDS", 1e-9)
        os.mkfifo(pipe := tmp_path / "pipe")
        threading.Thread(target=pipe.write_bytes, args=[numbered_stream(range(60))], daemon=True).start()
        assert [number(frame.picture) for frame in reconnecting_frames(str(pipe), TEN)] == list(range(60))

    @pytest.mark.parametrize("how", ["renamed", "truncated"])
    def test_a_replaced_file_is_reopened_and_its_end_explained(self, tmp_path, monkeypatch, how):
        monkeypatch.setattr(stream, "WAIT_SECONDS", 1.0)
        (file := tmp_path / "a.ts").write_bytes(numbered_stream(range(40)))
        state = SourceState()
        source = reconnecting_frames(str(file), TEN, state=state)
        frames = list(islice(source, 35))
        if how == "renamed":
            file.rename(tmp_path / "old.ts")
        file.write_bytes(numbered_stream(range(40, 60)))
        frames += source
        assert [(round(frame.seconds * 10), number(frame.picture)) for frame in frames] == [(n, n) for n in range(60)]
        assert "a.ts has not grown for 1" in state.ending

    def test_a_stopped_playlist_ends_at_its_first_timeout(self, tmp_path, monkeypatch):
        monkeypatch.setattr(stream, "WAIT_SECONDS", 1.5)
        (tmp_path / "0.ts").write_bytes(numbered_stream(range(60)))
        (tmp_path / "live.m3u8").write_text("#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\n0.ts\n")
        with serving(tmp_path) as web:
            frames = stream.live_frames(f"{web.address}/live.m3u8", Sampling())
            numbers = [number(frame.picture) for frame in islice(frames, 59)]  # only a timeout releases the last two
            requests = len(web.asked)
            with pytest.raises(Transient):
                numbers.extend(number(frame.picture) for frame in frames)
            assert len(web.asked) <= requests + 1  # one may have been under way
        assert numbers == list(range(60))

    def test_a_playlist_delivers_each_frame_once(self, tmp_path, monkeypatch):
        def publish(first, stop, end=""):
            segments = "".join(f"#EXTINF:1,\n{n}.ts\n" for n in range(first, stop))
            head = f"#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:{first}\n"
            (tmp_path / "live.m3u8").write_text(head + segments + end)

        monkeypatch.setattr(stream, "WAIT_SECONDS", 1.0)
        monkeypatch.setattr(stream, "INITIAL_BACKOFF", 0.01)
        for n in range(6):
            (tmp_path / f"{n}.ts").write_bytes(numbered_stream(range(10 * n, 10 * n + 10)))
        publish(1, 4)
        numbers = []
        with serving(tmp_path) as web:
            for item in reconnecting_frames(f"{web.address}/live.m3u8", TEN, causes=True):
                if isinstance(item, LiveFrame):
                    numbers.append(number(item.picture))
                elif item.cause:  # it has reconnected, and found nothing new
                    publish(0, 6, "#EXT-X-ENDLIST\n")
        assert numbers == list(range(10, 60))
