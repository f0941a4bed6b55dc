"""Pose files are read by their own categories, joint names and track IDs, and only misread ones get new keys."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.datasets.base import Video
from features.datasets.formats import detect
from features.datasets.formats.base import PoseFile
from features.datasets.keypoints import COCO17
from features.datasets.precomputed.boxes import input_digests, video_input_digests
from features.errors import SourceError

X = list(range(10, 27))  # COCO's joint j has x = 10 + j
SHORT_NAMES = [name.title().replace("eft_", "").replace("ight_", " ") for name in COCO17]  # LEye, R Eye
DIGEST = "a" * 64


def keypoints(xs: Any) -> list[int]:
    return [value for x in xs for value in (x, 50, 2)]


def annotations(names: Any = COCO17, xs: Any = X, category: int = 1, **fields: Any) -> dict[str, Any]:
    categories = [{"id": 7, "name": "bag"}, {"id": category, "name": "person", "keypoints": list(names)}]
    person = {"image_id": 1, "category_id": category, "keypoints": keypoints(xs), **fields}
    bag = {"image_id": 1, "category_id": 7, "bbox": [0, 0, 5, 5]}
    return {"images": [{"id": 1, "file_name": "0.jpg"}], "annotations": [person, bag], "categories": categories}


def load(folder: Path, content: Any) -> tuple[PoseFile, bool]:
    """Return the file's poses, and whether their key differs from that of released versions."""
    path = folder / "clip.json"
    path.write_text(json.dumps(content))
    video = Video("clip", folder / "clip.mp4", "test", {"poses": path})
    digest = video_input_digests(video, {"poses": DIGEST})["poses"]
    assert input_digests([video], {"poses": [DIGEST]}) == {"poses": [digest]}
    return detect(path).load(path), digest != DIGEST


@pytest.mark.parametrize(
    ("content", "track", "new_key"),
    [
        (annotations(), -1, False),
        (annotations(track_id=3, attributes={"occluded": False}), 3, False),
        (annotations(map(str, range(17))), -1, False),
        (annotations([*COCO17[:-1], "right_ankel"]), -1, False),
        ([{"image_id": 0, "category_id": 1, "keypoints": keypoints(X)}], -1, False),
        (annotations(COCO17[::-1], X[::-1]), -1, True),
        (annotations(SHORT_NAMES[::-1], X[::-1]), -1, True),
        (annotations(["neck", *COCO17], [99, *X]), -1, True),
        (annotations(category=0), -1, True),
        (annotations(category=2), -1, True),
        (annotations(attributes={"occluded": False, "track_id": 4}), 4, True),
        (annotations(attributes={"track_id": "0"}), 0, True),
        ([{"image_id": 0, "category_id": 0, "keypoints": keypoints(X)}], -1, True),
        ([{"image_id": "0.jpg", "idx": 1, "keypoints": keypoints(range(10, 36))}], 1, True),
        ({"5": {"0000": {"keypoints": keypoints(range(10, 146))}}}, 5, True),
    ],
)  # fmt: skip
def test_joints_tracks_and_keys(tmp_path: Path, content: Any, track: int, new_key: bool) -> None:
    file, changed = load(tmp_path, content)
    assert file.people.keypoints[:, :, 0].tolist() == [X]
    assert (file.people.ids.tolist(), changed) == ([track], new_key)


def test_missing_joints_get_the_score_0_and_a_remark(tmp_path: Path) -> None:
    file, _ = load(tmp_path, annotations(COCO17[5:], X[5:]))
    np.testing.assert_array_equal(file.people.keypoints[0, :, 2], [0] * 5 + [2] * 12)
    assert "has no nose, left_eye" in file.remarks[0]


def test_assumptions_are_remarked(tmp_path: Path) -> None:
    assert "assumed to be in its order" in load(tmp_path, annotations(map(str, range(17))))[0].remarks[0]
    halpe = [{"image_id": "0.jpg", "idx": 1, "keypoints": keypoints(range(26))}]
    assert "26 joints (Halpe)" in load(tmp_path, halpe)[0].remarks[0]


def test_an_unknown_skeleton_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(SourceError, match="a skeleton of 21 joints is unknown"):
        load(tmp_path, [{"image_id": "0.jpg", "keypoints": keypoints(range(21))}])
