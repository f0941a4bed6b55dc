"""Loading Inception I3D for a recipe, on the fastest layers that its device computes right."""

from functools import partial

import numpy as np
import torch
from torch import Tensor, nn

from features.errors import WeightsError
from features.extract.clips.i3d import KINETICS_CLASSES, I3dRecipe
from features.extract.clips.networks.inception import InceptionI3d, average_pool, to_slash_names
from features.extract.pretrained.weights import load_state_dict
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.kernels.support import checked_kernels
from features.extract.runtime.networks import NumpyRunner, init_random, load_parameters
from features.extract.runtime.precision import precision_on
from features.recipe import Weights

INPUT_CHANNELS = {"rgb": 3, "flow": 2}
SAMPLE_CLIP = (16, 70, 90)  # frames, height and width, with odd sizes in the later layers


def load_embedder(recipe: I3dRecipe, stream: str, weights: Weights | None, device: str) -> NumpyRunner:
    """Load a function that maps clips (n, channels, t, h, w) to float32 (n, width).

    With pooling `steps`, the result is (n, steps, width).
    """
    network = _load_network(recipe, INPUT_CHANNELS[stream], weights).to(device)
    precision = precision_on(device, recipe)
    layers = optimize_for_inference(network.layers(), precision)
    run_sample = partial(_run_sample, INPUT_CHANNELS[stream], device)
    maps = checked_kernels(layers, _fuse, run_sample, device, precision) or layers

    def embed(clips: Tensor) -> Tensor:
        """Compute pooled I3D features or logits for a batch of clips."""
        steps = average_pool(maps(clips).float(), recipe.pooling)
        output: Tensor = network.logits(steps) if recipe.layer == "logits" else steps
        return output if recipe.pooling == "steps" else output.mean(1)

    return NumpyRunner(embed, device, precision)


def _fuse(layers: nn.Sequential, dtype: torch.dtype) -> nn.Sequential:
    from features.extract.clips.networks.inception_fused import fuse_layers

    fuse_layers(layers, dtype)
    return layers


def _run_sample(channels: int, device: str, layers: nn.Sequential) -> list[Tensor]:
    """Return each layer's maps for a small clip of noise. Later layers would dilute an error."""
    noise = np.random.default_rng(0).uniform(-1, 1, (1, channels, *SAMPLE_CLIP)).astype(np.float32)
    maps = [torch.from_numpy(noise).to(device)]
    for layer in layers:
        maps.append(layer(maps[-1]))
    return maps[1:]


def _load_network(recipe: I3dRecipe, channels: int, weights: Weights | None) -> InceptionI3d:
    if weights is None:
        return init_random(lambda: InceptionI3d(channels, recipe.variant), recipe.seed)
    parameters = to_slash_names(load_state_dict(weights))
    classes = len(parameters["logits.conv3d.bias"]) if "logits.conv3d.bias" in parameters else KINETICS_CLASSES
    if recipe.layer == "logits" and classes != KINETICS_CLASSES:
        raise WeightsError(
            f"{weights.name} has {classes} classes, but logits need the {KINETICS_CLASSES} of Kinetics; "
            f"use another file"
        )
    label = f"an Inception I3D network for {channels} channels"
    return load_parameters(InceptionI3d(channels, recipe.variant, classes), parameters, weights.name, label)
