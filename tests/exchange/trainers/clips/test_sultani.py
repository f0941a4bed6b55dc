"""The steps for the code of Sultani et al., and the times of its segments."""

import numpy as np
import pytest

from features.extract.clips.segments import sultani_bounds
from tests.exchange.trainers.clips.test_clip_layouts import video
from tests.exchange.trainers.exports import printed_steps, replacements, training_videos


def test_a_small_dataset_gets_its_numbers(tmp_path):
    steps = printed_steps("sultani", tmp_path, training_videos(2, 3))
    for text in ("Num_abnormal = 2", "Num_Normal = 3", "batchsize=4", "nvid = 4", "24"):
        assert text in replacements(steps).values()
    assert "features audit /out/AnomalyDetectionCVPR2018.npz --config-file my.yaml" in steps


def test_the_published_batch_and_width_need_no_edit(tmp_path):
    steps = printed_steps("sultani", tmp_path, training_videos(30, 31), channels=4096)
    assert "batchsize" not in steps and "4096" not in steps


@pytest.mark.parametrize("clips", [1, 2, 17, 32, 33, 49, 1000])
def test_each_clip_is_scored_by_a_segment_that_pooled_it(clips, tmp_path):
    printed_steps("sultani", tmp_path, [video("hall", frames=16 * clips)])
    expected = np.full(clips, 31)
    for segment, (start, stop) in enumerate(zip(*sultani_bounds(clips), strict=True)):
        expected[start:stop] = segment
    assert np.load(tmp_path / "test_segments/hall.npy").tolist() == expected.tolist()


@pytest.mark.parametrize(("row_kind", "rows", "expected"), [("segments", 32, range(32)), ("other", 2, [15, 31])])
def test_other_rows_are_spread_evenly_over_the_frames(row_kind, rows, expected, tmp_path):
    printed_steps("sultani", tmp_path, [video("hall", frames=96, rows=rows, aligned=False)], row_kind=row_kind)
    assert np.load(tmp_path / "test_segments/hall.npy").tolist() == np.repeat(expected, 96 // rows).tolist()


def test_its_script_draws_a_seed_in_a_place_that_a_job_can_fill(tmp_path):
    steps = printed_steps("sultani", tmp_path, training_videos(2, 3))
    assert replacements(steps)['print("Create Model")'].startswith("np.random.seed(None);")
    assert "fixes its seed" not in steps
