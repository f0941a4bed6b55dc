"""A release's evaluation with the flow baselines is reused, and its stored parts give the same one again."""

import pytest

import features as package
from features.store.store import Store
from tests.releases.keep import BASELINES_CONFIG
from tests.releases.samples import install_sample, release_samples
from tests.support.lab import Lab, computed


def read_evaluation():
    with package.open("store").read_named("videos", "evaluation") as evaluation:
        return evaluation.key, evaluation.meta["digest"]


@pytest.mark.integration
@pytest.mark.parametrize("sample", release_samples("baselines"))
def test_the_evaluation_is_reused_and_reproduced(sample, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    recorded = read_evaluation()
    assert computed(Lab(tmp_path).run(**BASELINES_CONFIG)).keys() <= {"index"}

    next(file.path for file in Store("store").artifacts() if file.kind == "evaluation").unlink()
    assert computed(Lab(tmp_path).run(**BASELINES_CONFIG)).keys() == {"evaluate"}
    assert read_evaluation() == recorded
