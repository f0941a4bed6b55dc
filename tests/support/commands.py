"""Runs CLI commands in this process."""

from collections.abc import Callable

import pytest

from features.cli import main

Run = Callable[..., tuple[int, str, str]]


def commands(capsys: pytest.CaptureFixture[str]) -> Run:
    """Return a function that runs a command and returns its exit code, stdout and stderr."""

    def run(*words: object) -> tuple[int, str, str]:
        code = main([str(word) for word in words])
        captured = capsys.readouterr()
        return code, captured.out, captured.err

    return run
