"""ShanghaiTech's weakly supervised split, from frames or features, with every known list format."""

import json
from pathlib import Path

import h5py
import numpy as np
import pytest

from examples.segments_from_npz import shanghaitech_weak
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Recording
from features.datasets.benchmarks.shanghaitech_weak import ShanghaiTechWeak
from features.datasets.precomputed.matching import require_precomputed
from features.errors import ConfigError, DatasetError
from tests.datasets import layouts, posed_layouts
from tests.datasets.weak_layouts import TEST, TRAIN, by_id, features, ids, lines, of_split, totals

IDS = ["train/01_0014", "train/01_002", "test/01_0015", "test/01_001"]


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """The split, masks of both abnormal videos, features of all four."""
    (tmp_path / "weak_split.json").write_text(json.dumps({"train": TRAIN, "test": TEST}))
    posed_layouts.frame_masks(tmp_path / "test_frame_mask", {"01_0014": [0, 1, 1], "01_0015": [1, 0, 0, 1, 1]})
    features(tmp_path / "clips", {"01_0014": 1, "01_002": 3, "01_0015": 1, "01_001": 2})
    return tmp_path


def open_dataset(root: Path, **options: object) -> ShanghaiTechWeak:
    return ShanghaiTechWeak(root, root / "work", **options)


@pytest.mark.parametrize("video, says", [
    ({"name": "x/../y"}, r"'x/\.\./y' is not a ShanghaiTech video name"),
    ({"name": "01_001", "frames": "x"}, "01_001 is listed with 'x' frames"),
    ({"name": "01_002", "frames": 40}, "01_002 is listed for both training and testing"),
])  # fmt: skip
def test_invalid_split_is_rejected(tree: Path, video: dict[str, object], says: str) -> None:
    (tree / "weak_split.json").write_text(json.dumps({"train": TRAIN, "test": [video]}))
    with pytest.raises(DatasetError, match=says):
        open_dataset(tree).videos()


def test_all_normal_mask_of_abnormal_video_is_rejected(tree: Path) -> None:
    np.save(tree / "test_frame_mask" / "01_0015.npy", np.zeros(5, np.uint8))
    with pytest.raises(DatasetError, match=r"no frame is abnormal in .*01_0015\.npy, the mask of an abnormal video"):
        open_dataset(tree).videos()


def test_videos_follow_list_order_training_first(tree: Path) -> None:
    assert ids(open_dataset(tree)) == IDS
    assert [video.split for video in open_dataset(tree).videos()] == ["train", "train", "test", "test"]
    assert [video.camera for video in open_dataset(tree).videos()] == [name.split("/")[1][:2] for name in IDS]


def test_abnormal_training_video_has_no_frame_labels(tree: Path) -> None:
    dataset = open_dataset(tree)
    assert by_id(dataset)["train/01_0014"].annotation == Annotation(ABNORMAL, None)
    assert dataset.labels("train/01_0014").tolist() == [-1, -1, -1]
    assert dataset.labels("train/01_002").tolist() == [0] * 48


def test_supervised_option_exposes_training_frame_labels(tree: Path) -> None:
    dataset = open_dataset(tree, supervised=True)
    assert by_id(dataset)["train/01_0014"].annotation == Annotation(ABNORMAL, ((1, 3),))
    assert dataset.labels("train/01_0014").tolist() == [0, 1, 1]
    assert "models that need them receive the frame labels of training videos" in dataset.notes()


def test_test_videos_are_labelled_by_masks_and_normal_ones_throughout(tree: Path) -> None:
    videos = by_id(open_dataset(tree))
    assert videos["test/01_0015"].annotation == Annotation(ABNORMAL, ((0, 1), (3, 5)))
    assert videos["test/01_001"].annotation == Annotation(NORMAL)
    assert open_dataset(tree).labels("test/01_0015").tolist() == [1, 0, 0, 1, 1]


