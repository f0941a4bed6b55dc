"""AR-Net's steps."""

from dataclasses import replace

import numpy as np

from tests.exchange.trainers.clips.test_clip_layouts import video
from tests.exchange.trainers.exports import printed_steps, replacements, training_videos

COMMAND = "python main.py --dataset_path /out --dataset_name ."


def test_a_small_dataset_gets_its_batch_and_a_test_after_the_last_step(tmp_path):
    options = "--feature_modal rgb --feature_size 24 --sample_size 2 --snapshot 100"
    assert f"{COMMAND} {options}\n" in printed_steps("arnet", tmp_path, training_videos(2, 3))


def test_the_published_setting_needs_only_the_path(tmp_path):
    steps = printed_steps("arnet", tmp_path, training_videos(31, 40), channels=2048, modality="combine")
    assert f"{COMMAND}\n" in steps and "Ped" not in steps


def test_awkward_names_get_their_edits(tmp_path):
    steps = printed_steps("arnet", tmp_path, [*training_videos(1, 1), video("Ped1", "train"), video("hall.2")])
    assert "such as Ped1" in steps and replacements(steps)["'Ped', 'ped'"] == "'Ped', 'Ped'"
    assert "--plot 0\n" in steps


def test_it_needs_the_frame_labels_of_test_videos(tmp_path):
    videos = [*training_videos(1, 1), video("fall", "test", "Fall", labels=None)]
    assert "cannot run on this export: the labels of fall are not known" in printed_steps("arnet", tmp_path, videos)


def test_its_second_auc_needs_normal_frames_in_abnormal_videos(tmp_path):
    *videos, last = training_videos(1, 1)[:-1]
    videos.append(replace(last, labels=np.ones(50, np.int8)))
    assert "which have no normal frame" in printed_steps("arnet", tmp_path, videos)
