"""Advice on the README's paths, followed as it is printed. `tests/README.md` lists the messages."""

import re
import shlex
from pathlib import Path

import pytest

import features
from features.config.resolve import resolve
from features.errors import FeaturesError
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.commands import launcher
from features.pipeline.state.backend_names import backend_label
from features.registry import find
from tests.cli.test_short_forms import config_of, digests
from tests.support.typed_commands import read_files, write_videos
from tests.support.typed_commands import typed as typed

pytestmark = pytest.mark.integration


def advised_commands(screen):
    return re.findall(r"run: features (.*)", screen)


def as_overrides(*entries):
    """Turn entries such as `flow: dis` into the words of --config."""
    return shlex.join(entry.replace(": ", "=", 1) for entry in entries)


@pytest.mark.parametrize(
    ("words", "frames"),
    [
        ("frames.fps=5", {"fps": 5, "max_side": 640}),
        ("frames.fps=5 models=unusual", {"fps": 5, "max_side": 640}),
        ("frames.every=3 frames.max_side=320", {"every": 3, "max_side": 320}),
        ("frames.every=1", {"every": 1, "max_side": 640}),
        ("frames.policy=fps", {"policy": "fps", "fps": 10, "max_side": 640}),
        ("frames=native", "native"),
    ],
)
def test_frame_sampling_adjusts_the_default_detector(typed, words, frames):
    default, adjusted = config_of("."), config_of(f". --config {words}")
    assert (adjusted.features, adjusted.models) == (default.features | {"frames": frames}, default.models)
    assert not config_of(". --config frames.fps=5 frames.codec=jpeg").models


def test_an_adjustment_holds_for_its_run_alone(typed):
    write_videos("videos/a")
    for words, fps in (("", 10), ("frames.fps=5", 5), ("", 10)):
        assert "keeps its" not in typed(f"run videos --config report=table {words}")
        with features.open("store").read("videos", "a", "motion") as motion:
            assert motion.meta["recipe"]["parameters"]["frames"]["parameters"]["fps"] == fps


@pytest.mark.parametrize("words", ["motion=dis models=unusual", "motion.noise_gate=true", "motion=dis frames.fps=10"])
def test_the_advised_settings_restore_the_default_detector(typed, words):
    write_videos("test/a", "train/b")
    request = f"test --normal train --config {words}"
    (advice,) = re.findall("add to --config: (.*)", typed(f"plan {request}"))
    followed, default = config_of(f"{request} {advice}"), config_of("test --normal train")
    assert (digests(followed), followed.models) == (digests(default), default.models)
    assert "warning" not in typed(f"plan {request} {advice}")


def test_the_advised_settings_keep_the_filter_of_a_users_detector(typed, monkeypatch):
    write_videos("videos/a")
    request = "videos --config 'boxes={backend: onnx, weights: yolox_nano.onnx}' motion=dis models=unusual"
    monkeypatch.setattr("features.config.defaults._first_available", lambda names, weights: names[0])
    (advice,) = re.findall("add to --config: (.*)", typed(f"plan {request}"))
    assert "poses=" in advice and "tracks=" in advice

    with allow_missing_weights():
        keep = resolve(config_of(f"{request} {advice}"), "videos").recipes["boxes"].keep
    assert keep.per_class and keep.best_class


def test_unusual_asks_for_the_features_of_the_default_detector(typed):
    write_videos("videos/a")
    Path("my.yaml").write_text("{root: videos, models: unusual}")
    advice = as_overrides(*re.findall(r"'(\w+: .*?)'", typed("plan --config-file my.yaml", 2)))
    assert digests(config_of(f"--config-file my.yaml --config {advice}")) == digests(config_of("videos"))


def test_on_demand_is_not_advised_for_an_extraction(typed):
    write_videos("videos/train/a", "videos/test/b")
    assert "set on_demand" not in typed("plan videos --config flow=raft flow.size=[2048,1536]")


def test_the_advised_exports_write_every_feature_and_video(typed):
    write_videos("videos/train/1", "videos/test/1")
    for command in advised_commands(typed("run videos --store 'my store' --config clips=idea.py:one flow=dis")):
        assert "train/1 is train_1" in typed(command)
    assert read_files("clips").keys() == {"train_1.npy", "test_1.npy"}
    assert read_files("flow").keys() >= {"train_1_flow.npy", "test_1_flow.npy"}


def test_skipped_folders_get_a_command_with_the_same_recipe(typed):
    write_videos("my set/train/1", "my set/test/2", "my set/val/fight/1", "my set/loose")
    *skipped, export = advised_commands(typed("run 'my set' --config clips=idea.py:one clips.length=8 frames.fps=20"))
    assert len(skipped) == 2
    for command in skipped:
        typed(*advised_commands(typed(command)))
    assert advised_commands(typed(export)) == skipped
    exported = sorted(sorted(read_files(folder)) for folder in Path().glob("clips*"))
    assert exported == [["1.npy"], ["1.npy", "2.npy"], ["loose.npy"]]
    assert len({root.recipes for root in features.open("store").roots}) == 1


def test_the_advice_on_crops_is_printed_once_and_uncrops(typed, monkeypatch):
    def warning_workflow(file, folder, cores):
        (progress := folder / launcher.PROGRESS_FOLDER).mkdir()
        warning = "clips: the network sees only the central 32 % of each frame; set crops: whole to use all of it"
        (progress / "warnings.jsonl").write_text(f'[false, "{warning}"]\n')
        launcher.WarningPrinter(progress).print_new()
        raise FeaturesError("stopped before the network is loaded")

    write_videos("videos/a", size=(160, 48))
    monkeypatch.setattr(launcher, "run_workflow", warning_workflow)
    request = "videos --config clips=i3d clips.weights=random"
    (advice,) = re.findall(r"set\s+(crops:\s+whole)", typed(f"run {request}", 2))
    assert "centre crop" not in typed(f"plan {request} clips.{as_overrides(' '.join(advice.split()))}")


def test_the_advised_formats_and_overrides_work(typed):
    write_videos("videos/a")
    request = "run videos --config clips=idea.py:one"
    (report,) = re.findall("add (--config .*)", typed(f"{request} --json", 2))
    typed(f"{request} --json {report}")
    (plain,) = re.findall(r"--format \w+", typed("export clips --out first"))
    assert plain in typed("export clips --format npy --out second")
    typed(f"export clips {plain} --out out")
    before = read_files("out")
    typed("run videos --config clips=idea.py:two")
    (replace,) = re.findall(r"or pass (--\w+)", typed(f"export clips {plain} --out out", 2))
    assert "idea.py:two" in typed(f"export clips {plain} --out out {replace}")
    assert read_files("out").keys() == {"a.npy"} and read_files("out") != before


def test_the_command_after_the_demo_has_the_networks_that_it_names(typed):
    write_videos("videos/a")
    promise, command = find("dataset", "plaza").next_step
    config = config_of(command.replace("features run /my/videos", "videos"))
    with allow_missing_weights():
        recipes = resolve(config, "folder").features
    for kind, network in {"flow": "RAFT", "boxes": "YOLO", "poses": "RTMPose", "clips": "I3D"}.items():
        assert network in promise and network.lower() in backend_label(recipes[kind])
        assert not recipes[kind].untrained
