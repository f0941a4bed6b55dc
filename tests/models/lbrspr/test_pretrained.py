"""Models in the files of the reference code. The authors' own model file has not been run."""

import os
from collections import OrderedDict
from pathlib import Path

import numpy as np
import pytest
import torch

from features.errors import ConfigError, WeightsError
from features.evaluate.scores import Scores
from features.extract.cubes.recipe import CubesRecipe
from features.models.lbrspr.model import load_models
from features.models.lbrspr.network import AutoEncoders
from features.models.lbrspr.recipe import LbrsprRecipe
from features.recipe import Context
from tests.models import training
from tests.models.lbrspr import closed_form
from tests.support.lab import a_narrow_network

pytestmark = pytest.mark.integration

GOLDEN = np.load(Path(__file__).parents[2] / "golden/lbrspr/network.npz")
ERRORS = np.array([1, 5], np.float32)  # mean 3, deviation 2


def save(folder, zipped=True, **files):
    for name, content in files.items():
        torch.save(content, folder / f"ped_{name}.npy", _use_new_zipfile_serialization=zipped)


def resolve(folder, **entry):
    context = Context("folder", (folder,), {"cubes": CubesRecipe.model_construct(flow="dis")})
    return LbrsprRecipe.resolve({"weights": "ped_model.npy", **entry}, context)


def test_the_golden_network_gives_the_reference_errors(store, tmp_path, caplog):
    state = closed_form.network(True).state_dict()
    save(tmp_path, model=[[[state]]], raw_training_scores=[[ERRORS]], of_training_scores=[[10 * ERRORS]])
    recipe = resolve(tmp_path)
    assert recipe.use_flow and recipe.trains_on == () and recipe.scores_on == ("test",)
    (block,) = load_models(training.train(store, "a", recipe, [], tmp_path), recipe, torch.device("cpu")).values()
    inputs = closed_form.frames(), closed_form.flow()
    for errors, target, name in zip(block.engine.eval_errors(*inputs), inputs, ("raw", "of"), strict=True):
        expected = ((GOLDEN[f"flow_eval_output_{name}"] - target.numpy()) ** 2).sum((1, 2, 3))
        np.testing.assert_allclose(errors, expected, rtol=1e-4)
    assert (block.raw.mean, block.raw.deviation, block.of.mean, block.of.deviation) == (3, 2, 30, 20)
    assert not caplog.messages


@pytest.mark.parametrize("has_flow", [True, False])
def test_flow_that_is_predicted_but_not_scored_is_reported(store, tmp_path, caplog, has_flow):
    with a_narrow_network():
        state = AutoEncoders(has_flow).state_dict()
        save(tmp_path, model=[[[state]]], raw_training_scores=[[ERRORS]])
        recipe = resolve(tmp_path)
        model = training.train(store, "a", recipe, [], tmp_path)

    assert not recipe.use_flow
    assert caplog.text.count("ped_model.npy also predicts flow") == has_flow
    np.testing.assert_array_equal(model["block_0_0.raw_ae.7.conv.bias"][:].ravel(), state["raw_ae.7.conv.bias"])


def test_a_recipe_without_its_training_scores_is_rejected(store, tmp_path):
    save(tmp_path, model=[[[{"weight": torch.ones(1)}]]], raw_training_scores=[[ERRORS]])
    recipe = LbrsprRecipe(weights=resolve(tmp_path).weights)
    with pytest.raises(WeightsError, match="and its training scores have different blocks"):
        training.train(store, "a", recipe, [], tmp_path)


def constant_network(value):
    """Return the state of a network whose every output is `value`, as saved from DataParallel."""
    state = OrderedDict((f"module.{name}", 0 * each) for name, each in AutoEncoders(False).state_dict().items())
    state["module.raw_ae.7.conv.bias"] += value
    return state


