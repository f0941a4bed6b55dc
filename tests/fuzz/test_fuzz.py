"""Each reader either reads a mutated file or rejects it with a short, one-line error."""

import re
from collections import Counter

import pytest

from features.datasets.folder import frame_labels
from features.errors import _BEFORE_CHOICES, LONGEST, ConfigErrors
from features.registry import BUILTIN
from tests.fuzz.readers import DATASETS, readers
from tests.fuzz.trials import MAX_MEMORY, MAX_SECONDS, Trial, trials

pytestmark = pytest.mark.integration


def messages(trial: Trial) -> list[str]:
    """Return a trial's error messages. Only a config can have several, which are listed under their count."""
    if trial.reader == "config" and (header := re.match(r"the config has (\d+) errors:\n  - ", trial.said)):
        listed = trial.said[header.end() :].split("\n  - ")
        return listed if len(listed) == int(header[1]) else [trial.said]
    return [trial.said]


def is_short(message: str) -> bool:
    """A list of valid choices is never cut, but each choice is."""
    problem, *lists = _BEFORE_CHOICES.split(message, maxsplit=1)
    return all(len(part) <= LONGEST for part in (problem, *"".join(lists).split(", ")))


def is_handled(trial: Trial) -> bool:
    """Return whether a file was read, or rejected in one line per error, within the time and memory limits."""
    one_line = all("\n" not in message and is_short(message) for message in messages(trial))
    within_limits = trial.seconds < MAX_SECONDS and trial.memory < MAX_MEMORY
    return trial.outcome in ("read", "refused") and one_line and within_limits


@pytest.mark.parametrize("count", [300, pytest.param(30_000, marks=pytest.mark.slow)])
def test_mutated_files_are_read_or_rejected_in_one_line(count: int) -> None:
    done = list(trials(0, count))
    assert [trial for trial in done if not is_handled(trial)] == []
    assert {trial.reader for trial in done} == set(readers())
    assert min(Counter(trial.outcome for trial in done).values()) > count / 10


@pytest.mark.parametrize(
    ("reader", "message", "handled"),
    [
        ("config", str(ConfigErrors("a", "b")), True),
        ("config", str(ConfigErrors("a", "b\nc")), False),
        ("config", str(ConfigErrors("a", "b\n  - c")), False),
        ("config", str(ConfigErrors("a", "b" * (LONGEST + 1))), False),
        ("weights", str(ConfigErrors("a", "b")), False),
    ],
    ids=["list", "two lines", "wrong count", "too long", "not a config"],
)
def test_only_a_list_of_config_errors_may_span_lines(reader: str, message: str, handled: bool) -> None:
    assert is_handled(Trial(0, reader, "refused", message)) == handled


def test_every_dataset_has_a_sample() -> None:
    lacking = BUILTIN["dataset"].keys() - {*DATASETS, "plaza"}
    assert not lacking, f"add a small sample of {lacking} to DATASETS in tests/fuzz/readers.py"


def test_a_label_file_that_is_a_device_is_never_read(tmp_path, monkeypatch) -> None:
    (tmp_path / "c.txt").symlink_to("/dev/zero")
    monkeypatch.setattr(frame_labels, "read_text", pytest.fail)
    assert not frame_labels._lists_ranges(tmp_path / "c.txt")
