"""A class scores as in a plain script that calls `fit` and then `score`, or the run stops and names its file."""

import json
import random
import sys
from pathlib import Path
from types import ModuleType

import numpy as np
import pytest
import torch

from features.evaluate.scores import Scores
from features.user_code.object_graph.patch import Patch
from tests.support.own_code import run, stored
from tests.support.own_models import CONFIG, HEAD, STOPPING, WORKING, inputs


def seeded(function, *arguments):
    for seed in (random.seed, np.random.seed, torch.manual_seed):
        seed(0)
    return function(*arguments)


@pytest.mark.integration
@pytest.mark.parametrize("source", WORKING.values(), ids=WORKING)
def test_scores_are_those_of_a_plain_script(lab, source, caplog):
    Path("idea.py").write_text(HEAD + source)
    assert run(lab, **CONFIG)[1] == {} and Path.cwd() == lab.folder and "WARNING" not in caplog.text
    scores, train, test = Scores(stored(lab, "scores", "model", **CONFIG)), inputs(lab, "train"), inputs(lab, "test")
    seeded(exec, HEAD + source, scope := {"__name__": "script"})
    model, state = seeded(lambda: (model := scope["Model"](), model.fit(train)))
    for video in test:
        expected = [float(torch.as_tensor(each).detach()) for each in seeded(model.score, state, video)]
        np.testing.assert_allclose(scores.frames(video.source)[:12:4], expected, rtol=1e-7)
        assert len(set(scores.frames(video.source))) == len(set(expected))


@pytest.mark.integration
@pytest.mark.parametrize(("source", "message"), STOPPING.values(), ids=STOPPING)
def test_what_cannot_be_stored_stops_the_model(lab, source, message):
    Path("idea.py").write_text(HEAD + source)
    error = run(lab, **CONFIG)[1]["model"]
    assert message in error and "(idea.py, line" in error


@pytest.mark.integration
def test_a_checkpoint_that_another_seed_replaced_is_not_used(lab):
    Path("idea.py").write_text(HEAD + WORKING["checkpoint"].replace(".mean(0)", ".mean(0) + np.random.rand()"))
    errors = run(lab, **CONFIG | {"models": [{"name": "idea.py:Model", "seeds": [0, 1]}]})[1]
    assert list(errors) == ["model 0"] and errors["model 0"].startswith("score reads best.npy, which fit wrote")


@pytest.mark.integration
def test_unseeded_values_of_the_constructor_carry_over(lab):
    source = "class Model(Base):\n    def __init__(self): self.mean = np.random.default_rng().random(3)\n"
    Path("idea.py").write_text(HEAD + source + "    def fit(self, videos): return {'mean': self.mean}")
    run(lab, **CONFIG)
    video, mean = inputs(lab, "test")[0], stored(lab, "model", "model", **CONFIG)["mean"][:]
    expected = np.abs(video.open("clips")["features"][:][:, 0] - mean).sum(1)
    np.testing.assert_allclose(
        Scores(stored(lab, "scores", "model", **CONFIG)).frames(video.source)[:12:4], expected, 1e-6
    )


@pytest.mark.integration
@pytest.mark.parametrize("method", ["spawn", pytest.param("forkserver", marks=pytest.mark.slow)])
def test_videos_and_own_functions_reach_worker_processes(lab, method):
    source = f"""
import multiprocessing
def mean(video):
    assert len(video.seconds) == video.frames
    return rows(video).mean(0)
class Model(Base):
    def fit(self, videos):
        with multiprocessing.get_context({method!r}).Pool(1) as pool:
            self.mean = np.mean(pool.map(mean, videos), 0)
        return {{"mean": self.mean}}
"""
    Path("idea.py").write_text(HEAD + source)
    assert run(lab, **CONFIG)[1] == {}
    expected = np.mean([video.open("clips")["features"][:][:, 0] for video in inputs(lab, "train")], (0, 1))
    np.testing.assert_allclose(stored(lab, "model", "model", **CONFIG)["mean"][:], expected, 1e-6)


@pytest.mark.parametrize(
    ("place", "value"),
    [
        ([[".", "f"]], {"named": ["os", "system"]}),
        ([[".", "f"]], {"named": ["idea", "sys.exit"]}),
        ([[".", "f"]], {"named": ["idea", "Path"]}),
        ([[".", "f"]], {"named": ["torch.nn.functional", "torch"]}),
        ([[".", "f"]], {"instance": ["pathlib", "Path"], "number": 1, "arguments": None, "state": None}),
        ([[".", "log"]], "../notes.txt"),
        ([[".", "sys"], [".", "prefix"]], "other"),
        ([[".", "__file__"]], "other"),
    ],
)
def test_a_store_chooses_no_library_function_and_no_path(place, value):
    vars(module := ModuleType("idea")).update(sys=sys, Path=Path, log="mine.log")
    before, changes = dict(vars(module)), json.loads(json.dumps([["set", [["[", "idea"], *place], value]]))
    with pytest.raises((LookupError, ValueError)):
        Patch([], {"idea": module}, "cpu").apply({"idea": module}, changes)
    assert vars(module) == before
