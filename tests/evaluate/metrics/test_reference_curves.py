"""The curves from one sort against scikit-learn's, bit for bit."""

import subprocess
import sys

import numpy as np
import pytest
from sklearn import metrics as reference

from features.evaluate.metrics.frame_level import LabelledFrames, auc, average_precision, best_f1, trapezoid_precision


def random_frames(seed):
    """Frames with or without ties and runs, from two to a few thousand."""
    random = np.random.default_rng(seed)
    count, clip = int(2 ** random.uniform(1, 9)), random.choice([1, 16])
    scores = random.normal(size=count).round(random.choice([0, 1, 12])).repeat(clip).astype(random.choice(["f4", "f8"]))
    labels = (random.random(count * clip // 2 + 1) < random.random()).repeat(2)[: len(scores)].astype(np.int8)
    labels[:2] = 0, 1
    return LabelledFrames(labels, scores)


@pytest.mark.parametrize("seed", range(40))
def test_curves_and_areas_equal_those_of_scikit_learn(seed):
    frames = random_frames(seed)
    pair = frames.labels, frames.scores.astype(float)  # scikit-learn 1.10 would compute in float32
    np.testing.assert_array_equal(frames.roc, reference.roc_curve(*pair, drop_intermediate=False)[:2])
    np.testing.assert_array_equal(frames.corners, reference.roc_curve(*pair)[:2])
    precision, recall, _ = reference.precision_recall_curve(*pair)
    assert auc(frames).value == reference.roc_auc_score(*pair)
    assert average_precision(frames).value == reference.average_precision_score(*pair)
    assert trapezoid_precision(frames).value == reference.auc(recall, precision)
    assert best_f1(frames).value == (2 * precision * recall / np.maximum(precision + recall, 1e-300)).max()


@pytest.mark.parametrize("value", [np.nan, np.inf, -np.inf])
def test_scores_that_are_not_finite_are_rejected(value):
    with pytest.raises(ValueError, match="NaN or infinity"):
        auc(LabelledFrames(np.array([0, 1, 0]), np.array([0.0, value, 1.0])))


@pytest.mark.integration
def test_an_evaluation_imports_neither_scikit_learn_nor_scipy_stats():
    program = """
import sys
import numpy as np
from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
labels = {str(video): np.arange(8) % 2 for video in range(8)}
scores = {video: np.random.default_rng(int(video)).random(8) for video in labels}
assert evaluate([System("a", "model", scores)], labels, find_protocols(["raw"])).rows[0].uncertainty.interval
assert not {"sklearn", "scipy.stats"} & set(sys.modules)
"""
    subprocess.run([sys.executable, "-c", program], check=True)
