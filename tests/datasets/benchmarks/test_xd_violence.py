"""XD-Violence: labels in file names, test intervals and lists with one line per crop."""

import json
from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from features.datasets.base import NORMAL, Annotation, Recording
from features.datasets.benchmarks.xd_violence import CLASS_CODES, XdViolence, category_of
from features.errors import DatasetError
from tests.datasets import layouts
from tests.datasets.weak_layouts import by_id, features, ids, lines, of_split, totals

MOVIE = "Bad.Boys.1995__#00-26-51_00-27-53_label_B2-0-0"
RIOT, NORMAL_VIDEO = "v=S-7rRLrxnVQ__#1_label_B4-B6-0", "v=u5SF4SlqNDQ__#00-00-00_00-01-00_label_A"
IDS = [f"train/{MOVIE}", f"test/{RIOT}", f"test/{NORMAL_VIDEO}"]


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """Lists, intervals of the abnormal test video, features of all three videos."""
    lines(tmp_path / "annotations.txt", f"{RIOT} 3 10 20 90")
    (tmp_path / "video_lists.json").write_text(json.dumps({"train": [MOVIE], "test": [RIOT, NORMAL_VIDEO]}))
    features(tmp_path / "features", {MOVIE: 2, RIOT: 3, NORMAL_VIDEO: 1})
    return tmp_path


def open_dataset(root: Path, **options: object) -> XdViolence:
    return XdViolence(root, root / "work", **options)


def test_category_is_first_code_in_name(tree: Path) -> None:
    assert {name: video.annotation.category for name, video in by_id(open_dataset(tree)).items()} == {
        IDS[0]: "shooting", IDS[1]: "riot", IDS[2]: NORMAL
    }  # fmt: skip


def test_intervals_are_zero_based_and_half_open(tree: Path) -> None:
    dataset = open_dataset(tree)
    assert by_id(dataset)[IDS[1]].annotation == Annotation("riot", ((3, 10), (20, 90)))
    assert np.flatnonzero(dataset.labels(IDS[1])).tolist() == [*range(3, 10), *range(20, 48)]
    assert by_id(dataset)[IDS[0]].annotation.runs is None


def test_video_length_comes_from_features(tree: Path) -> None:
    assert by_id(open_dataset(tree))[IDS[1]].recording == Recording(48, height=360, width=640, fps=24.0)
    assert any(note.startswith("the length of 3 videos is unknown") for note in open_dataset(tree).notes())


def test_names_with_dots_and_symbols_are_kept_whole(tree: Path) -> None:
    layouts.files(tree / "1-1004", f"{MOVIE}.mp4")
    video = by_id(open_dataset(tree))[IDS[0]]
    assert video.path.name == f"{MOVIE}.mp4" and video.files["clips"].name == f"{MOVIE}.npy"


@pytest.mark.parametrize("train, test", [("rgb.list", "rgb_test.list"), ("XD_Train.list", "XD_Test.list")])
def test_lists_with_a_line_for_each_crop_name_a_video_once(tree: Path, train: str, test: str) -> None:
    (tree / "video_lists.json").unlink()
    lines(tree / "list" / train, *(f"/data/RGB/{MOVIE}__{crop}.npy" for crop in range(5)))
    lines(
        tree / "list" / test,
        *(f"/data/RGBTest/{name}__{crop}.npy" for name in (RIOT, NORMAL_VIDEO) for crop in range(5)),
    )
    assert ids(open_dataset(tree)) == IDS


@pytest.mark.parametrize("line, problem", [
    (f"{RIOT} 3 10 20", "expected pairs of start and end frame"),
    (f"{RIOT} 10 3", "expected pairs"),
    (RIOT, "expected pairs"),
    (f"{RIOT} 3 x", "expected whole numbers, found '3 x'"),
])  # fmt: skip
def test_invalid_line_is_reported(tree: Path, line: str, problem: str) -> None:
    lines(tree / "annotations.txt", line)
    with pytest.raises(DatasetError, match=problem):
        open_dataset(tree).videos()


def test_unknown_code_is_rejected(tree: Path) -> None:
    with pytest.raises(DatasetError, match="'B3' is not an XD-Violence code"):
        category_of("film_label_B3-0-0")


def test_an_abnormal_test_video_needs_intervals(tree: Path) -> None:
    (tree / "annotations.txt").unlink()
    with pytest.raises(DatasetError, match=r"B4-B6-0 is an abnormal test video without intervals; .* labels: none"):
        open_dataset(tree).videos()
    assert open_dataset(tree, labels="none").videos()[1].annotation is None


@pytest.mark.parametrize("content", ["[]", '{"train": []}'])
def test_damaged_lists_are_reported(tree: Path, content: str) -> None:
    (tree / "video_lists.json").write_text(content)
    with pytest.raises(
        DatasetError, match=r"video_lists\.json is not a valid JSON file of videos.* expected lists of names"
    ):
        open_dataset(tree).videos()


@pytest.mark.integration
@pytest.mark.shared
def test_official_lists_match_published_totals(shared: Path, tmp_path: Path) -> None:
    data = shared / "data" / "xd_violence"
    evaluated = np.load(data / "frames_evaluated.npz")
    lengths = zip(evaluated["names"], evaluated["length"], strict=True)
    features(tmp_path / "clips", {str(name): int(length) // 16 for name, length in lengths}, channels=1)
    dataset = open_dataset(tmp_path, lists=data)
    assert totals(dataset.labels(video.id) for video in of_split(dataset, "test")) == (2_330_384, 537_805)
    training = Counter(entry.annotation.abnormal for entry in dataset.entries.values() if entry.split == "train")
    test = Counter(video.annotation.category for video in dataset.videos())
    assert training == {True: 1905, False: 2049} and test[NORMAL] == 300 and set(test) == set(CLASS_CODES.values())


def test_each_interval_has_its_own_class(tree: Path) -> None:
    lines(tree / "annotations_multiclasses.txt", f"{RIOT}.mp4 B6 3 10 B4 20 90 B6 25 30")
    assert open_dataset(tree)._class_intervals(IDS[1]) == {"car accident": [(3, 10), (25, 30)], "riot": [(20, 90)]}


@pytest.mark.parametrize(
    ("rows", "message"),
    [
        *(([f"{RIOT} B4 3 10 {rest}"], "expected triples") for rest in ("G 4", "A 4 5", "B3 4 5", "G 5 5", "G -1 5")),
        ([RIOT], "expected triples"),
        ([f"{RIOT} B4 3 end"], "expected whole numbers"),
        ([f"{RIOT} B4 3 10", f"{RIOT} B6 3 10"], "two conflicting lines"),
        ([f"{MOVIE} B2 3 10"], "has no line for v=S-7"),
    ],
)
def test_invalid_classes_of_intervals_are_explained(tree: Path, rows: list[str], message: str) -> None:
    lines(tree / "annotations_multiclasses.txt", *rows)
    with pytest.raises(DatasetError, match=f"^annotations_multiclasses.txt.*{message}.*beside the dataset's lists$"):
        open_dataset(tree)._class_intervals(IDS[1])
