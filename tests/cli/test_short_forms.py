"""From videos to npy files in two commands: dotted keys, `plan VIDEOS`, and the run that `export` finds."""

import argparse
import json
import shlex
import shutil
from pathlib import Path

import numpy as np
import pytest
import yaml

from features.cli import run
from features.cli.shared.running.run_setup import prepare_config
from features.config.resolve import resolve
from features.config.schema import read_config
from features.errors import ConfigError
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import write_video
from tests.support.shipped import demo_config

CLIPS = "clips=idea.py:embed"


@pytest.fixture(autouse=True)
def checkout(tmp_path, monkeypatch):
    """A folder with the demo's config, as in a checkout."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    shutil.copy(demo_config(), tmp_path)
    Path("idea.py").write_text("def embed(clips):\n    return clips.mean((2, 3, 4))\n")
    Path("videos").mkdir()


@pytest.fixture
def features(tmp_path, capsys):
    write_video(tmp_path / "videos/normal/a.mp4", 32, seed=1)
    write_video(tmp_path / "videos/abnormal/b.mp4", 48, seed=2)

    def command(line, status=0):
        code, output, errors = commands(capsys)(*shlex.split(line))
        assert code == status, output + errors
        return errors if status else output

    return command


def config_of(line):
    run.add_arguments(parser := argparse.ArgumentParser())
    return read_config(prepare_config(parser.parse_args(shlex.split(line)))[1], typed=False)


def digests(config):
    with allow_missing_weights():
        return {name: recipe.digest for name, recipe in resolve(config, "folder").recipes.items()}


def shapes(folder):
    return {path.name: np.load(path).shape for path in Path(folder).glob("*.npy")}


@pytest.mark.parametrize(
    ("short", "written_out"),
    [
        ("features.clips=i3d", "{clips: i3d}"),
        ("clips.stride=8 clips=i3d frames.fps=5", "{clips: {preset: i3d, stride: 8}, frames: {fps: 5}}"),
        ("clips=i3d clips.resize.size=240", "{clips: {preset: i3d, resize: {size: 240}}}"),
        ("clips=owner/name clips.crops=whole", "{clips: {backend: transformers, model: owner/name, crops: whole}}"),
        pytest.param("clips=timm/resnet18", "{clips: {backend: timm, model: resnet18}}", marks=pytest.mark.slow),
        ("flow=dis flow.quality=ultrafast", "{flow: {backend: dis, quality: ultrafast}}"),
        ("boxes=yolo boxes.score=0.5", "{boxes: {preset: yolo, score: 0.5}}"),
    ],
)
def test_the_short_form_has_the_keys_of_the_long_one_and_no_model(short, written_out):
    config = config_of(f"videos --config {short}")
    assert digests(config) == digests(read_config({"features": yaml.safe_load(written_out)}))
    assert not config.models


def test_the_detector_keeps_its_model_and_its_work_folder():
    released = config_of("videos --config 'features={motion: dis}'")
    assert (released.models, released.work.name) == (({"name": "unusual"},), "videos")
    named = config_of("videos --config clips=i3d models=rtfm models.rtfm.seed=3")
    assert (named.models, named.work.name) == (({"name": "rtfm", "seed": 3},), "videos-clips")
    assert config_of("videos --config models.unusual.seed=3").models == ({"name": "unusual", "seed": 3},)


def test_dotted_keys_keep_the_rest_of_a_config():
    config = config_of("--config frames.fps=5 clips=null models.stgnf.epochs=1 dataset.as=01_02 published.poses=1_2")
    assert config.features["frames"] == {"fps": 5, "codec": "jpeg"}
    assert "clips" not in config.features and config.features["flow"] == "dis"
    assert (config.models[0]["name"], config.models[1]["epochs"], config.models[1]["seg_len"]) == ("unusual", 1, 8)
    assert (config.dataset, config.published) == ({"name": "plaza", "as": "01_02"}, {"poses": Path("1_2")})


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("clips..stride=8", "a name is missing"),
        ("models.epochs=1", "one of: unusual, stgnf"),
        ("flow=[dis,raft] flow.size=64", "set all of features.flow"),
        ("features.clps=null", "did you mean 'clips'"),
        ("clip=i3d", "did you mean 'clips'"),
    ],
)
def test_invalid_keys_get_advice(words, message):
    with pytest.raises(ConfigError, match=message):
        config_of(f"--config {words}")


def test_wrong_guesses_name_the_right_command(features):
    assert "features run VIDEOS --config clips=i3d" in features("extract videos", 2)
    assert "microsoft/xclip-base-patch32" in features("run videos --config clips=xclip", 2)
    assert "such as clips=i3d" in features("run videos --config clips=null", 2)


def test_plan_takes_videos_and_writes_nothing(features):
    (row,) = json.loads(features(f"plan videos --json --config {CLIPS}"))["features"]
    assert (row["feature"], row["to_do"]) == ("clips", 2)
    assert "models: unusual" in features("plan videos")
    assert not Path("work").exists() and not Path("store").exists()


@pytest.mark.integration
def test_export_finds_the_run(features, tmp_path):
    output = features(f"run videos --config {CLIPS}")
    assert "no table" not in output
    features(output.rpartition("run: features ")[2])
    assert shapes("clips") == {"a.npy": (2, 16), "b.npy": (3, 16)}
    for number, name in enumerate(["", "videos", "videos/", tmp_path / "videos"]):
        features(f"export clips {name} --layout vadclip --out {number}")
        assert shapes(f"{number}/features") == {"a__0.npy": (2, 16), "b__0.npy": (3, 16)}

    write_video(tmp_path / "more/c.mp4", 16, seed=3)
    for number, (line, expected) in enumerate(
        [
            (f"more --config {CLIPS}", {"c.npy": (1, 16)}),
            (f"videos --config {CLIPS}", shapes("clips")),  # it has nothing to do
            ("videos --config frames=jpeg", shapes("clips")),
            (f"videos --config {CLIPS} clips.length=8", {"a.npy": (4, 8), "b.npy": (6, 8)}),
        ]
    ):
        features(f"run {line}")
        features(f"export clips --format plain --out latest{number}")
        assert shapes(f"latest{number}") == expected
    features(f"export clips videos --format plain --out earlier --config {CLIPS}")
    assert shapes("earlier") == shapes("clips")


@pytest.mark.integration
def test_a_layout_prefers_a_stored_config_to_a_run_in_the_long_form(features, tmp_path):
    long_form = "run videos --config \"features={clips: 'idea.py:embed'}\" models=[] report=table"
    features(long_form)
    features("export clips --layout cliptsa --out first")
    assert shapes("first/features").keys() == {"a.npy", "b.npy"}
    write_video(tmp_path / "more/normal/c.mp4", 16, seed=3)
    Path("config.yaml").write_text("{root: more, features: {clips: 'idea.py:embed'}, report: table}")
    features("run")
    features(long_form)
    features("export clips --layout cliptsa --out second")
    assert shapes("second/features").keys() == {"c.npy"}
