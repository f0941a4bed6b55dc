"""The `person_labels` feature: abnormal joints per pose row, from masks and the list of abnormal objects."""

import zipfile
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
from PIL import Image

from features.datasets.formats.tracked_person import TrackedPerson
from features.datasets.people import People, make_people
from features.errors import ConfigError, SourceError
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.person_labels.recipe import ABNORMAL_JOINTS, PersonLabelsRecipe
from features.extract.poses.backend import PoseBackend, PoseBackendRecipe
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import PosesWriter, people_to_rows
from features.recipe import Context, Recipe
from features.store.store import Store
from tests.support.paths import GOLDEN_DIR

GOLDEN = GOLDEN_DIR / "person_labels"
HEIGHT, WIDTH = 480, 856


class AnyPoses(PoseBackendRecipe):
    backend = "any"

    def load(self, machine: Machine) -> PoseBackend:
        raise NotImplementedError


POSES = PosesRecipe(frames=FramesRecipe(), estimator=AnyPoses())


def recipe(choice: Any) -> PersonLabelsRecipe:
    return PersonLabelsRecipe.resolve(choice, Context("ubnormal", (), {"poses": POSES}))


Count = Callable[..., np.ndarray]


@pytest.fixture
def count(tmp_path: Path) -> Iterator[Count]:
    """A function that runs the feature on a video's people and returns one count per row."""
    store, keys = Store(tmp_path / "store", create=True), iter("123456789abcdef")
    opened = []

    def run(
        people: People,
        frames: int,
        files: Mapping[str, Path],
        choice: Any = "inclusive",
        numbers: np.ndarray | None = None,
        scale: float = 1.0,
    ) -> np.ndarray:
        poses, labels = (next(keys) * 64 for _ in range(2))
        with store.create("poses", poses, recipe=POSES, inputs={}) as out:
            writer = PosesWriter(out, "float64")
            for frame in range(frames if numbers is None else len(numbers)):
                writer.frame(people_to_rows(people)[people.frames == frame])
            writer.close()
        opened.append(store.open("poses", poses))
        video = SimpleNamespace(
            names=("train/abnormal_scene_1_scenario_3",),
            upstream={"poses": opened[-1]},
            files=files,
            index=SimpleNamespace(frames=frames, unstretched_size=(HEIGHT, WIDTH)),
            frames=frames,
            numbers=np.arange(frames) if numbers is None else numbers,
            height=round(HEIGHT * scale),
            width=round(WIDTH * scale),
        )
        with store.create("person_labels", labels, recipe=recipe(choice), inputs={}) as out:
            recipe(choice).load(Machine()).extract(video, out, lambda frames: None)
        opened.append(store.open("person_labels", labels))
        values: np.ndarray = opened[-1][ABNORMAL_JOINTS][:]
        return values

    yield run
    for artifact in opened:
        artifact.close()


def standing_person(frames: int, x: float = 50, y: float = 50) -> People:
    """Return one person standing at a fixed point."""
    return make_people(np.arange(frames), np.ones(frames), np.tile([x, y, 1.0], (frames, 17, 1)))


@pytest.fixture
def files(tmp_path: Path) -> dict[str, Path]:
    """Six frames; object 7 covers x and y from 40 to 59 and is abnormal in frames 1 to 3."""
    masks = tmp_path / "abnormal_scene_1_scenario_3_annotations"
    masks.mkdir()
    for frame in range(6):
        mask = np.zeros((HEIGHT, WIDTH), np.uint8)
        mask[40:60, 40:60] = 7
        Image.fromarray(mask).save(masks / f"abnormal_scene_1_scenario_3_{frame:04d}_gt.png")
    (tmp_path / "tracks.txt").write_text("7,1,3\r\n")
    return {"masks": masks, "tracks": tmp_path / "tracks.txt"}


@pytest.mark.parametrize("rule, counts", [
    ("inclusive", [0, 18, 18, 18, 0, 0]),
    ("published", [0, 18, 18, 0, 0, 0]),
])  # fmt: skip
def test_last_frame_is_abnormal_except_under_the_reference_rule(
    count: Count, files: dict[str, Path], rule: str, counts: list[int]
) -> None:
    actual = count(standing_person(6), 6, files, rule)
    assert actual.tolist() == counts and actual.dtype == np.int16


def test_a_video_without_masks_is_normal(count: Count) -> None:
    assert count(standing_person(4), 4, {}).tolist() == [0, 0, 0, 0]


def test_a_video_without_persons_has_no_counts(count: Count, files: dict[str, Path]) -> None:
    assert count(People.nobody(), 6, files).tolist() == []


def test_sampled_frames_use_the_masks_of_their_source_frames(count: Count, files: dict[str, Path]) -> None:
    assert count(standing_person(3), 6, files, numbers=np.array([0, 2, 4])).tolist() == [0, 18, 0]


def test_poses_are_scaled_to_the_mask_size(count: Count, files: dict[str, Path]) -> None:
    assert count(standing_person(6, x=25, y=25), 6, files, scale=0.5).tolist() == [0, 18, 18, 18, 0, 0]


