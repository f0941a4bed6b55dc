"""The `maps` feature: stored maps match the network's output to within 1/127 of the frame's maximum."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.errors import ConfigError
from features.extract.feature import Machine
from features.extract.maps.recipe import MapsRecipe
from features.extract.maps.stored import read_maps
from features.extract.runtime.torchvision_shim import import_torchvision
from features.recipe import Context
from features.store.store import Store
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.conformance import panned
from tests.extract.registered import CONTEXT

CHANNELS = {4: 24, 8: 32, 16: 96, 32: 320}
FRAMES = panned(3, 96, 128, (1, 1))


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path / "store", create=True)


def make_recipe(context: Context = CONTEXT, **entry: Any) -> MapsRecipe:
    return MapsRecipe.resolve({"weights": "random", **entry}, context)


@pytest.mark.integration
@pytest.mark.parametrize("entry", [{"stride": 8}, {}, {"stride": 32}, {"backend": "timm", "model": "resnet18"}])
def test_stored_maps_match_the_network_output(entry: dict[str, Any], store: Store) -> None:
    recipe = make_recipe(**entry)
    with store.create("maps", "a" * 64, recipe=recipe, inputs={}) as out:
        recipe.load(Machine(batch=2)).extract(ArrayVideo(FRAMES), out, lambda frames: None)
    maps = read_maps(store.open("maps", "a" * 64), 1, 3)
    inputs = np.moveaxis((FRAMES - np.array(recipe.mean)) / np.array(recipe.std), -1, 1)[1:]
    expected = recipe.network("cpu")(inputs)
    assert maps.shape == expected.shape == (2, expected.shape[1], 96 // recipe.stride, 128 // recipe.stride)
    np.testing.assert_allclose(maps, expected, atol=np.abs(expected).max() / 250)


@pytest.mark.parametrize("stride", CHANNELS)
def test_mobilenet_stops_at_the_last_layer_of_a_stride(stride: int) -> None:
    recipe = make_recipe(stride=stride)
    network = import_torchvision("torchvision.models").mobilenet_v2().features
    sizes = []
    with torch.inference_mode():
        maps = torch.zeros(1, 3, 64, 64)
        for layer in network[:-1]:  # the last one only widens the maps
            maps = layer(maps)
            sizes.append(maps.shape[1:])
    last = [size for size in sizes if size[1] == 64 // stride][-1]
    assert recipe.network("cpu")(np.zeros((1, 3, 64, 64))).shape[1:] == last == (CHANNELS[stride], *last[1:])


@pytest.mark.integration
def test_fixed_input_size_network_is_rejected() -> None:
    with pytest.raises(ConfigError, match="maps: vit_tiny_patch16_224 has a fixed input size"):
        make_recipe(backend="timm", model="vit_tiny_patch16_224", stride=8)
