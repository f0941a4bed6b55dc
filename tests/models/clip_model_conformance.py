"""Conformance tests for supervised clip models. A model's test class inherits `ClipModelConformance`."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, ClassVar

import numpy as np
import pytest
import torch

from features.errors import DatasetError, FeaturesError, SourceError
from features.evaluate.scores import Scores
from features.extract.feature import Machine
from features.models import training as steps
from features.models.base import Features, ModelRecipe
from features.models.scores import SNAPSHOT_SCORES
from features.store.artifact import Artifact
from features.store.store import Store
from tests.models import training
from tests.models.bags import balanced_videos, clips_video, write_clips
from tests.models.training import Stop, assert_equal


@dataclass(frozen=True)
class TrainedModel:
    """A trained model with its store, videos and recipe."""

    store: Store
    videos: list[Features]
    recipe: ModelRecipe
    model: Artifact


class ClipModelConformance:
    """Subclasses set the recipe class, and parameters with which training takes about a second."""

    recipe: ClassVar[type[ModelRecipe]]
    tiny: ClassVar[dict[str, Any]]

    train = staticmethod(training.train)
    score = staticmethod(training.score)

    def made(self, **more: Any) -> ModelRecipe:
        return self.recipe(**{**self.tiny, **more})

    @pytest.fixture(scope="class")
    def taught(self, tmp_path_factory: pytest.TempPathFactory) -> TrainedModel:
        """A model trained without interruption, with two snapshots."""
        folder = tmp_path_factory.mktemp("taught")
        store = Store(folder / "store", create=True)
        videos, recipe = balanced_videos(store), self.made(snapshots=2)
        return TrainedModel(store, videos, recipe, self.train(store, "a", recipe, videos, folder / "resume"))

    def test_resumed_training_is_bit_identical(
        self, taught: TrainedModel, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(steps, "SAVE_SECONDS", 0)
        monkeypatch.setattr(steps, "REPORT_STEPS", 10)
        with pytest.raises(Stop):
            self.train(taught.store, "b", taught.recipe, taught.videos, tmp_path, stop_after=2)
        assert (tmp_path / "training.safetensors").exists()
        assert_equal(taught.model, self.train(taught.store, "b", taught.recipe, taught.videos, tmp_path))

    def test_training_is_independent_of_video_order(self, taught: TrainedModel, tmp_path: Path) -> None:
        backwards = self.train(taught.store, "c", taught.recipe, taught.videos[::-1], tmp_path)
        assert_equal(taught.model, backwards)

    def test_another_seed_gives_another_model(self, taught: TrainedModel, tmp_path: Path) -> None:
        other = self.train(taught.store, "d", self.made(seed=1), taught.videos, tmp_path)
        one = taught.model
        assert not any(np.array_equal(one[name][:], other[name][:]) for name in other.names if one[name].ndim > 1)

    def test_model_detects_abnormal_clips_of_new_videos(self, taught: TrainedModel) -> None:
        new = clips_video(taught.store, "new", 9, (4, 5), split="test")
        scores = self.score(taught.store, "1", taught.model, taught.recipe, [new])
        frame_scores = Scores(scores).frames(new.source)
        assert frame_scores[64:96].min() > np.concatenate([frame_scores[:48], frame_scores[112:]]).max()

    def test_snapshots_are_scored_and_the_last_equals_the_model(self, taught: TrainedModel, tmp_path: Path) -> None:
        store, tests = taught.store, [clips_video(taught.store, name, 7, (3,), split="test") for name in "xy"]
        plain = self.train(store, "e", self.made(), taught.videos, tmp_path)
        once = self.score(store, "2", plain, self.made(), tests)
        often = self.score(store, "3", taught.model, taught.recipe, tests)
        snapshots = often[SNAPSHOT_SCORES][:]
        assert SNAPSHOT_SCORES not in once.names and snapshots.shape == (2 * 7 * 16, 2)
        np.testing.assert_array_equal(often["scores"][:], once["scores"][:])
        np.testing.assert_array_equal(snapshots[:, 1], once["scores"][:])
        assert not np.array_equal(snapshots[:, 0], snapshots[:, 1])

    def test_half_precision_gives_nearly_the_same_scores(self, taught: TrainedModel) -> None:
        new = clips_video(taught.store, "long", 30, (4, 5), split="test")
        whole, half = (
            self.score(taught.store, key, taught.model, self.made(precision=precision), [new])["scores"][:]
            for key, precision in (("4", "float32"), ("5", "bfloat16"))
        )
        assert not np.array_equal(whole, half)
        np.testing.assert_allclose(half, whole, atol=0.03)

    def test_checkpoint_of_other_videos_or_labels_is_rejected(
        self, store: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(steps, "SAVE_SECONDS", 0)
        monkeypatch.setattr(steps, "REPORT_STEPS", 10)
        videos = balanced_videos(store, 4)
        with pytest.raises(Stop):
            self.train(store, "a", self.made(), videos, tmp_path / "one", stop_after=2)
        for others in (videos[:-1], [replace(videos[0], annotation=videos[-1].annotation), *videos[1:]]):
            with pytest.raises(FeaturesError, match="belongs to another training"):
                self.train(store, "a", self.made(), others, tmp_path / "one")

    def test_too_few_videos_of_one_class_are_rejected(self, store: Store, tmp_path: Path) -> None:
        videos = balanced_videos(store)
        with pytest.raises(DatasetError, match="1 of 4 training videos are abnormal, but each step samples 2 of them"):
            self.train(store, "a", self.made(), [videos[0], *videos[3:]], tmp_path / "resume")

    def test_unlabelled_videos_are_rejected(self, store: Store, tmp_path: Path) -> None:
        unknown = replace(balanced_videos(store)[0], annotation=None)
        with pytest.raises(
            DatasetError, match=f"training video {unknown.source[:12]} is not labelled as normal or abnormal"
        ):
            self.train(store, "a", self.made(), [unknown], tmp_path / "resume")

    def test_mismatched_feature_shapes_are_rejected(self, store: Store, tmp_path: Path) -> None:
        wide = clips_video(store, "wide", channels=32)
        with pytest.raises(
            DatasetError, match=r"features of training video .* have shape .* use the same clips recipe"
        ):
            self.train(store, "a", self.made(), [*balanced_videos(store), wide], tmp_path / "resume")

    def test_non_finite_features_are_rejected(self, taught: TrainedModel, tmp_path: Path) -> None:
        store, new = taught.store, clips_video(taught.store, "odd", 4)
        odd = replace(new, open=lambda kind: store.open(kind, "f" * 64))
        write_clips(store, "f" * 64, np.full((4, 1, 16), np.nan, np.float32))
        with pytest.raises(DatasetError, match=f"features of training video {odd.source[:12]} are not finite"):
            self.train(store, "f", self.made(), [*taught.videos, odd], tmp_path)
        with pytest.raises(SourceError, match=f"video {odd.source[:12]}: scores are not finite"):
            self.score(store, "6", taught.model, self.made(), [odd])

    def test_trains_on_labelled_training_videos_and_scores_test_videos(self) -> None:
        recipe = self.made()
        assert (recipe.trains_on, recipe.scores_on) == (("train",), ("test",))
        assert recipe.reads == ("clips",) and recipe.taught

    @pytest.mark.gpu
    @pytest.mark.skipif(not torch.cuda.is_available(), reason="no CUDA device")
    def test_gpu_trained_model_scores_the_same_on_the_cpu(self, taught: TrainedModel, tmp_path: Path) -> None:
        new = clips_video(taught.store, "new", 9, (4, 5), split="test")
        with taught.store.create("model", "9" * 64, recipe=taught.recipe, inputs={}) as out:
            taught.recipe.load(Machine("cuda:0")).train(taught.videos, out, tmp_path, lambda line: None)
        model = taught.store.open("model", "9" * 64)
        with taught.store.create("scores", "9" * 64, recipe=taught.recipe, inputs={}) as out:
            taught.recipe.load(Machine("cuda:0")).score(model, [new], out, lambda line: None)
        actual = taught.store.open("scores", "9" * 64)["scores"][:]
        np.testing.assert_allclose(
            actual, self.score(taught.store, "0", model, taught.recipe, [new])["scores"][:], atol=1e-3
        )
        assert actual[64:96].min() > np.concatenate([actual[:48], actual[112:]]).max()