def test_masks_are_cropped_to_the_smallest(count: Count, files: dict[str, Path]) -> None:
    smaller = np.full((100, 55), 7, np.uint8)
    Image.fromarray(smaller).save(files["masks"] / "abnormal_scene_1_scenario_3_0005_gt.png")
    assert count(standing_person(6, x=300), 6, files).tolist() == [0, 18, 18, 18, 0, 0]


@pytest.mark.parametrize("missing, message", [
    ("masks", "has a list of abnormal objects but no instance masks; provide both masks and tracks files"),
    ("tracks", "has masks but no list; provide both masks and tracks files"),
])  # fmt: skip
def test_masks_and_track_list_are_both_required(
    count: Count, files: dict[str, Path], missing: str, message: str
) -> None:
    del files[missing]
    with pytest.raises(SourceError, match=message):
        count(standing_person(6), 6, files)


def test_mask_count_must_match_the_frame_count(count: Count, files: dict[str, Path]) -> None:
    with pytest.raises(SourceError, match=r"has 7 frames, but .*_annotations has 6 masks"):
        count(standing_person(7), 7, files)


def test_malformed_track_list_is_a_source_error(count: Count, files: dict[str, Path]) -> None:
    files["tracks"].write_text("7,1\n")
    with pytest.raises(SourceError, match=r"tracks\.txt line 1: expected object_id,start,end, found '7,1'"):
        count(standing_person(6), 6, files)


def test_reads_poses_masks_and_tracks() -> None:
    assert recipe("inclusive").reads == ("poses",)
    assert recipe("published").roles == ("masks", "tracks")
    assert recipe("inclusive").digest != recipe({"rule": "published"}).digest


@pytest.mark.parametrize("choice, recipes, message", [
    ("publishd", {"poses": POSES}, "person_labels: rule: expected 'inclusive' or 'published'"),
    ({"rul": "published"}, {"poses": POSES}, r"no parameter 'rul' \(did you mean 'rule'\?\)"),
    ("published", {}, "'person_labels' needs 'poses'; add it under 'features'"),
])  # fmt: skip
def test_invalid_entry_is_rejected(choice: Any, recipes: dict[str, Recipe], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        PersonLabelsRecipe.resolve(choice, Context("ubnormal", (), recipes))


@pytest.fixture(scope="module")
def published(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("ubnormal")
    with zipfile.ZipFile(GOLDEN / "ubn_inputs.zip") as archive:
        archive.extractall(folder)
    return folder


def abnormal_windows(scene: int) -> set[tuple[int, int]]:
    """Return (person, first frame) of a scene's windows that the reference code labels abnormal."""
    with np.load(GOLDEN / "window_labels.npz") as golden:
        rows = golden["train_metadata"][golden["train_labels"] == -1]
    return {(int(person), int(frame)) for row_scene, _, person, frame in rows if int(row_scene) == scene}


def windows(scene: int) -> list[tuple[int, int]]:
    """Return (person, first frame) of all windows of a scene."""
    with np.load(GOLDEN / "window_labels.npz") as golden:
        return [
            (int(person), int(frame))
            for row_scene, _, person, frame in golden["train_metadata"]
            if int(row_scene) == scene
        ]


def joint_counts(count: Count, published: Path, scene: int, rule: str) -> dict[tuple[int, int], int]:
    """Return the number of joints on abnormal objects by (person, frame)."""
    clip = f"abnormal_scene_{scene}_scenario_3"
    people = TrackedPerson().read(published / "pose" / "abnormal_train" / f"{clip}_alphapose_tracked_person.json")
    files = {
        "masks": published / "videos" / f"Scene{scene}" / f"{clip}_annotations",
        "tracks": published / "gt" / f"{clip}_tracks.txt",
    }
    joints = count(people, 60, files, rule)
    return dict(zip(zip(people.ids.tolist(), people.frames.tolist(), strict=True), joints.tolist(), strict=True))


def test_abnormal_windows_match_the_reference(count: Count, published: Path) -> None:
    joints = joint_counts(count, published, 1, "published")
    assert {window for window in windows(1) if joints[window] > 9} == abnormal_windows(1)


def test_reference_only_misses_windows_in_later_clips(count: Count, published: Path) -> None:
    joints = joint_counts(count, published, 2, "published")
    assert {window for window in windows(2) if joints[window] > 9} > abnormal_windows(2)


def test_counts_match_the_closed_form(count: Count, published: Path) -> None:
    """Object 1 of scene 1 covers x from 200 to 419 and y from 100 to 419, and is abnormal in frames 10 to 30."""
    joints = joint_counts(count, published, 1, "inclusive")
    clip = published / "pose" / "abnormal_train" / "abnormal_scene_1_scenario_3_alphapose_tracked_person.json"
    people = TrackedPerson().read(clip)
    neck = people.keypoints[:, 5:7].mean(axis=1, keepdims=True)
    x, y = np.moveaxis(np.concatenate([people.keypoints, neck], axis=1)[..., :2], -1, 0)
    inside = ((x >= 200) & (x < 420) & (y >= 100) & (y < 420)).sum(axis=1)
    expected = np.where((people.frames >= 10) & (people.frames <= 30), inside, 0)
    assert list(joints.values()) == expected.tolist()
