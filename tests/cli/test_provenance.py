"""`features provenance` traces an artifact back to its videos and weights."""

import json

import pytest

from features.recipe import Recipe, Weights
from features.store.store import Store
from tests.support.commands import Run
from tests.support.sample_store import FIRST, MISSING, SECOND, Dis

MODEL, SCORES, LABELS = "66" * 32, "77" * 32, "88" * 32


class Trained(Recipe):
    """A model that reads flow and starts from pretrained weights."""

    kind = "model"
    backend = "tiny"

    rate: float = 0.1
    start: Weights = Weights(name="start.pt", sha256="ab" * 32)
    flow: Dis = Dis()


@pytest.fixture(autouse=True)
def chained(store: Store) -> Store:
    """Scores from a model trained on the flow of two videos."""
    inputs = {"annotations": LABELS, "flow": [FIRST, SECOND, MISSING]}
    with store.create("model", MODEL, recipe=Trained(), inputs=inputs):
        pass
    with store.create("scores", SCORES, recipe=Trained(), inputs={"model": MODEL, "flow": [SECOND]}):
        pass
    return store


def test_the_tree_leads_to_the_video_and_the_weights(features: Run) -> None:
    assert features("provenance", SCORES[:8])[1].splitlines() == [
        "scores 777777777777",
        "  by tiny, version 1: rate 0.1, start start.pt, flow dis",
        "  weights abababababab (start.pt)",
        "  model 666666666666",
        "    by tiny, version 1: rate 0.1, start start.pt, flow dis",
        "    weights abababababab (start.pt)",
        "    annotations 888888888888",
        "    flow 111111111111 (Test/a), the first of 3",
        "      by dis, version 1: iterations 12",
        "      source a",
        "  flow 222222222222 (Test/a)",
        "    by dis, version 1: iterations 20",
        "    source a",
    ]


def test_json_lists_each_artifact_once_with_full_digests(features: Run) -> None:
    result = json.loads(features("provenance", SCORES[:8], "--json")[1])
    assert result["artifact"] == SCORES
    assert result["made"].keys() == {SCORES, MODEL, FIRST, SECOND}
    assert result["made"][MODEL]["inputs"] == {"annotations": LABELS, "flow": [FIRST, SECOND, MISSING]}
    assert result["made"][FIRST]["recipe"]["parameters"] == {"iterations": 12}


def test_provenance_continues_in_another_store(features: Run, store: Store) -> None:
    mine = Store(store.path.parent / "mine", create=True, others=[store.path])
    with mine.create("scores", "99" * 32, recipe=Trained(), inputs={"model": MODEL}):
        pass
    words = ("--config", f"store=[{mine.path}, {store.path}]", "--json")
    assert json.loads(features("provenance", "999", *words)[1])["made"].keys() == {"99" * 32, MODEL, FIRST, SECOND}
