"""Planning opens no unchanged feature or pose file, and its cache never changes a result."""

import json
import os
import shutil
import sys
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

from features.datasets import file_facts
from features.datasets.clip_formats import clip_format
from features.datasets.clip_formats.base import of_array
from features.datasets.file_facts import FileFacts
from features.errors import SourceError
from features.pipeline.planning.run_loader import open_run
from features.registry import names
from tests.datasets import posed_layouts
from tests.datasets.weak_layouts import lines
from tests.support.lab import Lab

CLIPS = {"Abuse001_x264": 3, "Normal_Videos066_x264": 6, "Arrest001_x264": 4}
Watch = Callable[[Path], list[str]]


@pytest.fixture(scope="module")
def watch() -> Any:
    """Return a function that starts a list of the files that are opened under a folder."""
    watched: dict[str, list[str]] = {}

    def read_in_subprocess(read: Callable[..., Any], path: Path, *more: Any) -> Any:
        record("open", (path,))
        return read(path, *more)

    def record(event: str, arguments: tuple[Any, ...]) -> None:
        if watched and event == "open":
            for folder, opened in watched.items():
                opened += [str(arguments[0])] if str(arguments[0]).startswith(folder) else []

    def start(folder: Path) -> list[str]:
        watched[str(folder)] = []
        return watched[str(folder)]

    sys.addaudithook(record)  # it cannot be removed
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("features.datasets.clip_formats.mist.read_in_subprocess", read_in_subprocess)
        yield start
    watched.clear()


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """An empty project. The scan cache trusts its files at once, instead of hashing them again for two seconds."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("features.video.scan_cache.signature.SETTLED_NS", 0)
    return Lab(tmp_path)


def write_clips(lab: Lab, file_format: str, clips: dict[str, int], folder: Path | None = None) -> dict[str, Any]:
    """Write UCF-Crime with these clip counts, and return the config's settings."""
    lines(lab.videos / "Anomaly_Train.txt", "Abuse/Abuse001_x264.mp4", "Normal/Normal_Videos066_x264.mp4")
    lines(lab.videos / "Temporal_Anomaly_Annotation.txt", "Arrest001_x264.mp4  Arrest  5  10  -1  -1")
    random, crops = np.random.default_rng(0), 10 if file_format in ("rtfm", "crop-files") else 1
    arrays = [(name, of_array(name, random.random((count, crops, 16), np.float32))) for name, count in clips.items()]
    folder = folder or lab.videos / "clips"
    folder.mkdir(exist_ok=True)
    clip_format(file_format).write(folder, arrays)
    entry = {"backend": "import", "layout": "segments", "rule": "sultani"} if file_format == "sultani" else "import"
    return {"dataset": "ucf_crime", "features": {"clips": entry}, "models": []}


def lengths(lab: Lab, settings: dict[str, Any]) -> list[int]:
    return [video.recording.frames for video in open_run(lab.config(**settings)).videos]


@pytest.mark.integration
@pytest.mark.parametrize("file_format", names("clip-format"))
def test_only_changed_clip_files_are_opened(lab: Lab, watch: Watch, file_format: str) -> None:
    settings = write_clips(lab, file_format, CLIPS)
    lab.run(**settings)
    opened = watch(lab.videos / "clips")
    assert lengths(lab, settings) == [48, 96, 64]
    assert open_run(lab.config(**settings)).present["clips"].all() and not opened
    write_clips(lab, file_format, CLIPS | {"Abuse001_x264": 7})
    opened.clear()
    assert lengths(lab, settings) == [112, 96, 64] and opened
    assert not open_run(lab.config(**settings)).present["clips"][0]


@pytest.mark.integration
def test_a_published_file_of_many_videos_is_not_opened(lab: Lab, watch: Watch) -> None:
    write_clips(lab, "sultani", CLIPS)
    settings = write_clips(lab, "mist", CLIPS, lab.folder / "other") | {"published": {"clips": lab.folder / "other"}}
    lab.run(**settings)
    opened = watch(lab.folder / "other")
    assert open_run(lab.config(**settings)).present["clips"].all() and not opened


