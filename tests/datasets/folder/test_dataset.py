"""The folder dataset: video discovery, IDs, splits and labels."""

import json
import unicodedata
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.datasets.annotations.folder_labels import LabelFile, read_intervals
from features.datasets.annotations.object_masks import AbnormalObject, read_tracks
from features.datasets.folder.dataset import Folder
from features.datasets.splits import parts_from_table, splits_of
from features.errors import ConfigError, DatasetError
from features.utils.readers.tables import SPLIT, VIDEO, read_sheet
from features.video.image_folders.frame_names import natural_sort_key, natural_sorted
from tests.datasets import layouts


def ids_and_splits(root: Path, **options: object) -> list[tuple[str, str]]:
    return [(video.id, video.split) for video in Folder(root, root / "work", **options).videos()]


def test_subfolders_give_the_split(tmp_path: Path) -> None:
    layouts.files(tmp_path, "test/b.mp4", "train/10.avi", "train/9.avi", "Test/c.mkv")
    assert ids_and_splits(tmp_path) == [
        ("train/9", "train"),
        ("train/10", "train"),
        ("Test/c", "test"),
        ("test/b", "test"),
    ]


def test_without_a_split_all_are_test_videos_and_that_is_noted(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "deep/er/b.webm")
    assert ids_and_splits(tmp_path) == [("a", "test"), ("deep/er/b", "test")]
    assert "using 2 videos for testing" in Folder(tmp_path, tmp_path).notes()[0]


def test_videos_outside_splits_are_skipped_and_noted(tmp_path: Path) -> None:
    layouts.files(tmp_path, "train/a.mp4", "old/b.mp4")
    dataset = Folder(tmp_path, tmp_path)
    assert [video.id for video in dataset.videos()] == ["train/a"]
    assert dataset.notes() == ["skipped 1 video outside train/ and test/, e.g. old/b"]


def test_folders_of_images_are_videos(tmp_path: Path) -> None:
    layouts.images(tmp_path / "test" / "v1.2", 3, ".png")
    layouts.files(tmp_path, "test/clip.mp4", "test/poster.jpg")
    assert ids_and_splits(tmp_path) == [("test/clip", "test"), ("test/v1.2", "test")]


def test_hidden_and_other_files_are_ignored(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "._a.mp4", ".cache/b.mp4", "c.txt", "labels.docx")
    assert ids_and_splits(tmp_path) == [("a", "test")]


def test_files_that_share_a_name_keep_their_suffix(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "a.avi", "b.mp4")
    assert [name for name, _ in ids_and_splits(tmp_path)] == ["a.avi", "a.mp4", "b"]


def test_ids_are_composed_unicode_and_paths_are_as_on_disk(tmp_path: Path) -> None:
    name = unicodedata.normalize("NFD", "été 東京 🎬")
    layouts.files(tmp_path, f"{name}.mp4")
    (video,) = Folder(tmp_path, tmp_path).videos()
    assert video.id == "été 東京 🎬" and video.path.name == f"{name}.mp4" and video.path.is_file()


def test_names_differing_only_in_unicode_form_are_rejected(tmp_path: Path) -> None:
    """macOS writes NFD. Both names look the same, and one video would shadow the other."""
    for form in ("NFC", "NFD"):
        (tmp_path / unicodedata.normalize(form, "é.mp4")).write_bytes(b"")
    with pytest.raises(DatasetError, match=r"two videos are called é\.mp4 .*\\xe9.*; rename one"):
        Folder(tmp_path, tmp_path).videos()


def test_non_unicode_name_is_escaped(tmp_path: Path) -> None:
    try:
        (tmp_path / "a\udcff.mp4").touch()
    except OSError:
        pytest.skip("this file system takes Unicode names only")
    (video,) = Folder(tmp_path, tmp_path).videos()
    assert video.id == "a\\xff" and video.path.is_file()


def test_symlinks_are_followed_without_looping(tmp_path: Path) -> None:
    layouts.files(tmp_path, "test/a.mp4")
    (tmp_path / "test" / "again").symlink_to(tmp_path / "test")
    assert ids_and_splits(tmp_path) == [("test/a", "test")]


