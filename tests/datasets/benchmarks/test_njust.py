"""NJUST-Anomaly: videos, poses and masks by number."""

from pathlib import Path

import pytest

from features.datasets.base import Recording
from features.datasets.benchmarks.njust import Njust
from features.errors import ConfigError, DatasetError
from features.plaza import Plaza
from tests.datasets import layouts, posed_layouts


def write_layout(root: Path, train: int, test: int, videos: bool = True) -> None:
    """Write clips 1 to n of both splits. Test clip n has n + 1 frames, of which the last is abnormal."""
    for split, count in (("train", train), ("test", test)):
        for number in range(1, count + 1):
            posed_layouts.njust_poses(root / split / "pose" / f"{number}.json", [0, number])
            if videos:
                layouts.files(root, f"{split}/videos/{number}.mp4")
    labels = {str(number): [0] * number + [1] for number in range(1, test + 1)}
    posed_layouts.frame_masks(root / "test" / "mask", labels)


def open_dataset(root: Path, **options: object) -> Njust:
    return Njust(root, root / "work", **options)


def test_clips_are_sorted_numerically(tmp_path: Path) -> None:
    write_layout(tmp_path, 1, 11)
    dataset = open_dataset(tmp_path)
    assert [video.id for video in dataset.videos()] == ["train/1", *(f"test/{number}" for number in range(1, 12))]
    assert [dataset.label_frames(f"test/{number}") for number in (1, 2, 10, 11)] == [2, 3, 11, 12]


def test_label_one_means_abnormal(tmp_path: Path) -> None:
    write_layout(tmp_path, 1, 3)
    assert open_dataset(tmp_path).labels("test/3").tolist() == [0, 0, 0, 1]


def test_pose_files_are_attached_to_videos(tmp_path: Path) -> None:
    write_layout(tmp_path, 1, 1)
    video = open_dataset(tmp_path).videos()[0]
    assert (video.path.name, video.files["poses"].name, video.recording) == ("1.mp4", "1.json", None)


def test_size_is_required_without_videos(tmp_path: Path) -> None:
    write_layout(tmp_path, 2, 1, videos=False)
    with pytest.raises(ConfigError, match=r"the video of train/1 is missing, .* set size: WIDTHxHEIGHT"):
        open_dataset(tmp_path).videos()
    videos = open_dataset(tmp_path, size="1280x720", fps=25).videos()
    assert [video.recording for video in videos] == [Recording(n, 720, 1280, 25.0) for n in (2, 3, 2)]


@pytest.mark.parametrize("train, test", [(130, 15), (107, 30)])
def test_both_official_split_sizes_are_complete(tmp_path: Path, train: int, test: int) -> None:
    write_layout(tmp_path, train, test)
    assert open_dataset(tmp_path).notes() == []


def test_other_split_size_is_noted(tmp_path: Path) -> None:
    write_layout(tmp_path, 5, 3)
    (note,) = open_dataset(tmp_path).notes()
    assert "found 5 training and 3 test clips of 130 and 15, or 107 and 30; results are not comparable" in note


@pytest.mark.parametrize("removed, message", [
    ("test/pose/2.json", r"test/pose has 2 of the 3 clips of test \(missing: 2\)"),
    ("test/mask/3.npy", r"test/mask has 2 of the 3 clips of test \(missing: 3\)"),
    ("train/videos/1.mp4", r"train/videos has 1 of the 2 clips of train \(missing: 1\)"),
])  # fmt: skip
def test_videos_poses_and_masks_must_cover_the_same_clips(tmp_path: Path, removed: str, message: str) -> None:
    write_layout(tmp_path, 2, 3)
    (tmp_path / removed).unlink()
    with pytest.raises(DatasetError, match=message):
        open_dataset(tmp_path).videos()


def test_wrong_layout_error_describes_expected_layout(tmp_path: Path) -> None:
    layouts.files(tmp_path, "train/1.mp4")
    with pytest.raises(DatasetError, match=r"expected 130 training and 15 test clips, as train/videos/1\.mp4"):
        open_dataset(tmp_path).videos()


def test_plaza_uses_the_same_layout(tmp_path: Path) -> None:
    plaza = Plaza(None, tmp_path, clips=1, frames=4, size=(64, 64))
    plaza.prepare()
    dataset = open_dataset(plaza.folder)
    assert [video.files for video in dataset.videos()] == [video.files for video in plaza.videos()]
    assert dataset.labels("test/1").tolist() == plaza.labels("test/1").tolist()
