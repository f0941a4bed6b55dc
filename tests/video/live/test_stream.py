"""A live source yields the same frames as the finished video."""

import threading
import time
from contextlib import suppress
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.errors import SourceError
from features.video.index import VideoIndex
from features.video.live import stream
from features.video.live.stream import live_frames, sample_stream
from features.video.sampling import Sampling, sampled_frames
from tests.support.lab import write_video

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def a_short_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stream, "WAIT_SECONDS", 1.0)


@given(st.lists(st.floats(0.001, 3.0), max_size=40), st.sampled_from([None, 0.7, 10.0, 25.0]), st.integers(1, 3))
def test_stream_sampling_matches_whole_video_sampling(steps: list[float], fps: float | None, every: int) -> None:
    sampling = Sampling("fps", fps=fps) if fps else Sampling("every", every=every)
    seconds = np.concatenate([[0.0], np.cumsum(steps)]).tolist()
    index = VideoIndex("ab" * 32, "pyav", len(seconds), 72, 96, 0, tuple(seconds), (0,))
    numbers = [number for _, number in sample_stream(zip(seconds, range(len(seconds)), strict=True), sampling)]
    assert numbers == sampled_frames(index, sampling).tolist()


def test_file_yields_all_sampled_frames_at_the_sampled_size(tmp_path: Path) -> None:
    write_video(tmp_path / "a.mp4", frames=30)
    frames = list(live_frames(str(tmp_path / "a.mp4"), Sampling("fps", fps=5, max_side=48)))
    assert [round(seconds, 3) for seconds, _, _ in frames] == [0, 0.2, 0.4, 0.6, 0.8, 1.0]
    assert {frame.shape for _, frame, _ in frames} == {(36, 48, 3)}


def test_growing_file_is_read_to_its_end(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stream, "WAIT_SECONDS", 2.0)
    write_video(tmp_path / "whole.ts", frames=100)
    data, growing = (tmp_path / "whole.ts").read_bytes(), tmp_path / "growing.ts"
    growing.write_bytes(data[: len(data) // 2])

    def grow() -> None:
        while position(growing) < len(data) // 2:
            time.sleep(0.05)
        with growing.open("ab") as file:
            file.write(data[len(data) // 2 :])

    threading.Thread(target=grow).start()
    assert sum(1 for _ in live_frames(str(growing), Sampling())) == 100


def position(path: Path) -> int:
    """Return this process's read offset in a file, or 0 if it is not open."""
    for handle in Path("/proc/self/fd").iterdir():
        with suppress(FileNotFoundError):  # closed in the meantime
            if handle.readlink() == path:
                return int(Path("/proc/self/fdinfo", handle.name).read_text().split()[1])
    return 0


def test_file_can_be_read_in_real_time(tmp_path: Path) -> None:
    write_video(tmp_path / "a.mp4", frames=25)
    start = time.monotonic()
    frames = live_frames(str(tmp_path / "a.mp4"), Sampling(), paced=True)
    assert [time.monotonic() - start >= seconds for seconds, _, _ in frames] == [True] * 25


@pytest.mark.parametrize("name", ["nowhere.mp4", "text.mp4", "rtsp://localhost:1/nothing"])
def test_unopenable_source_is_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    monkeypatch.chdir(tmp_path)
    Path("text.mp4").write_text("no video")
    with pytest.raises(SourceError, match="cannot be opened as a video"):
        next(live_frames(name, Sampling()))
