"""AR-Net: training, scoring, sampling and losses."""

from pathlib import Path
from typing import Any, ClassVar

import numpy as np
import pytest
import torch

from features.errors import ConfigError
from features.models.arnet.model import centre_loss, dynamic_mil_loss
from features.models.arnet.recipe import ArNetRecipe
from features.models.arnet.sampling import ArNetSampler, sample_jittered, sample_window
from features.models.bags import load_bags, mean_over_crops
from features.recipe import Context
from features.store.store import Store
from tests.models.bags import balanced_videos, clips_video
from tests.models.clip_model_conformance import ClipModelConformance, TrainedModel

CONTEXT = Context("any", (), {})


class TestArNet(ClipModelConformance):
    recipe = ArNetRecipe
    tiny: ClassVar[dict[str, Any]] = {"sample_size": 2, "epochs": 5, "learning_rate": 2e-2, "centre_weight": 1.0}

    @pytest.mark.parametrize("network", ["mean", "sequence"])
    def test_temporal_networks_train(self, store: Store, tmp_path: Path, network: str) -> None:
        model = self.train(store, "a", self.made(network=network), balanced_videos(store), tmp_path / "resume")
        losses = [loss for loss, *_ in model.meta["statistics"]["losses"]]
        assert [entry["loss"] for entry in model.meta["statistics"]["history"]] == losses
        assert losses[-1] < np.log(2)

    def test_model_records_training_statistics(self, taught: TrainedModel) -> None:
        statistics = taught.model.meta["statistics"]
        expected = {"videos": 6, "abnormal_videos": 3, "rows": 6 + 7 + 8 + 5 + 6 + 7, "channels": 16, "steps": 30}
        assert {name: statistics[name] for name in expected} == expected

    def test_crops_are_averaged(self, store: Store, tmp_path: Path) -> None:
        bags = load_bags([clips_video(store, "ten", 5, crops=10)], mean_over_crops, tmp_path)
        with store.open("clips", bags.keys[0]) as artifact:
            np.testing.assert_allclose(bags[0], artifact["features"][:].mean(axis=1))


def test_defaults_are_the_published_settings() -> None:
    recipe = ArNetRecipe.resolve({"name": "arnet", "label": "any"}, CONTEXT)
    settings = (recipe.sample_size, recipe.max_seqlen, recipe.k, recipe.epochs, recipe.learning_rate)
    assert settings == (30, 300, 4, 20, 1e-4)
    assert (recipe.dmil_weight, recipe.centre_weight, recipe.weight_decay, recipe.dropout) == (1, 20, 5e-4, 0.7)


@pytest.mark.parametrize(
    ("choice", "message"),
    [
        ({"epoch": 3}, r"model arnet has no parameter 'epoch' \(did you mean 'epochs'\?\)"),
        ({"network": "lstm"}, "model arnet: network: .*'single', 'mean' or 'sequence'"),
        ({"k": 0}, "model arnet: k: "),
    ],
)
def test_invalid_entry_is_rejected(choice: dict, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        ArNetRecipe.resolve({"name": "arnet", **choice}, CONTEXT)


def test_batch_has_abnormal_videos_first_and_is_zero_padded(store: Store, tmp_path: Path) -> None:
    recipe = ArNetRecipe(sample_size=3, max_seqlen=6)
    batch = ArNetSampler(load_bags(balanced_videos(store), mean_over_crops, tmp_path), recipe).batch(0)
    assert batch.abnormal.tolist() == [True] * 3 + [False] * 3
    assert sorted(batch.lengths[:3]) == [6, 6, 6] and sorted(batch.lengths[3:]) == [5, 6, 6]
    short = batch.lengths.argmin()
    assert batch.clips.shape == (6, 6, 16) and not batch.clips[short, 5:].any() and batch.clips[short, :5].all()


def test_batches_depend_only_on_step_and_seed(store: Store, tmp_path: Path) -> None:
    bags = load_bags(balanced_videos(store), mean_over_crops, tmp_path)
    first, again, other, seed = (
        ArNetSampler(bags, ArNetRecipe(sample_size=2, seed=seed)).batch(step).clips.sum()
        for seed, step in ((0, 0), (0, 0), (0, 1), (1, 0))
    )
    assert first == again and len({first, other, seed}) == 3


def inclusive(low: np.ndarray, high: np.ndarray) -> np.ndarray:
    return np.asarray(np.random.default_rng(0).integers(low, high, endpoint=True))


def test_jittered_sample_is_ordered_and_evenly_spread() -> None:
    chosen = sample_jittered(1000, 300, inclusive)
    even = np.arange(300) * 1000 / 300
    assert (np.diff(chosen) >= 0).all() and chosen[-1] == 996
    assert (chosen >= even.astype(int)).all() and (chosen[:-1] <= even[1:]).all()


def test_every_window_can_be_sampled_including_the_last() -> None:
    draw = np.random.default_rng(0)
    starts = {
        int(sample_window(8, 5, lambda a, b: np.asarray(draw.integers(a, b, endpoint=True)))[0]) for _ in range(99)
    }
    assert starts == {0, 1, 2, 3}


def test_mil_loss_weights_long_videos_more_and_ignores_padding() -> None:
    scores = torch.tensor([[0.9, 0.9, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1], [0.5, 0.4, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0]])
    loss = dynamic_mil_loss(scores, torch.tensor([8, 2]), torch.tensor([True, False]), ArNetRecipe())
    assert loss.item() == pytest.approx(-(2 * np.log(0.9) + np.log(0.5)) / 3)


def test_centre_loss_is_the_variance_of_normal_videos() -> None:
    scores = torch.tensor([[0.0, 1.0], [0.2, 0.4], [0.3, 0.3]])
    assert centre_loss(scores, torch.tensor([True, False, False])).item() == pytest.approx(0.01)
    assert centre_loss(scores[:, :1], torch.tensor([True, False, False])).item() == 0
