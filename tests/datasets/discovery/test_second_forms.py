"""A video's extracted frames or converted copy is never called normal in silence."""

import os
import shutil

import av
import cv2
import numpy as np
import pytest

from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from tests.datasets import layouts

pytestmark = pytest.mark.integration

TIMES, FRAMES = "Video,Start,End\n", "Video,Start frame,End frame\n"
SECOND_HALF = [0] * 10 + [1] * 10
WARNING = "possibly another form"


def write(root, name, seed=0, step=1, camera=0):
    """Write 20 frames of one camera as a file or, if the name ends in a slash, every `step`-th as smaller images."""
    scene = cv2.resize(np.random.default_rng(camera).integers(0, 150, (6, 8, 3), np.uint8), (96, 64))
    frames = np.repeat(scene[None], 20, axis=0)
    for number, frame in enumerate(frames):
        frame[12 * seed : 12 * seed + 10, 4 * number : 4 * number + 6] = 255

    path = root / name
    path.parent.mkdir(parents=True, exist_ok=True)
    if name.endswith("/"):
        path.mkdir()
        for number, frame in enumerate(frames[step // 2 :: step]):
            cv2.imwrite(str(path / f"{number:06}.jpg"), cv2.resize(frame, (84, 56)))
        return
    with av.open(str(path), "w") as file:
        stream = file.add_stream("libx264", rate=10, width=96, height=64)
        for frame in frames:
            file.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "bgr24")))
        file.mux(stream.encode())


def read(root, table=None, **options):
    """Return file name -> frame labels, and the warnings."""
    if table:
        (root / "labels").mkdir()
        (root / "labels/ranges.csv").write_text(table)
    dataset = Folder(root, root / ".work", **options)
    labels = {str(video.path.relative_to(root)): dataset.labels(video.id) for video in dataset.videos()}
    lists = {name: None if values is None else values.tolist() for name, values in labels.items()}
    return lists, "\n".join(dataset.input_warnings())


@pytest.mark.parametrize("name", ["fall.mp4", "fall"])
@pytest.mark.parametrize("layout", ["videos/{}/", "videos/{}_frames/", "frames/{}/", "videos/{}/images/"])
def test_extracted_frames_are_skipped(tmp_path, layout, name):
    for seed, video in enumerate(("fall", "walk")):
        write(tmp_path, f"videos/{video}.mp4", seed)
        write(tmp_path, layout.format(video), seed, step=4)
    labels, notes = read(tmp_path, f"{TIMES}{name},0:01,0:02")
    assert labels == {"videos/fall.mp4": SECOND_HALF, "videos/walk.mp4": None}
    assert "skipped 2 duplicates due to extracted frames" in notes and WARNING not in notes


@pytest.mark.parametrize("split", ["", "fall.mp4,test", "fall,test", "fall,test\nfall.mp4,test"])
@pytest.mark.parametrize("kind", ["table", "npy", "tsv", "npz"])
@pytest.mark.parametrize("name, expected", [("fall", [0, 0, 0, 1, 1]), ("fall.mp4", SECOND_HALF)])
def test_the_form_that_labels_count_in_is_kept(tmp_path, name, expected, kind, split):
    write(tmp_path, "fall.mp4")
    write(tmp_path, "fall/", step=4)
    (tmp_path / "labels").mkdir()
    if split:
        (tmp_path / "split.csv").write_text(split)
    if kind == "npy":
        np.save(tmp_path / f"labels/{name}.npy", expected)
    elif kind == "tsv":
        np.savetxt(tmp_path / f"labels/{name}.tsv", expected, "%d")
    elif kind == "npz":
        np.savez(tmp_path / "labels/all.npz", **{name: expected})
    else:
        (tmp_path / "labels/all.csv").write_text(f"{FRAMES}{name},{expected.index(1)},{len(expected) - 1}")
    assert read(tmp_path)[0] == {name: expected}


@pytest.mark.parametrize("table", ["test.csv", "test/events.csv"])
@pytest.mark.parametrize("name, expected", [("fall", [0, 0, 0, 1, 1]), ("fall.mp4", SECOND_HALF)])
def test_the_table_of_a_split_decides_the_form_too(tmp_path, name, expected, table):
    write(tmp_path, "train/fall.mp4", camera=1)
    write(tmp_path, "test/fall.mp4")
    write(tmp_path, "test/fall/", step=4)
    (tmp_path / "labels/test").mkdir(parents=True)
    (tmp_path / "labels/train.csv").write_text(FRAMES)
    (tmp_path / "labels" / table).write_text(f"{FRAMES}{name},{expected.index(1)},{len(expected) - 1}")
    assert read(tmp_path)[0] == {"train/fall.mp4": None, f"test/{name}": expected}


def test_recordings_that_only_begin_alike_both_stay(tmp_path):
    write(tmp_path, "videos/001.mp4")
    write(tmp_path, "images/001/", seed=2, step=2)
    write(tmp_path, ".start/")
    shutil.copy(tmp_path / ".start/000000.jpg", tmp_path / "images/001")
    assert read(tmp_path)[0].keys() == {"videos/001.mp4", "images/001"}


def test_a_small_person_in_other_light_is_other_footage(tmp_path):
    write(tmp_path, "videos/001.mp4")
    write(tmp_path, "images/001/")
    for file in (tmp_path / "images/001").iterdir():
        image = cv2.add(cv2.imread(str(file)), (2, 2, 2, 0))
        image[40:43, 40:44] += 70
        cv2.imwrite(str(file), image)
    assert read(tmp_path)[0].keys() == {"videos/001.mp4", "images/001"}


