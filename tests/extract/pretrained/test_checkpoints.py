"""Checkpoints load in the forms that training scripts save, and only into their own network."""

import sys
from collections import defaultdict, deque
from types import ModuleType

import pytest
import torch

from features.errors import WeightsError
from features.extract.pretrained.checkpoints import surplus_blocks, surplus_parameters
from features.extract.pretrained.weights import extract_state_dict, find_weights, load_state_dict

STATE = {"encoder.conv.weight": torch.ones(2), "head.bias": torch.zeros(1)}


def prefixed(prefix):
    return {prefix + name: tensor for name, tensor in STATE.items()}


@pytest.mark.parametrize(
    "content",
    [
        prefixed("_orig_mod."),
        prefixed("module._orig_mod."),
        prefixed("_orig_mod.module."),
        {"encoder._orig_mod.conv.weight": torch.ones(2), "head.bias": torch.zeros(1)},
        {"epoch": 3, "state_dict": prefixed("model.") | {"criterion.weight": torch.ones(1)}},
        {"state_dict": prefixed("model._orig_mod.")},
        {"model": STATE, "ema": prefixed("other."), "optimizer": {"state": {0: {"step": torch.ones(1)}}}},
        {"model_state_dict": prefixed("module.")},
        {"checkpoint": {"model": {"state_dict": STATE}}},
        {"raft": STATE, "optimizer_state_dict": {"state": {0: {"step": torch.ones(1)}}}},
    ],
)
def test_wrappers_are_removed(tmp_path, content):
    loaded = extract_state_dict(content, tmp_path)
    assert loaded.keys() == STATE.keys()
    assert all(torch.equal(loaded[name], STATE[name]) for name in STATE)


@pytest.mark.parametrize("names", [["model.weight", "model.bias"], ["model.conv.weight", "head.bias"]])
def test_a_layer_called_model_keeps_its_name(tmp_path, names):
    assert list(extract_state_dict(dict.fromkeys(names, torch.ones(1)), tmp_path)) == names


def test_error_lists_multiple_networks(tmp_path):
    with pytest.raises(WeightsError, match=r"several networks \(student, teacher\)"):
        extract_state_dict({"student": STATE, "teacher": STATE}, tmp_path)


class Settings(dict):
    """Like EasyDict."""


def test_filled_containers_next_to_the_parameters_are_accepted(tmp_path):
    history = defaultdict(list, loss=[0.3, 0.2], accuracy=[0.9])
    content = {"history": history, "recent": deque([1, 2]), "args": Settings(a=1), "model": defaultdict(None, STATE)}
    torch.save(content, tmp_path / "net.pth")
    assert load_state_dict(find_weights("net.pth", [tmp_path])).keys() == STATE.keys()


def test_a_pickled_ultralytics_model_gets_the_export_command(tmp_path, monkeypatch):
    for name in ("ultralytics", "ultralytics.nn", "ultralytics.nn.tasks"):
        monkeypatch.setitem(sys.modules, name, module := ModuleType(name))
    module.DetectionModel = type("DetectionModel", (), {"__module__": module.__name__})
    torch.save({"model": module.DetectionModel()}, tmp_path / "best.pt")
    with pytest.raises(WeightsError, match=r"yolo export model=\S*best\.pt format=onnx"):
        load_state_dict(find_weights("best.pt", [tmp_path]))


def test_only_training_tensors_may_be_unused():
    training = [
        "ema_backbone_stem_conv_weight",
        "data_preprocessor.mean",
        "head.loss_module.w",
        "a.num_batches_tracked",
    ]
    layers = ["backbone.stage2.1.blocks.3.conv1.conv.weight", "neck.conv.weight"]
    assert surplus_parameters([*training, *layers]) == layers


def test_extra_blocks_are_distinguished_from_other_heads():
    unused = ["model.encoder.layers.6.fc.weight", "classifier.weight", "decoder.layers.0.fc.weight"]
    assert list(surplus_blocks(unused, ["model.encoder.layers.5.fc.weight"])) == unused[:1]
