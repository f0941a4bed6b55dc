"""The example `examples/frame_prediction` learns normal motion, locates a faster object, and resumes exactly."""

from contextlib import chdir

import numpy as np
import pytest
import torch

import features
from examples.frame_prediction.predictor import CELL, PAST, Predictor
from features.config.schema import read_config_keys
from tests.support.lab import Lab, write_video
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration

OPTIONS = {"epochs": 4, "width": 8, "batch": 3}


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    lab = Lab(tmp_path_factory.mktemp("prediction"))
    for number, (name, speed) in enumerate({"train/a": 2, "train/b": 2, "test/slow": 2, "test/fast": 4}.items()):
        write_video(lab.videos / f"{name}.mp4", speed=speed, seed=number)
    keys = read_config_keys(PROJECT / "examples/frame_prediction/ucsdped2.yaml")
    with chdir(lab.folder):
        lab.run(features=keys["features"], models=[keys["models"][0] | OPTIONS | {"seeds": [0, 1]}], report="table")
    return features.open(lab.folder / "store")


def history(store, seed):
    with store.read_named(f"videos/predictor {seed}", "model") as model:
        return [entry["loss"] for entry in model.meta["statistics"]["history"]]


def stored_scores(store, video):
    with store.read_named("videos/predictor 1", "scores") as artifact:
        return features.Scores(artifact).frames(store.source("videos", video))


def test_each_seed_learns_and_the_faster_object_scores_higher(store):
    first, second = history(store, 0), history(store, 1)
    assert first[-1] < first[0] and second[-1] < second[0] and first != second
    assert stored_scores(store, "test/fast").min() > stored_scores(store, "test/slow").max()


def test_a_resumed_training_gives_the_scores_of_a_whole_run(store, tmp_path):
    def interrupt(epoch, **_):
        if epoch == 3:
            raise InterruptedError

    videos, losses = store.inputs("videos", "train"), []
    torch.manual_seed(1)
    with pytest.raises(InterruptedError):
        Predictor(seed=1, **OPTIONS).fit(videos, interrupt, tmp_path)
    model = Predictor(seed=1, **OPTIONS)
    model.fit(videos, lambda loss, **_: losses.append(loss), tmp_path)
    assert losses == pytest.approx(history(store, 1)[2:], rel=1e-4)

    (fast,) = (video for video in store.inputs("videos", "test") if video.id == "test/fast")
    result = model.score(fast)
    np.testing.assert_allclose(result["frames"][PAST:], stored_scores(store, "test/fast")[PAST:], rtol=1e-4)
    assert result["maps"].shape == (14, 9, 12) and result["maps"][:PAST].isnan().all()
    top, left = np.multiply(divmod(int(result["maps"][10].argmax()), 12), CELL * model.shrink)
    assert 24 <= top < 50 and 40 <= left < 70  # the square, in frames 9 and 10
