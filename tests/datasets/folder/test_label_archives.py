"""Frame labels of a folder in one npz file, and label files that lie beside the videos."""

import numpy as np
import pytest

from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from tests.support.lab import write_video


@pytest.fixture
def root(tmp_path):
    for name in ("train/a", "train/same", "test/b", "test/same"):
        write_video(tmp_path / "data" / f"{name}.mp4", frames=3, seed=len(name))
    (tmp_path / "data/labels").mkdir()
    return tmp_path / "data"


def test_arrays_are_matched_by_id_or_unique_name(root):
    np.savez(root / "labels/gt.npz", **{"b": [0, 255, 255], "test/same": [[255.0], [0], [0]], "gone": [0]})
    dataset = Folder(root, root.parent / "work")
    assert [dataset.labels(name).tolist() for name in ("test/b", "test/same")] == [[0, 1, 1], [1, 0, 0]]
    assert "arrays of gt.npz that name no video are ignored: gone" in dataset.notes()


@pytest.mark.parametrize(
    ("arrays", "message"),
    [
        ({"same": [0, 1, 1]}, "fits test/same, train/same"),
        ({"a": [0, 2, 2]}, "train/a would count as normal"),
        ({"b": [0, 1, 1], "test/b": [0, 0, 0]}, "two arrays with labels of test/b"),
    ],
)
def test_doubtful_arrays_are_rejected(root, arrays, message):
    np.savez(root / "labels/gt.npz", **arrays)
    with pytest.raises(DatasetError, match=message):
        Folder(root, root.parent / "work").videos()


def test_a_faulty_array_leaves_out_a_test_video_and_yields_to_other_labels(root):
    np.savez(root / "labels/gt.npz", a=[0, 2, 2], b=[0.2, 1, 1])
    np.save(root / "labels/a.npy", [0, 1, 1])
    dataset = Folder(root, root.parent / "work")
    assert dataset.labels("test/b") is None and "test/b is not evaluated: b in" in "".join(dataset.notes())
    assert dataset.labels("train/a").tolist() == [0, 1, 1]


def test_a_damaged_archive_is_rejected(root):
    (root / "labels/gt.npz").write_bytes(b"PK\x03\x04 cut")
    with pytest.raises(DatasetError, match=r"gt\.npz is not a valid npz file"):
        Folder(root, root.parent / "work").videos()


def test_label_files_beside_videos_get_a_note(root):
    for name in ("b.npy", "same_gt.txt", "readme.txt"):
        (root / "test" / name).write_text("0")
    (note,) = (note for note in Folder(root, root.parent / "work").notes() if "beside" in note)
    assert "b.npy, same_gt.txt; frame labels belong in labels/" in note


@pytest.mark.parametrize("name", ["test/mask/b.npy", "gt/test/b.txt", "Annotations/b_gt.mat", "test/labels/b.csv"])
def test_label_files_in_a_neighbouring_folder_are_named_until_there_are_labels(root, name):
    for file in (name, "lengths/b.txt", "masks/street.npy"):
        (root / file).parent.mkdir(parents=True)
        (root / file).write_text("0")
    dataset = Folder(root, root.parent / "work")
    assert f"are ignored: {name}; " in "".join(dataset.input_warnings()) and dataset.labels("test/b") is None
    np.savez(root / "labels/gt.npz", b=[0, 1, 1])
    assert not Folder(root, root.parent / "work").input_warnings()


def test_an_array_and_a_file_must_agree_on_255(root):
    np.savez(root / "labels/gt.npz", a=np.array([0, 1, 1, 0]))
    (root / "labels/test").mkdir(exist_ok=True)
    np.save(root / "labels/test/b.npy", np.array([0, 255, 255, 0]))
    with pytest.raises(DatasetError, match="255 may mean abnormal or unknown"):
        Folder(root, root.parent / "work").input_warnings()
