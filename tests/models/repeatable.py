"""On a GPU, a training gives the same bits when it is repeated, resumed, or run without CUDA graphs.

`make test-gpu` runs `RepeatableTraining` on a real device, and `machines/on_mock_cuda.py` on a mock.
"""

from unittest.mock import patch

import numpy as np
import pytest
import torch

from features.extract.feature import Machine
from features.models import training
from features.models.cuda_graphs import GraphedBackward
from features.models.lbrspr.network import AutoEncoderRunner, AutoEncoders
from tests.models.gpu_models import short
from tests.models.training import CPU, Stop, assert_equal, train

# Epochs have several batches and a short one. The learning rate and the self-paced thresholds change quickly.
OPTIONS = {
    "arnet": {"epochs": 1},
    "gru": {"steps": 5},
    "lad": {"max_steps": 5},
    "lbrspr": {"epochs": 4, "warmup": 1, "batch": 6, "shrink_rate": 0.7},
    "rtfm": {"steps": 5},
    "stgnf": {"epochs": 4, "batch_size": 5, "lr_decay": 0.5},
}
GRAPHED = ("lad", "lbrspr", "stgnf")


def counting_replays():
    return patch.object(torch.cuda.CUDAGraph, "replay", autospec=True, side_effect=torch.cuda.CUDAGraph.replay)


def losses(model):
    return [entry["loss"] for entry in model.meta["statistics"]["history"]]


class RepeatableTraining:
    machine: Machine

    @pytest.fixture
    def run(self, name, videos, video_with_cubes, store, tmp_path, monkeypatch):
        monkeypatch.setattr(training, "SAVE_SECONDS", 0)
        monkeypatch.setattr(training, "REPORT_STEPS", 1)
        recipe = short(name).model_copy(update=OPTIONS[name])
        known = videos(recipe.reads[0])
        if name == "lbrspr":  # in a batch of two or three cubes, none is ever above the thresholds
            known = [*known, video_with_cubes("c", [5, 6])]

        def run(key, precision="float32", machine=self.machine, stop_after=None):
            chosen = recipe.model_copy(update={"precision": precision})
            return train(store, key, chosen, known, tmp_path / key, stop_after, machine)

        return run

    @pytest.mark.parametrize("name", OPTIONS)
    def test_repeated_and_resumed_trainings_give_the_same_bits(self, run):
        first = run("a")
        assert_equal(run("b"), first)

        with pytest.raises(Stop):
            run("c", stop_after=3)
        assert_equal(run("c"), first)

    @pytest.mark.parametrize("name", OPTIONS)
    def test_the_checkpoint_of_a_cpu_resumes(self, run):
        with pytest.raises(Stop):
            run("a", machine=CPU, stop_after=2)
        on_cpu = losses(run("b", machine=CPU))
        resumed = losses(run("a"))

        assert resumed[0] == on_cpu[0] and len(resumed) == len(on_cpu)
        assert np.isfinite(resumed).all()

    @pytest.mark.parametrize("name", GRAPHED)  # the others have dropout, and each device has its own random numbers
    def test_the_losses_follow_those_of_a_cpu(self, run):
        np.testing.assert_allclose(losses(run("a")), losses(run("b", machine=CPU)), rtol=0.05)

    @pytest.mark.parametrize(
        ("name", "precision"),
        [*((name, "float32") for name in GRAPHED), ("lbrspr", "tf32"), ("lbrspr", "bfloat16"), ("lad", "bfloat16")],
    )
    def test_graphs_change_no_bit(self, run, precision):
        with counting_replays() as replay:
            graphed = run("a", precision)
        assert replay.call_count >= 4

        with patch.object(GraphedBackward, "_run_on_gpu", lambda self, inputs: self._recorder.warm_up(inputs)):
            eager = run("b", precision)
        assert_equal(graphed, eager)
        assert losses(graphed) == losses(eager)

    def test_lbrspr_keeps_the_statistics_and_errors_of_a_cpu(self):
        frames = torch.rand(4, 15, 32, 32, generator=torch.Generator().manual_seed(0))
        results = []
        for device in (torch.device("cpu"), torch.device(self.machine.device)):
            engine = AutoEncoderRunner(training.build_seeded(0, lambda: AutoEncoders(False)), device, "float32")
            with training.deterministic_mode(device):
                in_training = engine.frame_errors(frames.to(device))
                in_scoring, _ = engine.eval_errors(frames.to(device), None)
            results.append([in_training, in_scoring, *engine.network.buffers()])
        torch.testing.assert_close(*results, rtol=1e-4, atol=1e-5, check_device=False)
