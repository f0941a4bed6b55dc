"""LAD2000's classes and steps."""

from dataclasses import replace

import numpy as np

from features.datasets.base import NORMAL, Annotation
from features.datasets.formats.unpickle import read_plain_pickle
from tests.exchange.trainers.clips.test_clip_layouts import video
from tests.exchange.trainers.exports import printed_steps, training_videos

TRAIN = training_videos(1, 1)[:2]


def test_the_command_has_the_numbers_of_the_export(tmp_path):
    steps = printed_steps("lad2000", tmp_path, training_videos(3, 2), channels=32, modality="flow")
    assert "--dataset_name . --feature_modal flow --feature_size 32 --sample_size 2 --ano_class 3\n" in steps
    assert "As published, its test mixes" in steps and "model.py" not in steps


def test_a_normal_video_keeps_the_class_under_which_it_is_filed(tmp_path):
    calm = replace(TRAIN[1], annotation=Annotation(NORMAL, filed_as="Fire"))
    videos = [TRAIN[0], calm, video("blaze", "test", "Fire")]
    steps = printed_steps("lad2000", tmp_path, videos, classes=("Crash", "Fighting", "Fire"))
    assert read_plain_pickle(tmp_path / "GT/video_label_IET.pickle") == {"fight0": 1, "calm0": 2, "blaze": 2}
    assert "--ano_class 3\n" in steps


def test_normal_follows_classes_that_sort_after_it(tmp_path):
    printed_steps("lad2000", tmp_path, [*TRAIN, video("grab", "test", "theft")])
    assert read_plain_pickle(tmp_path / "GT/video_label_IET.pickle") == {"fight0": 0, "calm0": 2, "grab": 1}


def test_other_widths_are_padded_to_a_multiple_of_16(tmp_path):
    steps = printed_steps("lad2000", tmp_path, training_videos(1, 1), channels=1000)
    assert "F.pad(x, (0, 8))" in steps and "--feature_size 1008" in steps


def test_edits_for_lengths_are_printed_only_if_needed(tmp_path):
    videos = [*TRAIN, video("fall", "test", "Fall", frames=80)]
    whole = printed_steps("lad2000", tmp_path, videos)
    short = printed_steps("lad2000", tmp_path, [*videos, video("hall", frames=16)])
    for edit in ("extend_number", "squeeze(0)"):
        assert edit in short and edit not in whole
    assert "hall is too short for a clip" in printed_steps("lad2000", tmp_path, [*videos, video("hall", frames=9)])


def test_pairs_follow_the_frame_labels(tmp_path):
    first, *others = training_videos(2, 2)
    videos = [replace(first, labels=np.zeros(50, np.int8)), *others]
    assert "--sample_size 1 " in printed_steps("lad2000", tmp_path, videos)
