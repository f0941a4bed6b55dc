"""Merging runs of equal frames changes no bit of a metric."""

import numpy as np
import pytest
from sklearn import metrics

from features.evaluate.metrics.frame_level import LabelledFrames, auc, average_precision


@pytest.mark.parametrize("dtype", [np.float32, np.float64])
@pytest.mark.parametrize("seed", range(5))
def test_clip_scores_give_the_metrics_of_their_frames(seed, dtype):
    random = np.random.default_rng(seed)
    scores = np.repeat(random.random(500).round(2).astype(dtype), 16)
    labels = np.repeat(random.random(80) < 0.2, 100).astype(np.int8)
    frames = LabelledFrames(labels, scores)
    assert auc(frames).value == metrics.roc_auc_score(labels, scores)
    assert average_precision(frames).value == metrics.average_precision_score(labels, scores.astype(float))
    assert np.array_equal(frames.roc, metrics.roc_curve(labels, scores, drop_intermediate=False)[:2])