@pytest.mark.parametrize("zipped", [True, False], ids=["zip", "before torch 1.6"])
def test_each_block_scores_with_its_own_network_and_errors(store, video, tmp_path, zipped):
    clip = video("a", [12])
    with a_narrow_network():
        model = [[[constant_network(0)]], [[]], [[constant_network(1)]]]
        save(tmp_path, zipped, model=model, raw_training_scores=[[ERRORS], [[]], [10 * ERRORS]])
        recipe = resolve(tmp_path)
        scores = Scores(training.score(store, "b", training.train(store, "a", recipe, [], tmp_path), recipe, [clip]))
    objects, pixels = scores.objects(clip.source), clip.open("cubes")["cubes"][:].reshape(12, -1) / 255
    row = ((objects[:, 2] + objects[:, 4]) / 2 // (158 / 3)).astype(int)
    assert set(row) == {0, 1, 2}
    expected = np.choose(row, [((pixels**2).sum(1) - 3) / 2, 20, (((pixels - 1) ** 2).sum(1) - 30) / 20])
    np.testing.assert_allclose(objects[:, 5], expected, rtol=1e-4)


@pytest.mark.shared
def test_the_authors_scores_are_read(shared, store, tmp_path):
    file = shared / "cases/accuracy/UCSDped2_raw_training_scores.npy"
    if not file.exists():
        pytest.skip(f"no {file}")
    with a_narrow_network():
        save(tmp_path, model=[[[constant_network(0)]]])
        model = training.train(store, "a", resolve(tmp_path, raw_training_scores=str(file)), [], tmp_path)
    (block,) = model.meta["statistics"]["blocks"]
    assert block["cubes"] == 32_486 and block["raw"] == pytest.approx({"mean": 25.9, "deviation": 20.7}, abs=0.05)


def test_the_scores_are_in_the_key(tmp_path):
    save(tmp_path, model=[], raw_training_scores=[[ERRORS]])
    save(tmp_path, other=[[ERRORS + 1]])
    assert resolve(tmp_path).digest != resolve(tmp_path, raw_training_scores="ped_other.npy").digest
    assert not {"weights", "raw_training_scores", "of_training_scores"} & LbrsprRecipe().frozen()["parameters"].keys()


class MakesFolder:
    def __reduce__(self):
        return os.mkdir, ("ran",)


@pytest.mark.parametrize(
    ("files", "entry", "message"),
    [
        ({}, {"epochs": 2}, "epochs has no effect"),
        ({}, {"blocks": [4, 1]}, r"has \[1, 1\]; remove 'blocks'"),
        ({}, {"use_flow": True}, "ped_of_training_scores.npy' not found"),
        ({}, {"weights": None, "raw_training_scores": "a"}, "needs 'weights'"),
        ({"best": []}, {"weights": "ped_best.npy"}, "set raw_training_scores: FILE"),
        ({}, {}, "is not LBR-SPR's network"),
        ({"of_training_scores": [[ERRORS]]}, {}, "trained without flow"),
        ({"raw_training_scores": [[ERRORS, ERRORS]]}, {}, "different blocks"),
        ({"raw_training_scores": [[ERRORS * np.nan]]}, {}, "one finite score"),
        ({"raw_training_scores": [[MakesFolder()]]}, {}, "only plain data"),
        ({"model": [[[MakesFolder()]]]}, {}, "ped_model.npy"),
        ({"model": {"a": torch.ones(1)}}, {}, "rows of blocks"),
    ],
)
def test_unfit_files_and_options_are_rejected(store, tmp_path, monkeypatch, files, entry, message):
    monkeypatch.chdir(tmp_path)
    save(tmp_path, **{"model": [[[{"a": torch.ones(1)}]]], "raw_training_scores": [[ERRORS]], **files})
    with pytest.raises((ConfigError, WeightsError), match=message):
        training.train(store, "a", resolve(tmp_path, **entry), [], tmp_path)
    assert not Path("ran").exists()
