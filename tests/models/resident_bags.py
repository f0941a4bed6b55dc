"""AR-Net and RTFM train to the same bits with their bags on the GPU as with batches from the host.

`make test-gpu` runs `BothPaths` on a real device, and `machines/on_mock_cuda.py` on a mock.
"""

from importlib import import_module
from itertools import count
from unittest.mock import patch

import pytest
import torch

from features.extract.feature import Machine
from features.models import training
from features.models.arnet.recipe import ArNetRecipe
from features.models.batches import resident
from features.models.rtfm.recipe import RtfmRecipe
from tests.models.bags import balanced_videos
from tests.models.training import Stop, assert_equal, train

# Each takes six steps. Of the videos' 5 to 8 clips, AR-Net pads some and subsamples others.
RECIPES = {
    "arnet": ArNetRecipe(epochs=1, sample_size=2, max_seqlen=6, snapshots=2),
    "arnet-sequence": ArNetRecipe(epochs=1, sample_size=2, network="sequence"),
    "arnet-skip": ArNetRecipe(epochs=1, sample_size=2, skip_padding=True),
    "rtfm": RtfmRecipe(steps=6, sample_size=2, segments=5, snapshots=2),
}


def full_gpu():
    return patch("torch.cuda.mem_get_info", lambda device: (0, 2**30))


def counting_gathers():
    return patch.object(resident.ResidentRows, "gather", autospec=True, side_effect=resident.ResidentRows.gather)


def assert_same_training(one, other):
    assert_equal(one, other)
    assert one.meta["statistics"]["losses"] == other.meta["statistics"]["losses"]


@pytest.mark.parametrize("recipe", RECIPES.values(), ids=RECIPES)
class BothPaths:
    machine: Machine

    @pytest.fixture
    def run(self, recipe, store, tmp_path, monkeypatch):
        monkeypatch.setattr(training, "SAVE_SECONDS", 0)
        monkeypatch.setattr(training, "REPORT_STEPS", 1)
        monkeypatch.setattr(resident, "UPLOAD_BYTES", 800)  # several blocks, and a shorter last one
        videos = balanced_videos(store, crops=3)
        return lambda key, **more: train(store, key, recipe, videos, tmp_path / key, machine=self.machine, **more)

    @pytest.fixture
    def from_host(self, run):
        with full_gpu(), counting_gathers() as gather:
            model = run("a")
        assert not gather.called
        return model

    def test_the_paths_agree(self, run, from_host):
        with counting_gathers() as gather:
            assert_same_training(run("b"), from_host)
        assert gather.call_count == 5

    def test_each_path_resumes_the_other(self, run, from_host):
        with counting_gathers() as gather:
            with pytest.raises(Stop):
                run("b", stop_after=3)
            with full_gpu(), pytest.raises(Stop):
                run("b", stop_after=2)
            assert_same_training(run("b"), from_host)
        assert gather.call_count == 2 + 2

    @pytest.mark.parametrize("save_seconds", [0, 3600], ids=["checkpoint", "no checkpoint"])
    def test_a_step_that_runs_out_of_memory_leaves_no_trace(self, recipe, run, from_host, save_seconds, monkeypatch):
        module = import_module(f"features.models.{recipe.backend}.model")
        compute_losses = module.compute_losses
        calls = count()

        def fail_after_the_fifth_forward_pass(*arguments):
            if next(calls) == 4:
                raise torch.OutOfMemoryError("CUDA out of memory")
            return compute_losses(*arguments)

        monkeypatch.setattr(training, "SAVE_SECONDS", save_seconds)
        monkeypatch.setattr(module, "compute_losses", fail_after_the_fifth_forward_pass)
        with counting_gathers() as gather:
            assert_same_training(run("b"), from_host)
        assert gather.call_count == 4
