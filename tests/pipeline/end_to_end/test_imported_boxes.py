"""Boxes from npz files reach the video that they belong to."""

import numpy as np
import pytest

import features
from features.errors import ConfigError
from features.pipeline.planning.run_loader import open_run
from features.store.digest import artifact_key
from tests.support.lab import Lab, write_video

FRAMES = 6


@pytest.fixture
def lab(tmp_path):
    lab = Lab(tmp_path)
    for seed, video in enumerate(("train/01", "test/01", "test/02")):
        write_video(lab.videos / f"{video}.mp4", FRAMES, seed=seed)
    return lab


def settings(lab, **files):
    """Write npz files, given as clip -> the left edge of its boxes, and return the config keys that import them."""
    for file, clips in files.items():
        arrays = {f"{clip}_boxes": np.tile([left, 0, 50, 50], (FRAMES, 1)) for clip, left in clips.items()}
        np.savez(lab.folder / file, **arrays, **{f"{clip}_offsets": np.arange(FRAMES + 1) for clip in clips})
    boxes = {"detector": {"backend": "import", "files": [f"{file}.npz" for file in files]}}
    return {"features": {"boxes": boxes}, "models": [], "weights": lab.folder}


def left_edge(lab, video):
    with features.open(lab.folder / "store").read("videos", video, "boxes") as boxes:
        return boxes["boxes"][:][0, 0]


def test_a_full_id_takes_precedence_and_alone_changes_its_key(lab):
    keys = settings(lab, a={"train/01": 1, "01": 2}, b={"02": 3}, again={"02": 3})
    lab.run(**keys)
    assert [left_edge(lab, video) for video in ("train/01", "test/01", "test/02")] == [1, 2, 3]
    run = open_run(lab.config(**keys))
    earlier = [artifact_key(run.stages.features["boxes"].digest, [source]) for source in run.videos.digests]
    assert [old == new for old, new in zip(earlier, run.keys["boxes"], strict=True)] == [False, True, True]


def test_a_name_in_two_files_is_rejected(lab):
    with pytest.raises(ConfigError, match=r"train\.npz and test\.npz both have boxes for 01; .* train/01_boxes"):
        lab.plan(**settings(lab, train={"01": 1}, test={"01": 2, "02": 3}))


def test_a_clip_that_fits_two_videos_is_rejected(lab):
    with pytest.raises(ConfigError, match="the boxes of 01 fit both train/01 and test/01"):
        lab.run(**settings(lab, test={"01": 2, "02": 3}))


def test_a_namesake_of_another_length_fails_alone(lab):
    write_video(lab.videos / "train/01.mp4", FRAMES + 1)
    keys = settings(lab, test={"01": 2, "02": 3})
    lab.run(**keys)
    assert left_edge(lab, "test/01") == 2 and list(open_run(lab.config(**keys)).failed["boxes"]) == [0]
