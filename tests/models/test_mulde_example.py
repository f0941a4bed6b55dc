"""The example `examples/mulde` learns a density: an object far from the normal ones gets the highest score."""

from types import SimpleNamespace

import numpy as np
import pytest
import torch

from examples.mulde.mulde import Mulde
from features import Table
from features.config.resolve import resolve
from features.config.schema import load_config
from features.extract.pretrained.weights import allow_missing_weights
from tests.support.paths import PROJECT


class Objects(dict):
    def table(self, name):
        count = len(self["velocity"])
        return Table(np.zeros((count, 1)), ("x1",), np.array([0, *range(count + 1)]))  # frame 0 has no object


def video(velocity):
    return SimpleNamespace(frames=len(velocity) + 1, open=lambda kind: Objects(velocity=velocity.astype(np.float32)))


@pytest.mark.integration
def test_outlier_scores_highest():
    torch.manual_seed(0)
    np.random.seed(0)
    normal = np.random.default_rng(0).normal(size=(500, 2))
    model = Mulde("cpu", use=["velocity"], hidden=16, steps=100, batch=64)
    state = model.fit([video(normal)])
    scores = model.score(state, video(np.array([[0, 0], [8, -8], [0.5, 0.2]])))
    assert scores[0] == 0 and scores[2] > 10 * max(1, scores[1], scores[3])
    assert model.score(state, video(np.zeros((0, 2)))).tolist() == [0]


def test_config_resolves():
    with allow_missing_weights():
        config = load_config(
            PROJECT / "examples/mulde/ucsdped2.yaml",
            features={"flow": "dis", "boxes": "motion", "objects": {"look": "off"}},
        )
        stages = resolve(config, "ucsdped2")
    assert [stage.label for stage in stages.models] == ["mulde 0", "mulde 1", "mulde 2", "attributes"]
