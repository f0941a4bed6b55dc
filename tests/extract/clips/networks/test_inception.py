"""Every Inception I3D variant matches the reference, with the parameter names of each port."""

import json
from collections.abc import Iterator
from functools import lru_cache
from typing import Any

import numpy as np
import pytest
import torch
from torch import nn

from features.extract.clips.networks.inception import (
    PORT_SETTINGS,
    I3dVariant,
    InceptionI3d,
    average_pool,
    to_slash_names,
)
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.networks import load_parameters
from tests.extract.clips.networks.closed_form import clip, difference, parameters, sampled
from tests.support.marks import with_slow
from tests.support.paths import GOLDEN_DIR

pytestmark = pytest.mark.integration

GOLDEN = GOLDEN_DIR / "clip_networks"
TOLERANCE = 1e-4  # the tolerance given in the golden data's README
INPUTS = ["rgb_16x112x112", "flow_16x112x112", "rgb_17x130x115"]
LARGE = ["rgb_10x224x224", "rgb_16x224x224", "rgb_21x224x224"]


def load_golden(name: str) -> dict[str, np.ndarray]:
    with np.load(GOLDEN / f"inception_{name}.npz") as arrays:
        return dict(arrays)


@pytest.fixture(autouse=True, scope="module")
def networks_that_go_with_this_module() -> Iterator[None]:
    yield
    network.cache_clear()


# Keep the cache small: a network and its optimised form take about 330 MB.
@lru_cache(maxsize=2)
def network(channels: int, variant: I3dVariant) -> tuple[InceptionI3d, nn.Module]:
    model = InceptionI3d(channels, variant)
    load_parameters(model, parameters(model), "closed form", "an Inception")
    return model, optimize_for_inference(model.layers())


def channels(name: str) -> int:
    return 2 if name.startswith("flow") else 3


def make_input(name: str) -> torch.Tensor:
    return clip(channels(name), *map(int, name.partition("_")[2].split("x")))


def plain(name: str, variant: I3dVariant) -> InceptionI3d:
    return network(channels(name), variant)[0]


def fast(name: str, variant: I3dVariant) -> nn.Module:
    return network(channels(name), variant)[1]


@pytest.mark.parametrize("variant", PORT_SETTINGS)
@pytest.mark.parametrize("name", with_slow(INPUTS, "rgb_16x112x112"))
def test_every_layer_matches_the_reference(name: str, variant: I3dVariant) -> None:
    golden, maps = load_golden(name), make_input(name)
    with torch.inference_mode():
        for layer, module in plain(name, variant).layers().named_children():
            maps = module(maps)
            assert difference(*sampled(maps, golden, f"{variant}/{layer}")) < TOLERANCE
    assert difference(maps.mean((2, 3, 4))[0], golden[f"{variant}/Mixed_5c/mean_thw"]) < TOLERANCE
    assert difference(maps.mean((3, 4))[0], golden[f"{variant}/Mixed_5c/mean_hw"]) < TOLERANCE


@pytest.mark.slow
@pytest.mark.parametrize("variant", PORT_SETTINGS)
@pytest.mark.parametrize("name", INPUTS)
def test_optimised_network_matches_the_reference(name: str, variant: I3dVariant) -> None:
    golden = load_golden(name)
    with torch.inference_mode():
        maps = fast(name, variant)(make_input(name))
    assert difference(*sampled(maps.contiguous(), golden, f"{variant}/Mixed_5c")) < TOLERANCE
    assert difference(maps.mean((2, 3, 4))[0], golden[f"{variant}/Mixed_5c/mean_thw"]) < TOLERANCE


@pytest.mark.slow
@pytest.mark.parametrize("variant", PORT_SETTINGS)
@pytest.mark.parametrize("name", LARGE)
def test_matches_the_reference_at_224_pixels(name: str, variant: I3dVariant) -> None:
    golden = load_golden(name)
    with torch.inference_mode():
        outputs = plain(name, variant)(make_input(name)), fast(name, variant)(make_input(name))
    for maps in outputs:
        assert difference(*sampled(maps.contiguous(), golden, f"{variant}/Mixed_5c")) < TOLERANCE
        assert_heads(maps, golden, variant, name)


