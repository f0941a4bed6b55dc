"""The training guide's model trains in a run, and gives the same scores when it is called as the guide shows."""

import sys
from pathlib import Path

import numpy as np
import pytest
import torch

import features
from features.pipeline import launcher
from tests.docs.documented import FENCE
from tests.support.in_process import in_this_process
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration
BLOCKS = [text for _, text in FENCE.findall((PROJECT / "docs/guides/training.md").read_text(encoding="utf-8"))]
MODEL, NOTEBOOK = (next(text for text in BLOCKS if part in text) for part in ("class Weak", "from idea import Weak"))
EMBED = "\n\ndef embed(clips):\n    return clips.std((1, 2, 3)) / 50\n"


def test_guide(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.syspath_prepend(tmp_path)
    Path("idea.py").write_text(MODEL + EMBED)
    dataset = {"name": "plaza", "clips": 1, "frames": 32, "size": [96, 64], "abnormal": 1}
    clips = {"backend": "idea.py:embed", "length": 8}
    result = features.run(cores=1, dataset=dataset, features={"clips": clips}, models=["idea.py:Weak"])
    assert result.failed == {}
    torch.manual_seed(0)
    try:
        exec(NOTEBOOK, scope := {})
    finally:
        sys.modules.pop("idea", None)
    store = scope["store"]
    stored = features.Scores(store.read_named("plaza/weak", "scores"))
    for video, scores in zip(store.inputs("plaza", "test"), scope["scores"], strict=True):
        np.testing.assert_array_equal(stored.frames(video.source)[::8], scores.detach().ravel())
    history = store.read_named("plaza/weak", "model").meta["statistics"]["history"]
    assert [entry["epoch"] for entry in history] == [*range(50)] and history[-1]["loss"] < history[0]["loss"]
