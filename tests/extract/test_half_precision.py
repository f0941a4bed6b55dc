"""`precision: float16` of I3D and RAFT: a new key, and results close to those of float32."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.extract.feature import Machine
from features.extract.flow.raft_network import CorrelationPyramid, Raft
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.registry import find
from tests.extract.test_devices_agree import extract, moving_texture, relative_error
from tests.support.mock_gpu import GPU, gpu

VIEW = {"weights": "random", "length": 8, "tail": "repeat", "resize": {"rule": "exact", "size": [40, 40]}, "side": 32}
NETWORKS: list[tuple[str, dict[str, Any]]] = [
    ("flow", {"backend": "raft", "model": "small", "weights": "small.pth", "iterations": 2}),
    ("flow", {"backend": "raft", "model": "large", "weights": "large.pth", "iterations": 2}),
    ("clips", {"backend": "i3d", "pooling": "mean", **VIEW}),
    ("clips", {"backend": "resnet50-i3d", "non_local": True, **VIEW}),
]


@pytest.fixture(scope="module")
def context(tmp_path_factory: pytest.TempPathFactory) -> Context:
    folder = tmp_path_factory.mktemp("weights")
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        for size in ("small", "large"):
            torch.save(Raft(size).model.state_dict(), folder / f"{size}.pth")
    return Context("folder", (folder,), {"frames": FramesRecipe()})


def resolve(kind: str, entry: dict[str, Any], context: Context, **options: str) -> Any:
    return find("feature", kind).resolve(entry | options, context)


@pytest.mark.parametrize(("kind", "entry"), NETWORKS)
def test_only_float16_changes_the_key(kind: str, entry: dict[str, Any], context: Context) -> None:
    default = resolve(kind, entry, context)
    assert "precision" not in str(default.content())
    assert resolve(kind, entry, context, precision="float32").digest == default.digest
    assert resolve(kind, entry, context, precision="float16").digest != default.digest


@pytest.mark.parametrize(
    ("kind", "entry"), [NETWORKS[0], *(pytest.param(*each, marks=pytest.mark.slow) for each in NETWORKS[1:])]
)
def test_float16_is_close_to_float32(kind: str, entry: dict[str, Any], context: Context, tmp_path: Path) -> None:
    results = []
    for precision in ("float32", "float16"):
        recipe = resolve(kind, entry, context, precision=precision)
        results.append(extract(recipe, recipe.load(Machine()), moving_texture(2, 96, 128), tmp_path / precision))
    assert 1e-5 < relative_error(*results) < 2e-2


def test_raft_correlates_in_float32(context: Context, monkeypatch: pytest.MonkeyPatch) -> None:
    look_up, dtypes = CorrelationPyramid.look_up, set()

    def recorded(pyramid: CorrelationPyramid, centres: torch.Tensor) -> torch.Tensor:
        assert not torch.is_autocast_enabled("cpu")
        dtypes.update(tensor.dtype for tensor in (*pyramid.levels, centres))
        return look_up(pyramid, centres)

    monkeypatch.setattr(CorrelationPyramid, "look_up", recorded)
    frames = np.zeros((1, 128, 128, 3), np.uint8)
    resolve(*NETWORKS[0], context, precision="float16").load(Machine()).pairs(frames, frames)
    assert dtypes == {torch.float32}


@pytest.mark.parametrize(("kind", "entry"), [NETWORKS[0], NETWORKS[2]])
def test_float16_keeps_all_tensors_on_the_gpu(
    kind: str, entry: dict[str, Any], context: Context, tmp_path: Path
) -> None:
    recipe = resolve(kind, entry, context, precision="float16")
    with gpu() as device:
        extract(recipe, recipe.load(GPU), moving_texture(2, 96, 128), tmp_path)
    assert device.steps
