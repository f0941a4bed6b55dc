"""The compiled TV-L1 variants: their values, their indices, and that one key has one content."""

import hashlib
import os
import subprocess
import sys
import tracemalloc
from itertools import product
from pathlib import Path

import cv2
import numpy as np
import pytest

from features.extract.feature import Machine
from features.extract.flow.tvl1 import Tvl1Backend, Tvl1Recipe
from features.extract.flow.tvl1_kernels.jit import kernel
from features.extract.flow.tvl1_kernels.pyramid import VARIANTS
from features.extract.flow.tvl1_kernels.warping import DataTerm
from features.extract.frames.recipe import FramesRecipe
from tests.extract.conformance import ArrayVideo, FlowAccuracyConformance, panned, texture
from tests.extract.flow.tvl1_reference import reference_flow

pytestmark = pytest.mark.integration
each_variant = pytest.mark.parametrize("variant", VARIANTS)


def load(variant, batch=4):
    return Tvl1Recipe(frames=FramesRecipe(), variant=variant).load(Machine(batch=batch))


@each_variant
class TestConformance(FlowAccuracyConformance):
    tolerance = 0

    @pytest.fixture
    def backend(self, variant):
        return load(variant)


@each_variant
@pytest.mark.parametrize("size", [(16, 16), (17, 90), (67, 85)])
def test_flow_equals_that_of_plain_numpy(variant, size):
    first, second = panned(2, *size, (1, -1))[..., 0]
    second[4:30, 20:50] = first[4:30, 20:50]  # a motion boundary, in the larger frames
    flow = VARIANTS[variant].calc(first, second).transpose(2, 0, 1)
    assert np.hypot(*(flow - reference_flow(first, second, variant))).mean() < 1e-3


@each_variant
def test_identical_frames_have_no_flow(variant):
    frame = texture(50, 70)[None]
    assert not load(variant).pairs(frame, frame).any()


@each_variant
def test_threads_and_batches_give_equal_bytes(variant, monkeypatch):
    video, contents = ArrayVideo(panned(11, 48, 67, (1, 2))), set()
    for threads, batch in product((1, 3), (1, 4, 16)):
        monkeypatch.setattr(cv2, "getNumThreads", lambda threads=threads: threads)
        contents.add(b"".join(rows.tobytes() for rows, _ in load(variant, batch).rows(video)))
    assert [len(content) for content in contents] == [10 * 2 * 48 * 67 * 4]


def test_memory_does_not_grow_with_the_video(monkeypatch):
    monkeypatch.setattr(cv2, "getNumThreads", lambda: 1)
    backend, peaks = load("tsn"), []
    for frames in (20, 200):
        video = ArrayVideo(panned(frames, 96, 128, (0, 0)))
        tracemalloc.start()
        assert sum(len(rows) for rows, _ in backend.rows(video)) == frames - 1
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert peaks[1] < 1.2 * peaks[0]


@pytest.mark.parametrize("variant", ["opencv", "tsn"])
def test_a_subclass_keeps_its_own_algorithm(variant):
    class Constant(Tvl1Backend):
        def algorithm(self):
            return self

        def calc(self, first, second, flow):
            return np.full((*first.shape, 2), 7, np.float32)

    frame = texture(16, 16)[None]
    assert (Constant(Tvl1Recipe(frames=FramesRecipe(), variant=variant), Machine()).pairs(frame, frame) == 7).all()


def awkward_pairs():
    """Yield constant frames, noise and scene cuts, in tiny, thin and odd sizes."""
    rng = np.random.default_rng(0)
    for size in [(1, 1), (1, 40), (40, 1), (2, 3), (16, 16), (16, 301), (301, 16), (20, 21), (31, 33), (63, 70)]:
        black, white = np.zeros(size, np.uint8), np.full(size, 255, np.uint8)
        noise, other_noise = rng.integers(0, 256, (2, *size), np.uint8)
        scene, other_scene = (texture(*size, seed)[..., 0] for seed in (1, 2))
        yield from [(black, black), (black, white), (noise, other_noise), (scene, other_scene), (white, scene)]


def digest_of_awkward_inputs():
    digest = hashlib.sha256()
    for estimator, pair in product(VARIANTS.values(), awkward_pairs()):
        flow = estimator.calc(*pair)
        assert flow.shape == (*pair[0].shape, 2) and np.isfinite(flow).all()
        digest.update(flow.tobytes())
    image = np.ones((5, 9), np.float32)
    for value in (np.nan, np.inf, -np.inf, 1e30, -1e30):  # no flow may lead outside the texture
        DataTerm(image, image).linearise(np.full((5, 2, 10), value, np.float32))
    return digest.hexdigest()


def test_bounds_checks_pass_and_a_generic_cpu_gives_equal_bytes():
    checked = subprocess.run(
        [sys.executable, "-c", f"import {__name__} as tests; print(tests.digest_of_awkward_inputs())"],
        env=os.environ | {"NUMBA_BOUNDSCHECK": "1", "NUMBA_CPU_NAME": "generic"},
        cwd=Path(__file__).parents[3],
        capture_output=True,
        text=True,
    )
    assert checked.returncode == 0, checked.stderr
    assert checked.stdout.strip() == digest_of_awkward_inputs()


def test_images_of_different_sizes_are_rejected():
    with pytest.raises(ValueError, match=r"shapes \(16, 319\) and \(16, 320\)"):
        VARIANTS["tsn"].calc(np.zeros((16, 319), np.uint8), np.zeros((16, 320), np.uint8))


def test_kernels_release_the_gil_so_that_threads_scale():
    assert kernel(lambda: 0).targetoptions["nogil"]
