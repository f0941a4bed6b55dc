"""What a script's author works with: curves, validation videos, scores per row, real names, and `{data}` by hand."""

import csv
import io
import json
import shutil
from pathlib import Path

import numpy as np
import pytest

from features.errors import UserCodeError
from features.pipeline.checks.trainers import trainer_problems
from features.pipeline.planning.run_loader import open_run
from features.pipeline.steps.report import _training_curves
from tests.programs.project import EVENTS, OWN
from tests.programs.test_training import frame_scores
from tests.support.commands import commands
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration

OVERLAPPING = {"clips": {"backend": "embed.py:embed", "length": 16, "stride": 8}}
# Each row's score is its number. `n` changes the count of one video.
PER_ROW = """
names = [row["video"] for row in csv.DictReader(open(data / "test.csv"))][::-1]
rows = {{}}
for name in names:
    rows[name] = np.arange(len(np.load(data / f"clips/{{name}}_features.npy")) + {n} * (name == names[0]))
{save}
sys.exit()
"""
BY_NAME = "np.savez(out / 'scores.npz', **rows)"
JOINED = "np.save(out / 'scores.npy', np.hstack([*rows.values()])); (out / 'scores.list').write_text('\\n'.join(names))"


def table(text):
    return list(csv.DictReader(io.StringIO(text)))


def write_config(project, **changes):
    usual = {"dataset": "folder", "root": str(project.videos), "features": {"clips": "embed.py:embed"}}
    Path("config.yaml").write_text(json.dumps(usual | changes))


@pytest.mark.parametrize("save", [BY_NAME, JOINED], ids=["by name", "joined"])
def test_a_score_per_row_reaches_its_frames_and_another_count_is_rejected(project, monkeypatch, save):
    monkeypatch.setenv("DEED", PER_ROW.format(n=1, save=save))
    with pytest.raises(UserCodeError, match=r"one per row of their features|do not fit"):
        project.run(models=[OWN], features=OVERLAPPING)
    monkeypatch.setenv("DEED", PER_ROW.format(n=0, save=save))
    project.run(models=[OWN], features=OVERLAPPING)
    expected = np.repeat([0, 0.5, 1.5, 2.5, 3.5, 4], 8)  # the mean of the clips that cover a frame
    np.testing.assert_array_equal(frame_scores(project, OWN, "test/fall", features=OVERLAPPING), expected)


def test_logged_numbers_reach_the_tables_and_a_faulty_file_loses_only_them(project, monkeypatch, capsys, caplog):
    good = r"f'step,loss,parameters,fps\n0,,1234567,{30 + int(sys.argv[3])}\n5,0.5,,\n9,0.25,,'"
    monkeypatch.setenv("DEED", rf"(out / 'metrics.csv').write_text('loss\n1\noops' if sys.argv[4:] else {good})")
    models = [OWN | {"label": "good", "seeds": [0, 3]}, OWN | {"label": "bad", "command": OWN["command"] + " bad"}]
    project.run(models=models)
    assert "bad gets no training curves: {out}/metrics.csv line 3: 'loss' is 'oops'" in caplog.text
    curves = [*_training_curves(open_run(project.config(models=models)))]
    assert [(curve.model, curve.x, curve.y) for curve in curves if curve.quantity == "loss"] == [
        (f"good {seed}", (5, 9), (0.5, 0.25)) for seed in (0, 3)
    ]
    assert {curve.method for curve in curves} == {"good"}

    features = commands(capsys)
    rows = {row["model"]: row for row in table(features("runs", "--csv")[1])}
    logged = {name: [rows[name][f"logged:{each}"] for each in ("parameters", "fps")] for name in ("good", "bad")}
    assert logged == {"good": ["1234567", "31.5"], "bad": ["", ""]} and "logged:loss" not in rows["good"]
    assert "1,234,567" not in features("runs", "--latex", "--wide")[1]
    assert " & 31.5 & 1,234,567 & " in features("runs", "--latex", "--wide", "--columns", "fps,parameters")[1]


