"""The LAD2000 model: training, scoring, sampling and windowing."""

from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar

import numpy as np
import pytest
import torch

from features.datasets.base import NORMAL, Annotation
from features.errors import ConfigError, DatasetError
from features.models.bags import load_bags, mean_over_crops
from features.models.lad.network import LadNetwork
from features.models.lad.recipe import LadRecipe
from features.models.lad.sampling import (
    LadSampler,
    class_names,
    clip_labels,
    max_over_windows,
    read_labels,
    score_frame_ranges,
    window_clips,
)
from features.recipe import Context
from features.store.store import Store
from tests.models.bags import balanced_videos, clips_video
from tests.models.clip_model_conformance import ClipModelConformance, TrainedModel

pytestmark = pytest.mark.integration


class TestLad(ClipModelConformance):
    recipe = LadRecipe
    tiny: ClassVar[dict[str, Any]] = {"max_seqlen": 2, "sample_size": 2, "max_epoch": 4, "learning_rate": 2e-3}

    def test_predicted_class_of_each_video_is_recorded(self, store: Store, tmp_path: Path) -> None:
        model = self.train(store, "a", self.made(), balanced_videos(store, category="Fighting"), tmp_path / "resume")
        new = [clips_video(store, "new", 6, range(6), split="test"), clips_video(store, "calm", 6, split="test")]
        scores = self.score(store, "b", model, self.made(), new)
        assert model.meta["statistics"]["classes"] == ["Fighting", NORMAL]
        assert scores.meta["statistics"]["categories"] == ["Fighting", NORMAL]

    def test_a_video_gets_the_class_with_the_highest_mean_over_its_windows(
        self, taught: TrainedModel, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        def score_windows(network: LadNetwork, features: np.ndarray, windows: np.ndarray) -> Any:
            # The first class has the most confident window and the most windows, but the lower mean.
            first = np.array([0.99, 0.51, 0.51, 0.51, 0.02, 0.02], np.float32)
            return np.stack([first, 1 - first], axis=1), np.zeros((*windows.shape, 16), np.float32)

        monkeypatch.setattr("features.models.lad.model.score_windows", score_windows)
        new = [clips_video(taught.store, "mixed", 12, split="test")]
        statistics = self.score(taught.store, "9", taught.model, self.made(), new).meta["statistics"]
        first, second = taught.model.meta["statistics"]["classes"]
        assert statistics["window_categories"] == [{first: 4, second: 2}]
        assert statistics["categories"] == [second]

    def test_published_window_rule_gives_different_scores(self, taught: TrainedModel) -> None:
        new = [clips_video(taught.store, "seven", 7, (2, 3), split="test")]
        ordered, mixed = (
            self.score(taught.store, key, taught.model, self.made(windows=windows), new)["scores"][:]
            for key, windows in (("7", "ordered"), ("8", "published"))
        )
        assert not np.array_equal(ordered, mixed)

    def test_abnormal_videos_without_frame_labels_are_rejected_or_fully_abnormal(
        self, store: Store, tmp_path: Path
    ) -> None:
        videos = balanced_videos(store, timed=False)
        with pytest.raises(DatasetError, match=r"training video .* has no frame labels.* or set 'unknown: abnormal'"):
            self.train(store, "a", self.made(), videos, tmp_path / "resume")
        model = self.train(store, "a", self.made(unknown="abnormal"), videos, tmp_path / "resume")
        assert model.meta["statistics"]["abnormal_share"] == pytest.approx((6 + 7 + 8) / (6 + 7 + 8 + 5 + 6 + 7))

    def test_dimension_not_divisible_by_16_is_rejected(self, store: Store, tmp_path: Path) -> None:
        with pytest.raises(
            DatasetError, match="lad: features have 24 dimensions, but the network needs a multiple of 16"
        ):
            self.train(store, "a", self.made(), balanced_videos(store, channels=24), tmp_path / "resume")

    def test_without_normal_videos_both_halves_of_a_batch_use_all_videos(self, store: Store, tmp_path: Path) -> None:
        videos = balanced_videos(store)[:3]
        recipe = LadRecipe(max_seqlen=2, sample_size=3)
        batch = LadSampler(load_bags(videos, mean_over_crops, tmp_path), read_labels(videos, recipe), recipe).batch(0)
        assert len(batch.clips) == 6 and set(batch.classes) == {0}


@pytest.mark.parametrize(
    ("dataset", "settings"),
    [
        ("lad2000", (5, 30, 100, 1e-4)),
        ("shanghaitech-weak", (10, 30, 100, 1e-4)),
        ("ucf_crime", (10, 30, 100, 1e-4)),
        ("lad2000-avenue", (10, 4, 300, 5e-5)),
        ("ucsdped2", (10, 4, 300, 5e-5)),
        ("folder", (5, 30, 100, 1e-4)),
    ],
)
def test_dataset_selects_the_reference_settings(dataset: str, settings: tuple) -> None:
    recipe = LadRecipe.resolve({"name": "lad"}, Context(dataset, (), {}))
    assert isinstance(recipe, LadRecipe) and (recipe.class_weight, recipe.score_weight) == (1, 10)
    assert (recipe.max_seqlen, recipe.sample_size, recipe.max_epoch, recipe.learning_rate) == settings


def test_entry_can_override_a_preset() -> None:
    recipe = LadRecipe.resolve({"name": "lad", "preset": "avenue", "sample_size": 3}, Context("folder", (), {}))
    assert (recipe.max_seqlen, recipe.sample_size) == (10, 3)
    with pytest.raises(ConfigError, match=r"no preset 'avenu' \(did you mean 'avenue'\?\); available: shanghaitech"):
        LadRecipe.resolve({"name": "lad", "preset": "avenu"}, Context("folder", (), {}))


@pytest.mark.parametrize(("clips", "windows"), [(1, 1), (5, 1), (6, 6), (10, 6), (11, 11)])
def test_last_clip_is_repeated_to_fill_windows(clips: int, windows: int) -> None:
    indices = window_clips(clips, 5, "ordered")
    assert indices.shape == (windows, 5) and indices[0, 0] == 0 and indices[-1, -1] == clips - 1
    assert (np.diff(indices, axis=1) <= 1).all()


def test_the_published_windows_mix_clips_of_different_windows() -> None:
    np.testing.assert_array_equal(window_clips(4, 2, "published"), [[0, 2], [1, 2], [1, 3]])
    np.testing.assert_array_equal(window_clips(2, 2, "published"), window_clips(2, 2, "ordered"))


def test_clip_score_is_the_maximum_over_its_windows() -> None:
    scores = np.array([[[1.0], [2.0]], [[5.0], [3.0]], [[4.0], [0.5]]])
    np.testing.assert_array_equal(max_over_windows(scores, 3), [[1.0], [5.0], [4.0]])


@pytest.mark.parametrize(
    ("start", "stop", "first", "after"),
    [
        (32, 48, np.arange(32, 48), np.arange(33, 49)),
        (32, 35, [32, 33, 34, *[35] * 13], [33, 34, *[35] * 14]),
        (0, 32, np.arange(0, 32, 2), np.arange(2, 34, 2)),
        (0, 20, [0, 2, 3, 4, 5, 7, 8, 9, 10, 12, 13, 14, 15, 17, 18, 19], None),
    ],
    ids=["as published", "short", "twice as long", "uneven"],
)
def test_each_score_of_a_clip_covers_its_own_frames(start: int, stop: int, first: Any, after: Any) -> None:
    ranges = score_frame_ranges(np.array([start]), np.array([stop]))
    np.testing.assert_array_equal(ranges[0][0], first)
    np.testing.assert_array_equal(ranges[1][0], [*first[1:], stop] if after is None else after)


def test_clip_labels_come_from_the_scored_frames() -> None:
    labels = np.arange(40)
    selected = clip_labels(labels, np.array([0, 16, 0]), np.array([16, 20, 32]))
    np.testing.assert_array_equal(selected[0], np.arange(16))
    np.testing.assert_array_equal(selected[1], [16, 17, 18, *[19] * 13])
    np.testing.assert_array_equal(selected[2], np.arange(0, 32, 2))


def test_windows_of_abnormal_videos_contain_an_anomaly(store: Store, tmp_path: Path) -> None:
    videos = [clips_video(store, f"long {n}", 12, (n,)) for n in range(4)] + balanced_videos(store)[3:]
    recipe = LadRecipe(max_seqlen=3, sample_size=2, tries=99)
    sampler = LadSampler(load_bags(videos, mean_over_crops, tmp_path), read_labels(videos, recipe), recipe)
    for step in range(20):
        batch = sampler.batch(step)
        assert batch.labels[:2].any(axis=(1, 2)).all() and not batch.labels[2:].any()
        odd = batch.clips[..., 0] > 2
        np.testing.assert_array_equal(batch.labels.any(axis=2), odd)


def test_classes_are_sorted_anomalies_then_normal() -> None:
    classes = class_names([Annotation(name) for name in ("Fire", NORMAL, "Crash", "Fire")])
    assert classes == ["Crash", "Fire", NORMAL]
    assert class_names([Annotation("Fire")]) == ["Fire"]


def test_unknown_frames_of_normal_videos_are_normal(store: Store) -> None:
    video = replace(clips_video(store, "calm"), annotation=Annotation(NORMAL))
    assert not read_labels([video], LadRecipe()).any()


@torch.no_grad()
def test_layerwise_and_stepwise_evaluation_agree() -> None:
    recipe = LadRecipe(max_seqlen=3)
    network, windows = LadNetwork(32, 2, recipe), torch.rand(2, 3, 32)
    first, second = network.convlstm1, network.convlstm2
    hidden = [(torch.zeros(2, 128, 4, 4), torch.zeros(2, 128, 4, 4))] * 2
    for step in windows.reshape(2, 3, 2, 4, 4).transpose(0, 1):
        hidden[0] = one_step(first.Gates, step, *hidden[0])
        hidden[1] = one_step(second.Gates, hidden[0][0], *hidden[1])
    z = network.fc_down(hidden[1][0].flatten(1)).relu()
    torch.testing.assert_close(network(windows)[0], network.cls_head(z))


def one_step(gates: torch.nn.Conv2d, given: torch.Tensor, hidden: torch.Tensor, cell: torch.Tensor) -> tuple:
    into, keep, out, candidate = gates(torch.cat([given, hidden], dim=1)).chunk(4, dim=1)
    cell = keep.sigmoid() * cell + into.sigmoid() * candidate.tanh()
    return out.sigmoid() * cell.tanh(), cell
