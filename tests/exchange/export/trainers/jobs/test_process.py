"""A trainer's processes see only their job's GPU, and end with their job."""

import os
import subprocess
import sys
import time

import psutil
import pytest

from features.errors import ConfigError, UserCodeError
from features.exchange.export.trainers.jobs import process
from features.extract.runtime.devices import assign_machine

JOB = """
import os, pathlib
from features.exchange.export.trainers.jobs.process import run_guarded
run_guarded("it", ["sh", "-c", "sleep 600 & echo $! > child; mv child pid; wait"], ".", os.environ, pathlib.Path("log"))
"""


@pytest.fixture(autouse=True)
def keep_threads(monkeypatch):
    monkeypatch.setattr("features.extract.runtime.devices.set_num_threads", lambda threads: None)


@pytest.mark.parametrize(
    ("device", "has_gpu", "visible", "expected"),
    [
        ("cuda", True, "1", "1"),
        ("auto", True, "3,0,1", "3"),
        ("cuda:1", True, "GPU-a,GPU-b", "GPU-b"),
        ("cuda:2", True, None, "2"),
        ("cpu", True, "0,1", ""),
        ("auto", False, None, ""),
    ],
)
def test_only_the_jobs_gpu_is_visible(monkeypatch, device, has_gpu, visible, expected):
    monkeypatch.setattr(process, "visible_gpu_files", lambda: ["nvidia0"])
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    if visible:
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", visible)
    assert process.only_visible_gpu(assign_machine(device, 1, has_gpu)) == {"CUDA_VISIBLE_DEVICES": expected}


def test_a_hidden_gpu_is_not_uncovered(monkeypatch):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    with pytest.raises(ConfigError, match="not among CUDA_VISIBLE_DEVICES"):
        process.only_visible_gpu(assign_machine("cuda", 1, has_gpu=False))


def test_an_error_quotes_only_the_commands_own_output(tmp_path):
    (log := tmp_path / "log").write_text("a line of the job\n")
    with pytest.raises(UserCodeError, match=r"^it was killed by signal 9$"):
        process.run_guarded("it", ["sh", "-c", "kill -9 $$"], tmp_path, os.environ, log)


@pytest.mark.integration
def test_the_children_of_a_killed_job_end(tmp_path):
    with subprocess.Popen([sys.executable, "-c", JOB], cwd=tmp_path) as job:
        while not (tmp_path / "pid").exists() and job.poll() is None:
            time.sleep(0.05)
        child = psutil.Process(int((tmp_path / "pid").read_text()))
        job.kill()
    child.wait(30)
    assert not child.is_running()
