"""Reading a video's start time from recorder file names and from the MP4 header."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from features.datasets.discovery.start_time import read_start_time
from features.datasets.folder.dataset import Folder
from tests.support.mp4_boxes import SINCE_1904, mp4

CHRISTMAS_EVE = "2026-12-24T08:53:00"


@pytest.fixture(autouse=True)
def _local_time(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("TZ", "CET-1")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize(
    "name",
    [
        "20261224_085300.mp4", "2026-12-24 08-53-00.mkv", "ch01_20261224085300.avi", "VID_20261224_085300.mp4",
        "NVR_ch1_main_20261224085300_20261224090000.mp4", "2026-12-24T08.53.00.ts", "24-12-2026_08-53-00.mp4",
        "192.168.1.64_01_20261224085300123.mp4", "Door 2026_12_24 at 08.53.00", "2026-12-24/08-53-00.mp4",
        "20261224-085300-1766566380.mp4", "cam1.20261224_085300.mp4", "12-24-2026 08.53.00.mp4",
        "2026-12-24_08h53m00.mp4", "2026-12-24_085300.mp4", "24-12-2026_085300.mp4",
    ],
)  # fmt: skip
def test_start_time_from_recorder_file_names(name: str) -> None:
    assert read_start_time(Path("/videos") / name) == CHRISTMAS_EVE


@pytest.mark.parametrize(
    "name",
    [
        "clip 12.mp4", "Test001", "20261324_085300.mp4", "20261224_256100.mp4", "20261224.mp4",
        "03-04-2026_08-53-00.mp4",  # ambiguous: March or April
        "2026-12-24/000123.mp4", "2026/12/24/000123.mp4", "2026-12-24/porch/000001.mp4",  # counters
        "2026-12-24/08/53.mp4", "2026-12-24/porch/53.00.mp4", "2026-12-24/porch/clip_085300.mp4",
        "2026-12-24/25/porch/53.00.mp4", "2026/03/04/03-04-2026_08-53-00.mp4", "2020/01/01/1798098780.mp4",
        "PXL_20261224_085300123.mp4",  # these phones write UTC
        "20261224_085300_20261222_085300.mp4",  # ambiguous: two timestamps
        "1766566380085300123456.mp4", "03-04-2026_08-53-00-250113.mp4",
    ],
)  # fmt: skip
def test_other_names_give_no_start_time(name: str) -> None:
    assert read_start_time(Path("/videos") / name) == ""


@pytest.mark.parametrize(
    "name",
    [
        "2026-12-24/07/porch/53.00.mp4",  # Frigate uses UTC
        "2026-12/24/08/porch/53.00.mp4", "2026-12-24/porch/08/53-00.mp4", "2026-12-24/porch/08-53-00.mp4",
        "2026-12-24/porch/085300.mp4", "2026/12/24/08-53-00.mp4", "porch/2026/12/24/085300.mp4",
        "2026/12/24/porch/08.53.00.mp4", "20261224/porch/cam1_08-53-00.mp4", "2020-01-01/2026-12-24/a/08-53-00.mp4",
        "2026Y12M24D08H/53M00S60.mp4", "2026Y12M24D08H/E153M00S60.mp4", "2026122408/53M00S_1798098780.mp4",
        "2026-12-24/001/dav/08/08.53.00-08.54.10[M][0@0][0].mp4", "record/20261224/08/53.mp4",
        "2026/12/24/1798098780000_1798098782000.mp4", "Front Door - 12-24-2026, 8.53.00am.mp4",
        "G4 Pro 12-24-2026, 08.53.00 GMT+1 - 12-24-2026, 08.54.00 GMT+1.mp4",
    ],
)  # fmt: skip
def test_recorder_layouts(name: str) -> None:
    assert read_start_time(Path("/videos") / name) == CHRISTMAS_EVE


@pytest.mark.parametrize(
    ("name", "time"),
    [
        ("2026-11-03_05-06-56-PM.mp4", "17:06:56"), ("2026-11-03 05-06-56 pm.mp4", "17:06:56"),
        ("2026-11-03_12-06-56-AM.mp4", "00:06:56"), ("2026-11-03_12-06-56_PM.mp4", "12:06:56"),
        ("Recording 2026-11-03 at 5.06.56\u202fPM.mov", "17:06:56"), ("20261103_050656PM.mp4", "17:06:56"),
        ("Door - 11-3-2026, 5.06.56pm.mp4", "17:06:56"), ("2026-11-03/porch/5.06.56 p.m..mp4", "17:06:56"),
        ("2026-11-03_12-06-56_amsterdam.mp4", "12:06:56"), ("2026-11-03_17-06-56-PM.mp4", "17:06:56"),
    ],
)  # fmt: skip
def test_twelve_hour_clock(name: str, time: str) -> None:
    assert read_start_time(Path("/videos") / name) == f"2026-11-03T{time}"


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (["000123", "000124", "000125"], ""),
        (["104512", "104513", "104514"], ""),
        (["010123", "010199"], ""),
        (["20261224_000123", "20261224_000124"], ""),
        (["000123", "085300"], "2026-12-24T00:01:23"),
        (["000100", "000200"], "2026-12-24T00:01:00"),
        (["20261224_000123"], "2026-12-24T00:01:23"),
    ],
)
def test_sibling_files_distinguish_counters_from_times(tmp_path: Path, names: list[str], expected: str) -> None:
    (folder := tmp_path / "2026-12-24").mkdir()
    for name in names:
        (folder / f"{name}.mp4").touch()
    assert read_start_time(folder / f"{names[0]}.mp4") == expected


@pytest.mark.parametrize(
    "layout",
    [
        "yard/2026-12-24_08-53-00-{}.mp4", "2026-12-24/08-53-00-{}.mp4", "2026-12-24/08/53-00-{}.mp4",
        "2026/12/24/porch_08-53-00_{}.mp4", "2026-12-24T08:53:00.{}+0100.ts", "24-12-2026 08.53.00.{}",
        "20261224085300_{}.mp4", "20261224_085300_{}.mp4",
    ],
)  # fmt: skip
def test_microseconds_do_not_hide_the_time(layout: str) -> None:
    for microseconds in ("250113", "000123", "101010", "999999"):
        assert read_start_time(Path("/videos", layout.format(microseconds))) == CHRISTMAS_EVE


def test_header_is_used_only_if_it_agrees_with_the_path(tmp_path: Path) -> None:
    (folder := tmp_path / "2026-12-28/porch").mkdir(parents=True)
    assert read_start_time(mp4(folder / "09-52-58.mp4", SINCE_1904, 60)) == "2026-12-28T09:53:00"
    assert read_start_time(mp4(folder / "03-00-00.mp4", SINCE_1904, 60)) == "2026-12-28T03:00:00"


@pytest.mark.parametrize("version", [0, 1])
def test_mp4_header_time_is_utc(tmp_path: Path, version: int) -> None:
    assert read_start_time(mp4(tmp_path / "clip.mp4", SINCE_1904, 600, version=version)) == "2026-12-28T09:53:00"


def test_file_name_overrides_header(tmp_path: Path) -> None:
    assert read_start_time(mp4(tmp_path / "20261224_085300.mp4", SINCE_1904, 600)) == CHRISTMAS_EVE


def test_header_time_of_long_file_is_ambiguous(tmp_path: Path) -> None:
    assert read_start_time(mp4(tmp_path / "a.mp4", SINCE_1904, 7200)) == ""
    assert read_start_time(mp4(tmp_path / "b.mp4", SINCE_1904, 7200, open_for=7200)) == "2026-12-28T09:53:00"


@pytest.mark.parametrize("created", [0, 2_082_844_800, 1_798_448_000])
def test_unset_clock_gives_no_start_time(tmp_path: Path, created: int) -> None:
    assert read_start_time(mp4(tmp_path / "clip.mp4", created, 60)) == ""


def test_broken_files_give_no_start_time(tmp_path: Path) -> None:
    whole = mp4(tmp_path / "clip.mp4", SINCE_1904, 60).read_bytes()
    for length in range(0, len(whole) - 80, 7):
        (tmp_path / "cut.mp4").write_bytes(whole[:length])
        assert read_start_time(tmp_path / "cut.mp4") == ""
    assert read_start_time(tmp_path / "missing.mp4") == ""


def test_folder_dataset_reports_start_times(tmp_path: Path) -> None:
    for name in ("20261224_085300.mp4", "walk.mp4"):
        (tmp_path / name).write_bytes(b"")
    folder = Folder(tmp_path, tmp_path / "work")
    assert [folder.began(video) for video in folder.videos()] == [CHRISTMAS_EVE, ""]
