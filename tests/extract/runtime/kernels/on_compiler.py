"""Every kernel compiles for every supported card, and fits its shared memory. `test_kernels.py` runs this."""

import importlib
import pkgutil
from types import SimpleNamespace

import pytest
import torch
import triton
from PIL import Image
from triton.backends.compiler import GPUTarget

from features.extract.clips.networks import inception, inception_embedder
from features.extract.flow import raft_backend, raft_kernels
from features.extract.flow.raft_network import Raft
from features.extract.runtime import kernels
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.kernels.resizing import resize_like_pillow

# Compute capability -> the most shared memory of one block, in KiB, from NVIDIA's CUDA programming guide.
SHARED_KIB = {80: 163, 86: 99, 87: 163, 89: 99, 90: 227, 100: 227, 103: 227, 110: 227, 120: 99}
MODULES = [
    raft_kernels,
    *(
        importlib.import_module(f"{kernels.__name__}.{module.name}")
        for module in pkgutil.iter_modules(kernels.__path__)
    ),
]
CALLED_BY_KERNELS = {"_centre", "_places", "_taps_inside"}


@torch.no_grad()
def run_every_network(dtype):
    """Run the samples of the job's own check, which therefore reach every kernel. The values are meaningless."""
    for size in ("small", "large"):
        raft = raft_backend._fuse(1, optimize_for_inference(Raft(size), "float16"), dtype)
        raft_backend._run_sample(torch.device("cpu"), raft)
    for channels, variant in zip((3, 2, 3), inception.PORT_SETTINGS, strict=True):
        layers = optimize_for_inference(inception.InceptionI3d(channels, variant).layers(), "float16")
        inception_embedder._run_sample(channels, "cpu", inception_embedder._fuse(layers, dtype))
    resize_like_pillow(torch.zeros(1, 20, 30, 3, dtype=torch.uint8), 16, 16, Image.Resampling.BILINEAR)


@pytest.mark.parametrize("dtype", [torch.float16, torch.bfloat16], ids=str)
@pytest.mark.parametrize("capability", SHARED_KIB)
def test_every_kernel_compiles_and_fits(capability, dtype, monkeypatch):
    card = SimpleNamespace(
        get_current_device=lambda: capability,
        get_current_stream=lambda device: 0,
        get_current_target=lambda: GPUTarget("cuda", capability, 32),
    )
    monkeypatch.setattr(triton.runtime.driver, "_active", card)
    shared_bytes = {}

    def compile_only(kernel, *arguments, grid, warmup, run=triton.JITFunction.run, **options):
        compiled = run(kernel, *arguments, grid=grid, warmup=True, **options)
        assert compiled.asm["cubin"]
        shared_bytes[kernel.__name__] = max(compiled.metadata.shared, shared_bytes.get(kernel.__name__, 0))

    monkeypatch.setattr(triton.JITFunction, "run", compile_only)
    run_every_network(dtype)

    defined = {
        name for module in MODULES for name, each in vars(module).items() if isinstance(each, triton.JITFunction)
    }
    assert shared_bytes.keys() == defined - CALLED_BY_KERNELS
    assert max(shared_bytes.values()) <= SHARED_KIB[capability] * 1024, shared_bytes