def test_validation_videos_come_with_labels_on_request_and_are_no_test_videos(project, capsys):
    entry = OWN | {"validation_videos": True}
    project.run(models=[OWN])
    (problem,) = trainer_problems(open_run(project.config(models=[entry])))
    assert "no labelled ones besides the test videos" in problem

    (project.videos / "val").mkdir()
    write_video(project.videos / "val/trip.mp4", range(9, 49), size=(64, 48), rate=30)
    shutil.copy(project.videos / "test/fall.mp4", project.videos / "val/copy.mp4")
    project.label(EVENTS | {"val/trip": (8, 19), "val/copy": (32, 47)})
    project.starts()
    features = commands(capsys)
    write_config(project, models=[entry])
    remedy = 'snakemake --snakefile "$(features workflow)/Snakefile" clips --cores all --configfile CONFIG'
    assert remedy in features("export", "data", "--out", "data")[2]
    project.run(models=[OWN, entry | {"label": "stops early"}])
    (start,) = project.starts()  # the script without the option is reused
    (video,) = table(start["files"]["validation.csv"])
    assert (video["frames"], video["label"]) == ("40", "1")
    assert video["video"] not in start["files"]["train.csv"] + start["files"]["test.csv"]

    write_config(project, models=[OWN, entry | {"label": "stops early"}])
    assert "pass --model" in features("export", "data", "--out", "data")[2]
    assert features("export", "data", "--out", "data", "--model", "stops early")[0] == 0
    assert {str(path.relative_to("data")): path.read_text() for path in Path("data").rglob("*.csv")} == start["files"]
    np.testing.assert_array_equal(np.flatnonzero(np.load(f"data/labels/{video['video']}_labels.npy")), range(8, 20))
    assert np.load(f"data/clips/{video['video']}_features.npy").shape[-1] == 3

    project.label(EVENTS | {"val/trip": (8, 23), "val/copy": (32, 47)})
    project.run(models=[OWN, entry | {"label": "stops early"}])
    assert len(project.starts()) == 1


def test_data_need_features_and_an_empty_folder_but_no_training(project, capsys):
    features = commands(capsys)
    write_config(project, models=[OWN | {"layout": "rtfm", "test_labels": False, "seeds": [0, 1]}])
    assert "lacks the clips of 4 videos" in features("export", "data", "--out", "data")[2]
    project.run(models=[])
    assert features("export", "data", "--out", "data")[0] == 0 and not project.starts()
    files = [line for path in Path("data").glob("*.list") for line in path.read_text().splitlines()]
    assert len(files) == 4 and all(Path(file).is_file() for file in files)
    assert "data is in use" in features("export", "data", "--out", "data")[2] and Path(files[0]).is_file()


@pytest.mark.parametrize("layout", ["", "rtfm", "stgnf"])
def test_outputs_come_with_the_current_names(project, with_poses, monkeypatch, capsys, layout):
    monkeypatch.setenv("DEED", "(out / 'all').write_text(str([*data.rglob('*')]))")
    entry = OWN | ({"layout": layout, "test_labels": False} if layout else {})
    project.run(models=[entry], **with_poses)
    for old in (project.videos / "test/corridor.mp4", Path("poses/test/corridor.json")):
        old.rename(old.with_stem("hall"))
    project.run(models=[entry], **with_poses)
    (start,) = project.starts()
    assert commands(capsys)("export", "outputs", "--out", "outputs")[0] == 0

    (folder,) = Path("outputs").iterdir()
    names = {row["video"]: row["name"] for row in table((folder / "videos.csv").read_text())}
    assert names.keys() == {"test/hall", "test/fall", *(() if layout == "stgnf" else ("train/calm", "train/slip"))}
    assert all(name in (folder / "out/all").read_text() for name in names.values())
    run = open_run(project.config(models=[entry], **with_poses))
    digests = {video.id: digest for video, digest in zip(run.videos, run.videos.digests, strict=True)}
    by_digest = sorted(("test/hall", "test/fall"), key=digests.get)
    assert [names[video] for video in by_digest] == [row["video"] for row in table(start["files"]["test.csv"])]
