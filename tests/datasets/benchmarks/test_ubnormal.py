"""UBnormal: the official archive with instance masks, and STG-NF's layout of poses and label arrays."""

import re
import shutil
import zipfile
from pathlib import Path

import numpy as np
import pytest

from features.datasets.annotations.object_masks import AbnormalObject, abnormal_object_ids, is_frame_array, read_tracks
from features.datasets.base import Recording
from features.datasets.benchmarks.ubnormal import NAME, UBnormal, read_lists
from features.errors import DatasetError
from tests.datasets import layouts, posed_layouts
from tests.support.ubnormal import ABNORMAL_TRAIN, FOG, TEST, TRAIN, VALIDATION, write_lists, write_tracks
from tests.support.ubnormal import archive as archive


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """STG-NF's `data/UBnormal`: poses and `gt`, where test labels are arrays in which 1 is normal."""
    root = tmp_path / "data" / "UBnormal"
    posed_layouts.tracked(root / "pose" / "train", {TRAIN: [0, 4]})
    posed_layouts.tracked(root / "pose" / "abnormal_train", {ABNORMAL_TRAIN: [0]})
    posed_layouts.tracked(root / "pose" / "test", {TEST: [0], FOG: [1]})
    posed_layouts.array_as_text(root / "gt" / f"{TEST}_tracks.txt", [1, 1, 1])
    posed_layouts.array_as_text(root / "gt" / f"{FOG}_tracks.txt", [1, 0, 0, 1])
    (root / "gt" / f"{ABNORMAL_TRAIN}_tracks.txt").write_text("5,1,2\r\n")
    return tmp_path


def open_dataset(root: Path, **options: object) -> UBnormal:
    return UBnormal(root, root / "work", **options)


def ids(dataset: UBnormal) -> list[str]:
    return [video.id for video in dataset.videos()]


def test_abnormal_training_videos_are_excluded_by_default(archive: Path) -> None:
    assert ids(open_dataset(archive)) == [f"train/{TRAIN}", f"test/{FOG}", f"test/{TEST}"]
    assert not any(video.files for video in open_dataset(archive).videos())
    assert all(f"_scene_{video.camera}_" in video.id for video in open_dataset(archive).videos())


def test_supervised_training_has_the_abnormal_videos_with_masks_and_list(archive: Path) -> None:
    videos = {video.id: video for video in open_dataset(archive, supervised=True).videos()}
    abnormal = videos[f"train/{ABNORMAL_TRAIN}"]
    assert abnormal.split == "train" and set(abnormal.files) == {"masks", "tracks"}
    assert abnormal.files["masks"].is_dir() and abnormal.files["tracks"].is_file()
    assert not videos[f"train/{TRAIN}"].files and not videos[f"test/{FOG}"].files


@pytest.mark.parametrize("missing, message", [
    ("Scene1/{0}_annotations", f"lacks its instance masks {ABNORMAL_TRAIN}_annotations"),
    ("Scene1/{0}_annotations/{0}_tracks.txt", f"lacks its list {ABNORMAL_TRAIN}_tracks.txt"),
])  # fmt: skip
def test_supervised_training_needs_masks_and_list(archive: Path, missing: str, message: str) -> None:
    path = archive / missing.format(ABNORMAL_TRAIN)
    shutil.rmtree(path) if path.is_dir() else path.unlink()
    with pytest.raises(DatasetError, match=message):
        open_dataset(archive, supervised=True).videos()


def test_the_last_frame_of_an_object_is_abnormal(archive: Path) -> None:
    dataset = open_dataset(archive, supervised=True)
    assert dataset.labels(f"test/{FOG}").tolist() == [0, 0, 1, 1, 0, 1]
    assert dataset.labels(f"test/{TEST}").tolist() == [0] * 6
    assert dataset.labels(f"train/{ABNORMAL_TRAIN}").tolist() == [0, 1, 1, 0, 0, 0]


def test_masks_cover_only_currently_abnormal_objects(archive: Path) -> None:
    masks = list(open_dataset(archive).masks(f"test/{FOG}"))
    assert [mask.sum() for mask in masks] == [0, 0, 24, 24, 0, 0]
    assert masks[0].dtype == bool and masks[0].shape == (6, 8)


def test_validation_videos_may_be_scored_instead(archive: Path) -> None:
    dataset = open_dataset(archive, scored="validation")
    assert ids(dataset) == [f"train/{TRAIN}", f"validation/{VALIDATION}"]
    assert dataset.videos()[-1].split == "test" and dataset.labels(f"validation/{VALIDATION}").sum() == 6


