"""Per-video precomputed files: their content determines what is recomputed."""

import json
import shutil
from typing import Any
from unittest import mock

import numpy as np
import pytest
from PIL import Image

from features import registry
from features.datasets.formats.base import PoseFormat
from features.extract.poses import imported
from features.extract.poses.table import read_people
from features.pipeline.state.dataset import sources
from features.store.library import Library
from features.store.store import Store
from tests.extract.clips.tiny import VIEW
from tests.support.lab import Lab, computed, planned

pytestmark = pytest.mark.integration

VIDEOS = {"train/walk 0": 14, "train/walk 1": 14, "test/fußgänger": 14, "test/läufer": 14}


@pytest.fixture
def posed(lab: Lab) -> Lab:
    for name, frames in VIDEOS.items():
        write_poses(lab, name, frames)
    return lab


def write_poses(lab: Lab, name: str, frames: int, shift: float = 0.0) -> None:
    """Write a video's tracked-person file, with one person crossing the frame."""
    joints = np.random.default_rng(len(name)).uniform(20, 50, (17, 2)) + shift
    track = {
        f"{frame:04d}": {"keypoints": [value for x, y in joints + frame for value in (x, y, 0.9)], "scores": 2.5}
        for frame in range(frames)
    }
    path = lab.folder / "poses" / f"{name}_alphapose_tracked_person.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"1": track}), encoding="utf-8")


def pose_config(lab: Lab) -> dict[str, Any]:
    model = {"name": "stgnf", "seg_len": 8, "epochs": 1, "K": 2}
    features = {"boxes": "motion", "poses": "import", "tracks": "import"}
    return {"published": {"poses": lab.folder / "poses"}, "features": features, "models": [model]}


def test_precomputed_poses_run_end_to_end(posed: Lab) -> None:
    first = posed.run(**pose_config(posed))
    assert computed(first)["poses"] == computed(first)["tracks"] == sorted(VIDEOS)
    assert (posed.folder / "work" / "report.html").exists()
    assert planned(posed.plan(**pose_config(posed))) == {}


def test_touching_a_file_of_poses_recomputes_nothing(posed: Lab) -> None:
    posed.run(**pose_config(posed))
    for path in (posed.folder / "poses").rglob("*.json"):
        path.touch()
    again = posed.run(**pose_config(posed))
    assert computed(again) == {}


def test_changed_pose_file_recomputes_only_its_dependents(posed: Lab) -> None:
    posed.run(**pose_config(posed))
    write_poses(posed, "test/läufer", 14, shift=5)
    again = posed.run(**pose_config(posed))
    assert computed(again) == {
        "poses": ["test/läufer"],
        "tracks": ["test/läufer"],
        "score": ["stgnf"],
        "evaluate": ["folder"],
    }


def test_duplicate_video_with_different_poses_is_reported_and_skipped(posed: Lab) -> None:
    shutil.copy(posed.videos / "test" / "läufer.mp4", posed.videos / "test" / "zwilling.mp4")
    write_poses(posed, "test/zwilling", 14, shift=7)
    posed.run(**pose_config(posed))
    summary = (posed.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    assert "test/zwilling has the same content as test/läufer but different precomputed poses" in summary
    assert planned(posed.plan(**pose_config(posed))) == {}


@pytest.fixture
def with_flow(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """Flow images for every video, and a small network that reads them."""
    monkeypatch.setitem(registry.BUILTIN["clips"], "tiny", "tests.extract.clips.tiny:TinyRecipe")
    for name, frames in VIDEOS.items():
        write_flow(lab, name, frames - 1)
    return lab


def write_flow(lab: Lab, name: str, pairs: int, level: int = 140) -> None:
    folder = lab.folder / "flow" / name
    folder.mkdir(parents=True, exist_ok=True)
    for number in range(pairs):
        for component in "xy":
            Image.new("L", (96, 72), level + number).save(folder / f"flow_{component}_{number:05d}.jpg")


def with_clips(lab: Lab) -> dict[str, Any]:
    clips = {"backend": "tiny", "weights": "random", **VIEW, "stream": "flow", "flow": {"at": "source"}}
    features = {"flow": {"backend": "import"}, "clips": clips}
    return {"published": {"flow": lab.folder / "flow"}, "features": features, "models": []}


def test_clips_are_computed_from_precomputed_flow(with_flow: Lab) -> None:
    first = with_flow.run(**with_clips(with_flow))
    assert computed(first)["flow"] == computed(first)["clips"] == sorted(VIDEOS)
    assert planned(with_flow.plan(**with_clips(with_flow))) == {}


def test_changed_flow_image_recomputes_only_its_video(with_flow: Lab) -> None:
    with_flow.run(**with_clips(with_flow))
    write_flow(with_flow, "test/läufer", 13, level=120)
    again = with_flow.run(**with_clips(with_flow))
    assert computed(again) == {"flow": ["test/läufer"], "clips": ["test/läufer"], "evaluate": ["folder"]}


def test_video_with_incomplete_flow_is_reported_and_the_others_continue(with_flow: Lab) -> None:
    (with_flow.folder / "flow" / "test" / "läufer" / "flow_y_00012.jpg").unlink()
    first = with_flow.run(**with_clips(with_flow))
    assert computed(first)["clips"] == sorted(set(VIDEOS) - {"test/läufer"})
    assert "flow image y 12 is missing" in (with_flow.folder / "work" / "summary.txt").read_text(encoding="utf-8")


@pytest.mark.parametrize("axes", ["xy", "yx"])
def test_a_joint_at_the_origin_is_missing_and_only_such_files_are_imported_again(posed: Lab, axes: str) -> None:
    joints = [[0, 0, 0.37], [0, 9, 0.8], [7, 0, 0.8], [5, 6, 0.01], *[[20, 30, 0.9]] * 13]
    track = {"0000": {"keypoints": np.ravel(joints).tolist(), "scores": 0.5}}
    (posed.folder / "poses/test/läufer_alphapose_tracked_person.json").write_text(json.dumps({"1": track}))
    entries = {"poses": {"backend": "import", "axes": axes}, "tracks": "import"}
    config = pose_config(posed) | {"features": entries, "models": []}

    with pytest.MonkeyPatch.context() as earlier_release:
        earlier_release.setattr(imported, "clear_scored_origins", lambda people: people)
        earlier_release.setattr(sources, "pose_input_digest", lambda scans, video, digest: digest)
        posed.run(**config)

    again = computed(posed.run(**config))
    assert again["poses"] == again["tracks"] == ["test/läufer"]
    with Library(Store(posed.folder / "store")).read("videos", "test/läufer", "poses") as artifact:
        (stored,) = read_people(artifact).keypoints
    assert stored[:, [0, 1, 2] if axes == "xy" else [1, 0, 2]].tolist() == [[0, 0, 0], *joints[1:]]

    with mock.patch.object(PoseFormat, "load", side_effect=AssertionError("parsed again")):
        assert planned(posed.plan(**config)) == {}
