"""Cross-validation: no video is scored by a model that has seen it."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar

import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.schema import Config
from features.errors import ConfigError, DatasetError
from features.evaluate.scores import Scores
from features.extract.feature import Machine
from features.models.base import Features, Model, ModelRecipe, ProgressCallback, Supervision
from features.models.folds import FoldsRecipe, split_into_folds
from features.models.scores import ScoresWriter
from features.models.stgnf.recipe import StgnfRecipe
from features.registry import find
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.store.store import Store
from tests.models.bags import balanced_videos
from tests.models.training import score, train

pytestmark = pytest.mark.integration


class Remembers(ModelRecipe):
    backend: ClassVar[str] = "remembers"
    reads: ClassVar[tuple[str, ...]] = ()
    taught: ClassVar[Supervision] = "videos"

    seed: int = 0

    def load(self, machine: Machine) -> Memory:
        return Memory(self, machine)


class Memory(Model[Remembers]):
    """Scores 1 for its training videos and 0 for others."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        out.add(ArraySpec("lengths", "int64", ()))
        out.append("lengths", np.array([video.frames for video in videos]))
        out.note(seen=[video.source for video in videos])

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        seen = model.meta["statistics"]["seen"]
        assert model.names == ("lengths",) and len(model["lengths"][:]) == len(seen)
        writer = ScoresWriter(out)
        for video in videos:
            objects = np.array([[0, 0, 0, 1, 1, video.frames]])
            writer.video(video.source, np.full(video.frames, float(video.source in seen)), objects)
        writer.close()
        out.note(remarks=["it remembers"], threshold=0.5)


def video(name: str, frames: int, split: str = "test") -> Features:
    return Features(name * 64, frames, 10, 10, split, lambda kind: pytest.fail(kind))


VIDEOS = [video(name, 3 + number) for number, name in enumerate("abcde")]


@pytest.mark.parametrize(("folds", "expected"), [(2, 0), (5, 0), ("same-videos", 1)])
def test_a_video_is_scored_by_a_model_that_has_not_seen_it(
    folds: Any, expected: float, store: Store, tmp_path: Path
) -> None:
    recipe = FoldsRecipe.around(Remembers(), folds)
    normal = video("f", 9, "train")
    trained = train(store, "a", recipe, [normal, *VIDEOS], tmp_path / "resume")
    assert all(normal.source in statistics["seen"] for statistics in trained.meta["statistics"]["facts"])
    unlabelled = video("0", 4)
    scores = Scores(score(store, "b", trained, recipe, [*VIDEOS, unlabelled]))
    for each in VIDEOS:
        assert scores.frames(each.source).tolist() == [expected] * each.frames
        assert scores.objects(each.source)[:, 5].tolist() == [each.frames]
    assert scores.frames(unlabelled.source).tolist() == [0] * 4
    assert scores.remarks == ("it remembers",) and scores.threshold is None


def test_folds_are_order_independent_and_balanced() -> None:
    names = [f"{number:064x}" for number in range(10)]
    folds = split_into_folds(names, 4)
    assert folds == split_into_folds(names[::-1], 4)
    assert sorted(name for fold in folds for name in fold) == names and {len(fold) for fold in folds} == {2, 3}
    with pytest.raises(DatasetError, match="cannot split 3 labelled test videos into 4 folds"):
        split_into_folds(names[:3], 4)


@pytest.mark.parametrize("folds", [1, "three", 0.5, None])
def test_invalid_fold_count_is_rejected(folds: Any) -> None:
    with pytest.raises(ConfigError, match="folds"):
        FoldsRecipe.around(Remembers(), folds)


def test_a_model_without_labels_needs_no_folds() -> None:
    with pytest.raises(ConfigError, match="model 'stgnf' does not use labels, so it needs no folds"):
        FoldsRecipe.around(StgnfRecipe.model_construct(), 3)


def test_seeds_of_a_model_are_one_family() -> None:
    one, other = (FoldsRecipe.around(Remembers(seed=seed), 3) for seed in (0, 1))
    assert one.unseeded == other.unseeded != FoldsRecipe.around(Remembers(), 4).unseeded
    assert one.digest != other.digest


@pytest.mark.parametrize("name", ["arnet", "rtfm", "lad"])
def test_every_supervised_model_can_be_cross_validated(name: str, store: Store, tmp_path: Path) -> None:
    short = {"steps": 2, "max_steps": 2, "epochs": 1, "sample_size": 1, "K": 1}
    entry = {key: value for key, value in short.items() if key in find("model", name).model_fields}
    features = {"clips": {"preset": "vadclip", "weights": "random"}}
    config = Config(features=features, models=({"name": name, "folds": 2, **entry},))
    recipe = resolve(config, "plaza").models[0].recipe
    videos = [replace(video, split="test") for video in balanced_videos(store, channels=512)]
    trained = train(store, "a", recipe, videos, tmp_path / "resume")
    scores = Scores(score(store, "b", trained, recipe, videos))
    assert {len(scores.frames(video.source)) for video in videos} == {video.frames for video in videos}
