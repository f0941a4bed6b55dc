"""Pictures and clips of alarms: what a clip shows, and how much room all of them take."""

from pathlib import Path

import av
import numpy as np
import pytest

from features.live.alarm_archive import AlarmFolder
from features.live.recorder import ClipRecorder
from features.models.events import AnomalyEvent

FPS = 10.0


def recorded(alarm: AnomalyEvent, frames: int) -> tuple[ClipRecorder, int]:
    """A recorder that has seen so many frames, each as bright as its number says, and the most that it ever kept."""
    recorder, most = ClipRecorder(FPS), 0
    for first in range(0, frames, 20):
        levels = np.arange(first, first + 20).reshape(-1, 1, 1, 1) % 250
        recorder.add(first, np.broadcast_to(levels, (20, 16, 24, 3)).astype(np.uint8))
        now = first + 20
        current = (
            AnomalyEvent(alarm.first, min(alarm.last, now), min(alarm.peak, now), 1.0) if alarm.first < now else None
        )
        recorder.forget(current)
        most = max(most, len(recorder._files))
    return recorder, most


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
    recorder, most = recorded(alarm, min(alarm.last + 40, 1940))
    shown = [int(picture.mean().round()) for picture in recorder.clip(alarm)]
    assert shown == [number % 250 for number in range(first, last + 1)]
    assert most < 50 * FPS


def test_large_pictures_are_kept_small() -> None:
    recorder = ClipRecorder(FPS)
    recorder.add(0, np.zeros((1, 1080, 1920, 3), np.uint8))
    assert [picture.shape for picture in recorder.clip(AnomalyEvent(0, 0, 0, 1.0))] == [(360, 640, 3)]


def test_a_clip_is_a_film_that_browsers_play(tmp_path: Path) -> None:
    pictures = [np.zeros((33, 47, 3), np.uint8)] * 15 + [np.zeros((66, 94, 3), np.uint8)] * 5  # the camera was changed
    path = AlarmFolder(tmp_path, 1e9, print).clip("20260101-000000-1", iter(pictures), FPS)
    assert path == str(tmp_path / "20260101-000000-1.mp4")
    with av.open(path) as film:
        assert (film.streams.video[0].codec_context.name, film.streams.video[0].frames) == ("h264", 20)


def test_the_oldest_alarms_are_deleted_first_and_nothing_else(tmp_path: Path) -> None:
    others = ["20250101-000000-1.txt", "holiday.jpg", "20250101-000000.mp4", "x20250101-000000-1.jpg"]
    alarms = ["20260101-000000-9.jpg", "20260101-000000-9.mp4", "20260101-000000-10.jpg", "20260102-000000-1.mp4"]
    for name in others + alarms:
        (tmp_path / name).write_bytes(bytes(1000))
    picture = np.zeros((8, 8, 3), np.uint8)
    AlarmFolder(tmp_path, 2999, print).picture("20260103-000000-1", picture)
    left = {path.name for path in tmp_path.iterdir()}
    assert left == {*others, *alarms[2:], "20260103-000000-1.jpg"}
    AlarmFolder(tmp_path, 1, print).picture("20260103-000000-2", picture)
    assert {path.name for path in tmp_path.iterdir()} == {*others, "20260103-000000-2.jpg"}


def test_a_file_that_cannot_be_written_is_told_and_stops_nothing(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("no folder")
    told: list[str] = []
    folder = AlarmFolder(tmp_path / "file", 1e9, told.append)
    assert folder.picture("20260103-000000-1", np.zeros((8, 8, 3), np.uint8)) is None
    assert len(told) == 1 and "20260103-000000-1.jpg" in told[0]
