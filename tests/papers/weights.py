"""The papers' checkpoints under their published names, with random values."""

import math
import sys
from functools import partial
from pathlib import Path

import numpy as np
import torch

from features.extract.adapters.openmmlab_network import _remove_init_cfg, _scope, import_registry
from features.extract.adapters.timm_models import import_timm
from features.extract.boxes.detectors import DETECTORS
from features.extract.boxes.presets import YOLOV3, YOLOV3_320
from features.extract.clips.networks.inception import InceptionI3d
from features.extract.flow.flownet2_network import FlowNet2
from features.extract.poses.alphapose import CFG, CHECKPOINT, PROGRAM
from features.extract.poses.presets import PRESETS
from features.extract.runtime.networks import init_random
from features.models.lbrspr.network import AutoEncoders
from tests.datasets.weak_layouts import lines
from tests.models.stgnf.checkpoints import parameters
from tests.support.paths import PROJECT


def random_state(network, *arguments):
    return init_random(lambda: network(*arguments), 0).state_dict()


def i3d_state(channels):
    """A random I3D's features are near 100, which would saturate AR-Net's sigmoid. These are near 0.2."""
    state = random_state(InceptionI3d, channels, "port_old")
    for branch in ("b0", "b1b", "b2b", "b3b"):
        state[f"Mixed_5c.{branch}.conv3d.weight"] /= 500
    return state


def torchvision_state(name):
    import_timm()  # makes torchvision importable
    import torchvision

    return random_state(getattr(torchvision.models, name))


def read_config(preset):
    package = preset["backend"]
    import_registry(package)
    from mmengine.config import Config

    configs = Path(sys.modules[package].__file__).parent / ".mim/configs"
    return Config.fromfile(next(configs.rglob(f"{preset['config']}.py")))


def write_small_detector(file: Path, preset) -> None:
    """Write a detector's config for an input of 64 x 64 pixels, about a tenth of its own, and weights to match."""
    config = read_config(preset).to_dict()
    (resize,) = (step for step in config["test_dataloader"]["dataset"]["pipeline"] if step["type"] == "Resize")
    resize["scale"] = (64, 64)
    lines(file, *(f"{name} = {value!r}" for name, value in config.items()))
    torch.save(openmmlab(preset, scale=0.1), file.with_name(preset["weights"]))


def openmmlab(preset, scale=1.0):
    package = preset["backend"]
    registry = import_registry(package)
    model = read_config(preset).model
    _remove_init_cfg(model)
    with _scope(package):
        state = random_state(registry.MODELS.build, model)
    find_large_people(state, math.log(scale))
    return {"meta": {}, "state_dict": state}


def find_large_people(state, log_scale):
    """Set a detector's last layers, so that it reports a few people at its coarsest level and nothing else."""
    for name, value in state.items():
        if "convs_pred" in name or "multi_level_conv_" in name:
            value.fill_(-10 if name.endswith("bias") else 0)
    if "bbox_head.convs_pred.0.bias" in state:  # YOLOv3: box, objectness, person
        state["bbox_head.convs_pred.0.bias"][:6] = torch.tensor([0, 0, 2 + log_scale, 2 + log_scale, 3, 3])
    if "bbox_head.multi_level_conv_reg.2.bias" in state:  # YOLOX
        state["bbox_head.multi_level_conv_reg.2.bias"][:] = torch.tensor([0, 0, 5 + log_scale, 5 + log_scale])
        state["bbox_head.multi_level_conv_obj.2.bias"][0] = state["bbox_head.multi_level_conv_cls.2.bias"][0] = 3


CHECKPOINTS = {
    "FlowNet2_checkpoint.pth.tar": lambda: {"epoch": 0, "state_dict": random_state(FlowNet2, True)},
    "UCSDped2_model.npy": lambda: [[[random_state(AutoEncoders, False)]]],
    "UCSDped2_raw_training_scores.npy": lambda: [[np.array([1, 5], np.float32)]],
    "i3d_rgb.pt": partial(i3d_state, 3),
    "i3d_flow.pt": partial(i3d_state, 2),
    "ShanghaiTech_85_9.tar": partial(parameters, 24),
    "UBnormal_unsupervised_71_8.tar": partial(parameters, 16),
    "UBnormal_supervised_79_2.tar": partial(parameters, 16),
    "resnet18-f37072fd.pth": partial(torchvision_state, "resnet18"),
    "vgg16-397923af.pth": partial(torchvision_state, "vgg16"),
    **{
        preset["weights"]: partial(openmmlab, preset)
        for preset in (YOLOV3, YOLOV3_320, DETECTORS["mmdet-yolox-x"], PRESETS["mmpose-rtmpose-m"])
    },
}


def write_weights(folder: Path, name: str) -> None:
    """Write a file that a plan lists as missing. AlphaPose becomes a mock."""
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    if name == f"AlphaPose/{PROGRAM}":
        lines(folder / name, (PROJECT / "tests/extract/poses/mock_alphapose.py").read_text())
        for file in (CFG, CHECKPOINT):
            lines(folder / "AlphaPose" / file, "well")
    else:
        content = CHECKPOINTS[Path(name).name]()
        torch.save(content, folder / name, _use_new_zipfile_serialization=False)  # as published
