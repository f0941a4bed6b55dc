"""MSAD: two protocols from one pair of lists, 1-based intervals and the official ground truth."""

import json
from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from features.datasets.base import NORMAL, Annotation
from features.datasets.benchmarks.msad import Msad, read_annotation
from features.errors import DatasetError
from features.exchange.trainers.clips.shared.lists import ClipVideo, concatenate_ground_truth
from tests.datasets.weak_layouts import by_id, features, ids, lines, of_split, totals

HEAD = "name,scenario,total frames,starting frame of anomaly,ending frame of anomaly"


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """Lists of paths, intervals of both abnormal videos, features of all four."""
    lines(tmp_path / "msad-i3d.list", "/f/Object_falling_1_i3d.npy", "/f/MSAD_normal_street_highview3_i3d.npy")
    lines(tmp_path / "msad-i3d-test.list", "/f/Fire_2_i3d.npy", "/f/MSAD_normal_testing_1_i3d.npy")
    lines(tmp_path / "anomaly_annotation.csv", HEAD, "Fire_2,shop,40,5,20", "Object_falling_1,road,40,1,40")
    names = ("Object_falling_1", "MSAD_normal_street_highview3", "Fire_2", "MSAD_normal_testing_1")
    features(tmp_path / "clips", dict.fromkeys(names, 2))
    return tmp_path


def open_dataset(root: Path, **options: object) -> Msad:
    return Msad(root, root / "work", **options)


def test_category_comes_from_name_and_intervals_from_annotation(tree: Path) -> None:
    videos = by_id(open_dataset(tree))
    assert list(videos) == [
        "train/Object_falling_1", "train/MSAD_normal_street_highview3", "test/Fire_2", "test/MSAD_normal_testing_1"
    ]  # fmt: skip
    assert videos["train/Object_falling_1"].annotation == Annotation("Object_falling")
    assert videos["test/Fire_2"].annotation == Annotation("Fire", ((4, 20),))
    assert np.flatnonzero(open_dataset(tree).labels("test/Fire_2")).tolist() == list(range(4, 20))


def test_normal_protocol_trains_on_normal_videos_only(tree: Path) -> None:
    dataset = open_dataset(tree, protocol="normal")
    assert ids(dataset)[0] == "train/MSAD_normal_street_highview3"
    assert [video.annotation.category for video in of_split(dataset, "test")] == ["Object_falling", "Fire", NORMAL]
    assert dataset.name == "msad-normal"


def test_training_frame_labels_are_opt_in(tree: Path) -> None:
    assert by_id(open_dataset(tree, supervised=True))["train/Object_falling_1"].annotation.runs == ((0, 40),)
    assert open_dataset(tree, labels="none").videos()[2].annotation is None


@pytest.mark.parametrize(("line", "problem"), [
    ("Fire_2,shop,40,20,5", "expected scene, frames, first and last frame"),
    ("Fire_2,shop,40", "expected scene"),
    ("Fire_2,shop,40,x,5", "expected whole numbers"),
    ("Flood_2,shop,40,1,5", "line 2: expected the name of a video, found 'Flood_2'"),
])  # fmt: skip
def test_invalid_line_is_reported(tree: Path, line: str, problem: str) -> None:
    lines(tree / "anomaly_annotation.csv", HEAD, line)
    with pytest.raises(DatasetError, match=problem):
        open_dataset(tree).videos()


def test_an_abnormal_test_video_needs_an_interval(tree: Path) -> None:
    (tree / "anomaly_annotation.csv").unlink()
    with pytest.raises(
        DatasetError, match=r"the abnormal frames of Fire_2 are not annotated; add anomaly_annotation\.csv"
    ):
        open_dataset(tree).videos()


@pytest.mark.shared
def test_official_ground_truth_is_reproduced(shared: Path, tmp_path: Path) -> None:
    data = shared / "data" / "clip_lists"
    listed = json.loads((data / "msad_lists.json").read_text())
    for split, names in listed.items():
        lines(tmp_path / f"msad_{split}.txt", *names)
    (tmp_path / "anomaly_annotation.csv").write_bytes((data / "msad_anomaly_annotation.csv").read_bytes())
    packed = np.load(data / "msad_gt.npz")
    truth = np.unpackbits(packed["gt_packed"])[: int(packed["length"])]

    frames = {
        line.split(",")[0]: int(line.split(",")[2])
        for line in (tmp_path / "anomaly_annotation.csv").read_text().splitlines()[1:]
    }
    rows = {name: frames[name] // 16 for name in listed["test"] if name in frames}
    assert 16 * sum(rows.values()) == 56_336
    # Individual lengths of normal videos are not published, so spread the remaining clips evenly over them.
    normal = [name for name in listed["test"] if name not in rows]
    rest = len(truth) // 16 - sum(rows.values())
    rows |= {name: rest // len(normal) + (index < rest % len(normal)) for index, name in enumerate(normal)}
    features(tmp_path / "clips", rows, channels=1)

    dataset = open_dataset(tmp_path)
    test = of_split(dataset, "test")
    assert totals(dataset.labels(video.id) for video in test) == (143_920, 33_160)
    videos = [
        ClipVideo(video.id, "test", video.annotation, dataset.labels(video.id), rows[video.id[5:]], True)
        for video in test
    ]
    assert np.array_equal(concatenate_ground_truth(videos), truth)
    assert not dataset._notes_on_totals({video.id: video.recording.frames for video in test})
    training = Counter(entry.annotation.abnormal for entry in dataset.entries.values() if entry.split == "train")
    assert training == {True: 120, False: 360} and len(read_annotation(tmp_path / "anomaly_annotation.csv")) == 240