def test_length_without_frames_comes_from_masks_lists_or_clip_count(tree: Path) -> None:
    recordings = {name: video.recording for name, video in by_id(open_dataset(tree)).items()}
    assert {name: recording.frames for name, recording in recordings.items()} == dict(
        zip(IDS, [3, 48, 5, 40], strict=True)
    )
    assert recordings["test/01_0015"] == Recording(5, height=480, width=856, fps=24.0)
    notes = open_dataset(tree).notes()
    assert "4 of 4 videos are available as precomputed features only" in notes
    assert any(note.startswith("the length of 1 video is unknown") for note in notes)


def test_only_a_mask_rules_out_further_frames(tree: Path) -> None:
    assert [video.recording.spare_frames for video in open_dataset(tree).videos()] == [0, 32, 0, 32]


def test_clip_features_are_not_taken_for_poses(tree: Path) -> None:
    videos = open_dataset(tree).videos()
    require_precomputed(videos, ["clips"])
    with pytest.raises(ConfigError, match="needs precomputed poses, but there are none"):
        require_precomputed(videos, ["poses"])


def test_feature_file_is_both_source_and_clips_input(tree: Path) -> None:
    video = by_id(open_dataset(tree))["test/01_001"]
    assert video.path == tree / "clips" / "01_001.npy" and video.files == {"clips": video.path}


def test_external_features_with_one_file_per_crop(tree: Path, tmp_path: Path) -> None:
    (tree / "clips").rename(tmp_path / "unused")
    features(tmp_path / "i3d" / "test", {"01_001__0": 2, "01_001__1": 2})
    dataset = open_dataset(tree, clips=tmp_path / "i3d")
    assert ids(dataset) == ["test/01_001"]
    assert [path.name for path in dataset.videos()[0].files.values()] == ["01_001__0.npy", "01_001__1.npy"]
    assert any("3 of 4 listed videos are missing, the first is train/01_0014" in note for note in dataset.notes())


def test_frames_are_found_in_both_official_splits(tree: Path) -> None:
    layouts.files(tree / "training" / "videos", "01_001.avi", "01_002.avi")
    layouts.images(tree / "testing" / "frames" / "01_0014", 3)
    layouts.images(tree / "testing" / "frames" / "01_0015", 5)
    videos = by_id(open_dataset(tree))
    assert list(videos) == IDS and not any(video.recording for video in videos.values())
    assert videos["test/01_001"].path.name == "01_001.avi" and "clips" in videos["test/01_001"].files
    assert videos["train/01_0014"].path == tree / "testing" / "frames" / "01_0014"


def test_only_masks_fix_the_label_length(tree: Path) -> None:
    dataset = open_dataset(tree)
    assert dataset.label_frames("test/01_001") is None and dataset.labels_for("test/01_001", 7).tolist() == [0] * 7
    assert dataset.label_frames("test/01_0015") == 5


@pytest.mark.parametrize("train, test, frames", [
    (("SH_Train_new.txt", ["01_0014,1", "01_002,0"]), ("SH_Test_NEW.txt", ["01_0015,1", "01_001,0,40"]), 40),
    (
        ("shanghai-i3d-train-10crop.list", ["/data/i3d/01_0014_i3d.npy", "/data/i3d/01_002_i3d.npy"]),
        ("shanghai-i3d-test-10crop.list", ["D:\\i3d\\01_0015_i3d.npy", "D:\\i3d\\01_001_i3d.npy"]),
        32,
    ),
])  # fmt: skip
def test_other_list_formats_give_the_same_videos(
    tree: Path, train: tuple[str, list[str]], test: tuple[str, list[str]], frames: int
) -> None:
    (tree / "weak_split.json").unlink()
    for name, listed in (train, test):
        lines(tree / "list" / name, *listed, ends="\r\n")
    videos = by_id(open_dataset(tree))
    assert list(videos) == IDS
    assert [video.annotation.category for video in videos.values()] == [ABNORMAL, NORMAL, ABNORMAL, NORMAL]
    assert videos["test/01_001"].recording.frames == frames


