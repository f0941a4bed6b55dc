"""Video-level and frame-level labels of a folder dataset, as used by training and evaluation."""

from pathlib import Path

import pytest

from features.datasets.annotations.video_labels import labels_from_folders
from features.datasets.base import ABNORMAL, NORMAL, Annotation
from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from tests.support.labelled_folders import categories, folder


@pytest.mark.parametrize("folders, expected", [
    ("normal abnormal", [NORMAL, ABNORMAL]),
    ("Train/Normal Train/Anomalies test", [NORMAL, ABNORMAL, None]),
    ("train/normal train/fire test/fire test/lobby", [NORMAL, "fire", "fire", None]),
    ("train/Fight train/NonFight", ["Fight", NORMAL]),
    ("Anomaly-Videos-Part-1/Abuse Testing_Normal_Videos_Anomaly", ["Abuse", NORMAL]),
    ("cam1/normal cam1/abnormal cam2", [NORMAL, ABNORMAL, None]),
    ("normal/lobby abnormal/lobby abnormal/fire/day1", [NORMAL, ABNORMAL, "fire"]),
    ("anomaly/normal anomaly/theft", [NORMAL, "theft"]),
    ("train/lobby train/garage", [None, None]),
    ("normal cam2 camera_east 2026-01-05 unsorted val normal_lobby", [NORMAL, *[None] * 6]),
    ("normal abnormal holiday", [NORMAL, ABNORMAL, None]),
])  # fmt: skip
def test_folder_names(folders: str, expected: list[str | None]) -> None:
    ids = [f"{name}/clip" for name in folders.split()]
    labels = labels_from_folders(ids)
    assert [labels[video].category if video in labels else None for video in ids] == expected


@pytest.mark.parametrize("split, expected", [
    ("a,train,normal\nb,train,Fire\nc,train\n", [NORMAL, "Fire", None]),
    ("video;split;label\na.mp4;train;0\nb;train;1\nc;train;-1\n", [NORMAL, ABNORMAL, None]),
    ("file,set,is_anomaly,class\na,train,no,Fire\nb,train,yes,Fire\nc,train,yes,\n", [NORMAL, "Fire", ABNORMAL]),
    ("video,split,category\na,train,Normal\nb,train,Fire\nc,train,\n", [NORMAL, "Fire", None]),
    ("video,split,category\na,train,indoor\nb,train,outdoor\nc,train,\n", [None] * 3),
    ("video,split,camera\na,train,0\nb,train,1\nc,train,1\n", [None] * 3),
])  # fmt: skip
def test_columns_of_the_split_file(tmp_path: Path, split: str, expected: list[str | None]) -> None:
    assert categories(folder(tmp_path, "a b c", split)) == expected


def test_frame_labels_annotate_training_videos_and_unknown_frames_stay_unknown(tmp_path: Path) -> None:
    frames = {"a": "0 0 0", "b": "1 0 1", "c": "1 -1 0", "d": "0 -1 0", "e": "0 1 0"}
    dataset = folder(tmp_path, "train/a train/b train/c train/d test/e", **frames)
    expected = [Annotation(NORMAL), Annotation(ABNORMAL, ((0, 1), (2, 3))), Annotation(ABNORMAL), None, None]
    assert [video.annotation for video in dataset.videos()] == expected
    assert dataset.annotation(dataset.videos()[-1]) == Annotation(ABNORMAL, ((1, 2),))
    assert "one-class models are trained without 2 abnormal videos: train/b, train/c" in dataset.notes()


def test_if_only_anomalies_are_labelled_the_other_training_videos_are_normal(tmp_path: Path) -> None:
    dataset = folder(tmp_path, "train/a train/b train/c test/d", b="0 1", c="0 -1")
    assert categories(dataset) == [NORMAL, ABNORMAL, None, None]
    assert any(note.endswith("will count as normal: train/a") for note in dataset.notes())


@pytest.mark.parametrize("videos, split, frames, problem", [
    ("train/normal/a", "", "0 1", "normal according to the folder train/normal, but abnormal according to its frame"),
    ("test/abnormal/a", "", "0 0", "abnormal according to the folder test/abnormal, but normal according to its frame"),
    ("normal/a", "normal/a,train,1", "", "normal according to the folder normal, but abnormal according to .* line 1"),
    ("a", "a,train,0\na,train,1", "", "a is normal according to .* line 1, but abnormal according to .* line 2"),
    ("train/a", "", "unreadable", "train/a would count as normal without its labels"),
    ("a", "a,train,7", "", "line 1: the label is 7; expected 0, 1"),
])  # fmt: skip
def test_contradictions_are_rejected(tmp_path: Path, videos: str, split: str, frames: str, problem: str) -> None:
    dataset = folder(tmp_path, videos, split, a=frames)
    with pytest.raises(DatasetError, match=problem):
        dataset.videos()
    assert categories(Folder(tmp_path, tmp_path / "work", labels="none")) == [None]


def test_frame_labels_override_folder_category(tmp_path: Path) -> None:
    dataset = folder(tmp_path, "train/normal/a train/lobby/b train/lobby/c", b="0 0", c="0 1")
    assert categories(dataset) == [NORMAL, NORMAL, "lobby"]


def test_normal_test_video_gets_frame_labels_only_if_another_video_has_them(tmp_path: Path) -> None:
    videos, normal = "test/normal/a test/abnormal/b test/abnormal/c", "test/normal/a"
    coarse = folder(tmp_path / "coarse", videos)
    assert [coarse.labels_for(video, 2) for video in videos.split()] == [None] * 3
    mixed = folder(tmp_path / "mixed", videos, b="0 1")
    assert list(mixed.labels_for(normal, 2)) == [0, 0] and mixed.labels_for("test/abnormal/c", 2) is None
    assert mixed.labels_digest([normal]) != coarse.labels_digest([normal])
    assert any(note.endswith("only in the video-level AUC: test/abnormal/c") for note in mixed.notes())


def test_redundant_folder_labels_do_not_change_evaluation(tmp_path: Path) -> None:
    assert categories(folder(tmp_path, "test/normal/a test/abnormal/b", a="0 0", b="0 1")) == [None, None]
