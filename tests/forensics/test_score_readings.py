"""The choice between all frames and the sampled ones, and the cases in which a length fits two explanations."""

import numpy as np
import pytest

from features.datasets.annotations.video_lists import ListedVideo
from features.errors import ConfigError, DatasetError
from features.forensics.option_names import CONFIG_KEYS
from features.forensics.score_readings import GivenScores, best_reading
from features.forensics.video_names import match_video_names

AT_25_FPS = {"a": np.arange(75) * 6 // 5}  # of 90 frames
ORDER = [ListedVideo("a"), ListedVideo("b")]


def test_two_readings_are_refused_only_if_they_conflict():
    assert not best_reading(GivenScores({"a": np.arange(6.0)}), {"a": 90}, {"a": np.arange(0, 90, 16)}).is_sampled
    assert not best_reading(GivenScores({"a": np.ones(5)}), {"a": 90}, AT_25_FPS).is_sampled
    with pytest.raises(DatasetError, match="5 scores of a fit both its 90 frames and its 75 sampled ones"):
        best_reading(GivenScores({"a": np.arange(5.0)}), {"a": 90}, AT_25_FPS)


def test_scores_that_change_within_clips_count_frames():
    sampled = {"a": np.arange(80) * 9 // 8}
    assert best_reading(GivenScores({"a": np.arange(80.0)}), {"a": 90}, sampled).is_sampled


def test_padding_does_not_make_sampled_scores_fit_all_frames():
    reading = best_reading(GivenScores({"a": np.arange(71.0)}, first=4), {"a": 90}, AT_25_FPS)
    assert reading.is_sampled and reading.at("a", AT_25_FPS["a"])[4:].tolist() == list(range(71))


def test_a_row_that_fits_both_clips_and_unscored_frames_is_doubted():
    frames = {"a": 35, "b": 53}  # 80 frames are in clips, and 80 follow the first four
    with pytest.raises(DatasetError, match="--scores-from 4"):
        best_reading(GivenScores(np.arange(80.0), ORDER), frames, {}).require_certain()
    best_reading(GivenScores(np.arange(80.0), ORDER, first=4), frames, {}).require_certain()
    best_reading(GivenScores(np.arange(80.0) // 16, ORDER), frames, {}).require_certain()
    counted = [ListedVideo("a", 32), ListedVideo("b", 48)]
    best_reading(GivenScores(np.arange(80.0), counted), frames, {}).require_certain()


def test_a_start_at_zero_leaves_clips_whole():
    reading = best_reading(GivenScores(np.arange(80.0) // 16, ORDER, first=0), {"a": 35, "b": 53}, {})
    assert reading.scores["a"].tolist() == [0] * 16 + [1] * 16


def test_only_a_list_with_counts_may_have_more_videos():
    counted = [ListedVideo("b", 48), ListedVideo("a", 32)]
    assert best_reading(GivenScores(np.arange(5.0), counted), {"a": 35}, {}).scores["a"].tolist() == [3, 4]
    with pytest.raises(ConfigError, match=r"names b, .* add each video's frame count"):
        best_reading(GivenScores(np.arange(5.0), ORDER), {"a": 35}, {})


def test_vadclips_long_videos_have_one_more_clip():
    reading = best_reading(GivenScores(np.arange(2.0 + 1251), ORDER), {"a": 35, "b": 20_003}, {})
    assert not reading.misfits and len(reading.scores["a"]) == 2


@pytest.mark.parametrize(
    "given",
    [
        {"values": np.zeros(82), "listed": ORDER},
        {"values": np.zeros(88), "listed": [ListedVideo("c")]},
        {"values": {"a": np.arange(32.0), "b": np.arange(50.0)}},
        {"values": {"a": np.arange(35.0), "b": np.arange(53.0)}, "first": 1},
    ],
)
def test_advice_names_the_options_of_its_caller(given):
    with pytest.raises((ConfigError, DatasetError), match=r"scores_from|'list'") as error:
        best_reading(GivenScores(**given, options=CONFIG_KEYS), {"a": 35, "b": 53}, {})
    assert "--" not in str(error.value)


@pytest.mark.parametrize(
    ("names", "videos"),
    [
        (["test_a_1", "test_b_1"], ["test/a/1", "test/b/1"]),
        (["test_1", "test_test_1"], ["test/1", "test/test_1"]),
        (["1", "test_1"], ["test/1", "test/test_1"]),
        (["a", "A", "a_i3d"], ["test/a", "test/A", "test/a_i3d"]),
    ],
)
def test_the_file_names_of_an_export_match_their_videos(names, videos):
    assert list(match_video_names(dict.fromkeys(names, np.zeros(1)), videos)) == videos
