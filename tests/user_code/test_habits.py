"""Code with the habits of published repositories scores as in a script that starts afresh for each training."""

from pathlib import Path

import numpy as np
import pytest

import features
from features.evaluate.scores import Scores
from tests.support.lab import Lab
from tests.support.paths import PROJECT
from tests.support.workflow import snakemake
from tests.user_code.habits import TEST, TRAIN, plain_scores, write_project

pytestmark = pytest.mark.integration


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_project()
    return Lab(tmp_path)


def run(lab, *words, features=None, **entry):
    models = [{"name": "idea.py:Wrapped", **entry}]
    asked = {"features": features or {"frames": "lossless"}, "models": models, "report": "table"}
    return snakemake(lab, "--cores", "1", "--retries", "0", *words, asked=asked)


def assert_plain_scores(label, seed, folds):
    store = features.open("store")
    digests = {name: str(store.source("videos", name)) for name in TRAIN + TEST}
    with store.read_named(f"videos/{label}", "scores") as artifact:
        for fold in range(folds):
            test = sorted(TEST, key=digests.get)[fold::folds]
            training = sorted(digests.keys() - test, key=digests.get)
            for name, expected in plain_scores(seed, training, test).items():
                np.testing.assert_allclose(Scores(artifact).frames(digests[name]), expected, rtol=1e-6)


def test_folds_with_a_kill_and_a_resume(lab, monkeypatch):
    monkeypatch.setenv("KILL_IN", "fold-1")
    killed = run(lab, folds=2, seed=3)
    assert killed.returncode == 1 and "SIGKILL" in killed.stderr, killed.stderr
    monkeypatch.delenv("KILL_IN")
    resumed = run(lab, folds=2, seed=3)
    assert resumed.returncode == 0 and resumed.stderr.count("finished epoch") == 1, resumed.stderr
    assert_plain_scores("wrapped", 3, folds=2)
    assert not list(Path("work/checkpoints").iterdir())
    for kind in ("model", "scores"):
        with features.open("store").read_named("videos/wrapped", kind) as artifact:
            assert artifact.meta["user_code"]["idea.py:Wrapped"]["options"] == {"seed": 3}
            assert "torch" in artifact.meta["software"]


@pytest.mark.slow
@pytest.mark.parametrize("folds", [{}, {"folds": 2}], ids=str)
def test_seeds(lab, folds):
    done = run(lab, seeds=[0, 1], **folds)
    assert done.returncode == 0, done.stderr
    for seed in (0, 1):
        assert_plain_scores(f"wrapped {seed}", seed, folds.get("folds", 1))


def test_no_script_of_the_workflow_hides_a_package(lab):
    names = sorted(file.stem for file in (PROJECT / "scripts").glob("*.py"))
    for name in names:
        Path("other", name).mkdir(parents=True)
        Path("other", name, "__init__.py").write_text("ONE = 1")
    Path("idea.py").write_text(f"""
import sys
sys.path += ["other"]
import {", ".join(names)}

def embed(clips):
    return [[{" + ".join(f"{name}.ONE" for name in names)}]] * len(clips)

class Wrapped:
    reads = ("clips",)
    def score(self, video):
        return video.open("clips")["features"][:] + score.ONE
""")
    done = run(lab, features={"clips": {"backend": "idea.py:embed", "length": 4}})
    assert done.returncode == 0, done.stderr
    with features.open("store").read_named("videos/wrapped", "scores") as artifact:
        assert set(artifact["scores"][:]) == {len(names) + 1}