def test_forms_that_both_have_labels_both_stay(tmp_path):
    write(tmp_path, "fall.mp4")
    write(tmp_path, "fall/", step=4)
    labels, _ = read(tmp_path, f"{FRAMES}fall.mp4,10,19\nfall,3,4")
    assert labels == {"fall.mp4": SECOND_HALF, "fall": [0, 0, 0, 1, 1]}


def test_forms_in_two_splits_are_rejected(tmp_path):
    write(tmp_path, "fall.mp4")
    write(tmp_path, "fall/")
    (tmp_path / "split.csv").write_text("fall,train\nfall.mp4,test")
    with pytest.raises(DatasetError, match=r"fall\.mp4 and fall are one video"):
        read(tmp_path)
    (tmp_path / "split.csv").write_text("fall,test\nfall.mp4,test")
    assert list(read(tmp_path)[0]) == ["fall.mp4"]


def test_both_splits_may_link_to_one_folder(tmp_path):
    write(tmp_path, "all/fall.mp4")
    write(tmp_path, "all/fall/")
    (tmp_path / "root").mkdir()
    for split in ("train", "test"):
        (tmp_path / "root" / split).symlink_to("../all")
    assert list(read(tmp_path / "root")[0]) == ["train/fall.mp4", "test/fall.mp4"]


def test_linked_and_normal_folders_list_each_video_once(tmp_path):
    for name in ("all/fall.mp4", "all/fall/", "quiet/a.mp4", "quiet/a/"):
        write(tmp_path, name)
    (tmp_path / "test").symlink_to("all")
    labels, _ = read(tmp_path, f"{TIMES}fall.mp4,0:01,0:02", normal=tmp_path / "quiet")
    assert labels == {"quiet/a.mp4": None, "test/fall.mp4": SECOND_HALF}


@pytest.mark.parametrize("other, pair", [
    ("east/001.avi", "east/001.avi (like east/001.mp4)"),
    ("east/001/", "east/001 (like east/001.mp4)"),
    ("east/001_720p.mp4", "east/001_720p (like east/001)"),
    ("converted/east/001.mp4", "converted/east/001 (like east/001)"),
    ("west/001/", "west/001 (like east/001)"),
    ("west/001.mp4", None),
    ("east/001_2.mp4", None),
])  # fmt: skip
def test_other_footage_stays_and_a_doubtful_name_gets_a_warning(tmp_path, other, pair):
    write(tmp_path, "east/001.mp4")
    write(tmp_path, other, seed=2)
    labels, notes = read(tmp_path, f"{TIMES}east/001.mp4,0:01,0:02")
    assert labels == {"east/001.mp4": SECOND_HALF, other.rstrip("/"): None}
    assert (pair in notes) if pair else (WARNING not in notes)


@pytest.mark.parametrize("duplicate", [shutil.copy, os.symlink])
def test_an_abnormal_video_does_not_count_as_normal_for_lack_of_a_row(tmp_path, duplicate):
    write(tmp_path, "test/x.mp4")
    write(tmp_path, "train/y.mp4", seed=1)
    duplicate(tmp_path / "test/x.mp4", tmp_path / "train/x.mp4")
    with pytest.raises(
        DatasetError, match="train/x would count as normal, but is the same video as the abnormal test/x"
    ):
        read(tmp_path, f"{TIMES}test/x,0:01,0:02")


def test_an_empty_row_ends_the_warning(tmp_path):
    write(tmp_path, "a.mp4")
    shutil.copy(tmp_path / "a.mp4", tmp_path / "a.mov")
    assert WARNING not in read(tmp_path, f"{TIMES}a.mp4,0:01,0:02\na.mov,,")[1]


def test_an_unlabelled_training_video_gets_the_warning(tmp_path):
    layouts.files(tmp_path, "a.mp4", "a.avi", "b.mp4")
    (tmp_path / "split.csv").write_text("video,split,label\na.mp4,train,abnormal\na.avi,train,\nb,test,")
    assert "a.avi (like a.mp4)" in read(tmp_path)[1]


@pytest.mark.parametrize("other", ["west/001/", "west/001.avi"])
@pytest.mark.parametrize("camera", [0, 1])
def test_a_namesake_from_another_scene_gets_no_warning(tmp_path, other, camera):
    write(tmp_path, "east/001.mp4")
    write(tmp_path, other, camera=camera)
    assert (WARNING in read(tmp_path, f"{TIMES}east/001.mp4,0:01,0:02")[1]) == (camera == 0)


@pytest.mark.parametrize("folder", ["quiet", "root/quiet", "root/normal"])
@pytest.mark.parametrize("form", ["link", "copy", "frames", "other footage"])
def test_an_abnormal_video_among_the_normal_ones_is_named(tmp_path, folder, form):
    root, normal = tmp_path / "root", tmp_path / folder
    write(root, "cam/x.mp4")
    write(root, "cam/y.mp4", seed=1)
    layouts.files(root, "labels/cam/x.txt")
    np.savetxt(root / "labels/cam/x.txt", SECOND_HALF, "%d")
    normal.mkdir()
    if form == "link":
        (normal / "x.mp4").symlink_to(root / "cam/x.mp4")
    elif form == "copy":
        shutil.copy(root / "cam/x.mp4", normal)
    else:
        write(normal, "x/", seed=0 if form == "frames" else 2)

    dataset = Folder(root, tmp_path / "work", normal=None if normal.name == "normal" else normal)
    if form in ("link", "copy"):
        with pytest.raises(DatasetError, match="normal/x would count as normal, but is the same video as the abnormal"):
            dataset.videos()
        return
    assert dataset.labels("cam/x").tolist() == SECOND_HALF
    assert ("normal/x (like cam/x)" in "".join(dataset.input_warnings())) == (form == "frames")
