"""Two variants of a feature in one run: common parts are computed once, and one table has all models."""

import pytest

import features
from features.evaluate.evaluation import Evaluation
from tests.support.lab import Lab, computed, planned

pytestmark = pytest.mark.integration

VIDEOS = ["test/fußgänger", "test/läufer", "train/walk 0", "train/walk 1"]
FAST = {"backend": "dis", "quality": "ultrafast", "label": "fast"}


def test_second_flow_variant_is_computed_and_repaired(finished: Lab) -> None:
    both = {"flow": ["dis", FAST], "boxes": "motion", "cubes": "lbrspr"}
    done = computed(finished.run(features=both))
    assert done == {
        "flow-fast": VIDEOS,
        "cubes-fast": VIDEOS,
        "train": ["lbrspr-fast"],
        "score": ["lbrspr-fast"],
        "evaluate": ["folder"],
    }
    assert planned(finished.plan(features=both)) == {}
    library = features.open(finished.folder / "store")
    with (
        library.read("videos", VIDEOS[0], "flow-fast") as flow,
        library.read("videos", VIDEOS[0], "flow", recipe={"quality": "ultrafast"}) as same,
        library.read_named("videos", "evaluation") as evaluation,
    ):
        assert flow.key == same.key and flow.kind == "flow"
        result = Evaluation.from_json(evaluation.meta["statistics"]["result"])
    assert "lbrspr-fast reads cubes-fast" in result.notes
    swapped = {**both, "flow": [FAST, {"backend": "dis", "label": "medium"}]}
    assert planned(finished.plan(features=swapped)) == {"evaluate": 1}, "its table names the models"

    with library.read("videos", VIDEOS[0], "cubes-fast") as cubes:
        path = finished.folder / "store" / cubes.address
    path.write_bytes(path.read_bytes()[:-200])
    again = finished.run(features=both, models=[{"name": "lbrspr", "mode": "test", "epochs": 1, "batch": 4}])
    assert set(computed(again)["train"]) == {"lbrspr", "lbrspr-fast"}
    page = (finished.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    assert f"cubes-fast of {VIDEOS[0]} was damaged in the store and has been recomputed" in page
