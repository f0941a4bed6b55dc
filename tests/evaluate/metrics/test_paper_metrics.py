"""Video-level AUC, AUC on abnormal videos, per-class AUC and segment mAP, against scikit-learn or their definition."""

from itertools import groupby

import numpy as np
import pytest
from sklearn.metrics import precision_recall_curve, roc_auc_score

from features.evaluate.evaluation import System, evaluate
from features.evaluate.metrics.frame_level import LabelledFrames
from features.evaluate.metrics.segment_map import segment_maps
from features.evaluate.protocols import find_protocols

RAW = find_protocols(["raw"])


def random_videos(seed, count=12):
    rng, labels, scores = np.random.default_rng(seed), {}, {}
    for number in range(count):
        labels[f"v{number}"] = row = (rng.random(rng.integers(8, 30)) < 0.3 * (number % 3)).repeat(7).astype(np.int8)
        scores[f"v{number}"] = np.convolve(0.7 * row + rng.normal(size=len(row)), np.ones(5), "same")
    return labels, scores


def result(scores, labels, **options):
    return evaluate([System("m", "model", scores)], labels, RAW, **options).rows[0]


def pooled_auc(labels, scores, videos):
    return roc_auc_score(*(np.concatenate([each[video] for video in videos]) for each in (labels, scores)))


def test_frame_labels_alone_give_the_metrics_of_videos():
    labels, scores = random_videos(0)
    row, abnormal = result(scores, labels, video_labels={}), [video for video in labels if labels[video].any()]
    expected = roc_auc_score([video in abnormal for video in labels], [each.max() for each in scores.values()])
    assert row.metrics["video_level_auc"].value == pytest.approx(expected)
    assert row.metrics["auc_abnormal"].value == pytest.approx(pooled_auc(labels, scores, abnormal))


@pytest.mark.parametrize("framed", [0, 5])
def test_one_label_per_video_is_enough_for_the_video_level_auc(framed):
    labels, scores = random_videos(1)
    scores["v0"] += 30  # a normal video among the highest
    by_video, kept = {video: bool(row.any()) for video, row in labels.items()}, list(labels)[:framed]
    row = result(scores, {video: labels[video] for video in kept}, video_labels=by_video)
    expected = roc_auc_score(list(by_video.values()), [each.max() for each in scores.values()])
    assert row.metrics["video_level_auc"].value == pytest.approx(expected)
    if framed:
        assert row.metrics["micro_auc"].value == pytest.approx(pooled_auc(labels, scores, kept))
    else:
        assert row.metrics["micro_auc"].value is None and row.uncertainty.metric == "video_level_auc"
        assert row.uncertainty.interval[0] < expected <= row.uncertainty.interval[1]


def test_unlabelled_frames_do_not_count_against_a_video_that_may_be_abnormal():
    labels = {"a": np.array([0, 1]), "b": np.array([0, -1]), "c": np.array([-1, -1])}
    scores = {"a": np.array([0, 0.5]), "b": np.array([0.1, 0.9]), "c": np.array([0.9, 0.9])}
    assert result(scores, labels).metrics["video_level_auc"].value == 1


def test_classes_are_evaluated_alone_and_with_the_normal_videos():
    labels, scores = random_videos(2)
    classes = {video: ("normal", "Fire", "Theft")[number % 3] for number, video in enumerate(labels)}
    fire, normal = ([video for video in labels if classes[video] == name] for name in ("Fire", "normal"))
    found = result(scores, labels, classes=classes).classes["Fire"]
    assert found.alone.value == pytest.approx(pooled_auc(labels, scores, fire))
    assert found.with_normal.value == pytest.approx(pooled_auc(labels, scores, fire + normal))


def test_the_stored_precision_is_on_the_precision_recall_curve():
    labels, scores = random_videos(3)
    row = result(scores, labels)
    precision, recall, _ = precision_recall_curve(*(np.concatenate(list(each.values())) for each in (labels, scores)))
    points = set(zip(recall.round(9), precision.round(9), strict=True))
    assert len(row.tpr) > 100 and set(zip(np.round(row.tpr, 9), np.round(row.precision, 9), strict=True)) <= points


def stretches(mask):
    return [{frame for frame, _ in run} for on, run in groupby(enumerate(mask), key=lambda pair: pair[1]) if on]


def plain_ap(labels, scores, threshold):
    """The published definition, with sets of frames."""
    proposals, anomalies = [], {video: stretches(row) for video, row in labels.items()}
    for video, row in scores.items():
        overall = np.mean(sorted(row)[-(len(row) // 16) :])
        for frames in stretches(row > row.max() - 0.6 * (row.max() - row.min())):
            proposals += [(row[list(frames)].max() + 0.7 * overall, video, frames)] * (len(frames) >= 2)
    total, hits, precisions = sum(map(len, anomalies.values())), 0, 0
    for rank, (_, video, frames) in enumerate(sorted(proposals, key=lambda each: -each[0]), start=1):
        ious = [len(frames & other) / len(frames | other) for other in anomalies[video]]
        if max(ious, default=0) >= threshold:
            anomalies[video].pop(int(np.argmax(ious)))
            hits += 1
            precisions += hits / rank
    return precisions / total


@pytest.mark.parametrize("seed", range(5))
def test_segment_map_follows_its_definition(seed):
    labels, scores = random_videos(seed)
    metrics = result(scores, labels).metrics
    expected = {iou: plain_ap(labels, scores, iou) for iou in (0.1, 0.2, 0.3, 0.4, 0.5)}
    assert {iou: metrics[f"segment_map_{iou}"].value for iou in expected} == pytest.approx(expected)
    assert metrics["segment_map"].value == pytest.approx(np.mean(list(expected.values())))
    assert 0 < expected[0.5] < expected[0.1] < 1


def test_segment_map_by_hand():
    labels = np.array([0, 1, 1, 1, 1, 1, 1, 1, 1, 0], np.int8)
    hit = LabelledFrames(labels, np.array([0, 0.5, 0.5, 0, 0, 0, 0, 0, 0, 0]))  # IoU 0.25
    false = LabelledFrames(0 * labels, np.array([0, 0, 0, 0, 0, 0, 1, 1, 0, 0.0]))
    found = segment_maps([hit, false, LabelledFrames(labels, np.ones(10))])
    assert [found[f"segment_map_{iou}"].value for iou in (0.1, 0.2, 0.3)] == [0.25, 0.25, 0]
    assert segment_maps([false])["segment_map"].reason == "no abnormal frame"


def test_the_padded_macro_auc_is_that_of_ai_vad():
    rng = np.random.default_rng(0)
    labels = {"mixed": rng.integers(2, size=50), "normal": np.zeros(9, int), "abnormal": np.ones(9, int)}
    scores = {video: rng.normal(size=len(row)).round() for video, row in labels.items()}
    top = np.finfo(np.float64).max
    expected = np.mean([roc_auc_score([0, *row, 1], [0, *scores[video], top]) for video, row in labels.items()])
    (row,) = evaluate([System("m", "model", scores)], labels, find_protocols(["raw"])).rows
    assert row.metrics["padded_macro_auc"].value == pytest.approx(expected)
