"""A paper's table has the paper's measure, and different experiments never pass for one."""

from dataclasses import replace
from pathlib import Path

import pytest

from features.config.schema import load_config
from features.evaluate.caveats import is_fair
from features.installation import find_config_file
from features.pipeline.planning.planner import make_plan
from features.report.results.caveats.earlier import with_folds
from features.report.results.networks import Component, describe_differences
from tests.report.sample import sample
from tests.support.commands import commands
from tests.support.lab import do_all
from tests.support.runs_output import footnotes

FOLDS = "cross-validated on test videos (2 folds)"
MODEL = """
import numpy as np

class Ramp:
    reads = ("cells",)

    def __init__(self, stream="both"):
        pass

    def score(self, video):
        return np.arange(video.frames)
"""


def shipped(name):
    return load_config(find_config_file(name))


@pytest.mark.parametrize(
    ("name", "protocol"),
    [
        ("stgnf", "stgnf-per-video"),
        ("stgnf-alphapose", "stgnf-per-video"),
        ("lbrspr", "lbrspr-published"),
        ("lbrspr-released", "lbrspr-published"),
        ("lad", "raw"),
        ("cnn-gru", "raw"),
    ],
)
def test_the_authors_protocol_comes_first(name, protocol):
    assert shipped(name).protocols[0] == protocol


@pytest.mark.parametrize("name", ["lbrspr", "cnn-gru"])
def test_ped2_has_the_input_of_its_strongest_baseline(name):
    assert shipped(name).features["motion"] == shipped("unusual").features["motion"]


def test_the_released_model_shares_only_its_features():
    trained, released = shipped("lbrspr"), shipped("lbrspr-released")
    assert released.features == trained.features and released.work != trained.work


@pytest.mark.integration
def test_footnotes_name_networks_streams_and_folds(configured, capsys):
    Path("idea.py").write_text(MODEL)
    clips = {"preset": "mobilenet", "weights": "random", "length": 16, "stride": 16, "shown": [0], "side": 32}
    for dataset, flow, stream in (("avenue", "dis", "both"), ("ucsdped2", "tvl1", "rgb")):
        features = {"frames": {"max_side": 64}, "flow": flow, "cells": "grid", "clips": clips}
        models = [
            {"name": "idea.py:Ramp", "label": "ramp", "stream": stream},
            {"name": "arnet", "folds": 2, "epochs": 1},
        ]
        config = configured("cnn-gru", dataset, features=features, models=models, report="table")
        do_all(make_plan(config, 1, "cnn-gru.yaml"))
    table = commands(capsys)("runs", "--latex", "--wide")[1]
    assert footnotes(table, "ramp") == [
        {"flow: dis", "model: idea.py:Ramp, stream=both"},
        {"flow: tvl1", "model: idea.py:Ramp, stream=rgb"},
    ]
    on_avenue, on_ped2 = footnotes(table, "arnet")
    assert on_avenue == on_ped2, "it reads no flow"
    assert FOLDS in on_ped2 and is_fair(FOLDS)
    assert FOLDS in " ".join((config.work / "summary.txt").read_text().split())


def test_weights_are_compared_by_content():
    first, renamed, other = ({"maps": [Component(*file)]} for file in (("a.pt", "1"), ("b.pt", "1"), ("a.pt", "2")))
    assert not list(describe_differences(first, [first, renamed]))
    assert list(describe_differences(first, [first, other])) == ["maps: a.pt (1)"]


def test_an_earlier_evaluation_gets_the_caveat_once():
    evaluation = sample().evaluation
    row = replace(evaluation.rows[0], notes=("cross-validated with 2 folds: each video was scored",), caveats=())
    assert with_folds(with_folds(replace(evaluation, rows=(row,)))).rows[0].caveats == (FOLDS,)
