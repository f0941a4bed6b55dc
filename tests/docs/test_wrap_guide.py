"""The example of "Wrap a repository" gives a table, and the scores of a plain script."""

import runpy
import shlex
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import torch
import yaml

import features
from features.cli import main
from features.pipeline.commands import launcher
from tests.docs.documented import section_blocks
from tests.support.in_process import in_this_process

TRAIN, IDEA, CONFIG, RUN = section_blocks("guides/own-code-recipes.md", "Wrap a repository")
SMALL = {"dataset": {"name": "plaza", "clips": 1, "frames": 40, "size": [96, 64]}, "report": "table"}


def plain_scores(store, seed):
    """Train and score without the wrapper, and return source -> scores."""

    def windows(video):
        with video.open("frames") as artifact:
            grey = torch.tensor(artifact["frames"][:]).float().mean(3) / 255
        return grey.unfold(0, 5, 1).permute(0, 3, 1, 2)

    repository = runpy.run_path("repo/train.py")
    torch.manual_seed(seed)
    net = repository["build"]()
    loader = torch.utils.data.DataLoader(torch.cat([*map(windows, store.inputs("plaza", "train"))]), 8, shuffle=True)
    repository["train"](net, loader, SimpleNamespace(seed=seed, device="cpu", epochs=2, out=Path()))
    test = {video.source: windows(video) for video in store.inputs("plaza", "test")}
    return {source: (net(x[:, :4]) - x[:, 4:]).square().mean((1, 2, 3)).tolist() for source, x in test.items()}


@pytest.mark.integration
def test_guide(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    Path("repo").mkdir()
    Path("repo/train.py").write_text(TRAIN)
    Path("idea.py").write_text(IDEA)
    Path("idea.yaml").write_text(yaml.safe_dump(yaml.safe_load(CONFIG) | SMALL))
    assert main(shlex.split(RUN.splitlines()[0].removeprefix("$ features "))) == 0
    table = capsys.readouterr().out
    assert "wrapped, 2 seeds" in table and "identical" not in table
    store = features.open("store")
    for seed in (0, 1):
        with store.read_named(f"plaza/wrapped {seed}", "scores") as artifact:
            for source, scores in plain_scores(store, seed).items():
                np.testing.assert_allclose(features.Scores(artifact).frames(source), scores[:1] * 4 + scores, 1e-4)