def test_list_order_does_not_affect_labels(tree: Path) -> None:
    (tree / "weak_split.json").unlink()
    lines(tree / "shanghai-i3d-train-10crop.list", "01_002_i3d.npy", "01_0014_i3d.npy")
    lines(tree / "shanghai-i3d-test-10crop.list", "01_001_i3d.npy", "01_0015_i3d.npy")
    categories = {name: video.annotation.category for name, video in by_id(open_dataset(tree)).items()}
    assert categories == dict(zip(IDS, [ABNORMAL, NORMAL] * 2, strict=True))


def test_labels_none_leaves_test_videos_unlabelled(tree: Path) -> None:
    for path in (tree / "test_frame_mask").iterdir():
        path.unlink()
    with pytest.raises(DatasetError, match=r"01_0015 is an abnormal test video without a frame mask; .*labels: none"):
        open_dataset(tree).videos()
    dataset = open_dataset(tree, labels="none")
    assert by_id(dataset)["test/01_0015"].annotation is None and dataset.labels("test/01_0015") is None
    assert by_id(dataset)["train/01_0014"].annotation == Annotation(ABNORMAL, None)


def test_supervision_needs_the_masks_of_training_videos(tree: Path) -> None:
    (tree / "test_frame_mask" / "01_0014.npy").unlink()
    assert by_id(open_dataset(tree))["train/01_0014"].recording.frames == 16
    with pytest.raises(DatasetError, match="01_0014 is an abnormal train video without a frame mask"):
        open_dataset(tree, supervised=True).videos()


def test_labels_digest_depends_on_values_and_length(tree: Path) -> None:
    before = open_dataset(tree).labels_digest(IDS)
    assert open_dataset(tree, supervised=True).labels_digest(IDS) != before
    posed_layouts.frame_masks(tree / "test_frame_mask", {"01_0015": [1, 0, 0, 1, 0]})
    assert open_dataset(tree).labels_digest(IDS) != before != open_dataset(tree).labels_digest(IDS[:2])


@pytest.mark.parametrize("content, problem", [
    ("{", "is not a valid JSON"), ("[]", "expected lists train and"),
    ('{"train": [1], "test": []}', "expected lists train and"),
])  # fmt: skip
def test_damaged_split_is_reported(tree: Path, content: str, problem: str) -> None:
    (tree / "weak_split.json").write_text(content)
    with pytest.raises(DatasetError, match=problem):
        open_dataset(tree).videos()


def test_split_lists_are_required(tree: Path) -> None:
    (tree / "weak_split.json").unlink()
    with pytest.raises(DatasetError, match=r"expected weak_split\.json, or a pair of lists .* lists: FOLDER"):
        open_dataset(tree).videos()
    with pytest.raises(DatasetError, match="elsewhere is not a folder; check the option 'lists'"):
        open_dataset(tree, lists=tree / "elsewhere").videos()
    with pytest.raises(ConfigError, match="needs 'root'"):
        ShanghaiTechWeak(None, tree).videos()


def test_no_listed_video_found_error_names_feature_folders(tree: Path) -> None:
    (tree / "clips").rename(tree / "i3d")
    with pytest.raises(
        DatasetError, match=r"none of the 4 listed videos .* or features in clips or features; .*clips: F"
    ):
        open_dataset(tree).videos()


def search_advice(root: Path, **options: object) -> str:
    with pytest.raises(DatasetError, match="none of the 4 listed videos") as raised:
        open_dataset(root, **options).videos()
    return str(raised.value).partition(" or features in ")[2].splitlines()[0]


@pytest.mark.parametrize("folder", ["clips", "rgb"])
def test_feature_files_of_other_names_are_found_under_the_advised_name(tree: Path, folder: str) -> None:
    files = (tree / "clips").rename(tree / folder)
    for file in list(files.iterdir()):
        file.rename(file.with_suffix(".mp4.npy"))
    (files / "0 README.md").touch()
    options = {"clips": files} if folder == "rgb" else {}

    advice = search_advice(tree, **options)
    assert advice.startswith(f"{files}, which has 01_001.mp4.npy; name its files after the videos, such as ")
    advised = files / advice.rpartition("such as ")[2]
    advised.parent.mkdir()
    (files / f"{advised.stem}.mp4.npy").rename(advised)
    assert ids(open_dataset(tree, **options)) == IDS[:1]


