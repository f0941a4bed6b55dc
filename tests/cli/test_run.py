"""`features run` and `features score` on a plain folder of videos."""

import argparse
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from features import installation
from features.cli import run
from features.cli.shared.running.run_setup import prepare_config
from features.config.defaults import (
    default_features,
    default_model,
    missing_optional_weights,
    person_detection_advice,
    read_regions,
)
from features.config.schema import load_config
from features.pipeline.commands import launcher
from features.pipeline.planning.planner import make_plan
from features.pipeline.state.receipts import Receipt, write_receipt
from tests.support.commands import Run, commands
from tests.support.in_process import in_this_process
from tests.support.lab import Lab, write_video

pytestmark = pytest.mark.integration


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    lab = Lab(tmp_path)
    write_video(tmp_path / "normal" / "walk.mp4", frames=60, seed=1)
    write_video(tmp_path / "lobby" / "{new}.mp4", frames=30, speed=9, seed=2)
    return lab


@pytest.fixture
def features(capsys: pytest.CaptureFixture[str]) -> Run:
    return commands(capsys)


def test_run_a_folder_then_score_a_new_file(lab: Lab, features: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    status, output, progress = features("run", "lobby", "--normal", "normal", "--cores", 2)
    assert status == 0, progress
    assert "training: done" in progress
    assert progress.startswith("lobby: 2 videos, computing motion") and "━" not in progress
    assert "alarm" in output.split("\n\n")[1].lower() and output.split("\n\n")[2].startswith("Most unusual events:")
    assert "Events: work/lobby/events.csv" in output.replace(f"{lab.folder}/", "")
    assert "Report: work/lobby/report.html" in output.replace(f"{lab.folder}/", "")
    page = (lab.folder / "work" / "lobby" / "report.html").read_text(encoding="utf-8")
    assert "{new}" in page
    written = yaml.safe_load((lab.folder / "work" / "lobby" / "config.yaml").read_text(encoding="utf-8"))
    assert written["dataset"] == {"name": "folder", "as": "lobby", "normal": str(lab.folder / "normal")}

    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    write_video(lab.folder / "other" / "lobby" / "a.mp4")
    for words in (("run", "other/lobby"), ("score", "lobby", "--model", "lobby")):
        status, _, errors = features(*words)
        assert status == 2 and f"'lobby' already names the training videos in {lab.folder}/lobby" in errors

    write_video(lab.folder / "{b}.mp4", frames=30, speed=5, seed=3)
    status, output, progress = features("score", "{b}.mp4", "--cores", 2)
    assert status == 0, progress
    assert "training" not in progress
    assert output.startswith((lab.folder / "work/(b).mp4/summary.txt").read_text())  # only `run` shortens it
    assert (lab.folder / "work" / "(b).mp4" / "report.html").is_file()
    assert (lab.folder / "work" / "(b).mp4" / "clip.mp4").is_file()


def test_ignored_regions_are_remembered_and_json_is_alone_on_stdout(
    lab: Lab, features: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    def regions() -> object:
        return read_regions(yaml.safe_load((lab.folder / "work/lobby/config.yaml").read_text(encoding="utf-8")))

    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    command = ("run", "lobby", "--normal", "normal", "--cores", 1)
    status, output, _ = features(*command, "--json", "--ignore", "0,0 48,0 48,18")
    assert status == 0 and regions() == ["0%,0% 50%,0% 50%,25%"]
    stored = json.loads((lab.folder / "work/lobby/events.json").read_text(encoding="utf-8"))
    assert json.loads(output) == {"folder": str(lab.folder / "work/lobby"), **stored}
    assert "keeps its features" not in features(*command)[1] and regions() == ["0%,0% 50%,0% 50%,25%"]

    status, output, progress = features("score", "normal", "--cores", 1, "--json", "--ignore", "0,0 96,0 96,36 0,36")
    assert status == 0 and "motion: done" not in progress and regions() == ["0%,0% 100%,0% 100%,50% 0%,50%"]
    assert any(sentence.endswith("% of the frame is ignored") for sentence in json.loads(output)["sensitivity"])
    assert prepare_config(parse_run("lobby", "--ignore", "none"))[1]["models"] == ["unusual"]


def parse_run(*words: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    run.add_arguments(parser)
    return parser.parse_args(words)


@pytest.mark.parametrize(
    ("region", "reason"),
    [
        ("0,0 200,0 0,50", "extends beyond the frame, which is 96 x 72 pixels"),
        ("0%,0% 100%,0% 100%,100% 0%,100%", "covers the whole frame"),
        ("0%,0% 9%,9%", "expected 'x,y x,y x,y'"),
        ("mask.png", "no such file"),
    ],
)
def test_invalid_region_changes_nothing(lab: Lab, features: Run, region: str, reason: str) -> None:
    status, _, errors = features("run", "lobby", "--ignore", region)
    assert status == 2 and reason in errors and not (lab.folder / "work").exists()


def test_overrides_work_without_a_config_file(lab: Lab, features: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    assert features("run", "--config", "dataset=folder", "root=lobby", "features={flow: dis}", "--cores", 1)[0] == 0
    written = yaml.safe_load((lab.folder / "work" / "config.yaml").read_text(encoding="utf-8"))
    assert written == {"dataset": "folder", "root": "lobby", "features": {"flow": "dis"}}


def test_store_option_applies_without_videos(lab, features, monkeypatch):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    (lab.folder / "config.yaml").write_text("{dataset: folder, root: lobby, features: {flow: dis}, store: own}")
    assert features("run", "--store", "other", "--cores", 1)[0] == 0
    assert "flow" in features("ls", "--store", "other")[1] and not (lab.folder / "own").exists()
    assert prepare_config(parse_run("--store", "./own")) == (Path("config.yaml"), None)
    _, values = prepare_config(parse_run("lobby", "--store", "other", "--config", "store=own"))
    assert values["store"] == [str(lab.folder / "other")]


def test_concurrent_runs_with_the_same_name_do_not_interfere(
    lab: Lab, features: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    def beside_another(file: Path, folder: Path, cores: int) -> Iterator[list[launcher.RuleProgress]]:
        yield from in_this_process(file, folder, cores)
        other = make_plan(load_config(file), cores)
        write_receipt(other, Receipt("flow", "other", failed={"a": "only there"}))

    monkeypatch.setattr(launcher, "run_workflow", beside_another)
    assert features("run", "lobby", "--cores", 1)[0] == 0


def test_failed_run_gives_the_reason(lab: Lab, features: Run) -> None:
    (lab.folder / "broken").mkdir()
    (lab.folder / "broken" / "a.mp4").write_bytes(b"no video")
    status, _, errors = features("run", "broken", "--cores", 1)
    assert status == 2
    assert "none of 1 video can be used" in errors and "run.log" in errors


@pytest.mark.slow
def test_run_with_a_failed_video_exits_with_1(lab: Lab, features: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    (lab.folder / "normal" / "broken.mp4").write_bytes(b"no video")
    (lab.folder / "normal" / "deeper").mkdir()
    monkeypatch.chdir(lab.folder / "normal" / "deeper")
    for _ in range(2):  # the second run sees the first run's previews inside the folder
        status, output, _ = features("run", "..", "--cores", 1)
        assert status == 1
        assert "dataset normal" in output and "1 of 2" in output


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (("run", "nowhere"), "nowhere is neither a folder nor a video"),
        (("run", "--normal", "normal"), "also pass the videos to score"),
        (("score", "lobby"), "no feature store at"),
    ],
)
def test_invalid_arguments(lab: Lab, features: Run, words: tuple[str, ...], reason: str) -> None:
    status, _, errors = features(*words)
    assert status == 2 and reason in errors


def test_skipped_person_checks_are_reported_with_the_download_command(
    lab: Lab, features: Run, shared: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", Path("nowhere"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    status, output, _ = features("run", "lobby", "--cores", 1)
    assert status == 0 and output.replace("\n  ", " ").splitlines()[-1] == (
        "To also check how persons move and stand, run: features weights get --everywhere yolox_nano.onnx "
        "ultralight_simplepose_256x192.onnx"
    )
    assert missing_optional_weights([shared / "weights"]) == {}


def test_person_detection_advice_names_the_missing_weights(shared: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", Path("nowhere"))
    assert person_detection_advice([Path("nowhere")]) == (
        "to detect people who stand or lie still, download pretrained weights (3.7 MB and 2.4 MB) and rerun: "
        "features weights get --everywhere yolox_nano.onnx ultralight_simplepose_256x192.onnx"
    )
    assert person_detection_advice([shared / "weights"]) == ""


def test_default_features_use_the_available_weights(shared: Path) -> None:
    assert set(default_features([Path("nowhere")])) == {"frames", "motion"}
    chosen = default_features([shared / "weights"])
    assert chosen["boxes"]["detector"]["weights"] == "onnx/yolox_nano.onnx" and chosen["boxes"]["per_class"]
    assert {"motion", "poses", "tracks"} <= set(chosen)


def test_objects_without_motion_get_the_model_attributes() -> None:
    assert default_model({"motion": "dis"}) == "unusual"
    assert default_model({"flow": "dis", "boxes": "motion", "objects": "corrected"}) == "attributes"


def test_config_for_long_videos_differs_from_the_default_only_in_its_frames(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("features.config.event_labeler.has_model", lambda *_: True)
    (tmp_path / "lobby").mkdir()
    default, long = (prepare_config(parse_run("lobby", *more))[1] for more in ([], ["--config-file", "long-videos"]))
    assert long["features"]["frames"] == {"fps": 10, "max_side": 228, "scaler": "swscale"}
    assert long["features"]["motion"] == default["features"]["motion"]
    assert (long["models"], long["names"]) == (default["models"], default["names"])
