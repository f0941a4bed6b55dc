"""When bags stay on a GPU, and what a training step then sends."""

import os
from unittest.mock import Mock

import numpy as np
import pytest
import torch

from features.datasets.base import ABNORMAL, NORMAL, Annotation
from features.extract.feature import Machine
from features.models.arnet.recipe import ArNetRecipe
from features.models.arnet.sampling import ArNetSampler
from features.models.bags import Bags
from features.models.batches.resident import ResidentRows
from features.models.progress import reporting_to
from features.models.rtfm.recipe import RtfmRecipe
from tests.compare_devices import DEVICE_VARIABLE
from tests.models.bags import clips_video
from tests.models.resident_bags import BothPaths
from tests.models.training import train
from tests.support.mock_gpu import GPU, gpu

ROWS = np.random.default_rng(0).random((50, 3), np.float32)


@pytest.mark.gpu
@pytest.mark.skipif(not torch.cuda.is_available(), reason="no CUDA device")
class TestOnCuda(BothPaths):
    machine = Machine(os.environ.get(DEVICE_VARIABLE, "cuda:0"))


@pytest.mark.parametrize(("free", "stay", "words"), [(1200, True, "keeping"), (1199, False, "from the host")])
def test_rows_stay_from_the_second_step_if_they_leave_half_the_memory(free, stay, words):
    lines = []
    resident = ResidentRows(ROWS, "meta", lines.append)
    with gpu(free) as device:
        assert [resident.begin_step() for _ in range(3)] == [False, stay, stay]
    assert device.copied == stay * ROWS.nbytes
    assert len(lines) == 1 and words in lines[0]


@pytest.mark.parametrize("device", ["cpu", "mps"])
def test_other_devices_get_no_copy(device):
    resident = ResidentRows(ROWS, device, Mock())
    assert not any(resident.begin_step() for _ in range(3))


@pytest.mark.parametrize(
    ("message", "steps", "expected"),
    [
        ("CUDA out of memory", 2, [False, True, False, False]),
        ("GET was unable to find an engine to execute this computation", 2, [False, True, False, False]),
        ("CUDA out of memory", 1, [False]),
        ("device-side assert triggered", 2, [False, True]),
    ],
)
def test_a_training_is_repeated_once_and_only_if_the_copy_may_be_the_cause(message, steps, expected, monkeypatch):
    monkeypatch.setattr("gc.collect", Mock())  # slow in a process that has loaded all tests
    resident = ResidentRows(ROWS, "meta", Mock())
    paths = []

    def fail():
        paths.extend(resident.begin_step() for _ in range(steps))
        raise RuntimeError(message)

    with gpu(), pytest.raises(RuntimeError, match=message):
        resident.run_training(fail)
    assert paths == expected


def test_arnets_row_numbers_select_its_batch():
    bags = Bags(ROWS, np.array([0, 2, 5, 16, 30, 34, 50]), (Annotation(ABNORMAL), Annotation(NORMAL)) * 3, ())
    sampler = ArNetSampler(bags, ArNetRecipe(sample_size=2, max_seqlen=7, seed=3))
    with_zeros = np.pad(ROWS, ((0, 1), (0, 0)))
    for step in range(10):
        rows, lengths, abnormal = sampler.batch_rows(step)
        batch = sampler.batch(step)
        np.testing.assert_equal((with_zeros[rows], lengths, abnormal), (batch.clips, batch.lengths, batch.abnormal))


@pytest.mark.integration
@pytest.mark.parametrize(("free", "row_bytes"), [(2**30, 8), (0, 4 * 16)], ids=["numbers", "features"])
@pytest.mark.parametrize(
    ("recipe", "rows", "other_bytes"),
    [
        # The mask of the padding, the index and target of each top score, and the indices of the normal videos.
        (ArNetRecipe(epochs=1, sample_size=2), 4 * 300, 4 * 300 + 4 * 75 * (8 + 4) + 2 * 8),
        (RtfmRecipe(steps=4, sample_size=2), 4 * 32, 0),
    ],
    ids=["arnet", "rtfm"],
)
def test_bytes_sent_per_step(recipe, rows, other_bytes, free, row_bytes, store, tmp_path):
    videos = [clips_video(store, str(n), 299 + n, range(n % 2)) for n in range(4)]
    copied = []
    with gpu(free) as device, reporting_to(lambda fraction: copied.append(device.copied)):
        train(store, "a", recipe, videos, tmp_path / "resume", machine=GPU)
    assert np.diff(copied[1:]).tolist() == [rows * row_bytes + other_bytes] * 2
