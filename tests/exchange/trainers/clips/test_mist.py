"""MIST's lists and steps."""

from tests.exchange.trainers.clips.test_clip_layouts import lines, video
from tests.exchange.trainers.exports import printed_steps, training_videos


def test_a_small_dataset_gets_its_batch_and_part_length(tmp_path):
    steps = printed_steps("mist", tmp_path, training_videos(3, 2))
    assert "--machine /out --feature_rgb_path /features/features.h5 --training_txt /SH_Train_new.txt" in steps
    assert "--size 24 --part_len 3 --batch_size 2)" in steps


def test_the_published_setting_needs_only_paths(tmp_path):
    train = [video(f"{kind}{n}", "train", kind, frames=128) for kind in ("normal", "Fall") for n in range(41)]
    steps = printed_steps("mist", tmp_path, [*train, *training_videos(0, 0)], channels=1024)
    assert "--test_mask_dir /test_frame_mask)" in steps


def test_a_padded_clip_counts_in_the_list_but_not_in_the_annotation(tmp_path):
    printed_steps("mist", tmp_path, [video("hall", frames=60, rows=4)])
    assert lines(tmp_path / "SH_Test_NEW.txt") == ["hall,0,64"]
    assert lines(tmp_path / "Temporal_Anomaly_Annotation_New.txt") == ["hall.mp4\tNormal\t-1\t-1\t-1\t-1\t60"]


def test_a_comma_or_an_empty_training_video_is_an_obstacle(tmp_path):
    videos = training_videos(1, 1)
    assert "cannot hold the name 'a,b'" in printed_steps("mist", tmp_path, [*videos, video("a,b", "train")])
    assert "blink is too short" in printed_steps("mist", tmp_path, [*videos, video("blink", "train", frames=9)])
