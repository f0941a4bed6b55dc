"""Sources of a user's class `Model` in `idea.py`, and ways to read its inputs and results."""

from pathlib import Path

from features.models.bags import sort_by_digest
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.model_inputs import open_features
from tests.support.own_code import stored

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


def inputs(lab, split):
    opened = inspect_run(lab.config(**CONFIG))
    rows = [row for row, video in enumerate(opened.videos) if video.split == split]
    return sort_by_digest([open_features(ModelData(opened, opened.stages.model("model")), row) for row in rows])


def write(source):
    Path("idea.py").write_text(HEAD + source)


def scores(lab):
    return stored(lab, "scores", "model", **CONFIG)["scores"][:]


def statistics(lab, **changes):
    return stored(lab, "model", "model", **CONFIG | changes).meta["statistics"]
