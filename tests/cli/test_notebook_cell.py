"""A notebook's `!command` gets lines instead of bars, and errors instead of questions."""

import io
import sys
from pathlib import Path

import pytest

from features.cli import main
from features.cli.shared.running.progress import show_progress
from features.pipeline.commands.launcher import RuleProgress
from tests.support.lab import write_video

CELL = {"TERM": "xterm-color", "GIT_PAGER": "cat", "FORCE_COLOR": "1"}


def imitate_cell(monkeypatch):
    """Give the process a kernel's variables and pseudo-terminal. A question would get the answer no."""
    for name, value in CELL.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(sys, "stdin", io.StringIO("n\n"))
    for stream in (sys.stdin, sys.stderr):
        monkeypatch.setattr(stream, "isatty", lambda: True)


@pytest.mark.parametrize(
    ("words", "remedy"), [("videos --config-file chain", "--get-weights"), ("--config-file unusual", "--get-data")]
)
def test_a_cell_gets_the_remedy_where_a_terminal_gets_a_question(tmp_path, monkeypatch, capsys, words, remedy):
    monkeypatch.chdir(tmp_path)
    write_video(Path("videos/a.mp4"))
    imitate_cell(monkeypatch)
    assert main(["run", *words.split()]) == 2
    errors = capsys.readouterr().err
    assert remedy in errors and "[y/N]" not in errors

    monkeypatch.setenv("TERM", "xterm-256color")
    assert main(["run", *words.split()]) == 2
    assert "[y/N]" in capsys.readouterr().err


@pytest.mark.parametrize(("rule", "title"), [("flow", "optical flow"), ("train", "training")])
def test_a_cell_gets_a_line_a_minute_and_no_bars(monkeypatch, capsys, rule, title):
    imitate_cell(monkeypatch)
    clock = [0.0]
    monkeypatch.setattr("time.monotonic", lambda: clock[0])

    def snapshots():
        for done in range(1, 11):
            clock[0] += 15
            yield [RuleProgress(rule, done, 10, running=done < 10)]

    show_progress(snapshots())
    assert capsys.readouterr().err == f"{title}: 50 %\n{title}: 90 %\n{title}: done\n"
