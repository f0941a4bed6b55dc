"""RTFM: training, scoring, sampling and losses."""

import tracemalloc
from pathlib import Path
from typing import Any, ClassVar
from unittest.mock import patch

import numpy as np
import pytest
import torch

from features.errors import ConfigError, DatasetError
from features.models.rtfm.model import magnitude_loss, sample_videos, select_top_k, smoothness_loss
from features.models.rtfm.network import RtfmNetwork, RtfmOutput, init_random
from features.models.rtfm.recipe import RtfmRecipe
from features.recipe import Context
from features.store.store import Store
from tests.models.bags import balanced_videos, clips_video
from tests.models.clip_model_conformance import ClipModelConformance

pytestmark = pytest.mark.integration

CONTEXT = Context("any", (), {})


class TestRtfm(ClipModelConformance):
    recipe = RtfmRecipe
    tiny: ClassVar[dict[str, Any]] = {
        **{"sample_size": 2, "steps": 60, "learning_rate": 5e-3, "weight_decay": 0.0},
        **{"segments": 6, "k": 2, "margin": 10.0, "magnitude_weight": 1e-2, "dropout": 0.0},
    }

    def test_ten_crop_features_train_and_score(self, store: Store, tmp_path: Path) -> None:
        model = self.train(store, "a", self.made(), balanced_videos(store, crops=10), tmp_path / "resume")
        new = clips_video(store, "new", 9, (4,), crops=10, split="test")
        assert self.score(store, "b", model, self.made(), [new])["scores"].shape == (9 * 16,)

    def test_dimension_not_divisible_by_8_is_rejected(self, store: Store, tmp_path: Path) -> None:
        with pytest.raises(
            DatasetError, match="rtfm: features have 12 dimensions, but the network needs a multiple of 8"
        ):
            self.train(store, "a", self.made(), balanced_videos(store, channels=12), tmp_path / "resume")

    def test_a_video_is_pooled_one_segment_at_a_time(self, store: Store, tmp_path: Path) -> None:
        videos = [clips_video(store, "long", 3210, odd, crops=10, channels=128) for odd in ((), (4,))]
        recipe = RtfmRecipe(sample_size=1)
        with patch("features.models.rtfm.model.train_on_bags") as train_on_bags:
            tracemalloc.start()
            try:
                self.train(store, "a", recipe, videos, tmp_path / "resume")
                _, peak = tracemalloc.get_traced_memory()
            finally:
                tracemalloc.stop()

        clips = videos[0].open("clips")["features"][:]
        expected = [part.mean(axis=0) for part in np.split(clips, np.arange(1, 32) * 3210 // 32)]
        bags = train_on_bags.call_args.args[0]
        np.testing.assert_array_equal(bags[1], expected)
        assert peak < 0.2 * clips.nbytes


def test_defaults_are_the_published_settings() -> None:
    recipe = RtfmRecipe.resolve({"name": "rtfm"}, CONTEXT)
    assert (recipe.segments, recipe.k, recipe.margin, recipe.dropout) == (32, 3, 100, 0.7)
    assert (recipe.sample_size, recipe.steps, recipe.learning_rate, recipe.weight_decay) == (32, 15_000, 1e-3, 5e-3)
    assert (recipe.magnitude_weight, recipe.smooth_weight, recipe.sparsity_weight) == (1e-4, 8e-4, 8e-3)


def test_k_above_the_segment_count_is_rejected() -> None:
    with pytest.raises(ConfigError, match="model rtfm: cannot select 5 of 4 segments; lower the option 'k'"):
        RtfmRecipe.resolve({"name": "rtfm", "segments": 4, "k": 5}, CONTEXT)


def test_epoch_samples_without_replacement_and_drops_the_last_batch() -> None:
    group, recipe = np.arange(100, 107), RtfmRecipe(sample_size=3)
    first, second, again = (sample_videos(group, 0, recipe, step) for step in range(3))
    assert len({*first, *second}) == 6 and {*first, *second, *again} <= set(group)
    np.testing.assert_array_equal(first, sample_videos(group, 0, recipe, 0))
    assert not np.array_equal(first, sample_videos(group, 1, recipe, 0))


@torch.no_grad()
def test_non_local_block_starts_as_the_identity() -> None:
    block = init_random(32, RtfmRecipe()).Aggregate.non_local
    clips = torch.rand(2, 8, 5)
    torch.testing.assert_close(block(clips), clips)


@torch.no_grad()
def test_reordered_non_local_products_match_the_reference() -> None:
    block = RtfmNetwork(64, RtfmRecipe()).Aggregate.non_local.eval()
    torch.nn.init.ones_(block.W[1].weight)
    clips = torch.rand(2, 16, 7)
    pairs = block.theta(clips).transpose(1, 2) @ block.phi(clips) / 7
    as_published = block.W((pairs @ block.g(clips).transpose(1, 2)).transpose(1, 2)) + clips
    torch.testing.assert_close(block(clips), as_published)


def test_top_k_selects_the_largest_magnitudes() -> None:
    magnitudes, scores = torch.tensor([[1.0, 9.0, 5.0, 7.0]]), torch.tensor([[0.1, 0.2, 0.3, 0.6]])
    features = torch.arange(8.0).reshape(1, 1, 4, 2)
    score, norm = select_top_k(RtfmOutput(features, magnitudes, scores), RtfmRecipe(k=2), training=False)
    assert score.item() == pytest.approx(0.4)
    assert norm.item() == pytest.approx(np.hypot(4, 5))


def test_dropout_masks_top_k_candidates_in_training() -> None:
    answers = RtfmOutput(torch.ones(1, 1, 8, 2), torch.arange(8.0)[None] + 1, torch.arange(8.0)[None])
    with torch.random.fork_rng():
        torch.manual_seed(0)
        selected = {select_top_k(answers, RtfmRecipe(k=1), training=True)[0].item() for _ in range(50)}
    assert {7.0} < selected


def test_magnitude_loss_targets_the_margin_and_zero() -> None:
    assert magnitude_loss(torch.tensor([[100.0]]), torch.tensor([[0.0]]), 100).item() == 0
    assert magnitude_loss(torch.tensor([[97.0]]), torch.tensor([[2.0]]), 100).item() == 25


def test_smoothness_loss_spans_video_boundaries() -> None:
    assert smoothness_loss(torch.tensor([[0.0, 1.0], [3.0, 3.0]])).item() == 1 + 4
