"""Each reader either reads a mutated file or rejects it with a short, one-line error."""

from collections import Counter

import pytest

from features.errors import LONGEST
from features.registry import BUILTIN
from tests.fuzz.readers import DATASETS, readers
from tests.fuzz.trials import MAX_MEMORY, MAX_SECONDS, Trial, trials

pytestmark = pytest.mark.integration


def is_handled(trial: Trial) -> bool:
    """Return whether a file was read, or rejected in one line, within the time and memory limits."""
    one_line = "\n" not in trial.said and len(trial.said) <= LONGEST
    within_limits = trial.seconds < MAX_SECONDS and trial.memory < MAX_MEMORY
    return trial.outcome in ("read", "refused") and one_line and within_limits


@pytest.mark.parametrize("count", [300, pytest.param(30_000, marks=pytest.mark.slow)])
def test_mutated_files_are_read_or_rejected_in_one_line(count: int) -> None:
    done = list(trials(0, count))
    assert [trial for trial in done if not is_handled(trial)] == []
    assert {trial.reader for trial in done} == set(readers())
    assert min(Counter(trial.outcome for trial in done).values()) > count / 10


def test_every_dataset_has_a_sample() -> None:
    lacking = BUILTIN["dataset"].keys() - {*DATASETS, "plaza"}
    assert not lacking, f"add a small sample of {lacking} to DATASETS in tests/fuzz/readers.py"