def test_stgnf_arrays_are_inverted(tree: Path) -> None:
    dataset = open_dataset(tree, size="1280x720")
    assert ids(dataset) == [f"train/{TRAIN}", f"test/{FOG}", f"test/{TEST}"]
    assert dataset.labels(f"test/{FOG}").tolist() == [0, 1, 1, 0]
    assert dataset.labels(f"test/{TEST}").tolist() == [0, 0, 0]
    assert "labels: frame arrays of STG-NF" in dataset.notes()


def test_clips_without_videos_use_the_size_option(tree: Path) -> None:
    for options, width in (({}, 1280), ({"size": "1080x720"}, 1080)):
        dataset = open_dataset(tree, **options)
        assert any("count as 1280x720" in note for note in dataset.notes()) == (not options)
        assert [video.recording for video in dataset.videos()] == [Recording(n, 720, width, 30.0) for n in (5, 4, 3)]


@pytest.mark.parametrize(("kept", "videos"), [(("test",), 2), (("test", "training"), 3)])
def test_the_lists_of_some_splits_may_be_beside_the_scenes(archive: Path, kept: tuple[str], videos: int) -> None:
    for split in kept:
        for path in list(archive.glob(f"scripts/*_{split}_*")):
            path.rename(archive / path.name)
    assert len(open_dataset(archive).videos()) == videos


def test_size_comes_from_instance_masks(tree: Path) -> None:
    annotations = tree / "data" / "UBnormal" / "videos" / "Scene1" / f"{ABNORMAL_TRAIN}_annotations"
    posed_layouts.instances(annotations, ABNORMAL_TRAIN, 6, number=5)
    videos = {video.id: video for video in open_dataset(tree, supervised=True, size="1280x720").videos()}
    abnormal = videos[f"train/{ABNORMAL_TRAIN}"]
    assert abnormal.recording == Recording(6, 6, 8, 30.0)
    assert abnormal.files["tracks"].parent.name == "gt"
    unlabelled = open_dataset(tree, supervised=True, size="1280x720", labels="none")
    assert {video.id: video for video in unlabelled.videos()}[abnormal.id].recording.frames == 6


def test_all_scored_clips_are_labelled_by_one_source(archive: Path) -> None:
    for name in (TEST, FOG):
        posed_layouts.array_as_text(archive / "gt" / f"{name}_tracks.txt", [1, 0, 1, 1, 1, 1])
    assert open_dataset(archive).labels(f"test/{FOG}").tolist() == [0, 0, 1, 1, 0, 1]
    assert open_dataset(archive, source="arrays").labels(f"test/{FOG}").tolist() == [0, 1, 0, 0, 0, 0]
    (archive / "Scene1" / f"{FOG}_annotations" / f"{FOG}_tracks.txt").unlink()
    dataset = open_dataset(archive)
    assert dataset.labels(f"test/{TEST}").tolist() == [0, 1, 0, 0, 0, 0]


def test_scored_clip_without_labels_is_reported(archive: Path) -> None:
    (archive / "Scene1" / f"{FOG}_annotations" / f"{FOG}_tracks.txt").unlink()
    with pytest.raises(DatasetError, match=rf"labels for 2 test clips .* found 1 \(missing: test/{FOG}\)"):
        open_dataset(archive).videos()


def test_scored_clip_without_masks_names_their_folder(archive: Path) -> None:
    shutil.rmtree(archive / "Scene1" / f"{FOG}_annotations")
    with pytest.raises(DatasetError, match=rf"\(missing: test/{FOG}\); add them as SceneN/CLIP_annotations/"):
        open_dataset(archive).videos()


def test_split_lists_are_required(archive: Path) -> None:
    shutil.rmtree(archive / "scripts")
    with pytest.raises(DatasetError, match=r"found 5 videos .* no list such as normal_training_video_names\.txt"):
        open_dataset(archive).videos()
    write_lists(archive / "elsewhere")
    assert len(open_dataset(archive, lists=archive / "elsewhere").videos()) == 3


def test_partial_dataset_is_noted(archive: Path) -> None:
    layouts.files(archive, "Scene9/normal_scene_9_scenario_1.mp4")
    notes = open_dataset(archive).notes()
    assert any("found 1 training and 2 test clips of 186 and 211" in note for note in notes)
    assert "labels: abnormal objects of the archive" in notes
    assert "skipped 1 video not named in any list" in notes


