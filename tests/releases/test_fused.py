"""A feature grid and its fusions, as a release stored them, keep their keys and scores."""

import numpy as np
import pytest

import features
from features.store.store import Store
from tests.releases.keep import FUSED_CONFIG
from tests.releases.samples import install_sample, release_samples
from tests.support.lab import Lab, computed


@pytest.mark.integration
@pytest.mark.parametrize("sample", release_samples("fused"))
def test_a_run_reuses_everything_and_fuses_the_same_scores_again(sample, tmp_path, monkeypatch):
    def read_fusion():
        library = features.open("store")
        with library.read_named("videos/fusion,flow.size=36", "scores") as artifact:
            return artifact.key, features.Scores(artifact).frames(str(library.source("videos", "test/abnormal/run")))

    monkeypatch.chdir(install_sample(sample, tmp_path))
    key, recorded = read_fusion()
    Store("store").discard("scores", key, "to fuse again")
    done = computed(Lab(tmp_path).run(**FUSED_CONFIG))
    assert set(done) <= {"index", "score", "evaluate"} and len(done["score"]) == 1
    assert read_fusion()[0] == key and np.ptp(recorded) > 0
    np.testing.assert_allclose(read_fusion()[1], recorded, rtol=1e-5)
