"""An export's script and entry bring a trainer's scores back, with the AUC that the trainer computes."""

import json
import shlex
from pathlib import Path

import numpy as np
import pytest
import yaml
from sklearn.metrics import roc_auc_score

import features
from features.cli import main
from features.forensics.video_names import read_listed_videos
from features.pipeline.commands import launcher
from features.utils.text.quoting import csv_line
from tests.support.in_process import in_this_process
from tests.support.mock_trainer import run_with_arrays
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration

EVENTS = {
    "train/calm": None,
    "train/slip": (20, 70),
    "test/corridor": None,
    "test/fall2": (40, 99),
    "test/fall10": (0, 50),
}
EMBED = "def embed(clips):\n    return clips.mean(axis=(1, 2, 3))\n"


@pytest.fixture(params=["native", {"fps": 10}])
def config(request, tmp_path, monkeypatch):
    """A computed project whose videos have whole clips at both rates, so that no frame is left unscored."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    for folder in ("train", "test", "labels"):
        Path("my yard", folder).mkdir(parents=True)
    for number, video in enumerate(EVENTS):
        write_video(Path(f"my yard/{video}.mp4"), range(number, number + 144), size=(64, 48), rate=30)
    rows = [f"{video},{event[0]},{event[1]}\n" for video, event in EVENTS.items() if event]
    Path("my yard/labels/events.csv").write_text("".join(["Video,Start frame,End frame\n", *rows]))
    Path("embed.py").write_text(EMBED)
    config = {"features": {"frames": request.param, "clips": "embed.py:embed"}, "models": [], "report": "table"}
    Path("my.yaml").write_text(json.dumps(config))
    assert main(["run", "--cores", "1", "--config-file", "my.yaml", "--config", "root=my yard"]) == 0
    return config


def commands(capsys):
    return [line.strip() for line in capsys.readouterr().out.splitlines() if line.startswith("      ")]


def collect(row):
    done = run_with_arrays("out/run-RTFM.sh", scores=row)
    assert not done.returncode, done.stderr


def export(capsys, *overrides):
    capsys.readouterr()
    words = ["export", "clips", "--layout", "rtfm", "--out", "out", "--replace", "--config-file", "my.yaml", "--config"]
    assert main([*words, "root=my yard", *overrides]) == 0
    return commands(capsys)


def test_the_printed_audit_and_model_give_the_trainers_auc(config, capsys):
    *_, entry, audit = export(capsys)
    truth = np.load("out/gt-my yard.npy")
    clips = truth.reshape(-1, 16).mean(axis=1)
    scores = np.repeat(clips + np.random.default_rng(0).random(len(clips)), 16)
    collect(scores)
    expected = roc_auc_score(truth, scores)
    assert 0.7 < expected < 1

    main([*shlex.split(audit)[1:], "--json"])
    result = json.loads(capsys.readouterr().out)
    assert result["scorers"][0]["figures"]["micro_auc"]["value"] == pytest.approx(expected)
    assert result["warnings"] == []

    Path("my.yaml").write_text(json.dumps(config | {"root": "my yard", "models": yaml.safe_load(entry)}))
    (row,) = (row for row in features.run("my.yaml", cores=1).rows if row["model"] == "RTFM")
    assert row["micro_auc"] == pytest.approx(expected)


@pytest.mark.parametrize("config", ["native"], indirect=True)
def test_no_audit_is_advised_that_would_count_other_frames(config, capsys):
    trial = ["--config-file", "my.yaml", "--config", "root=my yard", "frames.fps=10"]
    assert main(["run", "--cores", "1", *trial]) == 0
    assert export(capsys, "frames.fps=10")[-1].startswith("- {name: import")
    assert main(["run", "--cores", "1", *trial[:-1], "limit=1"]) == 0
    assert export(capsys, "limit=1")[-1].startswith("- {name: import")


@pytest.mark.parametrize("config", ["native"], indirect=True)
def test_the_audit_of_a_short_form_names_no_generated_config(config, capsys):
    Path("my.yaml").unlink()
    assert main(["run", "my yard", "--cores", "1", "--config", "clips=embed.py:embed", "report=table"]) == 0
    capsys.readouterr()
    assert main(["export", "clips", "--layout", "rtfm", "--out", "out"]) == 0
    words = shlex.split(commands(capsys)[-1])
    assert words[-4:-1] == ["--dataset", "folder", "--root"]

    collect(np.load("out/gt-my yard.npy"))
    main([*words[1:], "--json"])
    assert json.loads(capsys.readouterr().out)["scorers"][0]["figures"]["micro_auc"]["value"] == 1


@pytest.mark.parametrize("config", ["native"], indirect=True)
def test_the_scripts_copies_are_the_seeds_of_one_row(config, capsys):
    export(capsys)
    truth = np.load("out/gt-my yard.npy")
    seeds = [gain * truth + np.random.default_rng(0).random(len(truth)) for gain in (0.1, 0.6, 0.3)]
    for scores in seeds:
        collect(scores)
    entry = {"name": "import", "label": "RTFM", "file": "out/RTFM.{seed}/scores.npz", "seeds": [1, 2, 3]}
    Path("my.yaml").write_text(json.dumps(config | {"root": "my yard", "models": [entry]}))
    (row,) = (row for row in features.run("my.yaml", cores=1).rows if row["role"] == "model")
    assert (row["model"], row["seeds"]) == ("RTFM", 3)
    assert row["micro_auc"] == pytest.approx(np.mean([roc_auc_score(truth, scores) for scores in seeds]))


def test_vadclips_entry_imports_its_scores_per_class(config, capsys):
    Path("embed.py").write_text(EMBED.replace("clips.mean(axis=(1, 2, 3))", "clips.reshape(len(clips), -1)[:, :512]"))
    classes = {"train/slip": "fall", "test/fall2": "fall", "test/fall10": 'a "b",\tc'}
    lines = [csv_line(f"{video}.mp4", video.split("/")[0], classes.get(video, "normal")) for video in EVENTS]
    Path("my yard/split.csv").write_text("\n".join(["video,split,label", *lines]))
    Path("my.yaml").write_text(json.dumps(config | {"root": "my yard"}))
    assert main(["run", "--cores", "1", "--config-file", "my.yaml"]) == 0
    capsys.readouterr()
    assert main(["export", "clips", "--layout", "vadclip", "--out", "out", "--config-file", "my.yaml"]) == 0
    (entry,) = yaml.safe_load(commands(capsys)[-2])

    order = [video.name for video in read_listed_videos(Path("out/gt_my yard.csv"))]
    table = np.random.default_rng(0).random((len(np.load("out/gt_my yard.npy")) // 16, 4)).astype(np.float32)
    done = run_with_arrays("out/run-DSANet.sh", scores=table[:, 0].repeat(16), class_scores=table[:, 1:])
    assert not done.returncode, done.stderr
    Path("my.yaml").write_text(json.dumps(config | {"root": "my yard", "models": [entry]}))
    (row,) = (row for row in features.run("my.yaml", cores=1).rows if row["role"] == "model")
    assert row["class_map"] is not None

    library = features.open("store", config="my.yaml")
    for video, rows in zip(order, np.split(table.repeat(16, axis=0), 3), strict=True):
        with library.read_named("my yard/DSANet", "scores") as artifact:
            scores = features.Scores(artifact)
            source = library.source("my yard", video)
            by_class = scores.classes(source)
            stored = np.column_stack([scores.frames(source), *map(by_class.get, entry["classes"])])
        np.testing.assert_array_equal(stored, rows)
