"""Models give the same result in parts as at once. The networks' `test_training_loop.py` use small parts too."""

from contextlib import nullcontext
from types import SimpleNamespace

import numpy as np
import pytest

from features.extract.cells.recipe import COLUMNS
from features.extract.clips.table import Clips
from features.models.base import Features
from features.models.cells import CellsModelRecipe
from features.models.sentences import clip_scores
from tests.models.training import score_arrays, train
from tests.support.parts import assert_same_in_parts


@pytest.mark.integration
@pytest.mark.parametrize("size", [1, 7])
def test_cells(store, tmp_path, size):
    random = np.random.default_rng(0)
    cells = random.normal(0.5, 1, (23, 4, 6, len(COLUMNS))).astype(np.float32)
    cells[9] = 0  # a frame without foreground
    masks = random.random((23, 4, 6)) < 0.3
    truth = SimpleNamespace(labels=masks.any(axis=(1, 2)), masks=lambda: iter(masks))
    video = Features("c" * 64, 23, 4, 6, "train", lambda kind: nullcontext({"cells": cells}), truth=truth)
    recipe = CellsModelRecipe(trees=3, smallest=5)
    keys = iter("ab")

    def train_and_score():
        model = train(store, next(keys), recipe, [video], tmp_path / "resume")
        return score_arrays(model, recipe, [video])

    assert_same_in_parts(train_and_score, {"models.cells.CHUNK_FRAMES": size}, tolerance=1e-6)


def test_sentences():
    random = np.random.default_rng(0)
    starts = 16 * np.arange(11)
    clips = Clips(random.normal(size=(11, 2, 5)), starts, starts + 16, np.full(11, 16))
    prompts = random.normal(size=(2, 5))
    assert_same_in_parts(lambda: clip_scores(clips, prompts, 2), {"models.sentences._BATCH_CLIPS": 3}, tolerance=1e-12)
