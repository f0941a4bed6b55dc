"""What the user's code prints or logs is in its job's log, and it never waits for input."""

import subprocess
import sys
from pathlib import Path

import pytest

import features
from features.pipeline.jobs.job_logging import logged_errors, logging_to
from tests.support.own_code import edit, idea, run  # noqa: F401

# pytest replaces the streams and adds log handlers, so only another process behaves like a job.
JOBS = """
import logging, os, pdb, subprocess, sys, warnings
from pathlib import Path
from features.user_code.running.output import job_streams
from features.pipeline.jobs.job_logging import LOGGER, logging_to

with logging_to(Path("first.log"), "train"):
    with job_streams():
        print("printed", "100%")
        print("1/2\\r2/2", file=sys.stderr)
        logging.getLogger("idea").info("logged")
        logging.getLogger("idea").debug("hidden")
        warnings.warn("warned")
        subprocess.run(["cat"], check=True)
        subprocess.run(["printf", "program"], check=True)
        LOGGER.error("ours")
        print("2026-01-01 00:00:00,000 ERROR theirs", end="")
    for wait in (breakpoint, pdb.set_trace, input):
        try:
            with job_streams():
                wait()
                LOGGER.info("continued")
        except RuntimeError as error:
            LOGGER.info("stopped: %s", error)
    with job_streams():
        logging.basicConfig(level=logging.DEBUG, format="mine: %(message)s")
with logging_to(Path("second.log"), "train"), job_streams():
    logging.debug("configured")
    LOGGER.info("once")
    os.write(2, b"last words")
    os._exit(0)
"""


def test_output_reaches_the_log_of_its_job(tmp_path):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)  # the input stays open, like a terminal
    with subprocess.Popen([sys.executable, "-c", JOBS], cwd=tmp_path, text=True, **pipes) as job:
        assert job.wait(60) == 0
        terminal = job.stderr.read()
    first, second = ((tmp_path / f"{name}.log").read_text() for name in ("first", "second"))
    for text in ("OUTPUT printed 100%\n", "OUTPUT 2/2\n", "INFO:idea:logged", "warned", "program", "ours", "theirs"):
        assert first.count(text) == 1, text
    assert first.count("stopped: a job has no terminal") == 3 and "continued" not in first and "hidden" not in first
    assert logged_errors(tmp_path / "first.log") == ["ours"]
    assert "mine: configured" in second and second.count("once") == 1 and second.endswith("last words")
    assert "train: printed 100%\n" in terminal and "train: ours\n" in terminal


@pytest.mark.integration
def test_function_fit_and_score_are_captured(idea):  # noqa: F811
    for start in ("    return clips", '        return {"mean', "        return np.abs"):
        edit(start, f"{start.partition('return')[0]}print({start.split()[1]!r})\n{start}")
    with logging_to(Path("job.log"), "job"):
        assert run(idea)[1] == {}
    printed = {line.partition(" OUTPUT ")[2] for line in Path("job.log").read_text().splitlines()}
    assert printed == {"", "clips", '{"mean', "np.abs"}


def test_outside_a_job_the_streams_are_the_callers(idea, capsys):  # noqa: F811
    edit("    return clips", "    print('hello')\n    return clips")
    features.compute("videos/test/läufer.mp4", clips={"backend": "idea.py:embed", "weights": "mine.npy", "length": 4})
    assert "hello" in capsys.readouterr().out
