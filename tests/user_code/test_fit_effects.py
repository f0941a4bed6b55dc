"""A class scores as in a plain script that calls `fit` and then `score`, or the run stops and names its file."""

import json
import random
import sys
from pathlib import Path
from types import ModuleType

import numpy as np
import pytest
import torch

from features._user_code.graph_patch import Patch
from features.evaluate.scores import Scores
from features.models.bags import sort_by_digest
from features.pipeline._planning.inspection import inspect_run
from features.pipeline._state.model_inputs import open_features
from tests.pipeline.end_to_end.test_own_code import run, stored

HEAD = """
import functools, os
import numpy as np

def embed(clips):
    return clips.std((2, 3)).mean(1)

def rows(video):
    return video.open("clips")["features"][:][:, 0]

def stack(videos):
    return np.concatenate([rows(video) for video in videos])

class Base:
    reads = ("clips",)

    def fit(self, videos):
        self.mean = stack(videos).mean(0)
        return {}

    def score(self, state, video):
        return np.abs(rows(video) - self.mean).sum(1)
"""
TORCH = """
import torch
from torch import nn

class Net(nn.Module):
    def __init__(self, channels):
        super().__init__()
        self.layers = nn.Sequential(nn.BatchNorm1d(channels), nn.Linear(channels, 4), nn.Dropout(), nn.Linear(4, 3))
        self.act = nn.functional.gelu

    def forward(self, x):
        return self.act(self.layers(x))

class Trained(Base):
    def fit(self, videos):
        x = torch.from_numpy(stack(videos))
        self.net = getattr(self, "net", None) or Net(x.shape[1])
        self.optimiser, self.losses = torch.optim.Adam(self.net.parameters(), 0.1), []
        for _ in range(3):
            self.optimiser.zero_grad()
            (loss := (self.net(x) - x).square().mean()).backward()
            self.optimiser.step()
            self.losses.append(loss)
        self.net.eval()
        return self.net.state_dict()

    def score(self, state, video):
        x = torch.from_numpy(rows(video))
        return list((self.net(x) - x).square().sum(1))
"""
WORKING = {
    "attribute": "class Model(Base): pass",
    "network from fit": TORCH + "class Model(Trained): pass",
    "network from init": TORCH + "class Model(Trained):\n    def __init__(self): self.net = Net(3)",
    "hooks from init": TORCH
    + """
class Model(Trained):
    def __init__(self):
        self.net = nn.utils.spectral_norm(nn.Linear(3, 3))
        self.net.register_forward_hook(lambda module, inputs, output: 2 * output)
""",
    "module": """
BANK, SCALE = [], 1
class Model(Base):
    centre = None
    def fit(self, videos):
        global SCALE
        BANK.extend(stack(videos))
        SCALE, Model.centre = stack(videos).std(), (stack(videos).mean(0), "mean")
    def score(self, state, video):
        assert state is None
        return np.abs(rows(video)[:, None] - BANK).min((1, 2)) / SCALE + (rows(video) - self.centre[0]).sum(1)
""",
    "shared array": """
class Model(Base):
    def __init__(self):
        self.mean = np.zeros(3)
        self.parts = {"same": self.mean}
    def fit(self, videos):
        self.parts["same"] += stack(videos).mean(0)
        return self
    def score(self, state, video):
        return super(Model, state).score({}, video)
""",
    "scikit-learn": """
from sklearn.ensemble import IsolationForest
from sklearn.mixture import GaussianMixture
from sklearn.neighbors import NearestNeighbors
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
class Model(Base):
    def __init__(self):
        self.index = NearestNeighbors(n_neighbors=1, algorithm="kd_tree")
    def fit(self, videos):
        self.index.fit(x := stack(videos))
        mixture = make_pipeline(StandardScaler(), GaussianMixture())
        self.models = [mixture.fit(x), IsolationForest(n_estimators=3).fit(x)]
        return {}
    def score(self, state, video):
        return self.index.kneighbors(rows(video))[0][:, 0] - sum(m.score_samples(rows(video)) for m in self.models)
""",
    "generator": """
class Model(Base):
    def __init__(self):
        self.random = np.random.default_rng(1)
    def fit(self, videos):
        return {"noise": self.random.random(5)}
    def score(self, state, video):
        return self.random.random(3) + np.random.rand(3)
""",
    "rebuilt from the state": """
class Model(Base):
    distance = None
    def fit(self, videos):
        self.videos, mean = videos, stack(videos).mean(0)
        self.distance = lambda x: np.abs(x - mean).sum(1)
        return {"mean": mean}
    def score(self, state, video):
        self.distance = self.distance or (lambda x: np.abs(x - state["mean"]).sum(1))
        return self.distance(rows(video))
""",
    "saturated": """
class Model(Base):
    def score(self, state, video):
        return 1 - 1e-12 / (1 + super().score(state, video).astype(float))
""",
    "moved": """
class Model(Base):
    def fit(self, videos):
        os.chdir("videos")
        assert len(videos[0].seconds) == 14
        return super().fit(videos)
""",
    "checkpoint": """
class Model(Base):
    def fit(self, videos):
        np.save("best.npy", stack(videos).mean(0))
        return {}
    def score(self, state, video):
        return np.abs(rows(video) - np.load("best.npy")).sum(1)
""",
}
CONFIG = {"features": {"clips": {"backend": "idea.py:embed", "length": 4}}, "models": ["idea.py:Model"]}


def seeded(function, *arguments):
    for seed in (random.seed, np.random.seed, torch.manual_seed):
        seed(0)
    return function(*arguments)


def inputs(lab, split):
    opened = inspect_run(lab.config(**CONFIG))
    rows = [row for row, video in enumerate(opened.videos) if video.split == split]
    return sort_by_digest([open_features(opened, row, opened.stages.model("model")) for row in rows])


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


STOPPING = {
    "lambda": (
        "class Model(Base):\n    def fit(self, videos):\n        self.f = lambda x: x.sum(1)\n"
        "    def score(self, state, video):\n        return self.f(rows(video))",
        r"fit left self.f, a function, which cannot be stored",
    ),
    "cache": (
        "@functools.cache\ndef mean(): return np.zeros(3)\nclass Model(Base):\n    def fit(self, videos):\n"
        "        mean()[:] = stack(videos).mean(0)\n    def score(self, state, video):\n"
        "        return np.abs(rows(video) - mean()).sum(1)",
        "score depends on something that fit changed",
    ),
}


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
