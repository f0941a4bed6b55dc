"""Imported clip features of unequal shapes are named by the import and the run, and results get a caveat."""

import json
from pathlib import Path

import numpy as np
import pytest

from features.cli import main
from features.config.schema import load_config
from features.pipeline.planning.planner import make_plan
from features.pipeline.steps import evaluate
from tests.support.lab import do_all

pytestmark = pytest.mark.integration

TRAIN = ["Abuse001_x264", "Abuse002_x264", "Normal_Videos001_x264", "Normal_Videos002_x264"]
TEST = ["Abuse028_x264", "Normal_Videos_003_x264"]
INCOMPLETE = {TRAIN[1]: (7, 8), TEST[0]: (3, 8)}
CAVEAT = "2 videos with other crops or channels"


@pytest.fixture(autouse=True)
def _in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_dataset(shapes):
    Path("ucf/clips").mkdir(parents=True)
    Path("ucf/Anomaly_Train.txt").write_text("".join(f"{name[:-8]}/{name}.mp4\n" for name in TRAIN))
    labels = [{"class": "Abuse", "intervals": [[20, 40]]}, {"class": "Normal", "intervals": []}]
    videos = [{"name": name, "frames": 64, **label} for name, label in zip(TEST, labels, strict=True)]
    Path("ucf/test_annotation.json").write_text(json.dumps(videos))
    config = "dataset: ucf_crime\nroot: ucf\nfeatures: {clips: import}\nmodels: {name: arnet, epochs: 1}\n"
    Path("config.yaml").write_text(config + "report: table\n")
    random = np.random.default_rng(0)
    for name in TRAIN + TEST:
        crops, channels = shapes.get(name, (10, 8))
        for crop in range(crops):
            np.save(f"ucf/clips/{name}__{crop}.npy", random.random((4, channels), np.float32))


def summary_of_run():
    do_all(make_plan(load_config(Path("config.yaml")), 1, "config.yaml"))
    return " ".join(Path("work/summary.txt").read_text().split())


@pytest.mark.parametrize(
    ("shapes", "expected"),
    [
        ({}, []),
        (INCOMPLETE, [f"7 crops instead of 10; add {TRAIN[1]}__7.npy", f"3 crops instead of 10; add {TEST[0]}__3.npy"]),
        ({TEST[0]: (1, 8)}, [f"{TEST[0]} has 1 crop instead of 10; add {TEST[0]}__1.npy"]),
        ({TEST[1]: (10, 16)}, [f"{TEST[1]} has 16 channels instead of 8"]),
        (dict.fromkeys(TEST, (1, 8)), ["10 crops in train and 1 crop in test"]),
        (dict.fromkeys(TEST, (9, 8)), [f"add {name}__9.npy." for name in TEST]),
    ],
)
def test_the_import_names_the_videos_that_differ(shapes, expected, capsys):
    write_dataset(shapes)
    assert main(["import", "clips", "ucf/clips", "--json"]) == 0
    remarks = json.loads(capsys.readouterr().out)["remarks"]
    assert len(remarks) == len(expected)
    assert all(text in remark for text, remark in zip(expected, remarks, strict=True)), remarks


def test_a_run_names_them_and_stores_a_caveat(capsys):
    write_dataset(INCOMPLETE)
    summary = summary_of_run()
    assert [text for text in (f"{TRAIN[1]}__7.npy", f"{TEST[0]}__3.npy", CAVEAT) if text not in summary] == []
    capsys.readouterr()
    assert main(["runs", "--json"]) == 0
    assert CAVEAT in capsys.readouterr().out


def test_an_evaluation_of_an_earlier_release_is_shown_with_the_caveat(monkeypatch):
    write_dataset(INCOMPLETE)
    monkeypatch.setattr(evaluate, "with_shape_caveats", lambda run, evaluation: evaluation)
    assert CAVEAT in summary_of_run()


@pytest.mark.slow
def test_one_crop_for_testing_is_no_caveat():
    write_dataset(dict.fromkeys(TEST, (1, 8)))
    summary = summary_of_run()
    assert "1 crop in test" in summary
    assert "other crops" not in summary
