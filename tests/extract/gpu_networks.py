"""Every backend that can use a GPU, with the options and weights of a small network."""

import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.extract.feature import BackendRecipe, FeatureRecipe
from features.extract.flow.dis import DisRecipe
from features.extract.flow.raft_network import Raft
from features.recipe import Context
from features.registry import find, names
from tests.extract.poses.nets import constant_net, heatmap_net, rtmo_net
from tests.extract.poses.samples import DETECTOR_BOXES, FRAMES
from tests.support.hub_folders import saved

# These do not use torch, so the mock GPU cannot observe them.
NOT_TORCH = {
    ("boxes", "onnx"): "onnxruntime computes",
    ("poses", "onnx"): "onnxruntime computes",
    ("poses", "rtmo"): "onnxruntime computes",
    ("poses", "alphapose"): "the user's program computes",
}
# Required options besides the backend name.
ENTRIES: dict[tuple[str, str], dict[str, Any]] = {
    ("flow", "raft"): {"model": "small", "weights": "raft.pth", "iterations": 2},
    ("boxes", "onnx"): {"weights": "boxes.onnx", "names": "coco"},
    ("boxes", "mmdet"): {"weights": "random", "config": "yolox_nano_8xb8-300e_coco"},
    ("boxes", "transformers"): {"model": "tiny/detr"},
    ("poses", "onnx"): {"weights": "heatmaps.onnx"},
    ("poses", "rtmo"): {"weights": "rtmo.onnx"},
    ("poses", "mmpose"): {"weights": "random", "config": "rtmpose-t_8xb256-420e_coco-256x192"},
    ("poses", "alphapose"): {"checkout": "Alpha Pose", "python": sys.executable},
    ("poses", "transformers"): {"model": "tiny/vitpose"},
    ("clips", "timm"): {"model": "resnet18"},
    # Uses saved weights: random initialisation resamples until all values are in range, and the mock GPU produces no
    # values.
    ("clips", "transformers"): {"model": "tiny/siglip", "weights": None, "resize": {"rule": "exact", "size": [32, 32]}},
    ("maps", "timm"): {"model": "resnet18"},
}
VIEW = {"tail": "repeat", "resize": {"rule": "exact", "size": [224, 224]}, "crops": "whole", "side": None}
COMMON_OPTIONS: dict[str, dict[str, Any]] = {
    "flow": {"weights": "random"},
    "clips": {"weights": "random", **VIEW},
    "maps": {"weights": "random"},
}


def gpu_backends() -> list[tuple[str, str]]:
    """Return (feature, name) for each backend that uses a GPU."""
    plain = BackendRecipe.uses_gpu, FeatureRecipe.uses_gpu
    return [(kind, name) for kind in names("feature") for name in names(kind) if find(kind, name).uses_gpu not in plain]


@pytest.fixture(scope="module")
def weights(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the files that `ENTRIES` names."""
    folder = tmp_path_factory.mktemp("weights")
    torch.save(Raft("small").model.state_dict(), folder / "raft.pth")
    constant_net(folder / "boxes.onnx", {"boxes": np.zeros((1, 3, 5)), "labels": np.zeros((1, 3))})
    heatmap_net(folder / "heatmaps.onnx")
    rtmo_net(folder / "rtmo.onnx")
    for name in ("detr", "siglip", "vitpose"):
        saved(folder, name)
    return folder


@pytest.fixture
def context(weights: Path, checkout: Path) -> Context:
    recipes = {"frames": FRAMES, "flow": DisRecipe(frames=FRAMES), "boxes": DETECTOR_BOXES}
    return Context("folder", (weights, checkout.parent), recipes)
