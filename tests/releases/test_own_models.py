"""A torch network and a scikit-learn pipeline that a release stored score the same with today's code and libraries."""

import shutil

import numpy as np
import pytest

import features
from features.config.stages import unfreeze_recipe
from features.extract.clips.function import FunctionRecipe
from tests.releases.keep import OWN_CONFIG
from tests.releases.samples import install_sample, release_samples
from tests.support.lab import Lab, computed, write_video


def read_scores(model, video):
    library = features.open("store")
    with library.read_named(f"videos/{model}", "scores") as artifact:
        return features.Scores(artifact).frames(str(library.source("videos", video)))


@pytest.mark.integration
@pytest.mark.filterwarnings("ignore:Trying to unpickle estimator")  # the samples have an older scikit-learn
@pytest.mark.parametrize("sample", release_samples("own"))
def test_stored_models_score_a_new_video_without_training(sample, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    lab, recorded = Lab(tmp_path), {model: read_scores(model, "test/run") for model in ("autoencoder", "mixture")}
    write_video(lab.videos / "test" / "new.mp4", frames=48, seed=9)
    shutil.copy("clips/run_i3d.npy", "clips/new_i3d.npy")
    done = computed(lab.run(**OWN_CONFIG))
    assert "train" not in done and len(done["score"]) == 2 and len(done["clips"]) == 1
    for model, scores in recorded.items():
        assert np.ptp(scores) > 0
        np.testing.assert_allclose(read_scores(model, "test/new"), scores, rtol=1e-5)


def test_a_recipe_of_code_that_changes_the_working_folder_still_opens():
    parameters = {"code": {"idea.py": "0" * 64}}
    frozen = {"kind": "clips", "backend": "idea.py:embed", "version": FunctionRecipe.version}
    plain = unfreeze_recipe({**frozen, "parameters": parameters})
    assert unfreeze_recipe({**frozen, "parameters": {**parameters, "moves": True}}).digest == plain.digest
