"""A checkout in which tests type commands, and two cheap networks for its clips."""

import shlex
import shutil
from pathlib import Path

import pytest

from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import write_video
from tests.support.shipped import demo_config

NETWORKS = "def one(clips):\n    return clips.mean((1, 2, 3))\n\n\ndef two(clips):\n    return clips.std((1, 2, 3))\n"


@pytest.fixture
def typed(tmp_path, monkeypatch, capsys):
    """A function that runs the words after `features`, checks the status, and returns stderr followed by stdout."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    shutil.copy(demo_config(), tmp_path)
    Path("idea.py").write_text(NETWORKS)

    def command(line, status=0):
        code, output, errors = commands(capsys)(*shlex.split(line))
        assert code == status, f"{line}\n{errors}{output}"
        return errors + output

    return command


def write_videos(*names, **options):
    """Write a different video of one clip for each name."""
    for seed, name in enumerate(names):
        write_video(Path(f"{name}.mp4"), 16, seed=seed, **options)


def read_files(folder):
    """Return file name -> content."""
    return {path.name: path.read_bytes() for path in Path(folder).iterdir()}
