"""Batches from a file that is not cached: exactly their bytes, one step ahead, in order."""

import os
import resource
import sys
from threading import Event

import numpy as np
import pytest
import torch

from features.datasets.base import ABNORMAL, NORMAL, Annotation
from features.models.arnet.recipe import ArNetRecipe
from features.models.arnet.sampling import ArNetSampler
from features.models.bags import Bags
from features.models.batches import read_ahead
from features.models.lad.recipe import LadRecipe
from features.models.lad.sampling import LadSampler
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.lbrspr.samples import CubeSamples, _allocate_samples

FSYNC = True
CPU = torch.device("cpu")


def bytes_read():
    return 512 * resource.getrusage(resource.RUSAGE_SELF).ru_inblock


def uncached(path, shape, dtype):
    if sys.platform != "linux":
        pytest.skip("needs Linux to evict a file")
    with path.open("wb", buffering=0) as file:
        file.write(np.ones(shape, dtype).data)
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return np.memmap(path, dtype, "r", shape=shape)


def read_by(function):
    before = bytes_read()
    function()
    return bytes_read() - before or pytest.skip("this file system does not count reads")


def test_a_batch_of_cubes_reads_its_own_bytes(tmp_path):
    frames = uncached(tmp_path / "frames", (1000, 32, 32, 15), np.uint8)
    flow = uncached(tmp_path / "flow", (1000, 32, 32, 10), np.int16)
    samples = CubeSamples(frames, flow, np.ones((1000, 2), np.float32), np.zeros((1000, 2), np.int64))
    samples.batch(np.array([0]), CPU)  # loads torch's code
    assert read_by(lambda: samples.batch(np.arange(999, 0, -50), CPU)) <= 2 * 20 * 35_840


@pytest.mark.parametrize("model", ["arnet", "lad"])
def test_a_batch_of_clips_reads_its_own_bytes_and_the_next_ones(tmp_path, model):
    rows = uncached(tmp_path / "bags", (4000, 2048), np.float32)
    bags = Bags(rows, np.arange(0, 4001, 200), (Annotation(ABNORMAL), Annotation(NORMAL)) * 10, ())
    if model == "arnet":
        sampler = ArNetSampler(bags, ArNetRecipe(sample_size=4, max_seqlen=5))
    else:
        sampler = LadSampler(bags, np.ones((4000, 16), np.int8), LadRecipe(sample_size=4, max_seqlen=5))
    batch_bytes = 8 * 5 * rows.strides[0]
    assert batch_bytes < read_by(lambda: sampler.batch(0)) <= 3 * batch_bytes


def test_cubes_from_a_file_equal_those_in_memory(tmp_path):
    steps, batches = np.array_split(np.random.default_rng(0).permutation(20), 6), []
    for memory in (0, 2**30):
        samples = _allocate_samples(20, LbrsprRecipe(), tmp_path, memory)
        for array in (samples.frames, samples.flow, samples.factors):
            array[:] = np.random.default_rng(1).integers(200, size=array.shape)
        batches.append([samples.batch(rows, CPU) for rows in steps] if memory else [*samples.batches(steps, CPU)])
    torch.testing.assert_close(*batches, rtol=0, atol=0, check_stride=True)


def test_reading_is_one_step_ahead():
    started = [Event() for _ in range(4)]
    batches = read_ahead(lambda step: started[step].set() or step, range(4))
    assert next(batches) == 0 and started[1].wait(60) and not started[2].is_set()
    assert list(batches) == [1, 2, 3]
