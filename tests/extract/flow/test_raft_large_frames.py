"""RAFT correlates large frames only where it looks them up, with the results of the all-pairs volume."""

from unittest.mock import Mock

import numpy as np
import pytest
import torch

from features.extract.feature import Machine
from features.extract.flow import local_correlation, raft_network
from features.extract.flow.local_correlation import LocalCorrelation
from features.extract.flow.raft_network import LEVELS, CorrelationPyramid, Raft
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.networks import coordinate_grid
from features.recipe import Context
from tests.extract.conformance import ArrayVideo, panned
from tests.support.mock_gpu import GPU, gpu


def maps_and_grid(n=2, h=17, w=23):
    torch.manual_seed(0)
    first, second = torch.randn(2, n, 6, h, w)
    return first, second, coordinate_grid(h, w, first.device).repeat(n, 1, 1, 1)


@pytest.mark.parametrize(("radius", "shape"), [(3, (2, 17, 23)), (4, (1, 25, 16))])
def test_look_up_equals_the_volume_for_any_motion(radius, shape, monkeypatch):
    monkeypatch.setattr(local_correlation, "CPU_GATHER_BYTES", 300_000)
    first, second, grid = maps_and_grid(*shape)
    local = LocalCorrelation(first, second, radius, LEVELS)
    volume = CorrelationPyramid(first, second, radius)
    to_the_edge = [0, 1, -1, 1.01]
    jumps = [scale * torch.randn_like(grid) for scale in (0.5, 3, 40, 1e6, 0.5)]
    for flow in to_the_edge + jumps:
        assert (local.look_up(grid + flow) - volume.look_up(grid + flow)).abs().max() < 1e-4


@pytest.mark.parametrize("value", [torch.nan, torch.inf, -torch.inf])
def test_a_centre_that_is_not_finite_affects_only_its_cell(value):
    first, second, grid = maps_and_grid()
    local = LocalCorrelation(first, second, 3, LEVELS)
    grid[1, 0, 5, 7] = value
    assert local.look_up(grid).isnan().any(1).nonzero().tolist() == [[1, 5, 7]]


def test_only_patches_that_were_left_are_computed_again(monkeypatch):
    first, second, grid = maps_and_grid()
    local = LocalCorrelation(first, second, 3, 1)
    local.look_up(grid)
    monkeypatch.setattr(torch, "bmm", product := Mock(wraps=torch.bmm))
    grid[1, 1, 5, 7] += 2
    local.look_up(grid + 0.9)
    assert [len(call.args[0]) for call in product.call_args_list] == [1]


@pytest.mark.parametrize("pairs", [1, 16])
@pytest.mark.parametrize(("cells", "method"), [((60, 107), CorrelationPyramid), ((90, 160), LocalCorrelation)])
def test_the_frame_size_alone_chooses_the_method(pairs, cells, method):
    maps = torch.empty(pairs, 128, *cells, device="meta")
    assert type(raft_network._correlate(maps, maps, 3)) is method


def random_recipe(folder, model="small", **options):
    torch.manual_seed(0)
    torch.save(Raft(model).model.state_dict(), folder / "raft.pth")
    entry = {"backend": "raft", "model": model, "weights": "raft.pth", "iterations": 2, **options}
    return FlowRecipe.resolve(entry, Context("folder", (folder,), {"frames": FramesRecipe()}))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("options", "tolerance"),
    [
        ({"model": "large"}, 1e-4),
        ({"pairing": "lbrspr"}, 1e-4),
        ({"pairing": "hf2vad"}, 1e-4),
        pytest.param({"precision": "bfloat16"}, 0.05, marks=pytest.mark.slow),
    ],
)
def test_both_methods_give_the_same_rows(options, tolerance, tmp_path, monkeypatch):
    backend = random_recipe(tmp_path, **options).load(Machine(batch=4))
    video = ArrayVideo(panned(3, 130, 150, (2, 1)))
    ((expected, _),) = backend.rows(video)

    monkeypatch.setattr(raft_network, "CORRELATION_BYTES", 0)
    blocks = [rows for rows, _ in backend.rows(video)]
    assert len(blocks) > 1 and np.abs(expected).max() > 0.1
    np.testing.assert_allclose(np.concatenate(blocks), expected, atol=tolerance)


@pytest.mark.integration
def test_4k_fits_a_gpu_frame_by_frame(tmp_path):
    recipe = random_recipe(tmp_path, iterations=1)
    video = ArrayVideo(np.zeros((4, 2160, 3840, 3), np.uint8))
    with gpu():
        shapes = [rows.shape for rows, _ in recipe.load(GPU).rows(video)]
    assert shapes == [(1, 2, 2160, 3840)] * 3


@pytest.mark.integration
def test_only_large_frames_and_their_flow_are_copied(tmp_path):
    recipe = random_recipe(tmp_path, iterations=1)
    frames = np.zeros((3, 1080, 1920, 3), np.uint8)
    with gpu() as device:
        backend = recipe.load(GPU)
        device.copied = 0
        flow_bytes = sum(rows.nbytes for rows, _ in backend.rows(ArrayVideo(frames)))
    assert 1 <= device.copied / (frames.nbytes + flow_bytes) < 1.01
