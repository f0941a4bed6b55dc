"""Results on part of a dataset say so, and the protocol `lbrspr-merge` adds the training videos."""

import csv
import io
import json

import numpy as np
import pytest
from sklearn.metrics import roc_auc_score

from features import Scores
from features.store.library import Library
from tests.support.lab import Lab, narrow_network, planned, write_video  # noqa: F401 (a fixture)
from tests.support.runs_output import runs

pytestmark = pytest.mark.integration

UNUSUAL = {"features": {"motion": {}}, "models": [{"name": "unusual"}]}
LABELS = np.arange(14) > 6


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path).film()
    (lab.videos / "labels/test").mkdir(parents=True)
    for video in lab.videos.glob("test/*.mp4"):
        np.save(lab.videos / "labels/test" / f"{video.stem}.npy", LABELS)
    return lab


def rows(capsys, *words):
    return list(csv.DictReader(io.StringIO(runs(capsys, "--csv", *words))))


def test_failed_and_unlabelled_videos_are_a_caveat_everywhere(lab, capsys):
    for speed, video in enumerate(sorted(lab.videos.glob("*/*.mp4")), start=2):
        write_video(video, speed=speed)  # one background, since an unrecognised camera has a caveat of its own
    lab.run(**UNUSUAL)
    assert {row["caveat"] for row in rows(capsys)} == {""}
    for split in ("train", "test"):
        (lab.videos / split / "broken.mp4").write_bytes(split.encode() * 100)
    lab.run(**UNUSUAL)
    assert rows(capsys)[0]["caveat"] == "2 of 3 training videos; 2 of 3 test videos"
    write_video(lab.videos / "test/unlabelled.mp4", seed=9)
    lab.run(**UNUSUAL)
    caveat, exported = "2 of 4 test videos", rows(capsys)
    assert all(row["caveat"].endswith(caveat) for row in exported)
    assert runs(capsys, "--latex").count(caveat) == len(exported)
    assert caveat in runs(capsys) and caveat in json.loads(runs(capsys, "--json"))[0]["caveats"]
    for name in ("summary.txt", "report.html"):
        assert (lab.folder / "work" / name).read_text(encoding="utf-8").count(caveat) == 1


def test_merge_counts_the_training_frames_as_normal(lab, capsys):
    models = [{"name": "lbrspr", "mode": mode, "label": mode, "epochs": 1, "batch": 8} for mode in ("merge", "test")]
    config = {"models": models, "protocols": ["lbrspr-merge", "raw"]}
    lab.run(**config)
    library = Library(lab.folder / "store")
    (name,) = library.datasets()
    with library.read_named(f"{name}/merge", "scores") as stored:
        scores = np.concatenate([Scores(stored).frames(library.source(name, video)) for video in library.dataset(name)])
    labels = np.concatenate([np.zeros(28), LABELS, LABELS])
    expected = roc_auc_score(labels, np.convolve(scores, np.ones(10) / 10, "same"))
    model, *baselines = rows(capsys, "--protocol", "lbrspr-merge")
    assert (model["model"], float(model["micro_auc"])) == ("merge", pytest.approx(expected))
    assert {row["role"] for row in baselines} == {"baseline"}
    assert all(row["caveat"].endswith("training frames counted as normal") for row in (model, *baselines))
    assert "(no scores of training videos): test" in (lab.folder / "work/report.html").read_text(encoding="utf-8")
    assert not any(planned(lab.plan(**config)).values())