def test_interval_past_last_frame_is_rejected(archive: Path) -> None:
    write_tracks(archive / "Scene1", FOG, "5,2,6\n")
    with pytest.raises(DatasetError, match=r"object 5 is abnormal up to frame 6, but .* has masks of 6 frames"):
        open_dataset(archive).labels(f"test/{FOG}")


def test_missing_mask_is_reported(archive: Path) -> None:
    (archive / "Scene1" / f"{FOG}_annotations" / f"{FOG}_0003_gt.png").unlink()
    with pytest.raises(DatasetError, match="mask 3 is missing from the sequence 0 to 5"):
        open_dataset(archive).videos()


@pytest.mark.parametrize("text, objects", [
    (b"1,10,30\r\n", [(1, 10, 30)]),
    (b"2.000000000000000000e+00,0.000000000000000000e+00,2.500000000000000000e+01\r\n", [(2, 0, 25)]),
    (b"2.0e+00,0.0,25\r\n3,5,40\r\n", [(2, 0, 25), (3, 5, 40)]),
    (b"\r\n4, 5, 5\n\n", [(4, 5, 5)]),
    (b"", []),
])  # fmt: skip
def test_tracks_accept_any_number_format_and_line_ending(
    tmp_path: Path, text: bytes, objects: list[tuple[int, int, int]]
) -> None:
    (tmp_path / "a_tracks.txt").write_bytes(text)
    assert read_tracks(tmp_path / "a_tracks.txt") == [AbnormalObject(*listed) for listed in objects]
    assert not is_frame_array(tmp_path / "a_tracks.txt")


@pytest.mark.parametrize("text, problem", [
    ("1,2\n", "line 1: expected object_id,start,end, found '1,2'"),
    ("1,2,3\nnan,2,3\n", "line 2: expected object_id"),
    ("1,9,3\n", "line 1: object 1 has an invalid frame range, 9 to 3"),
])  # fmt: skip
def test_invalid_line_is_reported(tmp_path: Path, text: str, problem: str) -> None:
    (tmp_path / "a_tracks.txt").write_text(text)
    with pytest.raises(DatasetError, match=problem):
        read_tracks(tmp_path / "a_tracks.txt")


@pytest.mark.parametrize("frame, last_included, numbers", [
    (1, True, []), (2, True, [1]), (4, True, [1, 2]), (4, False, [2]), (6, True, [2]), (6, False, []),
])  # fmt: skip
def test_objects_are_abnormal_from_their_first_frame_to_their_last(
    frame: int, last_included: bool, numbers: list[int]
) -> None:
    assert abnormal_object_ids([AbnormalObject(1, 2, 4), AbnormalObject(2, 3, 6)], frame, last_included) == numbers


@pytest.mark.shared
def test_the_published_lists_name_all_videos(shared: Path) -> None:
    listed = read_lists([shared / "data" / "pose_samples" / "ubnormal"])
    assert all(re.fullmatch(NAME, name) for name in listed)
    parts = [(part, name.split("_")[0]) for name, part in listed.items()]
    counts = [
        parts.count((part, kind)) for part in ("training", "validation", "test") for kind in ("normal", "abnormal")
    ]
    assert counts == [186, 82, 26, 38, 53, 158]


@pytest.mark.integration
@pytest.mark.shared
def test_stgnf_arrays_match_published_totals(shared: Path, tmp_path: Path) -> None:
    samples = shared / "data" / "pose_samples" / "ubnormal"
    with zipfile.ZipFile(samples / "stgnf_ubnormal_gt.zip") as packed:
        packed.extractall(tmp_path)
    parts = {"training": "train", "validation": "validation", "test": "test"}
    for name, part in read_lists([samples]).items():
        folder = "abnormal_train" if part == "training" and name.startswith("abnormal") else parts[part]
        posed_layouts.tracked(tmp_path / "pose" / folder, {name: [0]})
    dataset = open_dataset(tmp_path, size="1280x720")
    test = [video for video in dataset.videos() if video.split == "test"]
    labels = np.concatenate([dataset.labels(video.id) for video in test])
    assert (len(test), len(labels), labels.sum()) == (211, 92640, 49650)
    assert not any("official counts" in note or "not comparable" in note for note in dataset.notes())
    lists = [path for path in (tmp_path / "gt").glob("*_tracks.txt") if not is_frame_array(path)]
    assert len(lists) == 120 and all(read_tracks(path) for path in lists)
