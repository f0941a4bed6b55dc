"""One file with the boxes of all videos of a split, as VEC publishes it, from the config to the report."""

import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import features
from features.errors import ConfigError, SourceError
from tests.datasets.formats.box_files import frame_boxes, save_boxes
from tests.support.lab import Lab, computed, planned, write_video

TRAIN, TEST = ["train/walk 0", "train/walk 1"], ["test/fußgänger", "test/läufer"]


def publish(lab: Lab, split: str, seed: int = 0, frames: int = 28) -> Path:
    boxes = [frame_boxes(number % 3, moving=1, seed=seed) for number in range(frames)]
    return save_boxes(lab.folder / "vec" / f"bboxes_{split}_obj_det_with_motion.npy", boxes)


def asked(lab: Lab, **changes: Any) -> dict[str, Any]:
    wanted = {"boxes": "import", "cubes": {"preset": "vec", "with_flow": False}}
    return {"published": {"boxes": lab.folder / "vec"}, "features": wanted, "models": [], **changes}


def entries(seed: int, first: int) -> list[np.ndarray]:
    """The boxes of the 14 frames that begin at an entry of a file of `publish`."""
    return [frame_boxes(number % 3, moving=1, seed=seed) for number in range(first, first + 14)]


@pytest.fixture
def boxed(lab: Lab) -> Lab:
    publish(lab, "train")
    publish(lab, "test", seed=5)
    return lab


def test_each_video_gets_its_own_frames(boxed: Lab) -> None:
    first = boxed.run(**asked(boxed))
    assert computed(first)["boxes"] == computed(first)["cubes"] == sorted(TRAIN + TEST)
    assert planned(boxed.plan(**asked(boxed))) == {}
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
    boxed.run(**asked(boxed))
    publish(boxed, "train").touch()
    assert computed(boxed.run(**asked(boxed))) == {}
    publish(boxed, "test", seed=6)
    again = computed(boxed.run(**asked(boxed)))
    assert again["boxes"] == again["cubes"] == TEST


def test_a_video_that_takes_another_place_gets_other_boxes(boxed: Lab) -> None:
    boxed.run(**asked(boxed))
    (boxed.videos / "test" / "läufer.mp4").rename(boxed.videos / "test" / "a.mp4")
    again = computed(boxed.run(**asked(boxed)))
    assert again["boxes"] == ["test/a", "test/fußgänger"]


def test_a_wrong_total_is_said_once_before_the_first_feature(boxed: Lab) -> None:
    publish(boxed, "test", frames=30)
    message = r"bboxes_test_\w+\.npy has entries for 30 frames, but the 2 test videos have 28"
    with pytest.raises(ConfigError, match=message):
        boxed.run(**asked(boxed))
    with pytest.raises(ConfigError, match=message):
        boxed.plan(**asked(boxed))


def test_a_damaged_file_is_said_once_before_the_first_feature(boxed: Lab) -> None:
    path = publish(boxed, "test")
    path.write_bytes(path.read_bytes()[:-9])
    with pytest.raises(SourceError, match=re.escape(f"{path} is not a complete pickle")):
        boxed.run(**asked(boxed))
    assert not list((boxed.folder / "store" / "objects").rglob("*.boxes.*"))


def test_a_config_that_names_no_boxes_is_told_before_anything_is_read(lab: Lab) -> None:
    with pytest.raises(
        ConfigError, match="boxes: import needs precomputed boxes, but there are none; set their folder"
    ):
        lab.plan(**asked(lab, published={}))


def test_boxes_of_the_test_videos_alone_leave_the_others_out_with_a_reason(boxed: Lab) -> None:
    plan = boxed.run(**asked(boxed, published={"boxes": publish(boxed, "test")}))
    assert computed(plan)["boxes"] == TEST
    summary = (boxed.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    assert "train/walk 0 has no precomputed boxes: the config lists only the other split's file" in summary


def test_videos_of_other_lengths_are_cut_where_they_begin(boxed: Lab) -> None:
    write_video(boxed.videos / "test" / "fußgänger.mp4", frames=9, seed=3)
    write_video(boxed.videos / "test" / "läufer.mp4", frames=19, seed=4)
    boxed.run(**asked(boxed))
    with features.open(boxed.folder / "store").read("videos", "test/läufer", "boxes") as artifact:
        found = artifact.table("boxes").frame(0)[:, :4]
    np.testing.assert_array_equal(found, entries(5, 9)[0].astype(np.float32))
