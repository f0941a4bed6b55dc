"""Alarm snapshots and clips: what a clip shows, and the disk space limit."""

from pathlib import Path

import av
import numpy as np
import pytest

from features.live.alarm_archive import AlarmFolder
from features.live.recorder import ClipRecorder
from features.models.events import AnomalyEvent

FPS = 10.0


def recorded(alarm: AnomalyEvent, frames: int) -> tuple[ClipRecorder, int]:
    """Record `frames` frames whose brightness is their number. Return the recorder and its peak buffer size."""
    recorder, peak = ClipRecorder(FPS), 0
    for first in range(0, frames, 20):
        levels = np.arange(first, first + 20).reshape(-1, 1, 1, 1) % 250
        recorder.add(first, np.broadcast_to(levels, (20, 16, 24, 3)).astype(np.uint8))
        now = first + 20
        current = (
            AnomalyEvent(alarm.first, min(alarm.last, now), min(alarm.peak, now), 1.0) if alarm.first < now else None
        )
        recorder.forget(current)
        peak = max(peak, len(recorder._files))
    return recorder, peak


@pytest.mark.parametrize(
    ("alarm", "first", "last"),
    [
        (AnomalyEvent(100, 130, 120, 1.0), 80, 150),  # two seconds before and after
        (AnomalyEvent(5, 30, 10, 1.0), 0, 50),
        (AnomalyEvent(50, 1900, 60, 1.0), 30, 329),  # a long alarm: half a minute with the peak
        (AnomalyEvent(50, 1900, 1500, 1.0), 1350, 1649),
    ],
)
def test_a_clip_shows_the_peak_and_memory_is_bounded(alarm: AnomalyEvent, first: int, last: int) -> None:
    recorder, peak = recorded(alarm, min(alarm.last + 40, 1940))
    shown = [int(frame.mean().round()) for frame in recorder.clip(alarm)]
    assert shown == [number % 250 for number in range(first, last + 1)]
    assert peak < 50 * FPS


def test_large_frames_are_downscaled() -> None:
    recorder = ClipRecorder(FPS)
    recorder.add(0, np.zeros((1, 1080, 1920, 3), np.uint8))
    assert [frame.shape for frame in recorder.clip(AnomalyEvent(0, 0, 0, 1.0))] == [(360, 640, 3)]


def test_clip_is_a_browser_playable_video(tmp_path: Path) -> None:
    frames = [np.zeros((33, 47, 3), np.uint8)] * 15 + [np.zeros((66, 94, 3), np.uint8)] * 5  # the resolution changes
    path = AlarmFolder(tmp_path, 1e9, print).clip("20260101-000000-1", iter(frames), FPS)
    assert path == str(tmp_path / "20260101-000000-1.mp4")
    with av.open(path) as container:
        assert (container.streams.video[0].codec_context.name, container.streams.video[0].frames) == ("h264", 20)


def test_the_oldest_alarms_are_deleted_first_and_nothing_else(tmp_path: Path) -> None:
    others = ["20250101-000000-1.txt", "holiday.jpg", "20250101-000000.mp4", "x20250101-000000-1.jpg"]
    alarms = ["20260101-000000-9.jpg", "20260101-000000-9.mp4", "20260101-000000-10.jpg", "20260102-000000-1.mp4"]
    for name in others + alarms:
        (tmp_path / name).write_bytes(bytes(1000))
    frame = np.zeros((8, 8, 3), np.uint8)
    AlarmFolder(tmp_path, 2999, print).picture("20260103-000000-1", frame)
    left = {path.name for path in tmp_path.iterdir()}
    assert left == {*others, *alarms[2:], "20260103-000000-1.jpg"}
    AlarmFolder(tmp_path, 1, print).picture("20260103-000000-2", frame)
    assert {path.name for path in tmp_path.iterdir()} == {*others, "20260103-000000-2.jpg"}


def test_write_failure_is_reported_and_stops_nothing(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("no folder")
    messages: list[str] = []
    folder = AlarmFolder(tmp_path / "file", 1e9, messages.append)
    assert folder.picture("20260103-000000-1", np.zeros((8, 8, 3), np.uint8)) is None
    assert len(messages) == 1 and "20260103-000000-1.jpg" in messages[0]
