"""A release's spreadsheet labels, stabilised flow, pin and `learned` model keep their keys and their meaning."""

import numpy as np
import pytest

import features as package
from features.store.store import Store
from tests.releases.keep import LEARNED_CONFIG, TABLED_CONFIG
from tests.releases.samples import install_sample, release_samples
from tests.support.lab import Lab, computed


@pytest.fixture(params=release_samples("tabled"))
def lab(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path))
    monkeypatch.delenv("FEATURES_STORE", raising=False)
    return Lab(tmp_path)


def stored():
    return {each.key for each in Store("store").artifacts()}


@pytest.mark.integration
def test_runs_reuse_everything_and_keep_the_labels(lab):
    assert set(computed(lab.run("yard.yaml", **LEARNED_CONFIG))) <= {"index", "evaluate"}
    corrected = {"motion", "train", "score"}  # up to 0.17.0, repeated frames distorted `motion`
    assert set(computed(lab.run(**TABLED_CONFIG))) <= {"index", "evaluate", *corrected}
    assert np.flatnonzero(package.open("store").dataset("videos")["test/run"].labels).tolist() == list(range(5, 15))


@pytest.mark.integration
def test_the_pin_and_the_learned_model_are_protected(lab, features):
    before = stored()
    assert features("gc", "videos", "--delete")[0] == 0 and stored() == before
    assert features("pin", "--remove", "videos")[0] == features("gc", "videos", "--delete")[0] == 0
    assert stored() == before
    assert set(computed(lab.run("yard.yaml", **LEARNED_CONFIG))) <= {"index", "evaluate"}
