"""A user's labels reach training, and models that cannot be trained are detected during planning."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features import registry
from features.config.resolve import resolve
from features.datasets.base import ABNORMAL, Annotation
from features.errors import ConfigError
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from tests.datasets import layouts
from tests.extract.clips.tiny import VIEW
from tests.support.lab import Lab, computed, planned, write_video

CLIPS = {"clips": {"backend": "tiny", "weights": "random", **VIEW}}
PERSONS = {
    "motion": "dis",
    "boxes": {"backend": "onnx", "weights": "detector.onnx"},
    "poses": {"backend": "onnx", "weights": "poses.onnx"},
    "tracks": "bytetrack",
}
ARNET = {"name": "arnet", "epochs": 1}
LABELLED = "train/normal/a train/abnormal/b test/c"


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(registry.BUILTIN["clips"], "tiny", "tests.extract.clips.tiny:TinyRecipe")
    return Lab(tmp_path)


def open_stub_run(lab: Lab, videos: str, *models: Any, **more: Any) -> Run:
    """Open a run on empty video files, which planning does not read."""
    layouts.files(lab.videos, *(f"{video}.mp4" for video in videos.split()))
    layouts.files(lab.folder, "poses.onnx", "detector.onnx")
    return open_run(lab.config(features=CLIPS | PERSONS, models=list(models), weights=lab.folder, **more))


def training(run: Run) -> dict[str, list[str]]:
    return {
        stage.label: [run.videos[row].id for row in ModelData(run, stage).training_rows] for stage in run.stages.models
    }


def test_one_class_models_do_not_get_abnormal_videos(lab: Lab) -> None:
    normal = ["train/normal/a"]
    expected = {"stgnf": normal, "unusual": normal, "rtfm": ["train/abnormal/b", *normal]}
    assert training(open_stub_run(lab, LABELLED, "stgnf", "unusual", "rtfm")) == expected


def test_labelled_folders_without_a_split_are_trained_on_and_scored(lab: Lab) -> None:
    run = open_stub_run(lab, "normal/a abnormal/b c", "stgnf", "arnet")
    assert {video.split for video in run.videos} == {"test"}
    assert training(run) == {"stgnf": ["normal/a"], "arnet": ["abnormal/b", "normal/a"]}
    assert all(ModelData(run, stage).training_note for stage in run.stages.models)


@pytest.mark.integration
def test_a_normal_folder_without_a_split_gives_a_threshold(lab: Lab) -> None:
    for seed, video in enumerate(("normal/a", "abnormal/b")):
        write_video(lab.videos / f"{video}.mp4", 8, seed=seed)
    run = open_run(lab.run(features={"motion": "dis"}, models=["unusual"]).config)
    with run.store.open("model", ModelData(run, run.stages.models[0]).model_key) as model:
        assert model.meta["names"] == ["normal/a"] and "threshold" in model.meta["statistics"]


def test_an_explicit_test_split_is_never_trained_on(lab: Lab) -> None:
    run = open_stub_run(lab, "test/normal/a test/abnormal/b", "stgnf", "arnet", missing_labels="skip")
    assert list(run.stages.skipped) == ["stgnf", "arnet"]


def test_all_models_without_labels_are_rejected_in_one_message_or_skipped(lab: Lab) -> None:
    models = ("stgnf", "unusual", "arnet", "lad")
    with pytest.raises(ConfigError) as raised:
        open_stub_run(lab, "a b", *models)
    assert [line.split()[1] for line in str(raised.value).splitlines()] == ["'stgnf'", "'arnet'", "'lad'"]
    stages = open_stub_run(lab, "a b", *models, missing_labels="skip").stages
    assert [stage.label for stage in stages.models] == ["unusual"]
    assert list(stages.skipped) == ["stgnf", "arnet", "lad"] and "train/abnormal/" in stages.skipped["arnet"]


def test_lad_needs_frame_labels_unless_configured_otherwise(lab: Lab) -> None:
    with pytest.raises(ConfigError, match=r"'lad' needs frame labels.*labels/anomalies.csv.*unknown: abnormal"):
        open_stub_run(lab, LABELLED, "lad")
    assert open_stub_run(lab, LABELLED, {"name": "lad", "unknown": "abnormal", "preset": "avenue"}).stages.models


@pytest.mark.parametrize("setting, problem", [
    ({"sample_size": 2}, "sample_size is 2, but there are 1 abnormal and 1 normal training videos"),
    ({"folds": 2}, "folds is 2, but there .* only 1 labelled test video"),
])  # fmt: skip
def test_an_impossible_setting_is_rejected_and_not_skipped(lab: Lab, setting: dict[str, int], problem: str) -> None:
    with pytest.raises(ConfigError, match=problem):
        open_stub_run(lab, "train/normal/a train/abnormal/b test/normal/c", ARNET | setting, missing_labels="skip")


def test_a_window_that_is_longer_than_every_training_video_is_rejected(lab: Lab) -> None:
    write_video(lab.videos / "train/a.mp4", 10)
    with pytest.raises(ConfigError, match="'stgnf' needs windows of 24 frames, but the longest training video has 10"):
        open_stub_run(lab, "test/b", "stgnf")
    assert open_stub_run(lab, "test/b", {"name": "stgnf", "seg_len": 8}).stages.models


def test_a_dataset_large_enough_for_the_default_keeps_its_recipe(lab: Lab) -> None:
    run = open_stub_run(
        lab, " ".join(f"train/{kind}/{n}" for kind in ("normal", "abnormal") for n in range(30)), "arnet"
    )
    assert run.stages.models == resolve(run.config, "folder").models
    assert "fit_sample_size" not in run.stages.models[0].recipe.content()["parameters"]


@pytest.mark.integration
def test_the_default_sample_size_fits_the_videos_that_can_be_read(lab: Lab) -> None:
    for seed, video in enumerate([*LABELLED.split(), "train/normal/d"]):
        write_video(lab.videos / f"{video}.mp4", 8, seed=seed)
    (lab.videos / "train/abnormal/broken.mp4").write_text("not a video")
    config = {"features": CLIPS, "models": [ARNET]}
    assert computed(lab.run(**config))["score"] == ["arnet"]
    run = open_run(lab.config(**config))
    with run.store.open("model", ModelData(run, run.stages.models[0]).model_key) as model:
        assert (model.meta["statistics"]["sample_size"], model.meta["statistics"]["videos"]) == (1, 3)
    assert planned(lab.plan(**config)) == {}


def test_abnormal_frames_are_counted_in_the_sampled_frames(lab: Lab) -> None:
    write_video(lab.videos / "train/a.mp4", 8)
    layouts.files(lab.videos, "labels/train/a.txt")
    (lab.videos / "labels/train/a.txt").write_text("\n".join("00001110"))
    lab.run(features={}, models=[])
    run = open_run(lab.config(features={"frames": {"every": 2}, **CLIPS}, models=["lad"]))
    assert ModelData(run, run.stages.models[0]).annotation(0) == Annotation(ABNORMAL, ((2, 4),))


def write_labels(lab: Lab, form: str, *videos: str) -> None:
    """Label the second half of these videos of 14 frames as abnormal."""
    folder = lab.videos / "labels"
    frames = np.arange(14) // 7
    for video in videos:
        (folder / video).parent.mkdir(parents=True, exist_ok=True)
        if form == ".npy":
            np.save(folder / video, frames)

    if form == "npz":
        np.savez(folder / "all.npz", **dict.fromkeys(videos, frames))
    elif form == "intervals.json":
        intervals = {video: {"abnormal": [[7, 13]]} for video in videos}
        (folder / form).write_text(json.dumps({"first_frame": 0, "last_included": True, "videos": intervals}))
    elif form.endswith(".csv"):
        (folder / form).write_text("Video,Start,End\n" + "".join(f"{video},0:00.3,0:00.5\n" for video in videos))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("form", "is_used"),
    [("events.csv", True), (".npy", True), ("npz", True), ("intervals.json", True), ("anomalies.csv", False)],
)
def test_advice_on_frame_labels_names_the_form_in_use(lab: Lab, form: str, is_used: bool) -> None:
    for seed, video in enumerate(LABELLED.split()):
        write_video(lab.videos / f"{video}.mp4", seed=seed)
    if is_used:
        write_labels(lab, form, "test/c")
    config = lab.config(features=CLIPS, models=[{"name": "lad"}], missing_labels="skip")
    assert form in open_run(config).stages.skipped["lad"]

    write_labels(lab, form, "test/c", "train/abnormal/b")
    followed = open_run(config)
    assert not followed.stages.skipped
    assert followed.dataset.labels("test/c").any()


@pytest.mark.integration
def test_a_row_in_the_table_makes_a_training_video_abnormal(lab: Lab) -> None:
    for seed, video in enumerate(["train/a", "train/b", "test/c"]):
        write_video(lab.videos / f"{video}.mp4", seed=seed)
    write_labels(lab, "events.csv", "test/c")
    config = lab.config(features=CLIPS, models=[ARNET], missing_labels="skip")
    assert "a row in events.csv" in open_run(config).stages.skipped["arnet"]

    write_labels(lab, "events.csv", "test/c", "train/b")
    assert not open_run(config).stages.skipped
