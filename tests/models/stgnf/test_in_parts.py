"""STG-NF's samples and scores do not depend on how many poses and windows it holds at a time."""

import numpy as np
import pytest

from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.samples import load_samples
from tests.models.training import score_arrays, train
from tests.support.parts import assert_same_in_parts
from tests.support.stored_poses import RUNNER, crowd, stored_crowd, write_labels

pytestmark = pytest.mark.parametrize("rule", ["sound", "published"])

POSES = {"extract.poses.reader.BATCH_ROWS": 20}
OPTIONS = {"seg_len": 8, "seg_stride": 3, "num_transform": 1, "K": 1, "epochs": 1}


def test_exactly_the_windows_of_the_abnormal_person_are_labelled(store, rule):
    people = crowd()
    video = stored_crowd(store, people)
    write_labels(store, video.source, np.where(people.ids == RUNNER, 17, 0))
    recipe = StgnfRecipe(windows=rule, supervised=True, **OPTIONS)
    samples = assert_same_in_parts(lambda: vars(load_samples([video], recipe)), POSES)

    alone = stored_crowd(store, people.only(people.ids == RUNNER), source="d" * 64)
    expected = load_samples([alone], StgnfRecipe(windows=rule, **OPTIONS)).windows
    assert len(expected) > 5
    np.testing.assert_allclose(samples["windows"][samples["labels"] == -1], expected, atol=1e-5)


@pytest.mark.integration
def test_scores(store, tmp_path, rule):
    videos = [stored_crowd(store, crowd())]
    recipe = StgnfRecipe(windows=rule, **OPTIONS)
    model = train(store, "a", recipe, videos, tmp_path / "resume")

    sizes = POSES | {"models.stgnf.model.SCORING_BATCH_SIZE": 7}
    scores = assert_same_in_parts(lambda: score_arrays(model, recipe, videos), sizes, tolerance=1e-5)
    assert set(scores["object_ids"]) == {2, RUNNER, 7, 9}