@pytest.mark.integration
@pytest.mark.parametrize("dataset", ["shanghaitech", "trajectories"])
def test_only_changed_pose_files_are_opened(lab: Lab, watch: Watch, dataset: str) -> None:
    folder = lab.videos / ("pose" if dataset == "shanghaitech" else "training")

    def write(frames: int) -> None:
        shutil.rmtree(folder, ignore_errors=True)
        if dataset == "shanghaitech":
            posed_layouts.tracked(folder / "train", {"01_001": range(frames)})
        else:
            posed_layouts.persons(folder / "trajectories" / "01" / "01_001", (0, 2), (1, frames - 1))

    settings = {"dataset": dataset, "features": {"poses": "import"}, "models": []}
    write(6)
    lab.run(**settings)
    opened = watch(folder)
    assert lengths(lab, settings) == [6]
    assert open_run(lab.config(**settings)).present["poses"].all() and not opened
    write(9)
    assert lengths(lab, settings) == [9]


@pytest.mark.integration
def test_the_crop_axis_is_part_of_a_cached_length(lab: Lab) -> None:
    settings = write_clips(lab, "rtfm", CLIPS)
    for axis, expected in [("second", [48, 96, 64]), ("first", [160] * 3), ("second", [48, 96, 64])]:
        assert lengths(lab, settings | {"features": {"clips": {"backend": "import", "crop_axis": axis}}}) == expected


def cached_text(cache: Path, path: Path, reads: list[Path]) -> str:
    def read() -> str:
        reads.append(path)
        return path.read_text()

    with FileFacts(cache) as facts:
        return facts.get([path], read)


def test_a_replacement_with_the_same_size_and_date_is_noticed(tmp_path: Path) -> None:
    path, reads = tmp_path / "file", []
    for text in "abcd":
        path.write_text(text)
        os.utime(path, (0, 0))
        assert [cached_text(tmp_path / "cache", path, reads) for _ in range(2)] == [text, text]
    assert len(reads) == 4


def test_any_damaged_byte_only_costs_a_read(tmp_path: Path) -> None:
    path, cache = tmp_path / "file", tmp_path / "cache"
    path.write_text("12")
    cached_text(cache, path, [])
    intact = cache.read_bytes()
    flipped = [intact[:at] + bytes([intact[at] ^ 1]) + intact[at + 1 :] for at in range(len(intact))]
    for damaged in [*flipped, intact[:-5], b"", b"\xff\xfe", json.dumps([1]).encode()]:
        cache.write_bytes(damaged)
        assert cached_text(cache, path, reads := []) == "12" and reads
        assert cache.read_bytes() == intact


@pytest.mark.parametrize("cache", ["file/cache", "."])
def test_an_unwritable_cache_only_costs_a_read(tmp_path: Path, cache: str) -> None:
    (path := tmp_path / "file").write_text("12")
    assert cached_text(tmp_path / cache, path, []) == "12"


def test_errors_are_not_cached(tmp_path: Path) -> None:
    def fail() -> str:
        raise SourceError("the server is away")

    (path := tmp_path / "file").write_text("12")
    with pytest.raises(SourceError), FileFacts(tmp_path / "cache") as facts:
        facts.get([path], fail)
    assert cached_text(tmp_path / "cache", path, []) == "12"


@pytest.mark.parametrize(("age", "expected"), [(0, False), (5, True), (-60, False)])
def test_a_fresh_file_with_times_in_whole_seconds_is_not_cached(age: int, expected: bool) -> None:
    status: Any = SimpleNamespace(st_ctime_ns=(int(time.time()) - age) * 10**9)
    assert file_facts._wait_until_settled(status) == expected
