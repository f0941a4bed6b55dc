"""A project folder with two labelled videos and a model of its own, in which commands are typed one after another."""

import shlex
from pathlib import Path

import pytest

from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

MODELS = """\
import numpy as np


class Late:
    reads = ("motion",)

    def __init__(self, factor=1):
        self.factor = factor

    def score(self, video):
        return self.factor * np.arange(float(video.frames))


class Early(Late):
    def score(self, video):
        return -super().score(video)
"""


def shell(capsys):
    """Return a function that runs a command line, checks its exit status, and returns all that it printed."""

    def run_line(line, status=0):
        words = shlex.split(line)
        capsys.readouterr()
        code, out, err = commands(capsys)(*words, *(["--cores", 1] if words[0] == "run" else []))
        assert code == status, f"{line}\n{out}{err}"
        return out if "--json" in words else out + err

    return run_line


def read_folder(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


@pytest.fixture(name="run")
def one_folder(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    write_video(Path("videos/train/a.mp4"), frames=15, speed=1)
    write_video(Path("videos/test/b.mp4"), frames=15, speed=4)
    Path("videos/labels").mkdir()
    Path("videos/labels/anomalies.csv").write_text("Video,Start frame,End frame\nb.mp4,8,14\n")
    Path("idea.py").write_text(MODELS)
    return shell(capsys)