def test_entries_of_other_names_are_found_under_the_advised_name(tree: Path) -> None:
    (folder := tree / "rgb").mkdir()
    with h5py.File(folder / "all.h5", "w") as file:
        file["first.npy"] = np.ones((1, 8), np.float32)
    advice = search_advice(tree, clips=folder)
    assert advice.startswith(f"{folder}, which has first in all.h5; name its entries after the videos, such as ")

    with h5py.File(folder / "all.h5", "r+") as file:
        file.move("first.npy", advice.rpartition("such as ")[2])
    assert ids(open_dataset(tree, clips=folder)) == IDS[:1]


def test_an_empty_folder_and_an_unknown_format_are_named(tree: Path) -> None:
    (folder := tree / "rgb").mkdir()
    assert search_advice(tree, clips=folder).startswith(f"{folder}, which is empty; put the features there")

    (folder / "01_0014.mat").touch()
    assert "only files in an unknown format, such as 01_0014.mat; convert them" in search_advice(tree, clips=folder)
    np.save(folder / "01_0014.npy", np.ones((1, 8), np.float32))
    assert ids(open_dataset(tree, clips=folder)) == IDS[:1]


def test_damaged_feature_file_is_still_listed(tree: Path) -> None:
    (tree / "clips" / "01_002.npy").write_bytes(b"not numpy")
    assert by_id(open_dataset(tree))["train/01_002"].recording.frames == 16


def test_multi_video_feature_file_needs_no_videos(tree: Path, tmp_path: Path) -> None:
    with h5py.File(tmp_path / "features.h5", "w") as file:
        file["01_001.npy"] = np.zeros((2, 4), np.float32)
    (tree / "clips").rename(tree / "unused")
    (tree / "clips").mkdir()
    (tmp_path / "features.h5").rename(tree / "clips" / "features.h5")
    assert [video.recording.entry for video in open_dataset(tree).videos()] == ["01_001"]


def test_segment_archives_become_a_dataset(tmp_path: Path) -> None:
    archives = tmp_path / "archives"
    archives.mkdir()
    (archives / "weak_split.json").write_text(json.dumps({"train": TRAIN, "test": TEST}))
    np.savez(archives / "test_frame_mask.npz", **{"01_0015": np.array([1, 0, 0, 1, 1], np.uint8)})
    for split, listed in (("train", TRAIN), ("test", TEST)):
        segments = {video["name"]: np.full((32, 4), 0.1, np.float16) for video in listed}
        np.savez(archives / f"features_32seg_{split}.npz", **segments)
    assert shanghaitech_weak(archives, tmp_path / "tree") == 4
    dataset = open_dataset(tmp_path / "tree")
    assert ids(dataset) == IDS and by_id(dataset)["train/01_002"].recording.frames == 32 * 16
    assert np.load(dataset.videos()[0].path).dtype == np.float32


@pytest.mark.integration
@pytest.mark.shared
def test_official_split_matches_published_totals(shared: Path, tmp_path: Path) -> None:
    assert shanghaitech_weak(shared / "data" / "shanghaitech_i3d", tmp_path) == 437
    dataset = open_dataset(tmp_path)
    assert totals(dataset.labels(video.id) for video in of_split(dataset, "test")) == (141_870, 7_962)
    abnormal = [video for video in dataset.videos() if video.annotation and video.annotation.abnormal]
    assert [sum(video.split == split for video in abnormal) for split in ("train", "test")] == [63, 44]
    assert sum(len(dataset.labels(video.id)) for video in abnormal if video.split == "test") == 17_472
    assert len(of_split(dataset, "train")) == 238
    assert not any("are missing" in note or "official counts" in note for note in dataset.notes())
    assert np.load(dataset.videos()[0].path).shape == (32, 2048)
