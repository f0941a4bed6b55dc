"""`precision: float16` and `bfloat16` of the extractors: new keys, and results close to those of float32."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.errors import Transient
from features.extract.feature import Machine
from features.extract.flow.raft_network import CorrelationPyramid, Raft
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime import precision as _precision
from features.extract.runtime.networks import NumpyRunner
from features.recipe import Context
from features.registry import find
from tests.extract.device_results import extract, moving_texture, relative_error
from tests.support.mock_gpu import GPU, gpu

TOLERANCES = {"float16": 2e-2, "bfloat16": 5e-2}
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
def test_each_precision_but_auto_changes_the_key(kind: str, entry: dict[str, Any], context: Context) -> None:
    default = resolve(kind, entry, context)
    assert "precision" not in str(default.content())
    assert resolve(kind, entry, context, precision="auto").digest == default.digest
    others = [resolve(kind, entry, context, precision=precision) for precision in ("float32", *TOLERANCES)]
    assert len({recipe.digest for recipe in (default, *others)}) == 4


@pytest.mark.integration
@pytest.mark.parametrize(
    ("kind", "entry"), [NETWORKS[0], *(pytest.param(*each, marks=pytest.mark.slow) for each in NETWORKS[1:])]
)
@pytest.mark.parametrize("half", TOLERANCES)
def test_half_precision_is_close_to_float32(
    half: str, kind: str, entry: dict[str, Any], context: Context, tmp_path: Path
) -> None:
    results = []
    for precision in ("float32", half):
        recipe = resolve(kind, entry, context, precision=precision)
        results.append(extract(recipe, recipe.load(Machine()), moving_texture(2, 96, 128), tmp_path / precision))
    assert 1e-5 < relative_error(*results) < TOLERANCES[half]


@pytest.mark.integration
@pytest.mark.parametrize(("kind", "entry"), [NETWORKS[0], NETWORKS[2]])
def test_auto_has_the_bits_of_float32_on_a_cpu(kind, entry, context, tmp_path):
    recipes = {name: resolve(kind, entry, context, precision=name) for name in ("auto", "float32")}
    video = moving_texture(2, 96, 128)
    results = [extract(recipes[name], recipes[name].load(Machine()), video, tmp_path / name) for name in recipes]
    np.testing.assert_equal(*results)


@pytest.mark.integration
@pytest.mark.parametrize("half", TOLERANCES)
def test_raft_correlates_in_float32(half: str, context: Context, monkeypatch: pytest.MonkeyPatch) -> None:
    look_up, dtypes = CorrelationPyramid.look_up, set()

    def recorded(pyramid: CorrelationPyramid, centres: torch.Tensor) -> torch.Tensor:
        assert not torch.is_autocast_enabled("cpu")
        dtypes.update(tensor.dtype for tensor in (*pyramid.levels, centres))
        return look_up(pyramid, centres)

    monkeypatch.setattr(CorrelationPyramid, "look_up", recorded)
    frames = np.zeros((1, 128, 128, 3), np.uint8)
    resolve(*NETWORKS[0], context, precision=half).load(Machine()).pairs(frames, frames)
    assert dtypes == {torch.float32}


@pytest.mark.integration
@pytest.mark.parametrize(("kind", "entry"), [NETWORKS[0], NETWORKS[2]])
def test_float16_keeps_all_tensors_on_the_gpu(
    kind: str, entry: dict[str, Any], context: Context, tmp_path: Path
) -> None:
    recipe = resolve(kind, entry, context, precision="float16")
    with gpu() as device:
        extract(recipe, recipe.load(GPU), moving_texture(2, 96, 128), tmp_path)
    assert device.steps


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "entry"),
    [("flow", {"backend": "flownet2"}), ("clips", {"preset": "clip", "length": 1})],
)
def test_bfloat16_of_the_large_networks(kind, entry, context, tmp_path):
    results = []
    for precision in ("float32", "bfloat16"):
        recipe = resolve(kind, entry, context, precision=precision, weights="random")
        results.append(
            extract(recipe, worker := recipe.load(Machine()), moving_texture(2, 64, 64), tmp_path / precision)
        )
    assert 1e-5 < relative_error(*results) < TOLERANCES["bfloat16"]
    if kind == "flow":  # it has more digits than bfloat16 can hold
        frames = np.random.default_rng(0).integers(256, size=(2, 64, 64, 3), dtype=np.uint8)
        flow = torch.from_numpy(worker.match(frames[:1], frames[1:]))
        assert not torch.equal(flow, flow.bfloat16().float())


@pytest.mark.parametrize(("flags", "warnings"), [("avx2 avx512f", 1), ("avx2 amx_bf16", 0)])
def test_emulated_bfloat16_warns_once(flags, warnings, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(_precision, "CPU_INFO", tmp_path / "cpuinfo")
    _precision.CPU_INFO.write_text(f"flags : {flags}")
    _precision.warn_of_emulated_bfloat16.cache_clear()
    for precision in ("float32", "bfloat16", "bfloat16"):
        NumpyRunner(torch.nn.Linear(2, 2), "cpu", precision)(np.ones((1, 2)))
    assert caplog.text.count("slower on this CPU") == warnings


@pytest.mark.integration
def test_an_overflow_of_raft_is_not_stored_as_missing_flow(context, tmp_path):
    recipe = resolve(*NETWORKS[0], context, precision="float16")
    backend = recipe.load(Machine())
    backend.network.model.update_block.flow_head.conv2.bias.data[0] = 1e5
    with pytest.raises(Transient, match="range of float16; check its weights, or set precision: float32"):
        extract(recipe, backend, moving_texture(2, 96, 128), tmp_path)
