"""A trainer's processes see only their job's GPU, and end with their job."""

import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress

import psutil
import pytest

from features.errors import ConfigError, UserCodeError
from features.extract.runtime.devices import assign_machine
from features.programs import process

JOB = """
import os, pathlib
from features.programs.process import run_guarded
run_guarded("it", ["sh", "-c", "sleep 600 & echo $! > child; mv child pid; wait"], ".", os.environ, pathlib.Path("log"))
"""
# Like torchrun, it passes SIGTERM on to a worker in another session, which takes a while to save.
LAUNCHER = """
import pathlib, signal, subprocess, sys, time
if sys.argv[1:]:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        pathlib.Path("started").touch()
        time.sleep(60)
    finally:
        time.sleep(1)
        pathlib.Path("saved").touch()
worker = subprocess.Popen([sys.executable, __file__, "worker"], start_new_session=True)
signal.signal(signal.SIGTERM, lambda *_: worker.terminate())
worker.wait()
"""
LAUNCHING_JOB = """
import os, pathlib, signal, sys
from features.programs import process
signal.signal(signal.SIGTERM, signal.default_int_handler)
process._GRACE_SECONDS = int(sys.argv[1])
process.run_guarded("it", sys.argv[2:], ".", os.environ, pathlib.Path("log"))
"""


def wait_for(file, job):
    deadline = time.monotonic() + 60
    while not file.exists():
        assert job.poll() is None and time.monotonic() < deadline, f"the job has not created {file.name}"
        time.sleep(0.05)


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
        wait_for(tmp_path / "pid", job)
        child = psutil.Process(int((tmp_path / "pid").read_text()))
        job.kill()
    child.wait(30)
    assert not child.is_running()


def started_job(folder, grace, *command):
    job = psutil.Popen([sys.executable, "-c", LAUNCHING_JOB, str(grace), *command], cwd=folder)
    wait_for(folder / "started", job)
    return job


@pytest.mark.integration
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_launcher_can_stop_its_worker(tmp_path, number):
    (tmp_path / "launcher.py").write_text(LAUNCHER)
    job = started_job(tmp_path, 30, sys.executable, "launcher.py")
    children = job.children(recursive=True)
    job.send_signal(number)
    job.wait(60)
    assert (tmp_path / "saved").exists() or number == signal.SIGKILL
    assert not psutil.wait_procs(children, 20)[1]
    assert (tmp_path / "saved").exists()


@pytest.mark.integration
def test_a_schedulers_signal_is_not_repeated(tmp_path):
    (tmp_path / "launcher.py").write_text(LAUNCHER)
    job = started_job(tmp_path, 30, sys.executable, "launcher.py", "worker")
    for each in (*job.children(), job):
        each.terminate()
    job.wait(60)
    assert (tmp_path / "saved").exists()


@pytest.mark.integration
def test_a_command_that_ignores_sigterm_is_killed(tmp_path):
    job = started_job(tmp_path, 1, "sh", "-c", "trap '' TERM; : > started; exec sleep 600")
    children = job.children()
    job.terminate()
    job.wait(30)
    assert not any(child.is_running() for child in children)


@pytest.mark.integration
def test_a_cancelled_command_may_save_and_its_children_end_even_if_they_ignore_that(tmp_path):
    command = "trap 'sleep 1; touch saved; exit' TERM; (trap '' TERM; : > started; exec sleep 600) & wait"
    job = started_job(tmp_path, 5, "sh", "-c", command)
    children = job.children(recursive=True)
    job.terminate()
    job.wait(30)
    assert not psutil.wait_procs(children, 20)[1]
    assert (tmp_path / "saved").exists()


@pytest.mark.integration
@pytest.mark.parametrize("start", ["", "setsid"] if shutil.which("setsid") else [""])
def test_a_second_interrupt_kills_at_once(tmp_path, start):
    child = "trap '' TERM; : > started; exec sleep 600"
    job = started_job(tmp_path, 600, "sh", "-c", f'trap ": > signalled" TERM; {start} sh -c "{child}" & wait; wait')
    children = job.children(recursive=True)
    job.terminate()
    wait_for(tmp_path / "signalled", job)
    job.terminate()
    job.wait(30)
    assert not psutil.wait_procs(children, 20)[1]


def test_a_worker_in_its_own_session_does_not_outlive_its_launcher(tmp_path):
    launcher = "import subprocess; print(subprocess.Popen(['sleep', '600'], start_new_session=True).pid)"
    process.run_guarded("it", [sys.executable, "-c", launcher], tmp_path, os.environ, tmp_path / "log")
    with suppress(psutil.NoSuchProcess):
        assert not psutil.wait_procs([psutil.Process(int((tmp_path / "log").read_text()))], 20)[1]


@pytest.mark.parametrize(
    ("printed", "reported"),
    [
        (r"\r0/3 [?it/s]Traceback\nValueError: [2]\n\r0/3 [?it/s]\n", "ValueError: [2]"),  # the bar closes last
        (r"epoch 1\n\r0/3 [?it/s]no such file\n", "0/3 [?it/s]no such file"),  # the error follows the bar
    ],
)
def test_a_progress_bar_does_not_hide_the_error(tmp_path, printed, reported):
    command = ["bash", "-c", 'printf "$0"; exit 1', printed]
    with pytest.raises(UserCodeError) as error:
        process.run_guarded("it", command, tmp_path, os.environ, tmp_path / "log")
    assert str(error.value) == f"it ended with status 1: {reported}"
