"""A run gives its results or the real reason, even if its logs or its children's statuses are lost."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import yaml

import features
from features.user_code.provenance import _git_state
from tests.support.lab import write_video

pytestmark = pytest.mark.integration

IDEA = """
import os

import numpy as np
import psutil

def embed(clips):
    return np.full((len(clips), 2), 3.0)

def fill_disk(clips):
    for process in (psutil.Process(), *psutil.Process().parents()):
        if process.pid == int(os.environ["TEST_PROCESS"]):
            break
        process.rlimit(psutil.RLIMIT_FSIZE, (0, 0))
    return embed(clips)
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_video(Path("videos/a.mp4"))
    Path("idea.py").write_text(IDEA)


@pytest.fixture
def ignored_sigchld():
    previous = signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    yield
    signal.signal(signal.SIGCHLD, previous)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux sets another process's limits")
def test_a_disk_that_stays_full_is_named():
    config = {"root": "videos", "report": "table", "features": {"clips": {"backend": "idea.py:fill_disk", "length": 4}}}
    Path("config.yaml").write_text(yaml.safe_dump(config))
    command = [sys.executable, "-c", "import features.cli, sys; sys.exit(features.cli.main())", "run", "--cores", "1"]
    done = subprocess.run(command, env=os.environ | {"TEST_PROCESS": str(os.getpid())}, capture_output=True, text=True)
    assert done.returncode == 2 and "File too large" in done.stderr.splitlines()[-1]


def test_compute_works_if_sigchld_is_ignored(ignored_sigchld):
    with features.compute("videos/a.mp4", clips={"backend": "idea.py:embed", "length": 4})["clips"] as clips:
        assert np.unique(clips["features"][:]).tolist() == [3.0]


def test_a_repository_without_a_commit_has_none_if_sigchld_is_ignored(ignored_sigchld):
    subprocess.run(["git", "init", "--quiet"])
    assert _git_state([Path("idea.py").absolute()]) == {}