@pytest.mark.parametrize("name", ["split.csv", "split.txt"])
def test_split_file_assigns_splits(tmp_path: Path, name: str) -> None:
    layouts.files(tmp_path, "a b.mp4", "deep/ü.avi", "left.mp4")
    lines = ["id,split", "# chosen by camera", "a b.mp4,test", "", unicodedata.normalize("NFD", "deep/ü") + ", train"]
    (tmp_path / name).write_text("\ufeff" + "\n".join(lines), encoding="utf-8")
    assert ids_and_splits(tmp_path) == [("deep/ü", "train"), ("a b", "test")]
    assert "skipped 1 video not listed in" in Folder(tmp_path, tmp_path).notes()[0]


@pytest.mark.parametrize("name, text", [
    ("Split.CSV", "ID;Split\r\na;TRAIN\r\nb;test\r\n"),
    ("split.tsv", "a\ttraining\nb\ttesting\n"),
    ("split.csv.txt", "subset,video name,camera\ntrain,a,1\ntest,b,2\n"),
    ("split.csv", ',video,split\n0,a.mp4,train\n1,b.mp4,test\n'),
    ("split.csv", "Chosen by camera;;\n;;\nfile;set;\na;train;\nb;test;\n"),
])  # fmt: skip
def test_split_file_variants(tmp_path: Path, name: str, text: str) -> None:
    layouts.files(tmp_path, "a.mp4", "b.mp4")
    (tmp_path / name).write_text(text)
    assert ids_and_splits(tmp_path) == [("a", "train"), ("b", "test")]


def test_unrecognized_split_files_are_noted(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "split.json", "my_splits.csv", "split.mp4")
    assert ids_and_splits(tmp_path) == [("a", "test"), ("split", "test")]
    notes = Folder(tmp_path, tmp_path).notes()
    assert notes[:2] == [f"{name} is ignored; put the split in split.csv" for name in ("my_splits.csv", "split.json")]


