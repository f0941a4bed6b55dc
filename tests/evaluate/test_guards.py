"""Evaluation mistakes that are known from the literature are rejected or reported."""

import numpy as np
import pytest

from features.errors import DatasetError
from features.evaluate.metrics.frame_level import LabelledFrames, auc
from features.evaluate.protocols import PROTOCOLS, find_protocols
from features.evaluate.validation import check_scores
from tests.evaluate.truths import evaluate_one

RAW = find_protocols(["raw"])
LABELS = {"Test/Test002": np.array([0, 1, 1]), "Test/Test010": np.array([0, 0, 1, 1])}
SCORES = {"Test/Test010": np.array([1.0, 2, 3, 4]), "Test/Test002": np.array([5.0, 6, 7])}


def test_videos_are_matched_by_id_in_any_order() -> None:
    scores = check_scores(SCORES, LABELS)
    assert list(scores) == list(LABELS)
    assert scores["Test/Test002"].tolist() == [5, 6, 7]


def test_a_labelled_video_without_scores_is_named() -> None:
    with pytest.raises(DatasetError, match="'Test/Test002' has labels but no scores; found scores for 1 video"):
        check_scores({"Test/Test010": SCORES["Test/Test010"]}, LABELS)


@pytest.mark.parametrize("scores", [np.zeros(2), np.zeros(4), np.zeros((3, 1))], ids=["short", "long", "a column"])
def test_length_mismatch_names_the_video_and_both_lengths(scores: np.ndarray) -> None:
    with pytest.raises(DatasetError, match=r"'Test/Test002' has 3 labels but scores of shape"):
        check_scores({**SCORES, "Test/Test002": scores}, LABELS)


def test_scored_videos_without_labels_are_left_out() -> None:
    assert list(check_scores({**SCORES, "Train/Train001": np.zeros(9)}, LABELS)) == list(LABELS)


@pytest.mark.parametrize("bad", [np.nan, np.inf, -np.inf])
def test_non_finite_scores_are_rejected_and_counted(bad: float) -> None:
    with pytest.raises(DatasetError, match="1 of 7 scores are not finite, the first in video 'Test/Test010'"):
        check_scores({**SCORES, "Test/Test010": np.array([1, bad, 3, 4])}, LABELS)


@pytest.mark.parametrize(
    "labels", [np.array([0, 255, 255]), np.array([[0], [1], [1]]), np.array([0, 2, 1])], ids=["mask", "column", "class"]
)
def test_labels_are_1_0_or_unknown_and_one_per_frame(labels: np.ndarray) -> None:
    with pytest.raises(DatasetError, match="labels of video 'Test/Test002'"):
        evaluate_one(SCORES, {**LABELS, "Test/Test002": labels}, RAW)


def test_inverted_ground_truth_is_suspected() -> None:
    inverted = {video: 1 - values for video, values in LABELS.items()}
    assert any("inverted" in warning for warning in evaluate_one(SCORES, inverted, RAW).warnings)
    assert not any("inverted" in warning for warning in evaluate_one(SCORES, LABELS, RAW).warnings)


def test_training_on_the_test_videos_is_noted() -> None:
    assert "trained on them" in evaluate_one(SCORES, LABELS, RAW, training="trained on them").rows[0].notes


def test_videos_of_one_class_are_named() -> None:
    result = evaluate_one({**SCORES, "c": np.zeros(2)}, {**LABELS, "c": np.ones(2, int)}, RAW)
    assert any("c (only abnormal frames)" in note for note in result.rows[0].notes)
    assert result.row("model", "raw").video_auc["c"].value is None


def test_micro_and_macro_auc_are_separate_metrics() -> None:
    metrics = evaluate_one(SCORES, LABELS, RAW).row("model", "raw").metrics
    assert metrics["macro_auc"].value == 1.0
    assert metrics["micro_auc"].value == pytest.approx(10 / 12)


def test_only_published_protocols_mix_scores_across_videos() -> None:
    """Changing one video's scores affects no other video, except under `published` protocols."""
    one = {"a": np.arange(30.0), "b": np.zeros(30)}
    other = {"a": np.arange(30.0)[::-1] * 7, "b": np.zeros(30)}
    for protocol in PROTOCOLS.values():
        alike = np.array_equal(protocol.apply(one)["b"], protocol.apply(other)["b"])
        assert alike != (protocol.published and not protocol.picks), protocol.name


@pytest.mark.parametrize("protocol", PROTOCOLS.values(), ids=lambda protocol: protocol.name)
@pytest.mark.parametrize("frames", [0, 1, 4, 5, 16, 40])
def test_every_protocol_keeps_every_frame_of_videos_of_any_length(protocol: object, frames: int) -> None:
    scores = {"a": np.linspace(0, 1, frames), "b": np.linspace(2, 3, 7)}
    changed = protocol.apply(scores)  # type: ignore[attr-defined]
    assert {video: len(values) for video, values in changed.items()} == {"a": frames, "b": 7}
    assert all(np.isfinite(values).all() for values in changed.values())


def test_unlabelled_frames_are_smoothed_but_not_evaluated() -> None:
    labels = np.array([0, -1, 1])
    assert auc(LabelledFrames.known(labels, np.array([1.0, 9, 2]))).value == 1.0
