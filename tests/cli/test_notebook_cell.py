"""A notebook's `!command` gets lines instead of bars."""

import sys

from features.cli.shared.progress import show_progress
from features.pipeline._commands.launcher import RuleProgress

CELL = {"TERM": "xterm-color", "GIT_PAGER": "cat", "FORCE_COLOR": "1"}


def test_a_cell_gets_a_line_a_minute_and_no_bars(monkeypatch, capsys):
    for name, value in CELL.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    clock = [0.0]
    monkeypatch.setattr("time.monotonic", lambda: clock[0])

    def snapshots():
        for done in range(1, 11):
            clock[0] += 15
            yield [RuleProgress("flow", done, 10, running=done < 10)]

    show_progress(snapshots())
    assert capsys.readouterr().err == "optical flow: 50 %\noptical flow: 90 %\noptical flow: done\n"
