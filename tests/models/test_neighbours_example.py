"""The example `examples/neighbours` finds the anomalous objects of the synthetic plaza."""

import numpy as np
import pytest

import features
from examples.neighbours.neighbours import describe
from features.config.schema import read_config_keys
from features.evaluate.scores import Scores
from features.models.base import Features
from tests.support.lab import Lab
from tests.support.paths import PROJECT


@pytest.mark.integration
def test_scores_are_distances_to_the_nearest_normal_cubes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Lab(tmp_path).run(
        dataset={"name": "plaza", "clips": 1, "frames": 60, "size": "160x120"},
        root=None,
        models=read_config_keys(PROJECT / "examples/neighbours/ucsdped2.yaml")["models"],
    )
    library = features.open("store")
    normal, test = (
        describe(Features("", 60, 120, 160, "", lambda kind, video=video: library.read("plaza", video, kind)))
        for video in ("train/1", "test/1")
    )
    distances = np.linalg.norm((test[:, None] - normal) / (normal.std(axis=0) + 1e-6), axis=2)
    scores = Scores(library.read_named("plaza/neighbours", "scores"))
    np.testing.assert_allclose(scores.object_scores(), np.sort(distances)[:, :5].mean(axis=1), rtol=1e-4)
    result = library.read_named("plaza", "evaluation").meta["statistics"]["result"]
    auc, place = (next(row for row in result[part] if row["role"] == "model") for part in ("rows", "places"))
    assert auc["metrics"]["micro_auc"]["value"] > 0.9 and place["metrics"]["pixel_auc"]["value"] > 0.9
