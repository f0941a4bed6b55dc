"""What `watch` and `score` do with an own class that prints, or that needs its checkpoints."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.stream_server import numbered_stream

pytestmark = pytest.mark.integration

PRINTING = """
import os
print("on import")

class Own:
    reads = ("frames",)

    def score(self, video):
        print("from Python")
        os.write(1, b"from a library")
        return video.open("frames")["frames"][:].mean((1, 2, 3))
"""
WITH_CHECKPOINTS = """
class Own:
    reads = ("frames",)

    def fit(self, videos):
        return {}

    def score(self, state, video, checkpoints):
        return video.open("frames")["frames"][:].mean((1, 2, 3))
"""
MODEL = ("--model", "own.yaml", "--cores", "1")


@pytest.fixture
def features(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.setattr("features.video.live.stream.WAIT_SECONDS", 1.0)
    for first, folder in enumerate(["videos/train", "videos/test", "new"]):
        (tmp_path / folder).mkdir(parents=True)
        (tmp_path / folder / f"{first}.ts").write_bytes(numbered_stream(range(first, 30)))
    config = {"root": "videos", "features": {"frames": {"fps": 10}}, "models": ["own.py:Own"], "report": "table"}
    (tmp_path / "own.yaml").write_text(json.dumps(config))
    return commands(capsys)


def train(features, folder, code):
    (folder / "own.py").write_text(code)
    assert features("run", "--config-file", "own.yaml", "--cores", 1)[0] == 0


def test_stdout_has_only_json_lines(features, tmp_path):
    train(features, tmp_path, PRINTING)
    command = [Path(sys.executable).with_name("features"), "watch", "/dev/stdin", *MODEL, "--threshold", "50"]
    result = subprocess.run(command, input=numbered_stream(range(30)), capture_output=True, check=True)
    assert [json.loads(line)["over"] for line in result.stdout.splitlines()] == [False, True]
    assert all(text in result.stderr for text in (b"on import", b"from Python", b"from a library"))


def test_the_advice_on_checkpoints_helps(features, tmp_path):
    uses = [("score", "new", *MODEL), ("watch", "new/2.ts", *MODEL, "--threshold", 999)]
    train(features, tmp_path, WITH_CHECKPOINTS)
    for words in uses:
        status, output, errors = features(*words)
        assert status != 0 and "from fit and remove that parameter" in " ".join((output + errors).split())

    train(features, tmp_path, WITH_CHECKPOINTS.replace(", checkpoints", ""))
    assert [features(*words)[0] for words in uses] == [0, 0]
