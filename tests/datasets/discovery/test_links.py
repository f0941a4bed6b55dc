"""Linked folders and mounts with repeated inode numbers: no video vanishes, and cycles end."""

import os
from pathlib import Path

import pytest

from features.datasets.base import ABNORMAL, NORMAL, Video
from features.datasets.discovery.videos import videos_by_id, videos_by_name
from features.datasets.folder.dataset import Folder
from features.datasets.precomputed.matching import PrecomputedFiles, attach_precomputed
from tests.datasets import layouts


def tree(root, files, links=""):
    """Create empty files, and links given as `name>target`, both relative to the root."""
    layouts.files(root, *files.split())
    for name, target in (link.split(">") for link in links.split()):
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).symlink_to(root / target)
    return root


def splits(root, **options):
    return {video.id: video.split for video in Folder(root, root / "work", **options).videos()}


@pytest.mark.parametrize("originals", ["all", "zoo", "train_raw"])
def test_a_split_made_of_links(tmp_path, originals):
    tree(tmp_path, f"{originals}/a/1.png {originals}/b/1.png", f"train/a>{originals}/a test/b>{originals}/b")
    assert splits(tmp_path) == {"train/a": "train", "test/b": "test"}
    assert Folder(tmp_path, tmp_path).input_warnings() == [
        f"skipped 2 duplicates due to linked folders: {originals}/a (read as train/a), {originals}/b (read as test/b)"
    ]


@pytest.mark.parametrize("files, links, expected", [
    ("a/x.mp4 z/y.mp4", "train>a test>z", "train/x test/y"),
    ("all/a/x.mp4 all/b/y.mp4", "fold/1/a>all/a fold/2/b>all/b train>fold/1 test>fold/2", "train/a/x test/b/y"),
    ("all/a/x.mp4", "train/a>all/a test/a>all/a", "train/a/x test/a/x"),
    ("train/b/x.mp4", "train/a>train/b", "train/b/x"),
    ("day/x.mp4", "a>day latest>day", "day/x"),
    ("a/x.mp4 b/y.mp4", "a/next>b b/back>a a/top>.", "a/x b/y"),
])  # fmt: skip
def test_each_video_is_listed_once_per_split(tmp_path, files, links, expected):
    assert list(splits(tree(tmp_path, files, links))) == expected.split()
    assert set(videos_by_id(tmp_path)) == set(expected.split())


def test_folders_that_all_link_to_each_other(tmp_path):
    links = " ".join(f"{one}/to{other}>{other}" for one in range(10) for other in range(10))
    tree(tmp_path, " ".join(f"{number}/x.mp4" for number in range(10)), links)
    assert list(splits(tmp_path)) == [f"{number}/x" for number in range(10)]


def test_a_cycle_is_named(tmp_path):
    dataset = Folder(tree(tmp_path, "test/a.mp4", "test/again>test"), tmp_path)
    assert dataset.input_warnings() == ["skipped because they lead back to a folder that is already read: test/again"]


def test_the_split_file_may_use_any_name(tmp_path):
    tree(tmp_path, "all/a/1.png all/b/1.png", "chosen/a>all/a chosen/b>all/b")
    (tmp_path / "split.csv").write_text("chosen/a,train\nall/b,test\n")
    assert splits(tmp_path) == {"chosen/a": "train", "all/b": "test"}


def test_labels_under_any_name_are_used(tmp_path):
    tree(tmp_path, "store/a/1.png store/b/1.png labels/store/b.txt", "normal/a>store/a abnormal/b>store/b")
    (tmp_path / "labels/store/b.txt").write_text("1\n")
    dataset = Folder(tmp_path, tmp_path / "work")
    assert {video.id: video.annotation.category for video in dataset.videos()} == {
        "normal/a": NORMAL,
        "abnormal/b": ABNORMAL,
    }
    assert dataset.labels("abnormal/b").tolist() == [1]


def test_linked_normal_videos_are_not_scored(tmp_path):
    tree(tmp_path, "all/a/1.png all/b/1.png", "quiet/a>all/a")
    assert splits(tmp_path, normal=tmp_path / "quiet") == {"normal/a": "train", "all/b": "test"}


def test_labels_in_a_linked_folder(tmp_path):
    tree(tmp_path, "test/a.mp4 truth/a.txt", "labels/test>truth labels/old>truth")
    (tmp_path / "truth/a.txt").write_text("0\n1\n")
    assert Folder(tmp_path, tmp_path / "work").labels("test/a").tolist() == [0, 1]


def test_benchmarks_find_a_video_under_each_name(tmp_path):
    tree(tmp_path, "raw/1/1.png all/b.mp4", "named/a>raw/1 again>all")
    assert sorted(videos_by_name(tmp_path)) == ["1", "a", "b"]


def test_precomputed_files_in_linked_folders(tmp_path):
    tree(tmp_path, "one/a.npy two/a.npy one/b.npy", "train>one test>two latest>one")
    videos = [Video(name, tmp_path, "test") for name in ("train/a", "test/a", "b")]
    found = [video.files["clips"].resolve() for video in attach_precomputed(videos[:2], {"clips": tmp_path})]
    assert found == [tmp_path.resolve() / name for name in ("one/a.npy", "two/a.npy")]
    assert attach_precomputed(videos[2:], {"clips": tmp_path})[0].files["clips"].name == "b.npy"


def test_folders_with_one_inode_number(tmp_path, monkeypatch):
    tree(tmp_path, "cam0/a.mp4 cam1/a.mp4 cam1/cam2/a.mp4 cam0/a.npy cam1/a.npy cam1/cam2/a.npy")
    stat = Path.stat

    def one_inode(path, **options):
        status = stat(path, **options)
        return os.stat_result((status.st_mode, 42, *status[2:]), {"st_mtime_ns": 0})

    monkeypatch.setattr(Path, "stat", one_inode)
    videos = Folder(tmp_path, tmp_path / "work").videos()
    assert [video.id for video in videos] == ["cam0/a", "cam1/a", "cam1/cam2/a"]
    assert len(PrecomputedFiles("clips", tmp_path).entries["a"]) == 3
