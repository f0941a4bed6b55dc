"""FlowNet2 compared with the reference: names, operators, and the full network with closed-form weights."""

import json
import math
import zlib
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch
from torch import Tensor

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend
from features.extract.flow.flownet2 import FlowNet2Recipe
from features.extract.flow.flownet2_network import FlowNet2, channel_norm, correlate, warp
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from tests.extract.conformance import FlowConformance
from tests.support.paths import GOLDEN_DIR

pytestmark = pytest.mark.integration

PARAMETERS = 162_518_834


def closed_form(name: str, shape: list[int]) -> Tensor:
    """Generate a parameter of the golden data's network from its name and shape."""
    count = math.prod(shape)
    mixed = np.arange(count, dtype=np.uint64) + np.uint64(zlib.crc32(name.encode()))
    mixed &= np.uint64(0xFFFFFFFF)
    for _ in range(2):
        mixed = (((mixed >> np.uint64(16)) ^ mixed) * np.uint64(0x45D9F3B)) & np.uint64(0xFFFFFFFF)
    uniform = ((mixed >> np.uint64(16)) ^ mixed) / 2**32 - 0.5
    if len(shape) == 1:
        return torch.tensor(0.1 * uniform, dtype=torch.float32)
    transposed = "deconv" in name or "upsampled" in name
    fan = shape[0] * 4 if transposed else math.prod(shape[1:])
    return torch.tensor(uniform * math.sqrt(12 * 2 / (1.01 * fan)), dtype=torch.float32).reshape(shape)


@pytest.fixture(scope="module")
def golden(shared: Path) -> Path:
    return shared / "golden" / "flownet2"


@pytest.fixture(scope="module")
def network() -> FlowNet2:
    shapes = json.loads((GOLDEN_DIR / "flownet2/flownet2_params.json").read_text())
    network = FlowNet2()
    network.load_state_dict({name: closed_form(name, shape) for name, shape in shapes.items()}, strict=True)
    return network.eval()


@pytest.mark.integration
def test_parameter_count_matches_the_reference(network: FlowNet2) -> None:
    assert sum(parameter.numel() for parameter in network.parameters()) == PARAMETERS


@pytest.mark.shared
@pytest.mark.parametrize("align_corners", [False, True])
def test_flow_matches_the_reference(network: FlowNet2, golden: Path, align_corners: bool) -> None:
    images = [cv2.imread(str(golden / f"img{number}.png"))[..., ::-1].copy() for number in (1, 2)]
    first, second = (torch.from_numpy(image).permute(2, 0, 1)[None].float() for image in images)
    network.align_corners = align_corners
    with torch.inference_mode():
        flow = network(first, second).numpy()
    expected = np.load(golden / "outputs.npz")[f"FlowNet2_align{int(align_corners)}"]
    assert np.abs(flow - expected).max() <= 1e-4 * np.abs(expected).max()


def test_warp_and_norm_match_the_compiled_operators() -> None:
    arrays = {name: torch.from_numpy(values) for name, values in np.load(GOLDEN_DIR / "flownet2/ops.npz").items()}
    torch.testing.assert_close(
        warp(arrays["warp_img"], arrays["warp_flow"]), arrays["warp_bilinear"], atol=1e-4, rtol=0
    )
    torch.testing.assert_close(channel_norm(arrays["warp_img"]), arrays["norm_out"], atol=1e-4, rtol=0)


def test_correlation_matches_the_compiled_operator() -> None:
    arrays = {name: torch.from_numpy(values) for name, values in np.load(GOLDEN_DIR / "flownet2/ops.npz").items()}
    correlation = correlate(arrays["corr_a"], arrays["corr_b"])
    torch.testing.assert_close(correlation, arrays["corr_out_flownetc"], atol=1e-6, rtol=0)


@pytest.mark.slow
class TestFlowNet2WithRandomWeights(FlowConformance):
    tolerance = 1e-3

    @pytest.fixture(scope="class")
    def backend(self) -> PairBackend:
        choice = {"backend": "flownet2", "weights": "random"}
        return FlowRecipe.resolve(choice, Context("any", (), {"frames": FramesRecipe()})).load(Machine())


def test_correlation_is_the_mean_product_of_displaced_cells() -> None:
    first, second = torch.randn(2, 1, 3, 30, 50, generator=torch.manual_seed(0))
    correlation = correlate(first, second)
    for j, i, y, x in ((0, 0, 4, 7), (-3, 5, 12, 20), (10, -10, 5, 25), (2, 2, 29, 49)):
        row, column = y + 2 * j, x + 2 * i
        inside = 0 <= row < 30 and 0 <= column < 50
        expected = float((first[0, :, y, x] * second[0, :, row, column]).mean()) if inside else 0.0
        assert correlation[0, 21 * (j + 10) + i + 10, y, x] == pytest.approx(expected, abs=1e-6)


def test_warp_replicates_the_border() -> None:
    image = torch.arange(12.0).reshape(1, 1, 3, 4)
    assert warp(image, torch.full((1, 2, 3, 4), 100.0)).flatten().tolist() == [11.0] * 12


@pytest.mark.slow
def test_a_batch_of_pairs_gives_the_flow_of_each_pair() -> None:
    """A GPU takes several pairs in one forward pass, and a CPU takes one."""
    backend = FlowNet2Recipe(frames=FramesRecipe()).load(Machine())
    frames = list(
        np.random.default_rng(0).integers(0, 256, (3, 64, 64, 3), np.uint8) // np.uint8([[[[1]]], [[[2]]], [[[4]]]])
    )
    one_by_one = backend.match(frames[:2], frames[1:])
    assert np.abs(backend._compute_flow(frames[:2], frames[1:]) - one_by_one).max() < 1e-3 * np.abs(one_by_one).max()