def test_an_id_with_a_comma_is_quoted(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a, b.mp4", "files/mine.csv")
    (tmp_path / "files" / "mine.csv").write_text('"a, b",train\n')
    assert ids_and_splits(tmp_path, split=tmp_path / "files" / "mine.csv") == [("a, b", "train")]


@pytest.mark.parametrize("text, problem", [
    ("a,test\nc,train\n", r"lists 2 videos, of which 1 are not under .*: c"),
    ("a,holdout\n", r"line 1: expected id,train, id,val or id,test, found 'a,holdout'"),
    ("a\n", r"line 1: expected id,train"),
    ("a,test\na,train\n", r"line 2: a is both train and test"),
])  # fmt: skip
def test_invalid_split_file_is_rejected(tmp_path: Path, text: str, problem: str) -> None:
    layouts.files(tmp_path, "a.mp4")
    (tmp_path / "split.csv").write_text(text)
    with pytest.raises(DatasetError, match=problem):
        ids_and_splits(tmp_path)


def test_folder_without_videos_error_lists_its_contents(tmp_path: Path) -> None:
    layouts.files(tmp_path, "readme.md")
    with pytest.raises(DatasetError, match=r"expected videos under .*, found readme\.md"):
        ids_and_splits(tmp_path)


@pytest.mark.parametrize("name, write", [
    ("test/a.npy", lambda path: np.save(path, np.array([0, 1, -1]))),
    ("test/a.txt", lambda path: path.write_text("0\n1\n-1\n")),
    ("test/a.csv", lambda path: path.write_text("label\n0\n1\n-1\n")),
    ("test/a.txt", lambda path: path.write_text("0\r\n1\r\n-1\r\n", encoding="utf-16")),  # PowerShell: echo 0 > a.txt
    ("test/a.TXT", lambda path: path.write_text("0\n1\n-1\n")),
    ("test/a.txt", lambda path: path.write_text("0 1 -1")),
    ("test/a.mp4.txt", lambda path: path.write_text("0\n1\n-1\n")),
    ("test/a.txt", lambda path: np.savetxt(path, [0, 1, -1])),
    ("test/a.txt", lambda path: np.savetxt(path, [[0, 0], [1, 1], [2, -1]], header="frame label")),
    ("test/a.csv", lambda path: path.write_text("frame,label\n2,-1\n0,0\n1,1\n")),
    ("test/a.csv", lambda path: path.write_text("Frame;Label\r\n1;0\r\n2;1\r\n3;-1\r\n")),  # 1-based
    ("test/a.csv", lambda path: path.write_text(",0\n0,0\n1,1\n2,-1\n")),  # pandas.Series.to_csv
    ("test/a.csv", lambda path: path.write_text(",is_anomaly\n0,0\n1,1\n2,-1\n")),
    ("test/a.tsv", lambda path: path.write_text("frame\tseconds\tgt\n0\t0.0\t0\n1\t0.04\t1\n2\t0.08\t-1\n")),
])  # fmt: skip
def test_label_files_are_matched_by_video_id(tmp_path: Path, name: str, write: object) -> None:
    layouts.files(tmp_path, "test/a.mp4", "test/b.mp4", f"labels/{name}")
    write(tmp_path / "labels" / name)
    dataset = Folder(tmp_path, tmp_path)
    assert dataset.labels("test/a").tolist() == [0, 1, -1] and dataset.labels("test/a").dtype == np.int8
    assert dataset.labels("test/b") is None and dataset.masks("test/a") is None
    assert "labels for 1 of 2 videos in labels/" in dataset.notes()
    with pytest.raises(DatasetError, match="test/a has 4 frames but its labels have 3"):
        dataset.check_frames({"test/a": 4, "test/b": 9})
    assert Folder(tmp_path, tmp_path, labels="none").labels("test/a") is None


@pytest.mark.parametrize("name, content, reason", [
    ("a.npy", b"text", "is not a valid NumPy file of labels"),
    ("a.txt", b"\xff\xfe\xfa", "is not UTF-8 text"),
    ("a.csv", b"0\n\xc3\xa9\n", "line 2: column 1 is 'é', not a number"),
    ("a.txt", b"0\n2\n0\n", "the label of frame 1 is 2; expected 1 (abnormal), 0 (normal) or -1 (unknown)"),
    ("a.txt", b"0\n0.5\n0\n", "the label of frame 1 is 0.5"),
    ("a.csv", b"frame,label\n0,0\n2,1\n", "the label of frame 1 is missing"),
    ("a.csv", b"frame,label\n0,0\n1,\n", "the label of frame 1 is missing"),
    ("a.csv", b"frame,label\n0,0\n0,1\n", "frame 0 appears twice"),
    ("a.csv", b"video,label\na,0\nb,1\n", "has labels for 2 videos; write a file for each"),
    ("a.csv", b"start,end,fps\n0,2,25\n", "expected column names, such as video, frame, label"),
    ("a.txt", b"", "is empty; expected one label for each frame"),
    ("a.mat", b"MATLAB", "labels are read from .npy, .csv and .txt; save them in one of these formats"),
    ("a/0001.png", b"", "labels are read from .npy, .csv and .txt; save them in one of these formats"),
])  # fmt: skip
def test_unreadable_labels_exclude_only_their_video(tmp_path: Path, name: str, content: bytes, reason: str) -> None:
    layouts.files(tmp_path, "a.mp4", "b.mp4", f"labels/{name}")
    (tmp_path / "labels" / name).write_bytes(content)
    (tmp_path / "labels" / "b.txt").write_text("0\n1\n")
    dataset = Folder(tmp_path, tmp_path)
    (note,) = [note for note in Folder(tmp_path, tmp_path).notes() if note.startswith("a is not evaluated: ")]
    assert name.split("/")[0] in note and reason in note
    dataset.check_frames({"a": 3, "b": 2})
    assert dataset.labels("a") is None and dataset.labels("b").tolist() == [0, 1]
    assert "labels for 1 of 2 videos in labels/" in dataset.notes()


def test_other_files_in_labels_folder_are_ignored(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "labels/a.txt", "labels/notes.txt", "labels/~$a.csv", "labels/Thumbs.db")
    (tmp_path / "labels" / "a.txt").write_text("0\n1\n")
    assert Folder(tmp_path, tmp_path).labels("a").tolist() == [0, 1]


@pytest.mark.parametrize("other", ["a.xlsx", "a.tsv", "a.npy", "intervals.json"])
def test_two_label_sources_for_one_video_are_rejected(tmp_path: Path, other: str) -> None:
    layouts.files(tmp_path, "a.mp4", "labels/a.txt", f"labels/{other}")
    content = {"first_frame": 0, "last_included": True, "videos": {"a": {"frames": 2, "abnormal": []}}}
    (tmp_path / "labels" / other).write_text(json.dumps(content))
    with pytest.raises(DatasetError, match=r"(both label the same video|labels of a); remove one"):
        Folder(tmp_path, tmp_path).labels("a")


def test_labels_of_videos_without_a_split_are_ignored(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "b.mp4", "c.mp4", "split.csv", "labels/a.txt", "labels/b.txt", "labels/c.mp4.txt")
    (tmp_path / "split.csv").write_text("a,test\n")
    (tmp_path / "labels" / "a.txt").write_text("0\n1\n")
    assert Folder(tmp_path, tmp_path).labels("a").tolist() == [0, 1]


def test_array_with_other_values_is_not_used_as_labels(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "labels/a.npy")
    np.save(tmp_path / "labels" / "a.npy", np.array([0, 255, 2], np.uint8))
    dataset = Folder(tmp_path, tmp_path)
    assert dataset.labels("a") is None and "the label of frame 1 is 255; expected 1 (abnormal)" in dataset.notes()[-1]


@pytest.mark.parametrize(
    "labels", [np.array([[0], [1], [0]]), np.array([0, 255, 0], np.uint8), np.array([0, 1, 0], np.int8)]
)
def test_label_array_variants(tmp_path: Path, labels: np.ndarray) -> None:
    layouts.files(tmp_path, "a.mp4", "labels/a.npy")
    np.save(tmp_path / "labels" / "a.npy", labels)
    assert Folder(tmp_path, tmp_path).labels("a").tolist() == [0, 1, 0]


def test_masks_are_labels_too(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "labels/a.npy")
    masks = np.zeros((3, 4, 5), np.uint8)
    masks[1, 2, 2] = 1
    np.save(tmp_path / "labels" / "a.npy", masks)
    dataset = Folder(tmp_path, tmp_path)
    assert dataset.labels("a").tolist() == [0, 1, 0] and dataset.label_frames("a") == 3
    np.testing.assert_array_equal(list(dataset.masks("a")), masks > 0)


@pytest.mark.parametrize("first, included, abnormal, labels", [
    (1, True, [[2, 3]], [0, 1, 1, 0, 0]),
    (0, True, [[2, 3]], [0, 0, 1, 1, 0]),
    (0, False, [[2, 3], [4, 5]], [0, 0, 1, 0, 1]),
    (1, False, [], [0, 0, 0, 0, 0]),
])  # fmt: skip
def test_intervals_follow_their_declared_convention(
    tmp_path: Path, first: int, included: bool, abnormal: list[list[int]], labels: list[int]
) -> None:
    layouts.files(tmp_path, "a.mp4", "labels/Intervals.json")
    content = {"first_frame": first, "last_included": included, "videos": {"a": {"frames": 5, "abnormal": abnormal}}}
    (tmp_path / "labels" / "Intervals.json").write_text(json.dumps(content))
    assert Folder(tmp_path, tmp_path).labels("a").tolist() == labels


@pytest.mark.parametrize("abnormal, included, labels", [
    ([[0.2, 0.4]], True, [0, 0, 1, 1, 1, 0]),
    ([[0.2, 0.4]], False, [0, 0, 1, 1, 0, 0]),
    ([[0.25, 0.29]], True, [0, 0, 1, 0, 0, 0]),
    ([[0.3, 0.6]], True, [0, 0, 0, 1, 1, 1]),
    ([["0.3", 0.6]], False, [0, 0, 0, 1, 1, 1]),
])  # fmt: skip
def test_intervals_in_seconds(tmp_path: Path, abnormal: list[list[float]], included: bool, labels: list[int]) -> None:
    content = {"first_frame": 0, "last_included": included, "unit": "seconds", "fps": 10}
    (tmp_path / "i.json").write_text(json.dumps({**content, "videos": {"a": {"frames": 6, "abnormal": abnormal}}}))
    assert read_intervals(tmp_path / "i.json")["a"].read().tolist() == labels


@pytest.mark.parametrize("change, problem", [
    ({"videos": {"a": {"frames": 50, "abnormal": [[2.0, 4.0]]}}}, r"a: \[2\.0, 4\.0\] may be frames or seconds; use"),
    ({"videos": {"a": {"frames": 50, "abnormal": [[2, 4]], "unit": "s"}}}, 'need a frame rate; add "fps": 25'),
    ({"unit": "minutes"}, r'"unit" is \'minutes\'; expected "frames" or "seconds"'),
    ({"unit": "seconds"}, r'a: intervals in seconds need a frame rate; add "fps": 25 to the file'),
    ({"last_included": "no"}, "last_included is 'no'; expected true or false"),
    ({"first_frame": 0.5}, r"first_frame: 0\.5 is not a frame number"),
    ({}, r'a: 1\.5 is not a frame number; if it is a time, add "unit": "seconds" and "fps" to the file'),
])  # fmt: skip
def test_ambiguous_intervals_are_rejected(tmp_path: Path, change: object, problem: str) -> None:
    content = {"first_frame": 0, "last_included": True, "videos": {"a": {"frames": 6, "abnormal": [[1.5, 3]]}}}
    (tmp_path / "i.json").write_text(json.dumps({**content, **change}))
    with pytest.raises(DatasetError, match=problem):
        read_intervals(tmp_path / "i.json")


def test_labels_folder_name_is_case_insensitive(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "Labels/a.txt")
    layouts.images(tmp_path / "Labels" / "a", 2, ".png")
    (tmp_path / "Labels" / "a.txt").write_text("0\n1\n")
    assert ids_and_splits(tmp_path) == [("a", "test")] and Folder(tmp_path, tmp_path).labels("a").tolist() == [0, 1]
    layouts.files(tmp_path, "labels/a.txt")
    with pytest.raises(DatasetError, match=r"Labels and labels both exist; put all labels in one"):
        Folder(tmp_path, tmp_path).labels("a")


def test_misplaced_labels_are_noted(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "Labels.csv", "label/a.txt")
    notes = Folder(tmp_path, tmp_path).notes()
    assert notes == [f"{name} is ignored; labels belong in the folder labels" for name in ("Labels.csv", "label")]
    assert Folder(tmp_path, tmp_path, labels="none").notes() == []


FILES = Path(__file__).parents[2] / "golden/cases/files"


@pytest.mark.parametrize("name", ["labels_savetxt.txt", "labels_table.csv"])
def test_frame_label_file_samples(name: str) -> None:
    assert LabelFile(FILES / name).read().tolist() == [0] * 20 + [1] * 20


@pytest.mark.parametrize("name", ["split_semicolons.csv", "split_header.csv"])
def test_split_file_samples(name: str) -> None:
    assert splits_of(parts_from_table(read_sheet(FILES / name, VIDEO, SPLIT))) == {"clip1": "train", "clip2": "test"}


def test_interval_file_samples() -> None:
    for name, after in (("intervals_bom.json", 21), ("intervals_false_as_text.json", 20)):
        labels = read_intervals(FILES / name)["clip1"].read()
        assert np.flatnonzero(labels).tolist() == list(range(10, after)) and len(labels) == 40
    with pytest.raises(DatasetError, match=r"clip1: 3\.9 is not a frame number"):
        read_intervals(FILES / "intervals_seconds.json")


def test_a_list_of_objects_with_a_byte_order_mark() -> None:
    assert read_tracks(FILES / "tracks_bom.txt") == [AbnormalObject(2, 10, 40)]


@pytest.mark.parametrize("name, text, problem", [
    ("a.mp4.txt", "0\n", r"labels of a\.mp4 and of a, which are the same video; remove one"),
    ("c.txt", "0\n", r"labels for 1 unknown video, e\.g\. c.*remove them if the video is missing"),
    ("intervals.json", '{"videos": {}}',
     r"intervals\.json is not a valid JSON file of intervals.*expected .*first_frame"),
    ("intervals.json", '{"first_frame": 1, "last_included": 1, "videos": {"a": {"frames": 1e14, "abnormal": []}}}',
     r"a is listed with 100000000000000\.0 frames; expected a whole number"),
    ("intervals.json", '{"first_frame": 1, "last_included": 1, "videos": {"a": {"frames": 5, "abnormal": [[1, 6]]}}}',
     r"a: \[1, 6\] is outside its 5 frames"),
])  # fmt: skip
def test_mismatched_labels_are_rejected(tmp_path: Path, name: str, text: str, problem: str) -> None:
    layouts.files(tmp_path, "a.mp4", "labels/a.txt", f"labels/{name}")
    (tmp_path / "labels" / name).write_text(text)
    with pytest.raises(DatasetError, match=problem):
        Folder(tmp_path, tmp_path).labels("a")


@pytest.mark.parametrize(
    "options, problem", [({"splt": "x"}, "did you mean 'split'"), ({"labels": "non"}, "did you mean 'none'")]
)
def test_invalid_options_are_rejected(tmp_path: Path, options: dict[str, str], problem: str) -> None:
    with pytest.raises(ConfigError, match=problem):
        Folder(tmp_path, tmp_path, **options)


@given(st.lists(st.integers(0, 10**6), unique=True))
def test_natural_order_is_the_order_of_numbers(numbers: list[int]) -> None:
    ids = [f"cam {number}/x" for number in numbers]
    assert sorted(ids, key=natural_sort_key) == [f"cam {number}/x" for number in sorted(numbers)]


@pytest.mark.integration
@given(st.lists(st.from_regex(r"(a|b|a )[0-9]{1,2}(/[0-9]{1,2})?", fullmatch=True), unique=True))
def test_natural_sort_handles_equal_and_unequal_digit_counts(names: list[str]) -> None:
    assert natural_sorted(names) == sorted(names, key=natural_sort_key)
    alike = [name for name in names if len(name) == 2]
    assert natural_sorted(alike) == sorted(alike, key=natural_sort_key)


def test_labels_digest_depends_on_mask_pixels(tmp_path: Path) -> None:
    masks = np.zeros((4, 8, 8), bool)
    masks[2, 1, 1] = True
    (tmp_path / "labels").mkdir()

    def digest_of(masks: np.ndarray) -> str:
        np.save(tmp_path / "labels" / "one.npy", masks)
        return Folder(tmp_path, tmp_path / "work").labels_digest(["one"])

    layouts.files(tmp_path, "one.mp4")
    first, moved = digest_of(masks), digest_of(np.roll(masks, 3, axis=2))
    assert first != moved
    assert digest_of(masks) == first


def test_root_with_frames_is_a_single_video(tmp_path: Path) -> None:
    frames = tmp_path / "clip 1"
    frames.mkdir()
    for number in range(3):
        (frames / f"{number}.png").touch()
    (video,) = Folder(frames, tmp_path).videos()
    assert (video.id, video.path, video.split) == ("clip 1", frames, "test")


def test_non_label_file_in_labels_folder_is_noted(tmp_path: Path) -> None:
    (tmp_path / "labels").mkdir()
    (tmp_path / "a.mp4").touch()
    (tmp_path / "labels" / "a.txt").write_text("0\n1\n")
    (tmp_path / "labels" / "classes.txt").write_text("person\ncar\n")
    dataset = Folder(tmp_path, tmp_path)
    labels = dataset.labels("a")
    assert labels is not None and labels.tolist() == [0, 1]
    assert any("classes.txt contains no labels" in note for note in dataset.notes())


def test_poses_without_videos_are_pointed_to_their_dataset(tmp_path):
    layouts.files(tmp_path, "poses/a.json")
    with pytest.raises(DatasetError, match=r"pose/train and pose/test, and set dataset: .name: aihub"):
        ids_and_splits(tmp_path)
