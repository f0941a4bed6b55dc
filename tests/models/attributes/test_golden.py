"""The `published` preset against the outputs of the AI-VAD reference code for closed-form inputs."""

from typing import Any

import numpy as np
import pytest
from scipy.ndimage import gaussian_filter1d

from features.evaluate.metrics.frame_level import LabelledFrames, auc, pool_frames
from features.extract.clips.preprocessing.view import Resize, View
from features.extract.clips.presets import PRESETS
from features.extract.objects.appearance import preprocess_crops
from features.extract.objects.motion import flow_velocities
from features.extract.objects.recipe import to_box_rows
from features.models.attributes.memory import MemoryBank, convert_velocities
from features.models.attributes.model import frame_scores
from features.models.attributes.recipe import AttributesRecipe, reference_settings
from features.models.attributes.scorer import AttributeScorer, score_bank
from tests.models.attributes import closed_form
from tests.support.paths import GOLDEN_DIR

SIGMA = {"ped2": 3, "avenue": 3, "shanghaitech": 7}
NAMES = {"ped2": "ucsdped2", "avenue": "avenue", "shanghaitech": "shanghaitech"}


@pytest.fixture(scope="module", params=list(SIGMA))
def case(request: pytest.FixtureRequest) -> tuple[str, dict[str, Any], AttributesRecipe]:
    golden = dict(np.load(GOLDEN_DIR / "aivad/ped2.npz"))  # holds the appearance embeddings of all three datasets
    golden |= np.load(GOLDEN_DIR / f"aivad/{request.param}.npz")
    settings = {"use": ("velocity", "posture", "look"), **reference_settings(NAMES[request.param])}
    return request.param, golden, AttributesRecipe(**settings)


def clips(rows: np.ndarray, split: str) -> tuple[np.ndarray, np.ndarray]:
    """Return each object's global frame index and clip index, given the object count per frame."""
    clip = np.repeat(np.arange(len(closed_form.CLIPS[split])), closed_form.CLIPS[split])
    return np.repeat(np.arange(len(rows)), rows), np.repeat(clip, rows)


def postures(split: str) -> tuple[np.ndarray, np.ndarray]:
    """Return the poses (n, 34) and their count per frame."""
    poses = [
        closed_form.pose(clip + closed_form.SHIFT[split], frame)
        for clip, frames in enumerate(closed_form.CLIPS[split])
        for frame in range(frames)
    ]
    return np.concatenate(poses).astype(np.float32), np.array([len(rows) for rows in poses])


def build_scorer(
    golden: dict[str, Any],
    recipe: AttributesRecipe,
) -> tuple[AttributeScorer, dict[str, np.ndarray]]:
    poses, counts = postures("train")
    clip = clips(golden["train_rows"], "train")[1]
    known = {
        "velocity": MemoryBank(golden["train_velocity"], clip),
        "posture": MemoryBank(poses, clips(counts, "train")[1]),
        "look": MemoryBank(golden["train_deep"], clip),
    }
    scorer = AttributeScorer.of(recipe, {name: known[name] for name in recipe.use})
    return scorer, score_bank(scorer.known, scorer.mixture)


def test_scores_of_objects_and_frames(
    case: tuple[str, dict[str, Any], AttributesRecipe],
) -> None:
    name, golden, recipe = case
    scorer, own = build_scorer(golden, recipe)
    for attribute, expected in (("velocity", "velocity"), ("posture", "pose"), ("look", "deep")):
        if attribute in recipe.use:
            np.testing.assert_allclose(own[attribute], golden[f"train_{expected}_score"], rtol=5e-6, atol=5e-6)
    poses, counts = postures("test")
    frames = clips(golden["test_rows"], "test")[0]
    values = {
        "velocity": (golden["test_velocity"], frames),
        "posture": (poses, clips(counts, "test")[0]),
        "look": (golden["test_deep"], frames),
    }
    count = len(golden["labels"])
    total = sum(
        frame_scores(scorer, {part: scorer.scaled(part, scorer.raw(part, rows))}, where, count)
        for part, (rows, where) in values.items()
        if part in recipe.use
    )
    np.testing.assert_allclose(total, golden["frame_sum"], atol=4e-6)
    ends = np.cumsum(closed_form.CLIPS["test"])[:-1]
    smooth = [gaussian_filter1d(part, SIGMA[name]) for part in np.split(total, ends)]
    np.testing.assert_allclose(np.concatenate(smooth), golden["frame_sum_smooth"], atol=4e-6)
    scored = {
        str(clip): LabelledFrames(*pair)
        for clip, pair in enumerate(zip(np.split(golden["labels"], ends), smooth, strict=True))
    }
    assert auc(pool_frames(scored)).value == pytest.approx(golden["micro_macro"][0], abs=1e-9)


def test_velocities(
    case: tuple[str, dict[str, Any], AttributesRecipe],
) -> None:
    _, golden, recipe = case
    velocities = []
    for frame in range(closed_form.CLIPS["test"][0]):
        boxes, classes, _ = closed_form.objects(closed_form.SHIFT["test"], frame)
        rows = to_box_rows(boxes if len(boxes) else np.array([[0, 0, closed_form.W, closed_form.H]]))
        rows[: len(classes), 5] = classes
        flow = closed_form.flow(closed_form.SHIFT["test"], frame).transpose(2, 0, 1)
        velocities.append(convert_velocities(flow_velocities(flow, rows, 224), rows, 25, recipe))
    every = np.concatenate(velocities)
    np.testing.assert_allclose(every, golden["test_velocity"][: len(every)], rtol=1e-6, atol=1e-6)


def test_network_input_matches_the_reference() -> None:
    golden = np.load(GOLDEN_DIR / "aivad/ped2.npz")
    whole = {"resize": Resize(rule="exact", size=(224, 224)), "crops": "whole", "side": None, "colour": "bgr"}
    view = View(**{**PRESETS["clip"].view, **whole})
    embeddings = []
    for frame in range(20):
        boxes, _, _ = closed_form.objects(0, frame)
        boxes = boxes if len(boxes) else np.array([[0, 0, closed_form.W, closed_form.H]])
        embeddings.append(
            closed_form.net(preprocess_crops(closed_form.image(0, frame)[..., ::-1], boxes, view)[:, :, 0])
        )
    every = np.concatenate(embeddings)
    np.testing.assert_allclose(every, golden["train_deep"][: len(every)], atol=1e-6)
