"""Precomputed boxes in VEC's format, one file per split, from the config to the report."""

import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import features
from features.errors import ConfigError, SourceError
from tests.datasets.formats.box_files import frame_boxes, save_boxes
from tests.support.lab import Lab, computed, planned, write_video

pytestmark = pytest.mark.integration

TRAIN, TEST = ["train/walk 0", "train/walk 1"], ["test/fußgänger", "test/läufer"]


def publish(lab: Lab, split: str, seed: int = 0, frames: int = 28) -> Path:
    boxes = [frame_boxes(number % 3, moving=1, seed=seed) for number in range(frames)]
    return save_boxes(lab.folder / "vec" / f"bboxes_{split}_obj_det_with_motion.npy", boxes)


def import_config(lab: Lab, **changes: Any) -> dict[str, Any]:
    wanted = {"boxes": "import", "cubes": {"preset": "vec", "with_flow": False}}
    return {"published": {"boxes": lab.folder / "vec"}, "features": wanted, "models": [], **changes}


def entries(seed: int, first: int) -> list[np.ndarray]:
    """Return the boxes that `publish` writes for the 14 frames starting at entry `first`."""
    return [frame_boxes(number % 3, moving=1, seed=seed) for number in range(first, first + 14)]


@pytest.fixture
def boxed(lab: Lab) -> Lab:
    publish(lab, "train")
    publish(lab, "test", seed=5)
    return lab


def test_each_video_gets_its_own_frames(boxed: Lab) -> None:
    first = boxed.run(**import_config(boxed))
    assert computed(first)["boxes"] == computed(first)["cubes"] == sorted(TRAIN + TEST)
    assert planned(boxed.plan(**import_config(boxed))) == {}
    library = features.open(boxed.folder / "store")
    for video, expected in {
        "train/walk 0": entries(0, 0),
        "train/walk 1": entries(0, 14),
        "test/fußgänger": entries(5, 0),
        "test/läufer": entries(5, 14),
    }.items():
        with library.read("videos", video, "boxes") as artifact:
            table = artifact.table("boxes")
            for number, boxes in enumerate(expected):
                np.testing.assert_array_equal(table.frame(number)[:, :4], boxes.astype(np.float32))


def test_a_changed_file_recomputes_its_split_and_a_touched_one_nothing(boxed: Lab) -> None:
    boxed.run(**import_config(boxed))
    publish(boxed, "train").touch()
    assert computed(boxed.run(**import_config(boxed))) == {}
    publish(boxed, "test", seed=6)
    again = computed(boxed.run(**import_config(boxed)))
    assert again["boxes"] == again["cubes"] == TEST


def test_video_that_changes_position_gets_different_boxes(boxed: Lab) -> None:
    boxed.run(**import_config(boxed))
    (boxed.videos / "test" / "läufer.mp4").rename(boxed.videos / "test" / "a.mp4")
    again = computed(boxed.run(**import_config(boxed)))
    assert again["boxes"] == ["test/a", "test/fußgänger"]


def test_wrong_frame_total_is_reported_before_extraction(boxed: Lab) -> None:
    publish(boxed, "test", frames=30)
    message = r"bboxes_test_\w+\.npy has entries for 30 frames, but the 2 test videos have 28"
    with pytest.raises(ConfigError, match=message):
        boxed.run(**import_config(boxed))
    with pytest.raises(ConfigError, match=message):
        boxed.plan(**import_config(boxed))


def test_damaged_file_is_reported_before_extraction(boxed: Lab) -> None:
    path = publish(boxed, "test")
    path.write_bytes(path.read_bytes()[:-9])
    with pytest.raises(SourceError, match=re.escape(f"{path} is not a complete pickle")):
        boxed.run(**import_config(boxed))
    assert not list((boxed.folder / "store" / "objects").rglob("*.boxes.*"))


def test_config_without_a_boxes_path_is_rejected_during_planning(lab: Lab) -> None:
    with pytest.raises(
        ConfigError, match="'boxes: import' needs precomputed boxes, but there are none; set their folder"
    ):
        lab.plan(**import_config(lab, published={}))


def test_boxes_for_only_the_test_split_skip_training_videos_with_a_reason(boxed: Lab) -> None:
    plan = boxed.run(**import_config(boxed, published={"boxes": publish(boxed, "test")}))
    assert computed(plan)["boxes"] == TEST
    summary = (boxed.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    assert "train/walk 0 has no precomputed boxes: the config lists only the other split's file" in summary


def test_file_is_split_by_each_videos_length(boxed: Lab) -> None:
    write_video(boxed.videos / "test" / "fußgänger.mp4", frames=9, seed=3)
    write_video(boxed.videos / "test" / "läufer.mp4", frames=19, seed=4)
    boxed.run(**import_config(boxed))
    with features.open(boxed.folder / "store").read("videos", "test/läufer", "boxes") as artifact:
        boxes = artifact.table("boxes").frame(0)[:, :4]
    np.testing.assert_array_equal(boxes, entries(5, 9)[0].astype(np.float32))
