"""What the plan says before a first run: training time, cheaper choices and centre crops."""

import json
import re

import numpy as np
import pytest

from features.cli.plan import brief_plan
from features.extract.clips.recipe import ClipsRecipe
from features.extract.frames.recipe import FramesRecipe
from features.models.base import ModelRecipe, Workload
from features.pipeline.commands import calibration
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.state.run_model import RunRecipe
from features.recipe import Context
from features.registry import find, names
from tests.support.lab import Lab, write_video
from tests.support.ucf_crime import ucf_crime

pytestmark = pytest.mark.integration
I3D = {"preset": "i3d", "weights": "random"}


@pytest.mark.parametrize(("crops", "duration"), [(1, "15 hours"), (10, "6 days")])
def test_rtfm_is_estimated_and_a_cheaper_schedule_named(tmp_path, crops, duration):
    text = brief_plan(inspect_run(ucf_crime(tmp_path, (2, crops, 2048), ["rtfm"])))
    assert f"about {duration} of work" in text and "plus the time of" not in text
    steps = int(re.search(rf"training rtfm takes about {duration}; .* set steps: (\d+)", text)[1])
    workload = Workload(np.full(64, 32), 32, np.full(64, 2), crops, 2048)
    assert find("model", "rtfm")(steps=steps).estimated_training_seconds(workload) == pytest.approx(3600, rel=0.1)


def test_provenance_decides_an_ambiguous_crop_axis(tmp_path):
    run = inspect_run(ucf_crime(tmp_path, (10, 1, 8), [], videos=1))
    assert {video.recording.frames for video in run.videos} == {10 * 16}


def test_every_built_in_network_declares_its_cost():
    for recipe in (find("model", name) for name in names("model")):
        if recipe.__module__.startswith("features.") and recipe.uses_gpu and not issubclass(recipe, RunRecipe):
            assert recipe.estimated_training_seconds is not ModelRecipe.estimated_training_seconds, recipe
            assert recipe.estimated_scoring_seconds is not ModelRecipe.estimated_scoring_seconds, recipe


@pytest.mark.parametrize(
    ("size", "changes", "noted"),
    [
        ((128, 72), {}, True),
        ((96, 96), {}, False),
        ((128, 72), {"crops": "whole"}, False),
        ((128, 72), {"crops": "torchvision"}, False),
    ],
)
def test_a_centre_crop_of_a_wide_frame_is_noted(tmp_path, size, changes, noted):
    write_video(tmp_path / "videos/test/a.mp4", size=size)
    text = brief_plan(inspect_run(Lab(tmp_path).config(features={"clips": I3D | changes}, models=[])))
    assert ("only 43 % of a 128 x 72 frame; set crops: whole" in text) == noted == ("centre crop" in text)


def test_options_that_remove_a_step_of_a_preset_need_no_others():
    context = Context("folder", (), {"frames": FramesRecipe()})
    whole = ClipsRecipe.resolve(I3D | {"crops": "whole"}, context).source.view
    assert (whole.side, whole.resize.rule, whole.resize.size) == (None, "exact", (224, 224))
    assert ClipsRecipe.resolve(I3D | {"resize": {"rule": "none"}}, context).source.view.resize.size is None


def test_slow_features_are_not_calibrated_and_get_a_cheaper_choice(tmp_path, monkeypatch):
    write_video(tmp_path / "videos/test/a.mp4")
    flow = {"backend": "tvl1", "size": 12_000}
    features = {"flow": flow, "boxes": {"backend": "flow"}}
    run = inspect_run(Lab(tmp_path).config(features=features, models=[]))
    monkeypatch.setattr(calibration.subprocess, "run", lambda *_, **__: pytest.fail("started a measurement"))
    assert not calibration.measure_speeds(run)
    assert re.search(r"set variant: tsn\n.*flow takes about \d+ hours; .* set flow: dis", brief_plan(run))


@pytest.mark.parametrize(("variant", "advised"), [("opencv", True), ("tsn", False)])
def test_the_fast_tvl1_is_advised_for_a_short_run_too(tmp_path, variant, advised):
    write_video(tmp_path / "videos/test/a.mp4")
    run = inspect_run(Lab(tmp_path).config(features={"flow": {"backend": "tvl1", "variant": variant}}, models=[]))
    assert ("set variant: tsn" in brief_plan(run)) == advised


@pytest.mark.parametrize("models", [[], ["stgnf"]])
def test_a_lower_frame_rate_is_not_advised_to_a_model_of_tracks(tmp_path, monkeypatch, models):
    monkeypatch.setattr("features.pipeline.estimates.advice._feature_seconds", lambda _: {"boxes": 1e6})
    features = {"boxes": "motion", "poses": "import", "tracks": "bytetrack"}
    run = inspect_run(Lab(tmp_path).config(dataset="plaza", root=None, features=features, models=models))
    assert ("fps: 5" in brief_plan(run)) == (not models)


def test_calibration_is_announced_and_ends_in_time(tmp_path, monkeypatch, capsys):
    write_video(tmp_path / "videos/test/a.mp4")
    monkeypatch.setattr(calibration, "_MAX_SECONDS", 0.001)
    assert not calibration.measure_speeds(inspect_run(Lab(tmp_path).config(features={"flow": "dis"}, models=[])))
    assert capsys.readouterr().err.startswith("measuring the speed of flow")


def test_plan_finds_the_store_like_other_commands(features, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "videos/test/a.mp4")
    words = ["plan", "--config", "dataset=folder", "root=videos", "features={flow: dis}", "models=[]"]
    monkeypatch.setenv("FEATURES_STORE", "from-variable")
    assert "from-variable" in features(*words)[1]
    assert "from-option" in features(*words, "--store", "from-option")[1]
    assert json.loads(features(*words, "--json")[1])["notes"] == []


def test_no_time_is_guessed_for_a_users_model(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "idea.py").write_text(
        "class Mean:\n    reads = ('clips',)\n    def fit(self, videos): ...\n    def score(self, state, video): ...\n"
    )
    text = brief_plan(inspect_run(ucf_crime(tmp_path, (2000, 1, 4), ["idea.py:Mean"])))
    assert re.search(r"about \d+ seconds of work plus the time of mean", text)
