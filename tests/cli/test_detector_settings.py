"""The default detector's marks, regions and options change only through a command that names them."""

import random
import shutil
from pathlib import Path

import pytest
import yaml

import features as package
from features.config.trained.loading import find_training_manifest
from tests.support.lab import write_video
from tests.support.one_folder import one_folder  # noqa: F401
from tests.support.seeds import slow_seeds

pytestmark = pytest.mark.integration

DETECTOR = Path("work/videos/config.yaml")
TRIAL = DETECTOR.with_stem("config-trial")
VIDEOS = "run videos --config report=table"
REGION = "0%,0% 100%,0% 100%,20% 0%,20%"
FAST_MOTION = "'features={motion: {backend: dis, quality: fast}}'"
# Commands that name no setting of the detector. `mine.yaml` is a copy of any generated config.
OTHER_RUNS = [
    "run --config-file mine.yaml",
    "run --config-file mine.yaml --config device=cpu",
    "run --config-file mine.yaml --config models=unusual",
    "run videos --config-file mine.yaml",
    f"run --config-file {DETECTOR} --config retry=failed",
    "run --config root=ROOT work=work/videos motion=dis report=table",
    VIDEOS,
    f"{VIDEOS} models=idea.py:Late",
    f"{VIDEOS} limit=1",
    f"{VIDEOS} protocols=[raw]",
    f"{VIDEOS} {FAST_MOTION}",
    f"{VIDEOS} flow=dis work=work/videos",
]


def settings(file=DETECTOR):
    (model,) = yaml.safe_load(Path(file).read_text())["models"]
    return {"name": model} if isinstance(model, str) else model


def raise_an_alarm(run):
    for video, frames, speed in (("train/a", 100, 1), ("train/c", 105, 1), ("test/b", 75, 4)):
        write_video(Path(f"videos/{video}.mp4"), frames=frames, speed=speed)
    run(f"{VIDEOS} models.unusual.false_alarms=10")
    shutil.copy(DETECTOR, "mine.yaml")


@pytest.mark.parametrize("seed", [100, *slow_seeds(6)])
def test_a_generated_sequence(run, seed):
    raise_an_alarm(run)
    run("normal test/b 0:01")
    expected = settings()
    assert expected["normal"]

    rng = random.Random(seed)
    steps = [*OTHER_RUNS, "region", "option", "option", "copy", "copy", "generated", "generated", "function"]
    for number, step in enumerate(rng.sample(steps, len(steps)), start=11):
        generated = rng.choice(sorted(DETECTOR.parent.glob("config*.yaml")))
        if step == "region":
            run(f"{VIDEOS} --ignore '{REGION}'")
            expected["ignore"] = [REGION]
        elif step == "option":
            command = rng.choice([VIDEOS, f"run --config-file {DETECTOR} --config"])
            run(f"{command} models.unusual.false_alarms={number}")
            expected["false_alarms"] = number
        elif step == "copy":
            shutil.copy(generated if "motion" in generated.read_text() else DETECTOR, "mine.yaml")
        elif step == "generated":
            run(f"run --config-file {generated} --config device=cpu")
        elif step == "function":
            package.run("mine.yaml", device="cpu", cores=1)
        else:
            run(step.replace("ROOT", str(Path("videos").absolute())))
        assert settings() == expected, step


@pytest.mark.parametrize("edit", [VIDEOS, f"run --config-file {DETECTOR} --config"])
def test_another_file_never_writes_the_detectors(run, edit):
    run(VIDEOS)
    shutil.copy(DETECTOR, "mine.yaml")
    run(f"{edit} models.unusual.false_alarms=7")
    text = DETECTOR.read_text()
    assert settings()["false_alarms"] == 7

    run(f"{VIDEOS} models=idea.py:Late")
    run(f"run --config-file {TRIAL} --config models.late.factor=2")
    assert find_training_manifest(package.open("store"), "videos").config == str(DETECTOR)
    run("run --config-file mine.yaml --config device=cpu")
    assert find_training_manifest(package.open("store"), "videos").config == "mine.yaml"
    assert DETECTOR.read_text() == text


def test_a_mark_on_a_copys_run_goes_into_the_copy(run):
    raise_an_alarm(run)
    for command in (OTHER_RUNS[1], "normal test/b 0:01", OTHER_RUNS[1]):
        run(command)
    assert settings("mine.yaml")["normal"] and "test/b" in run("normal")


def test_an_edit_of_a_file_with_regions_keeps_its_generated_config(run):
    keys = {"root": "videos", "work": "study", "report": "table", "features": {"motion": "dis"}}
    for model in ({"name": "unusual", "ignore": [REGION]}, "idea.py:Late"):
        Path("mine.yaml").write_text(yaml.safe_dump(keys | {"models": [model]}))
        run(OTHER_RUNS[1])
    assert [file.name for file in Path("study").glob("*.yaml")] == ["config.yaml"]


@pytest.mark.parametrize("has_detector", [False, True])
def test_a_continued_trial_keeps_its_features(run, has_detector):
    if has_detector:
        run(VIDEOS)
    file = TRIAL if has_detector else DETECTOR
    run(f"{VIDEOS} {FAST_MOTION} motion.size=48 models=idea.py:Late")
    for factor in (2, 3):
        assert "quality: fast" in run(f"{VIDEOS} models.late.factor={factor}")
        motion = yaml.safe_load(file.read_text())["features"]["motion"]
        assert motion == {"backend": "dis", "quality": "fast", "size": 48} and settings(file)["factor"] == factor

    run(f"{VIDEOS} models.late.factor=4 'features={{motion: dis}}'")
    assert yaml.safe_load(file.read_text())["features"] == {"motion": "dis"}
