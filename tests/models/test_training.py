"""The training loop shared by the neural models."""

import os
from pathlib import Path

import numpy as np
import pytest
import torch
from torch import Tensor, nn

from features.errors import ConfigError, FeaturesError
from features.models.training import CheckpointPaths, TrainingSchedule, build_seeded, deterministic_mode, train_steps


def schedule(steps: int, snapshots: int = 0) -> TrainingSchedule:
    return TrainingSchedule(steps, learning_rate=0.1, weight_decay=0.0, seed=0, snapshots=snapshots)


def noisy(network: nn.Module, step: int) -> Tensor:
    """Return a stochastic loss that is lowest when the network outputs 1."""
    loss = (network(torch.rand(4, 3)) - 1).square().mean()
    return torch.stack([loss, loss * 2])


def line() -> nn.Linear:
    return build_seeded(0, lambda: nn.Linear(3, 1))


@pytest.mark.integration
def test_losses_and_their_terms_are_averaged_over_100_steps(tmp_path: Path) -> None:
    network, lines = line(), []
    trained = train_steps(
        network, lambda step: noisy(network, step), schedule(250), CheckpointPaths(tmp_path, "x"), lines.append
    )
    assert [text.split(":")[0] for text in lines] == ["step 100 of 250", "step 200 of 250", "step 250 of 250"]
    totals, doubled = np.array(trained.losses).T
    np.testing.assert_allclose(doubled, 2 * totals)
    assert totals[2] < totals[1] < totals[0]


def test_rng_is_seeded_per_step_and_restored_afterwards(tmp_path: Path) -> None:
    drawn: list[list[float]] = []
    for _ in range(2):
        network = line()
        losses = train_steps(
            network,
            lambda step, net=network: noisy(net, step),
            schedule(5),
            CheckpointPaths(tmp_path, "x"),
            lambda text: None,
        ).losses
        drawn.append([*losses[0], torch.rand(1).item()])
    assert drawn[0][:2] == drawn[1][:2] and drawn[0][2] != drawn[1][2]


@pytest.mark.parametrize(
    ("steps", "snapshots", "early"), [(9, 0, {}), (9, 1, {}), (9, 3, {3: 1, 6: 2}), (10, 4, {2: 1, 5: 2, 7: 3})]
)
def test_snapshots_are_equally_spaced_and_the_last_is_the_model(steps: int, snapshots: int, early: dict) -> None:
    assert schedule(steps, snapshots).early == early


def test_more_snapshots_than_steps_are_rejected() -> None:
    with pytest.raises(ConfigError, match="cannot take 6 snapshots in 5 training steps; lower 'snapshots'"):
        schedule(5, 6)


def test_non_finite_loss_stops_training(tmp_path: Path) -> None:
    network = line()
    with pytest.raises(FeaturesError, match="the loss before step 5 is not finite; lower learning_rate"):
        train_steps(
            network,
            lambda step: noisy(network, step) * np.nan,
            schedule(5),
            CheckpointPaths(tmp_path, "x"),
            lambda text: None,
        )


def test_corrupt_checkpoint_is_rejected(tmp_path: Path) -> None:
    state, network = CheckpointPaths(tmp_path, "x"), line()
    state.file.write_bytes(b"no tensors")
    with pytest.raises(FeaturesError, match="damaged"):
        train_steps(network, lambda step: noisy(network, step), schedule(5), state, lambda text: None)


@pytest.mark.parametrize(("device", "mode"), [("cpu", 0), ("cuda:0", 1)])  # mode 1 warns, mode 2 would raise
def test_gpu_training_uses_deterministic_algorithms(device: str, mode: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CUBLAS_WORKSPACE_CONFIG", ":16:8")
    monkeypatch.delenv("CUBLAS_WORKSPACE_CONFIG")
    with deterministic_mode(torch.device(device)):
        assert torch.get_deterministic_debug_mode() == mode
        assert os.environ.get("CUBLAS_WORKSPACE_CONFIG") == (":4096:8" if mode else None)
        assert torch.backends.cudnn.deterministic and not torch.backends.cudnn.allow_tf32
    assert torch.get_deterministic_debug_mode() == 0
