"""Short trainings of the models that can use a GPU, and their videos."""

from collections.abc import Callable
from typing import Any

import pytest

from features.config.resolve import resolve
from features.config.schema import Config
from features.models.base import Features, ModelRecipe
from features.registry import find
from features.store.store import Store
from tests.models import scenes
from tests.models.bags import balanced_videos

# These models use NumPy and scikit-learn.
LEFT_OUT = {"attributes", "cells", "fusion", "import", "repository", "script", "unusual"}
FEATURES: dict[str, Any] = {
    **{"flow": "dis", "boxes": "motion", "cubes": "lbrspr", "poses": "import", "tracks": "import"},
    **{"clips": {"preset": "vadclip", "weights": "random"}, "maps": {"weights": "random"}},
}
# Short training runs, interrupted after two of three steps or epochs. LBR-SPR weights cubes from its second epoch.
SHORT = {"steps": 3, "max_steps": 3, "epochs": 3, "warmup": 1, "sample_size": 2, "K": 2, "trees": 3}
# Arguments for the video fixtures, by the first feature that a model reads.
VIDEOS: dict[str, list[tuple[Any, ...]]] = {
    "cubes": [("a", [2, 0, 1]), ("b", [1])],
    "poses": [("a", {1: range(30)}), ("b", {1: range(40)})],
}


def short(name: str) -> ModelRecipe:
    entry = {"name": name} | {key: SHORT[key] for key in find("model", name).model_fields if key in SHORT}
    return resolve(Config(features=FEATURES, models=(entry,)), "plaza").models[0].recipe


@pytest.fixture
def videos(request: pytest.FixtureRequest, store: Store) -> Callable[[str], list[Features]]:
    """A factory for videos with a given feature."""

    def make(kind: str) -> list[Features]:
        if kind == "clips":
            return balanced_videos(store, channels=512)
        if kind == "maps":
            return scenes.some(store)
        assert kind in VIDEOS, f"add videos with {kind} here; or, if the model does not use torch, its name to LEFT_OUT"
        return [request.getfixturevalue(f"video_with_{kind}")(*description) for description in VIDEOS[kind]]

    return make
