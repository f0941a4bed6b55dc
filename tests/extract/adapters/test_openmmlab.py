"""Loading official and malicious MMDetection and MMPose checkpoints."""

import os

import numpy as np
import pytest
import torch

from features.errors import WeightsError
from features.extract.adapters.openmmlab_network import import_registry
from features.extract.boxes.mmdet import MmdetRecipe
from features.extract.feature import Machine
from features.extract.poses.mmpose import MmposeRecipe
from features.recipe import Context
from tests.extract.poses.samples import DETECTOR_BOXES, FRAMES

pytestmark = pytest.mark.integration

BACKENDS = {
    "mmdet": (MmdetRecipe, "yolox_nano_8xb8-300e_coco"),
    "mmpose": (MmposeRecipe, "rtmpose-t_8xb256-420e_coco-256x192"),
}


class Malicious:
    """An object that calls `function(argument)` when unpickled."""

    def __init__(self, function, argument):
        self.function, self.argument = function, argument

    def __reduce__(self):
        return self.function, (self.argument,)


def load(name: str, folder, weights: str) -> torch.nn.Module:
    recipe, config = BACKENDS[name]
    context = Context("plaza", (folder,), {"frames": FRAMES, "boxes": DETECTOR_BOXES})
    return recipe.configured({"config": config, "weights": weights}, context).load(Machine()).network.model


@pytest.fixture(params=BACKENDS, scope="module")
def trained(request, tmp_path_factory):
    """(backend name, state dict): an untrained network's parameters, each slightly increased."""
    parameters = load(request.param, tmp_path_factory.mktemp("untrained"), "random").state_dict()
    return request.param, {
        name: value + (0.01 if value.is_floating_point() else 0) for name, value in parameters.items()
    }


@pytest.mark.parametrize("zipped", [True, False], ids=["zipped", "as before torch 1.6"])
def test_official_checkpoint_loads_without_running_code(trained, tmp_path, monkeypatch, zipped):
    """Official files hold NumPy scalars and a HistoryBuffer that refers to `getattr`; this one adds a payload."""
    name, parameters = trained
    import_registry("mmdet")
    from mmengine.logging import HistoryBuffer

    monkeypatch.chdir(tmp_path)
    meta = {"mAP": np.float64(0.4), "sizes": np.ones(3), "harm": Malicious(exec, "open('harm-was-done', 'w')")}
    loss = {"train/loss": HistoryBuffer([1.0, 2.0], [1, 1])}
    content = {"meta": meta, "message_hub": {"log_scalars": loss}, "state_dict": parameters}
    torch.save(content, "official.pth", _use_new_zipfile_serialization=zipped)
    loaded = load(name, tmp_path, "official.pth").state_dict()
    assert all(torch.equal(loaded[key], value) for key, value in parameters.items())
    assert not (tmp_path / "harm-was-done").exists()


def test_checkpoint_with_a_system_call_is_rejected(trained, tmp_path, monkeypatch):
    name, parameters = trained
    monkeypatch.chdir(tmp_path)
    torch.save({"meta": Malicious(os.mkdir, "harm-was-done"), "state_dict": parameters}, "harmful.pth")
    with pytest.raises(WeightsError, match="contains objects other than tensors and settings, and was not loaded"):
        load(name, tmp_path, "harmful.pth")
    assert not (tmp_path / "harm-was-done").exists()
