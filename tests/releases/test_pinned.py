"""TSN's TV-L1 and a pinned Hub model, as a release stored them, keep their keys and values."""

import numpy as np
import pytest

import features
from tests.releases.keep import PINNED_CONFIG
from tests.releases.samples import install_sample, release_samples
from tests.support.lab import Lab, computed


@pytest.mark.integration
@pytest.mark.parametrize("sample", release_samples("pinned"))
def test_a_run_reuses_everything_and_an_empty_store_gets_the_same(sample, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    assert set(computed(Lab(tmp_path).run(**PINNED_CONFIG))) <= {"index", "evaluate"}
    Lab(tmp_path).run(**PINNED_CONFIG, store="empty")
    for kind, array in {"flow": "flow", "clips": "features"}.items():
        with (
            features.open("store").read("videos", "walk", kind) as recorded,
            features.open("empty").read("videos", "walk", kind) as fresh,
        ):
            assert fresh.key == recorded.key
            np.testing.assert_allclose(fresh[array][:], recorded[array][:], atol=0.05)
