"""What a run reports agrees with a scene's known truth, although its frames are sampled, downscaled and not square."""

import csv
import json
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

import features
from features.cli import main
from features.evaluate.evaluation import Evaluation
from features.pipeline.commands import launcher
from features.plaza import Plaza
from tests.support.in_process import in_this_process
from tests.support.lab import a_narrow_network

pytestmark = pytest.mark.integration

SCENE = {"clips": 1, "frames": 59, "size": [320, 202]}
TRUTH = Plaza(None, Path("unused"), **SCENE).truth("test/1")
EVERY, FPS = 2, 25
SCALE = np.tile([320 / 256, 202 / 162], 2)  # the shorter side is rounded
CONFIG = {
    "dataset": {"name": "plaza", **SCENE},
    "features": {
        "frames": {"every": EVERY, "max_side": 256},
        **{"poses": "import", "tracks": "import", "flow": "dis", "motion": "dis", "boxes": "motion"},
        **{"cubes": "lbrspr", "objects": {"look": "off"}, "cells": "grid", "maps": {"weights": "random"}},
    },
    "protocols": ["raw"],
}
PERFECT_MODEL = """\
import numpy as np


class Perfect:
    reads = ("poses", "tracks")

    def __init__(self, track, frames):
        self.track, self.frames = track, frames

    def score(self, video):
        frames, ids = video.open("poses").table("poses").frame_numbers(), video.open("tracks")["ids"][:]
        return {"poses": 1.0 * ((ids == self.track) & np.isin(frames, self.frames))}
"""
MODELS = {
    "stgnf": {"epochs": 1, "K": 1, "seg_len": 8},
    "lbrspr": {"epochs": 1, "batch": 64},
    "attributes": {},
    "unusual": {},
    "cells": {"trees": 5, "smallest": 5, "folds": "same-videos"},
    "gru": {"steps": 10, "frames": 4, "hidden": 8, "folds": "same-videos"},
}


def abnormal_person(frame):
    return next(person for person in TRUTH.people(frame) if person.abnormal)


def run(model):
    """Run the scene with one model, and return its events."""
    Path("config.yaml").write_text(json.dumps({**CONFIG, "models": [model]}))
    with pytest.MonkeyPatch.context() as patch, a_narrow_network():
        patch.setattr(launcher, "run_workflow", in_this_process)
        assert main(["run", "--cores", "1"]) == 0
    return json.loads(Path("work/events.json").read_text())["events"]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("scene")


@pytest.fixture(autouse=True)
def _in_folder(folder):
    with chdir(folder):
        yield


@pytest.fixture
def abnormal_frames():
    """The source frames that are sampled and abnormal."""
    return [int(frame) for frame in np.flatnonzero(TRUTH.labels()) if frame % EVERY == 0]


@pytest.fixture
def perfect_events(abnormal_frames):
    Path("perfect.py").write_text(PERFECT_MODEL)
    track = abnormal_person(abnormal_frames[-1]).track
    return run({"name": "perfect.py:Perfect", "track": track, "frames": [each // EVERY for each in abnormal_frames]})


def test_true_scores_give_perfect_metrics(perfect_events):
    with features.open("store").read_named("plaza", "evaluation") as artifact:
        evaluation = Evaluation.from_json(artifact.meta["statistics"]["result"])
    (located,) = (result.metrics for result in evaluation.places if result.system == "perfect")
    metrics = {**evaluation.row("perfect", "raw").metrics, **located}
    for name in ("micro_auc", "ap", "rbdc", "tbdc", "pixel_auc"):
        assert metrics[name].value > 0.95, name


def test_true_scores_give_the_true_time_and_box_of_the_event(perfect_events, abnormal_frames):
    (event,) = perfect_events
    assert (event["start_frame"], event["end_frame"]) == (abnormal_frames[0], abnormal_frames[-1])
    assert event["start"] == pytest.approx(abnormal_frames[0] / FPS)
    assert event["box"] == pytest.approx(abnormal_person(event["box_frame"]).box, abs=0.1)
    assert "30 frames at 12.5 fps" in Path("work/report.html").read_text()


def test_an_exported_row_leads_back_to_the_video(perfect_events, tmp_path):
    (event,) = perfect_events
    tables = {}
    for kind in ("scores", "tracks"):
        assert main(["export", kind, "plaza/test/1", "--out", str(tmp_path / kind)]) == 0
        with next((tmp_path / kind).glob("*.csv")).open() as file:
            tables[kind] = list(csv.DictReader(file))

    for row in tables["scores"]:
        assert float(row["perfect"]) == TRUTH.labels()[int(row["source_frame"])]
    for row in tables["tracks"]:
        frame = int(row["source_frame"])
        (person,) = (each for each in TRUTH.people(frame) if each.track == int(row["id"]))
        assert float(row["seconds"]) == pytest.approx(frame / FPS)
        assert SCALE * [float(row[side]) for side in ("x1", "y1", "x2", "y2")] == pytest.approx(person.box, abs=0.01)
    assert str(event["box_frame"]) in {row["source_frame"] for row in tables["tracks"]}


@pytest.mark.parametrize("model", MODELS)
def test_the_box_of_an_event_is_the_models_top_row(model):
    events = run({"name": model, **MODELS[model]})
    library = features.open("store")
    with library.read_named(f"plaza/{model}", "scores") as artifact:
        assert_events_have_top_rows(events, artifact, library.source("plaza", "test/1"))


def assert_events_have_top_rows(events, artifact, source):
    """Compare with the arrays as they are stored. A model with reasons chooses by its largest one."""
    position = artifact.meta["statistics"]["sources"].index(source)
    rows = slice(*artifact["object_offsets"][position : position + 2].tolist())
    objects = artifact["object_scores"][rows]
    ranks = artifact["object_reasons"][rows].max(axis=1) if "object_reasons" in artifact.names else objects[:, 5]
    frames = EVERY * objects[:, 0]
    assert events and (np.diff(frames) >= 0).all()
    for event in events:
        near = np.abs(frames / FPS - event["peak"]) <= 0.25
        is_named = (frames == event["box_frame"]) & (np.abs(SCALE * objects[:, 1:5] - event["box"]) < 0.1).all(axis=1)
        assert (near & is_named & (ranks == ranks[near].max())).any(), event
