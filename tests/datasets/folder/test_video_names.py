"""A typed name means the same video in the split file, in label files and in tables."""

import json
from pathlib import Path

import numpy as np
import pytest

from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from tests.datasets import layouts


def splits(root: Path, **options) -> dict[str, str]:
    return {video.id: video.split for video in Folder(root, root / "work", **options).videos()}


def write_labels(root: Path, name: str, kind: str) -> None:
    """Label the second of three frames abnormal."""
    folder = root / "labels"
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    if kind == "npy":
        np.save(folder / f"{name}.npy", [0, 1, 0])
    elif kind == "npz":
        np.savez(folder / "all.npz", **{name: [0, 1, 0]})
    elif kind == "json":
        videos = {name: {"frames": 3, "abnormal": [[1, 1]]}}
        (folder / "intervals.json").write_text(json.dumps({"first_frame": 0, "last_included": True, "videos": videos}))
    else:
        (folder / f"{name}.{kind}").write_text("0\n1\n0\n")


@pytest.mark.parametrize("root_name", ["site", "videos"])
@pytest.mark.parametrize(
    "name", ["a", "A.MP4", "./videos/a.mp4", "videos\\a.mp4", "{0.name}/videos/a.mp4", "{0}/videos/a.mp4"]
)
def test_split_file_accepts_every_spelling(tmp_path, root_name, name):
    root = tmp_path / root_name
    layouts.files(root, "videos/a.mp4", "videos/007.mp4")
    (root / "split.csv").write_text(f"video,split\n{name.format(root)},train\n7,test\n")
    assert splits(root) == {"videos/a": "train", "videos/007": "test"}


@pytest.mark.parametrize("rows, message", [
    ("001.mp4,test", "'001.mp4' fits east/001, west/001"),
    ("b,test", "'b' fits b.avi, b.mp4"),
    ("east/001.mp4,train\neast/001,test", "east/001 is both train and test"),
    ("east/001.mp4,test,normal\neast/001,test,abnormal", "east/001 is normal according to .* but abnormal"),
])  # fmt: skip
def test_split_file_rejects_ambiguity(tmp_path, rows, message):
    layouts.files(tmp_path, "east/001.mp4", "west/001.mp4", "b.mp4", "b.avi")
    (tmp_path / "split.csv").write_text(rows)
    with pytest.raises(DatasetError, match=message):
        splits(tmp_path)


def test_linked_folders_make_no_name_ambiguous(tmp_path):
    layouts.files(tmp_path, "raw/a.mp4")
    (tmp_path / "latest").symlink_to("raw")
    (tmp_path / "split.csv").write_text("a,train\n")
    assert splits(tmp_path) == {"raw/a": "train"}


@pytest.mark.parametrize("kind", ["npy", "txt", "csv", "tsv", "npz", "json"])
@pytest.mark.parametrize("name", ["b", "B.mp4", "east/b"])
def test_labels_accept_short_names(tmp_path, name, kind):
    layouts.files(tmp_path, "test/east/b.mp4", "test/c.mp4")
    write_labels(tmp_path, name, kind)
    dataset = Folder(tmp_path, tmp_path / "work")
    assert dataset.labels("test/east/b").tolist() == [0, 1, 0]
    assert dataset.labels("test/c") is None


@pytest.mark.parametrize("kind", ["npy", "tsv", "json"])
def test_ambiguous_labels_give_the_candidates(tmp_path, kind):
    layouts.files(tmp_path, "train/b.mp4", "test/b.mp4")
    write_labels(tmp_path, "b", kind)
    with pytest.raises(DatasetError, match="'b' fits test/b, train/b"):
        splits(tmp_path)


def test_notes_and_tables_that_are_named_like_a_video_displace_no_labels(tmp_path):
    layouts.files(tmp_path, "test/b.mp4")
    write_labels(tmp_path, "test/b", "npy")
    (tmp_path / "labels/b.txt").write_text("filmed on Monday\n")
    (tmp_path / "labels/b.tsv").write_text("1\n1\n1\n")
    (tmp_path / "labels/b.mp4.csv").write_text("Video,Start,End\nb,0:01,0:02\n")
    assert Folder(tmp_path, tmp_path / "work").labels("test/b").tolist() == [0, 1, 0]


def test_a_short_name_keeps_a_folder_of_several_prefixes_whole(tmp_path):
    layouts.files(tmp_path, *(f"clips/day/part{part}_{frame}.png" for part in (1, 2) for frame in range(12)))
    assert len(splits(tmp_path)) == 2
    (tmp_path / "split.csv").write_text("day,test\n")
    assert splits(tmp_path) == {"clips/day": "test"}


def test_a_short_name_means_a_prefix_rather_than_its_folder(tmp_path):
    layouts.files(tmp_path, *(f"Fight/{prefix}_{frame}.png" for prefix in ("fight", "brawl") for frame in range(12)))
    write_labels(tmp_path, "fight", "json")
    assert [*splits(tmp_path)] == ["Fight/brawl", "Fight/fight"]


@pytest.mark.parametrize("normal", ["quiet", "quiet/a.mp4"])
def test_normal_videos_that_are_links_are_not_tested(tmp_path, normal):
    layouts.files(tmp_path, "cache/0", "root/b.mp4", "root/quiet/.keep")
    root = tmp_path / "root"
    (root / "quiet/a.mp4").symlink_to(tmp_path / "cache/0")
    assert splits(root, normal=root / normal) == {"normal/a": "train", "b": "test"}


@pytest.mark.parametrize("folder", ["quiet", "root/quiet"])
@pytest.mark.parametrize("stated", ["", "split file", "labels", "only video"])
def test_the_target_of_a_normal_link_is_tested_only_on_purpose(tmp_path, folder, stated):
    layouts.files(tmp_path, "root/a.mp4", "root/b.mp4", f"{folder}/.keep")
    root = tmp_path / "root"
    (tmp_path / folder / "calm.mp4").symlink_to(root / "a.mp4")
    if stated == "split file":
        (root / "split.csv").write_text("a,test\nb,test\n")
    elif stated == "labels":
        write_labels(root, "a", "npy")
    elif stated == "only video":
        (root / "b.mp4").unlink()

    dataset = Folder(root, tmp_path / "work", normal=tmp_path / folder)
    if stated == "labels":
        with pytest.raises(DatasetError, match=r"normal/calm would count as normal, but .* the abnormal a;"):
            dataset.videos()
        np.save(root / "labels/a.npy", [0, 0])
        dataset = Folder(root, tmp_path / "work", normal=tmp_path / folder)
    assert ("a" in [video.id for video in dataset.videos()]) == bool(stated)
    note = "as normal and tested: normal/calm and a;" if stated else "a (read as normal/calm)"
    assert note in "".join(dataset.input_warnings())


@pytest.mark.parametrize("kind", ["npy", "tsv"])
def test_an_ambiguous_label_file_is_named_with_a_new_path(tmp_path, kind):
    layouts.files(tmp_path, "east/b.mp4", "west/b.mp4")
    write_labels(tmp_path, "b", kind)
    with pytest.raises(DatasetError, match=f"labels/b.{kind}: .*; move or rename .* labels/east/b.{kind}$"):
        splits(tmp_path)
