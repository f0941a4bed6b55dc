"""Others' code forks its workers, so they see its settings, unless it chooses another start method."""

import multiprocessing
import os
import subprocess
import sys
from pathlib import Path

import pytest

import features
from features.utils.process.start_method import SITE_CODE, SITE_FILE
from tests.support.own_code import run, stored
from tests.support.own_models import CONFIG, HEAD

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux forks by default")
WORKER = """
import multiprocessing
import numpy as np
settings = {"sign": -1}

def sign_in_worker():
    settings["sign"] = 1
    results = multiprocessing.SimpleQueue()
    worker = multiprocessing.Process(target=lambda: results.put(settings["sign"]))
    worker.start()
    worker.join()
    return results.get()
"""
MODEL = """
class Model(Base):
    def fit(self, videos):
        self.mean = 0
        return {"sign": sign_in_worker()}
"""


@pytest.fixture(autouse=True)
def _pythons_default(monkeypatch):
    context = multiprocessing.context._default_context
    monkeypatch.setattr(context, "_default_context", multiprocessing.get_context("forkserver"))
    monkeypatch.setattr(context, "_actual_context", None)


@pytest.mark.integration
def test_the_workers_of_a_class_see_what_fit_has_set(lab):
    Path("idea.py").write_text(HEAD + WORKER + MODEL)
    assert run(lab, **CONFIG)[1] == {}
    assert stored(lab, "model", "model", **CONFIG)["sign"][:].tolist() == [1]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("choice", "check"),
    [
        ("", "sign_in_worker()"),
        ("multiprocessing.set_start_method('spawn')", "multiprocessing.get_start_method() == 'spawn'"),
    ],
    ids=["default", "chosen"],
)
def test_a_function_has_its_own_start_method_in_compute(lab, choice, check):
    Path("idea.py").write_text(
        f"{WORKER}{choice}\ndef embed(clips):\n    return np.full((len(clips), 1), {check}, float)"
    )
    computed = features.compute("videos/train/walk 0.mp4", clips={"backend": "idea.py:embed", "length": 4})
    assert set(computed["clips"]["features"][:].ravel()) == {1}
    assert multiprocessing.get_start_method() == "forkserver"


@pytest.mark.parametrize("has_own_file", [False, True])
@pytest.mark.parametrize(("choice", "method"), [("", "fork"), ("set_start_method('spawn')", "spawn")])
def test_another_program_keeps_its_choice_and_its_own_start_file(tmp_path, has_own_file, choice, method):
    ours = tmp_path / "ours"
    ours.mkdir()
    (ours / SITE_FILE).write_text(SITE_CODE)
    if has_own_file:
        (tmp_path / SITE_FILE).write_text("print('own')")

    program = f"from multiprocessing import *\n{choice}\nprint(get_start_method())"
    environment = os.environ | {"PYTHONPATH": f"{ours}:{ours}:{tmp_path}"}
    done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, check=True)
    assert (done.stdout.split(), done.stderr) == (["own"] * has_own_file + [method], "")
