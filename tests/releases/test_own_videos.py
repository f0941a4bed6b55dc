"""A project created by `features run --normal` in an earlier version keeps working."""

import json
from pathlib import Path

import pytest
import yaml

import features as package
from features.config import defaults
from features.models.attributes.recipe import AttributesRecipe
from features.pipeline.commands import launcher
from features.video.live import stream
from tests.releases.keep import LOBBY_FEATURES
from tests.releases.samples import computed, install_sample, release_samples
from tests.support.commands import Run
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

pytestmark = pytest.mark.integration

AGAIN = ("run", "lobby", "--normal", "normal", "--cores", 1)


@pytest.fixture(params=release_samples("lobby"))
def lobby(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A project trained on two videos, with one scored video and one failed video."""
    monkeypatch.chdir(install_sample(request.param, tmp_path))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.setattr(stream, "WAIT_SECONDS", 1.0)
    return tmp_path


def test_second_run_recomputes_only_corrected_results(
    lobby: Path, features: Run, request: pytest.FixtureRequest
) -> None:
    """Frames sampled at 10 of 25 fps are unevenly spaced, but 3f63f9d computed speeds from the mean interval."""
    corrected = {"objects", "train", "score"} if "3f63f9d" in request.node.name else set()
    corrected.add("evaluate")  # up to 0.6.0, tied scores were ranked by video
    for wrong in (corrected, set()):
        status, output, _ = features(*AGAIN, "--config", f"features={LOBBY_FEATURES}")
        assert status == 1 and "1 failure" in output  # the broken video
        assert computed("lobby") - {"index", "survey", "report"} == wrong


def test_the_same_command_keeps_the_projects_model(lobby: Path, features: Run) -> None:
    status, output, _ = features(*AGAIN)
    assert status == 1 and "lobby keeps its features" in output  # the broken video
    assert not {"flow", "boxes", "motion"} & computed("lobby")
    with package.open("store").read_named("lobby/attributes", "scores") as scores:
        assert len(scores["scores"][:]) == 20


def test_new_videos_are_scored_with_the_existing_model(lobby: Path, features: Run) -> None:
    write_video(lobby / "new.mp4", frames=50, speed=7, seed=5)
    status, output, errors = features("score", "new.mp4", "--cores", 1)
    assert status == 0, errors
    assert "Scored with the model trained on lobby" in output
    assert "train" not in computed("new.mp4") and {"score", "flow"} <= computed("new.mp4")
    status, output, errors = features("watch", "new.mp4", "--model", "lobby", "--threshold", 0)
    assert status == 0, errors
    assert json.loads(output.splitlines()[0])["alarm"] == 1


@pytest.mark.slow
def test_changed_defaults_retrain_and_keep_names_unambiguous(
    lobby: Path, features: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    features_now = {**yaml.safe_load(LOBBY_FEATURES), "frames": {"fps": 5}}
    monkeypatch.setattr(defaults, "default_features", lambda weights: features_now)
    status, _, _ = features(*AGAIN, "--config", "models=[{name: attributes, label: later}]")
    assert status == 1
    assert {"flow", "train", "score"} <= computed("lobby")
    write_video(lobby / "new.mp4", frames=50, speed=7, seed=5)
    status, output, errors = features("score", "new.mp4", "--model", "lobby", "--cores", 1)
    assert status == 0, errors
    status, output, errors = features("ls", "lobby")  # the name is unambiguous and refers to the new run
    assert status == 0, errors
    assert "run " in output


def test_model_of_another_recipe_version_is_rejected_in_one_line(
    lobby: Path, features: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(AttributesRecipe, "version", AttributesRecipe.version + 1)
    status, _, errors = features("score", "normal/walk 0.mp4", "--model", "lobby", "--cores", 1)
    assert (status, errors.count("\n")) == (2, 1)
    assert "the model trained on 'lobby' cannot be used" in errors and "run that dataset again" in errors
