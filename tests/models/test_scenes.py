"""The `cells` and `gru` models localise a synthetic anomaly in time and space in an unseen video."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from sklearn.ensemble import HistGradientBoostingClassifier

from features.errors import DatasetError
from features.evaluate.metrics.cells import ScoreMaps
from features.evaluate.scores import Scores
from features.extract.cells.grid import pool_to_cells
from features.models import cells as boosting
from features.models.base import FrameTruth, ModelRecipe
from features.models.cell_regions import find_regions, label_cells
from features.models.cells import CellsModelRecipe, fit_trees, predict_cells
from features.models.gru.recipe import GruRecipe
from features.models.gru.sampling import LabelledMaps, sample_sequences
from features.recipe import Context
from features.store.store import Store
from tests.models.scenes import scene, some
from tests.models.training import score, train

pytestmark = pytest.mark.integration

SHORT: dict[str, ModelRecipe] = {
    "cells": CellsModelRecipe(trees=20, smallest=5, by_place=False),
    "cells by place": CellsModelRecipe(trees=20, smallest=5),
    "gru": GruRecipe(steps=150, frames=8, hidden=16, learning_rate=0.01),
}


@pytest.mark.parametrize("name", SHORT)
def test_model_detects_the_fast_object_in_an_unseen_video(name: str, store: Store, tmp_path: Path) -> None:
    *seen, new = some(store)
    trained = train(store, "a", SHORT[name], seen, tmp_path / "resume")
    scores = Scores(score(store, "b", trained, SHORT[name], [new]))
    assert new.truth and new.truth.masks
    frames, maps, abnormal = scores.frames(new.source), scores.maps(new.source), new.truth.labels == 1
    assert frames[abnormal].min() > frames[~abnormal].max()
    there = np.stack([pool_to_cells(mask, (6, 8)) > 0.5 for mask in new.truth.masks()])
    assert np.median(maps.scores[there]) > 0.5 > maps.scores[~there].mean() * 5
    assert_attends_to_anomaly(maps, there, abnormal)
    objects = scores.objects(new.source)
    assert {int(frame) for frame in objects[objects[:, 5] > 0.5, 0]} == set(np.flatnonzero(abnormal).tolist())


def assert_attends_to_anomaly(maps: ScoreMaps, there: np.ndarray, abnormal: np.ndarray) -> None:
    if maps.attention is not None:
        np.testing.assert_allclose(maps.attention.sum(axis=(1, 2)), 1, atol=0.01)
        assert (maps.attention * there)[abnormal].sum(axis=(1, 2)).mean() > 5 * there[abnormal].mean()


@pytest.mark.parametrize("name", SHORT)
def test_training_without_anomalies_is_rejected(name: str, store: Store, tmp_path: Path) -> None:
    calm = [video for video in some(store) if video.truth]
    for video in calm:
        object.__setattr__(
            video, "truth", FrameTruth(np.zeros(video.frames, np.int8), lambda: iter(np.zeros((24, 60, 80))))
        )
    with pytest.raises(DatasetError, match=f"'{SHORT[name].backend}' needs both normal and abnormal .* only one class"):
        train(store, "a", SHORT[name], calm, tmp_path / "resume")


def test_by_place_is_off_for_new_configs_and_kept_for_stored_recipes() -> None:
    context = Context("plaza", (), {})
    assert not CellsModelRecipe.resolve({"name": "cells"}, context).by_place
    stored = CellsModelRecipe.resolve({"name": "cells", "by_place": True}, context)
    assert stored == CellsModelRecipe() and "by_place" not in stored.content()["parameters"]


def test_normal_videos_need_no_masks(store: Store, tmp_path: Path) -> None:
    first, second, *_ = some(store)
    calm = scene(store, "calm")
    object.__setattr__(calm, "truth", FrameTruth(np.zeros(calm.frames, np.int8)))
    object.__setattr__(second, "truth", FrameTruth(np.ones(second.frames, np.int8)))
    trained = train(store, "a", SHORT["cells"], [first, second, calm], tmp_path / "resume")
    alone = train(store, "b", SHORT["cells"], [first], tmp_path / "resume")
    assert trained.meta["statistics"]["cells"] == alone.meta["statistics"]["cells"] + calm.frames


@pytest.mark.parametrize("by_place", [False, True])
def test_stored_trees_match_scikit_learn(by_place: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    rng = np.random.default_rng(0)
    cells = rng.random((4, 6, 8, 11), np.float32)
    seen = boosting.cell_features(cells, by_place).reshape(4 * 6 * 8, -1)
    labels = seen[:, 0] + seen[:, 3] > 1.1
    kept: list[Any] = []
    fit = HistGradientBoostingClassifier.fit
    monkeypatch.setattr(
        HistGradientBoostingClassifier, "fit", lambda self, *given: (kept.append(self), fit(self, *given))[1]
    )
    trees = fit_trees(seen, labels, CellsModelRecipe(trees=30, smallest=5))
    expected = kept[0].predict_proba(seen)[:, 1]
    np.testing.assert_allclose(predict_cells(cells, *trees, by_place=by_place).ravel(), expected, atol=1e-6)


def test_regions_are_connected_cells_with_their_highest_score() -> None:
    scores = np.zeros((2, 3, 4), np.float32)
    scores[1, 0, 0], scores[1, 1, 1], scores[1, 2, 3] = 0.3, 0.9, 0.5
    assert find_regions(scores, 30, 80).tolist() == [
        [1, 0, 0, 40, 20, pytest.approx(0.9)],
        [1, 60, 20, 80, 30, 0.5],
    ]


def test_cell_is_abnormal_above_a_pixel_fraction() -> None:
    mask = np.zeros((20, 20), bool)
    mask[:5, :10], mask[10:14, 10:] = True, True  # one half, and two fifths
    truth = FrameTruth(np.ones(1, np.int8), lambda: iter([mask]))
    assert label_cells(truth, (2, 2), 0.5).tolist() == [[[True, False], [False, False]]]
    assert label_cells(truth, (2, 2), 0.39).tolist() == [[[True, False], [False, True]]]
    assert not label_cells(FrameTruth(np.ones(3, np.int8)), (2, 2), 0.4).any()


def test_batch_has_one_map_size_and_pads_short_videos() -> None:
    def lesson(frames: int, rows: int) -> LabelledMaps:
        maps = np.ones((frames, 3, rows, 4), np.int8)
        artifact: Any = {"maps": maps, "peaks": np.ones(frames, np.float32)}
        return LabelledMaps(artifact, np.ones(frames, np.float32), np.zeros((frames, rows, 4), np.float32))

    torch.manual_seed(0)
    seen = set()
    for _ in range(20):
        batch = sample_sequences([lesson(30, 5), lesson(2, 5), lesson(30, 6)], 8, 4)
        (shape,) = {maps.shape for maps, _, _ in batch}
        seen.add(shape)
        for maps, frames, cells in batch:
            lacking = frames == -1
            assert len(frames) == 8 and lacking.sum() in (0, 6)
            assert not maps[lacking].any() and (cells[lacking] == -1).all() and maps[~lacking].all()
    assert seen == {(8, 3, 5, 4), (8, 3, 6, 4)}
