"""One list of inputs gives a model's key, its artifact's metadata, and the dry run's reasons."""

from pathlib import Path
from typing import ClassVar

import numpy as np
import pytest

from features.config.keys import key_of
from features.config.stages import ModelStage, Stages
from features.pipeline.dry_run.reasons import find_reasons
from features.pipeline.dry_run.summary import reason_lines
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.training.model_data import ModelData
from tests.pipeline.state.models import AnyModel, video
from tests.pipeline.state.runs import run_of, videos_of
from tests.support.lab import Lab, do, write_video

CONFIG = {
    "features": {"motion": {"size": 32}},
    "models": [
        "unusual",
        {"name": "import", "label": "theirs", "file": "scores.npz"},
        {"name": "fusion", "label": "both", "of": {"unusual": 1, "theirs": 1}},
    ],
    "report": "table",
}


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    for seed, name in enumerate(("train/a", "test/b")):
        write_video(lab.videos / f"{name}.mp4", frames=20, seed=seed)
    np.savez(Path("scores.npz"), b=np.arange(20.0))
    lab.run(**CONFIG)
    return lab


@pytest.mark.integration
def test_each_artifact_records_the_inputs_of_its_key(lab):
    run = open_run(lab.config(**CONFIG))
    roles = {}
    for stage in run.stages.models:
        data = ModelData(run, stage)
        with run.store.open("model", data.model_key) as model, run.store.open("scores", data.scores_key) as scores:
            assert (model.meta["inputs"], scores.meta["inputs"]) == (data.model_inputs(), data.score_inputs())
            assert key_of(stage.recipe._for_training(), model.meta["inputs"]) == model.key
            assert key_of(stage.scores, scores.meta["inputs"]) == scores.key
            roles[stage.label] = set(scores.meta["inputs"])
    assert roles == {
        "unusual": {"model", "motion", "cameras"},
        "theirs": {"model", "videos"},
        "both": {"model", "scores", "members"},
    }


@pytest.mark.integration
def test_a_dry_run_names_an_input_that_no_feature_gives(lab):
    (lab.videos / "test/b.mp4").rename(lab.videos / "test/c.mp4")
    plan = lab.plan(**CONFIG)
    do(plan, "index", plan.batches["index"][0].id)
    lines = reason_lines(find_reasons(inspect_run(lab.config(**CONFIG), "config.yaml")))
    assert any("theirs" in line and "the names or frames of its videos changed" in line for line in lines), lines


class ReadsOrder(AnyModel):
    reads: ClassVar[tuple[str, ...]] = ("order",)
    _uses_video_order: ClassVar[bool] = True


def test_a_feature_with_the_name_of_a_role_displaces_no_input():
    def key(sources, features):
        videos = videos_of([video("a"), video("b")], sources)
        run = run_of(videos, {"order": features}, stages=Stages({"order": None}, ()))
        return ModelData(run, ModelStage("any", ReadsOrder())).model_key

    assert len({key("xy", ["1", "2"]), key("yx", ["2", "1"]), key("xy", ["1", "3"])}) == 3