@pytest.mark.parametrize("variant", with_slow(PORT_SETTINGS, "port_head", "port_old"))
def test_embeddings_and_logits_match_the_reference(variant: I3dVariant) -> None:
    name = "rgb_10x224x224"
    with torch.inference_mode():
        assert_heads(fast(name, variant)(make_input(name)), load_golden(name), variant, name)


@torch.inference_mode()
def assert_heads(maps: torch.Tensor, golden: dict[str, np.ndarray], variant: I3dVariant, name: str) -> None:
    steps = average_pool(maps, "steps")
    logits = plain(name, variant).logits(steps)
    assert difference(steps[0].T, golden[f"{variant}/avg_pool_2x7x7"][:, :, 0, 0]) < TOLERANCE
    expected = golden.get(f"{variant}/logits_mean")
    if expected is None:
        expected = golden[f"{variant}/logits_per_time"].mean(1)
    assert np.abs(logits.mean(1)[0].numpy() - expected).max() < 2e-3
    if f"{variant}/features" in golden:
        assert difference(steps.mean(1)[0], golden[f"{variant}/features"]) < TOLERANCE


@pytest.mark.slow
@pytest.mark.parametrize("variant", ["slash", "port_old"])
def test_each_step_of_a_long_clip_averages_two_positions(variant: I3dVariant) -> None:
    name = "rgb_64x224x224"
    with torch.inference_mode():
        maps = fast(name, variant)(make_input(name))
    steps = average_pool(maps, "steps")
    assert steps.shape == (1, 7, 1024)
    assert_heads(maps, load_golden(name), variant, name)
    # The first and last positions are in one window and the others in two, so this differs from the global mean.
    assert difference(steps.mean(1), average_pool(maps, "mean")[:, 0]) > 0.02


def test_feature_layer_port_equals_the_old_port() -> None:
    golden = load_golden("rgb_16x112x112")
    layers = [name.partition("/")[2] for name in golden if name.startswith("port_feature_layer/")]
    assert layers
    for layer in layers:
        assert np.array_equal(golden[f"port_feature_layer/{layer}"], golden[f"port_old/{layer}"])


def test_port_parameters_are_renamed() -> None:
    keys: dict[str, Any] = json.loads((GOLDEN / "inception_keys_port.json").read_text())
    renamed = to_slash_names({name: entry["other_lineage_key"] for name, entry in keys.items()})
    assert all(name == expected for name, expected in renamed.items())
    assert set(renamed) == set(InceptionI3d(3, "slash").state_dict())


def test_new_names_are_unchanged() -> None:
    names = dict.fromkeys(InceptionI3d(2, "slash").state_dict())
    assert to_slash_names(names) == names


@pytest.mark.slow
@pytest.mark.parametrize("variant", PORT_SETTINGS)
@pytest.mark.parametrize("size", [(16, 32, 32), (9, 47, 64), (5, 33, 50), (23, 61, 39), (2, 32, 32)])
def test_optimised_and_plain_networks_match_for_odd_sizes(variant: I3dVariant, size: tuple[int, int, int]) -> None:
    plain, fast = network(3, variant)
    with torch.inference_mode():
        inputs = torch.cat([clip(3, *size), clip(3, *size).flip(3)])
        assert difference(fast(inputs), plain(inputs)) < TOLERANCE


@pytest.mark.slow
def test_batched_and_single_results_match() -> None:
    _, fast = network(3, "slash")
    inputs = torch.cat([clip(3, 16, 64, 64).roll(step, 3) for step in range(10)])
    with torch.inference_mode():
        unbatched = torch.cat([fast(single) for single in inputs.split(1)])
        assert difference(fast(inputs), unbatched) < 1e-5


@pytest.mark.parametrize("found", ["2 x 4 x 4", "1 x 7 x 7"])
def test_window_pooling_rejects_other_map_sizes(found: str) -> None:
    steps, high, wide = map(int, found.split(" x "))
    with pytest.raises(ValueError, match=f"maps of {found}"):
        average_pool(torch.zeros(1, 1024, steps, high, wide), "window")


def test_a_single_frame_is_too_short_for_the_old_port() -> None:
    with pytest.raises(ValueError, match="size 1 at a layer that needs 2"):
        network(3, "port_old")[0](torch.zeros(1, 3, 1, 32, 32))
