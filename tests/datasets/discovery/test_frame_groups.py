"""Folders that hold the frames of several videos."""

import os
from datetime import datetime, timedelta

import pytest

from features.datasets.folder.dataset import Folder
from features.video.reading import make_index
from features.video.source import list_frames, source_digest
from tests.datasets import layouts
from tests.support.image_folders import write_images


def frames(pattern, count=12, step=1):
    return [pattern.format(number * step) for number in range(count)]


def clock(pattern, step, count=150):
    start = datetime(2024, 1, 5, 22, 58, 50)
    return [f"{(start + timedelta(seconds=step * number)).strftime(pattern)}.jpg" for number in range(count)]


def lengths(root, **options):
    videos = Folder(root, root / "work", **options).videos()
    return {video.id: len(list_frames(video.path).names) for video in videos}


@pytest.mark.integration
@pytest.mark.parametrize("pattern, videos", [
    ("@_{}.png", {"Abuse001_x264": 12, "Abuse002_x264": 13, "Abuse030_x264": 1}),
    ("@_{:03}.jpg", {"01_0014": 20, "01_0015": 20}),
    ("@_frame{:04}.jpg", {"video1": 5, "video2": 6}),
    ("@-{}.jpg", {"lobby": 200, "yard": 15, "fight2": 30}),
    ("@_{}_x264.png", {"a1": 12, "a2": 12}),
    ("@_{:02}.png", {"01": 12, "02": 14}),
    ("@_{:04}.jpg", {"VID_20240105_120000": 12, "VID_20240105_131500": 12}),
    ("@_{:04}.jpg", {"IMG_1234": 12, "IMG_1235": 12}),
])  # fmt: skip
def test_one_video_per_prefix(tmp_path, pattern, videos):
    for name, count in videos.items():
        write_images(tmp_path / "c", frames(pattern.replace("@", name), count))
    expected = {f"c/{name}": count for name, count in videos.items()}
    assert lengths(tmp_path) == lengths(tmp_path) == expected
    assert lengths(tmp_path / "c") == videos
    assert list(lengths(tmp_path, prefixes="none")) == ["c"]


@pytest.mark.parametrize("names", [
    frames("frame_{}.jpg") + frames("det_{}.png") + frames("other_{}.jpg"),
    frames("a_{}.jpg") + frames("a_mask_{}.jpg") + frames("Copy of a_{}.jpg") + frames("Screenshot_{}.jpg", 2),
    frames("a_{}.jpg") + frames("b_{}.png"),
    frames("normal_{}.jpg") + [f"abnormal_{number}.jpg" for number in range(12, 24)],
    frames("{:03}.jpg") + [name for frame in range(3) for name in frames(f"{frame:03}_{{}}.jpg")],
    [name for frame in range(12) for name in frames(f"{frame:03}_cam{{}}.jpg", 4)],
    [name for second in range(4) for name in frames(f"20240105_12000{second}_{{}}.jpg", 25)],
    [name for second in range(4) for name in frames(f"163302480{second}.{{:03}}.jpg", 25, 40)],
    [name for second in range(4) for name in frames(f"{second}.{{:03}}.jpg", 25, 40)],
    [name for minute in range(3) for name in frames(f"IMG_20240105_121{minute}30_BURST{{}}.jpg")],
    [name for minute in range(3) for name in frames(f"min{minute}_sec{{}}.jpg", 60)],
    *(clock(pattern, 1) for pattern in ("%Y-%m-%d_%H-%M-%S", "%H-%M-%S", "%Hh%Mm%Ss", "cam3_%y%m%d-%H%M%S_x")),
    clock("cam_%H-%M", 60), clock("cam_%H-%M", 900, 12), clock("%Y%m%d_%H%M%S", 3600), clock("%Y-%m-%d_%H", 3600),
    clock("%d-%m-%Y_%H-%M-%S", 1), clock("%Y_%m_%d", 86400), clock("%d.%m.%Y_%H%M", 3600), clock("%m-%d_%H", 3600),
], ids=lambda names: names[-1])  # fmt: skip
def test_one_video_stays_whole(tmp_path, names):
    layouts.files(tmp_path / "c", *names)
    assert [(video.id, video.path) for video in Folder(tmp_path, tmp_path / "work").videos()] == [("c", tmp_path / "c")]


def test_ucf_crime_as_on_kaggle(tmp_path):
    root = tmp_path / "videos"
    for name in ("Train/Abuse/Abuse001", "Train/Abuse/Abuse002", "Train/NormalVideos/Normal_Videos_003"):
        write_images((root / name).parent, frames(f"{(root / name).name}_x264_{{}}.png", step=10))
    write_images(root / "Train/Abuse", ["cover.png"])
    dataset = Folder(root, tmp_path / "work")
    assert {video.id: video.annotation.category for video in dataset.videos()} == {
        "Train/Abuse/Abuse001_x264": "Abuse",
        "Train/Abuse/Abuse002_x264": "Abuse",
        "Train/NormalVideos/Normal_Videos_003_x264": "normal",
    }
    grouped, skipped = dataset.input_warnings()
    assert "grouped into 3 videos" in grouped and skipped.endswith("Train/Abuse/cover.png")
    alone = write_images(tmp_path / "alone", frames("Abuse001_x264_{}.png", step=10))
    index = make_index(dataset.videos()[0].path)
    assert (index.frames, index.digest) == (12, source_digest(alone))


@pytest.mark.parametrize("file, text", [("labels/c.txt", "0\n" * 24), ("split.csv", "c,test\n")])
def test_a_folder_that_is_labelled_as_one_video_stays_whole(tmp_path, file, text):
    layouts.files(tmp_path, file, *frames("c/part1_{}.png"), *frames("c/part2_{}.png"))
    (tmp_path / file).write_text(text)
    assert lengths(tmp_path) == {"c": 24}
    assert Folder(tmp_path, tmp_path / "work").input_warnings()[0].startswith("read as one video although")


@pytest.mark.parametrize("has_links", [True, False])
def test_changes_to_the_frames_are_followed(tmp_path, monkeypatch, has_links):
    def refuse(*_):
        raise PermissionError

    if not has_links:
        monkeypatch.setattr(os, "symlink", refuse)
    layouts.files(tmp_path, *frames("c/a1_{}.png"), *frames("c/a2_{}.png"))
    assert lengths(tmp_path) == {"c/a1": 12, "c/a2": 12}
    (tmp_path / "c/a1_11.png").rename(tmp_path / "c/a2_12.png")
    (tmp_path / "c/a1_0.png").write_text("new")
    assert lengths(tmp_path) == {"c/a1": 11, "c/a2": 13}
    dataset = Folder(tmp_path, tmp_path / "work")
    assert (dataset.videos()[0].path / "a1_0.png").read_text() == "new"
    assert any("24 frames are copied" in note for note in dataset.notes()) != has_links
