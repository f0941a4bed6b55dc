"""What AR-Net, LAD2000 and MIST all need of an export, and the order of their scores."""

from dataclasses import replace

import numpy as np
import pytest

from tests.exchange.trainers.clips.test_clip_layouts import lines, video
from tests.exchange.trainers.exports import printed_steps, training_videos

TRAIN = training_videos(1, 1)[:2]
FALL = video("fall", "test", "Fall")
each_layout = pytest.mark.parametrize("layout", ["arnet", "lad2000", "mist"])


@each_layout
@pytest.mark.parametrize(
    ("videos", "reason"),
    [
        (training_videos(0, 2), "the training split has 0 and 2"),
        (TRAIN, "it needs test videos"),
        ([*TRAIN, video("hall")], "its AUC needs abnormal frames"),
        ([*TRAIN, replace(FALL, labels=np.r_[np.zeros(48), 1, 1])], "its AUC needs abnormal frames"),
        ([*TRAIN, replace(FALL, aligned=False)], "the rows of fall are not consecutive clips of 16 frames"),
    ],
)
def test_an_export_that_it_cannot_use_gets_one_reason(layout, videos, reason, tmp_path):
    (line,) = printed_steps(layout, tmp_path, videos).strip().splitlines()
    assert "cannot run on this export" in line and reason in line


@pytest.mark.parametrize(
    ("layout", "order"),
    [
        ("arnet", ["fall2", "fall10", "fall", "fall 3"]),
        ("lad2000", ["fall2", "fall10", "fall", "fall 3"]),
        ("mist", ["fall 3", "fall", "fall10", "fall2"]),
    ],
)
def test_the_order_of_the_scores_is_that_of_the_test_list(layout, order, tmp_path):
    test = [video(name, "test", "Fall", id=f"test/{name}") for name in ("fall2", "fall10", "fall", "fall 3")]
    assert "cp /out/test.csv order.csv" in printed_steps(layout, tmp_path, [*TRAIN, *test])
    assert lines(tmp_path / "test.csv") == ["video,frames", *(f"test/{name},48" for name in order)]
    listed = lines(tmp_path / ("SH_Test_NEW.txt" if layout == "mist" else "test_split.txt"))
    assert [line.partition(",")[0] for line in listed] == order


@each_layout
def test_other_clips_get_no_list_of_frames(layout, tmp_path):
    printed_steps(layout, tmp_path, [*TRAIN, replace(FALL, aligned=False)])
    assert not (tmp_path / "test.csv").exists()


@each_layout
def test_only_a_test_video_with_a_dot_needs_a_step(layout, tmp_path):
    assert "dot" not in printed_steps(layout, tmp_path, [*TRAIN, video("calm.1", "train"), FALL])
    assert "such as hall.1" in printed_steps(layout, tmp_path, [*TRAIN, FALL, video("hall.1")])
