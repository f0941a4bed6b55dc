"""Importing pose files that are named and written as each reference implementation does."""

import json
import pickle
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

from features.datasets.base import Video
from features.datasets.people import NO_TRACK_ID
from features.datasets.precomputed.matching import attach_precomputed
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import read_people
from features.recipe import Context
from features.store.store import Store
from tests.datasets.formats.mock_video import PrecomputedVideo

FRAMES, PERSONS = 5, (1, 12)
SCORE = 2.25


def joints(person: int, frame: int) -> np.ndarray:
    """float64 (17, 3): x, y, score; exact in float32 and in two decimals."""
    joint = np.arange(17)
    return np.stack([100 + 10 * person + joint + 0.5 * frame, 200 + 2 * joint + 0.25 * frame, 0.5 + joint / 64], axis=1)


def box(person: int, frame: int) -> list[float]:
    """x, y, width, height."""
    return [90.0 + 10 * person + frame, 190.0, 40.0, 50.0]


# Writes the named video's poses to a folder as a reference implementation does.
Writer = Callable[[Path, str], None]


def alphapose(folder: Path, video: str) -> None:
    """`--pose_track --save_img` of a video: MVIG-SJTU/AlphaPose, alphapose/utils/pPose_nms.py, write_json."""
    poses = [
        {
            "image_id": f"{frame}.jpg",
            "category_id": 1,
            "keypoints": joints(person, frame).ravel().tolist(),
            "score": SCORE,
            "box": box(person, frame),
            "idx": person,
        }
        for frame in range(FRAMES)
        for person in PERSONS
    ]
    (folder / video).mkdir()
    (folder / video / "alphapose-results.json").write_text(json.dumps(poses))


def tracked_person(folder: Path, video: str) -> None:
    """orhir/STG-NF @edb5f32, gen_data.py; amirmk89/gepc writes the same."""
    poses = {
        str(person): {
            f"{frame:04d}": {"keypoints": joints(person, frame).ravel().tolist(), "scores": SCORE}
            for frame in range(FRAMES)
        }
        for person in PERSONS
    }
    (folder / f"{video}_alphapose_tracked_person.json").write_text(json.dumps(poses))


def njust(folder: Path, video: str) -> None:
    """NJUST-Anomaly's README, and what sharling-lz/mp-gcn reads of it."""
    poses = []
    for frame in range(FRAMES):
        for person in PERSONS:
            x, y, width, height = box(person, frame)
            poses.append(
                {
                    "image_id": frame,
                    "track_id": person,
                    "score": SCORE,
                    "keypoints": joints(person, frame).ravel().tolist(),
                    "point_x": x,
                    "point_y": y,
                    "center": [x + width / 2, y + height / 2],
                    "w": width,
                    "h": height,
                    "s_area": width * height,
                }
            )
    (folder / f"{video}.json").write_text(json.dumps(poses))


def trajectories(folder: Path, video: str) -> None:
    """Morais et al., HR-ShanghaiTech: one CSV file in `%.18e` per person, without scores."""
    (folder / video).mkdir()
    for person in PERSONS:
        rows = [[frame, *joints(person, frame)[:, :2].ravel()] for frame in range(FRAMES)]
        np.savetxt(folder / video / f"{person:04d}.csv", np.array(rows, np.float32), fmt="%.18e", delimiter=",")


def pickled(protocol: int) -> Writer:
    """The README of CHAD (TeCSAR-UNCC): frame -> person -> [box, keypoints], as arrays."""

    def write(folder: Path, video: str) -> None:
        poses = {
            frame: {person: [np.array(box(person, frame)), joints(person, frame)] for person in PERSONS}
            for frame in range(FRAMES)
        }
        with (folder / f"{video}.pkl").open("wb") as file:
            pickle.dump(poses, file, protocol)

    return write


def coco(folder: Path, video: str) -> None:
    """Results in the pycocotools format, without track IDs."""
    poses = [
        {
            "image_id": frame,
            "category_id": 1,
            "keypoints": joints(person, frame).ravel().tolist(),
            "score": SCORE,
        }
        for frame in range(FRAMES)
        for person in PERSONS
    ]
    (folder / f"{video}.json").write_text(json.dumps(poses))


RELEASES: dict[str, tuple[str, Writer]] = {
    "AlphaPose": ("01_0014", alphapose),
    "STG-NF": ("01_0014", tracked_person),
    "NJUST-Anomaly": ("7", njust),
    "HR-ShanghaiTech": ("0014", trajectories),
    "CHAD": ("1_001_0", pickled(protocol=4)),
    "CHAD, protocol 2": ("2_013_1", pickled(protocol=2)),
    "COCO": ("01_0014", coco),
}


@pytest.mark.parametrize("author", RELEASES)
def test_reference_output_is_imported(author: str, tmp_path: Path) -> None:
    name, write = RELEASES[author]
    folder = tmp_path / "published"
    folder.mkdir()
    write(folder, name)
    (video,) = attach_precomputed([Video(f"test/{name}", Path(f"{name}.avi"), "test")], {"poses": folder})
    recipe = PosesRecipe.resolve("import", Context("folder", (), {"frames": FramesRecipe()}))
    store = Store(tmp_path / "store", create=True)
    with store.create("poses", "ab" * 32, recipe=recipe, inputs={"source": "0" * 64}) as out:
        recipe.load(Machine()).extract(PrecomputedVideo(video.files), out, lambda done: None)
    with store.open("poses", "ab" * 32) as artifact:
        poses = read_people(artifact)

    order = np.lexsort((poses.keypoints[:, 0, 0], poses.frames))
    expected = np.array([joints(person, frame) for frame in range(FRAMES) for person in PERSONS])
    scored = slice(None) if author != "HR-ShanghaiTech" else slice(2)
    np.testing.assert_array_equal(poses.frames[order], np.repeat(range(FRAMES), len(PERSONS)))
    np.testing.assert_array_equal(poses.keypoints[order][..., scored], expected[..., scored])
    ids = [NO_TRACK_ID] * len(PERSONS) if author == "COCO" else list(PERSONS)
    assert poses.ids[order].tolist() == ids * FRAMES
