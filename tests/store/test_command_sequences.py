"""No sequence of commands takes away what a config, a pin or a `learned` model uses."""

import os

import pytest

from tests.support.lab_model import play
from tests.support.lab_sequences import generate

pytestmark = pytest.mark.integration

A, IDEA, B, READER = "a/config.yaml", "a/idea.yaml", "b/config.yaml", "r/config.yaml"
ALL_OLD = "--changed --days 0"
USES_MODEL = [("run", A), ("learned", B), ("run", B)]
RETRAINING = [("video", "lobby", "replace", "train"), ("stop", A)]
FIXED = {
    "a reader's pin": [("run", A), ("run", READER), ("pin", "r", "lobby"), ("gc", "a", "lobby")],
    "a reader's pin of a learned model": [
        ("run", A),
        ("learned", READER),
        ("run", READER),
        ("pin", "r", "yard"),
        ("gc", "a", "lobby"),
    ],
    "another project's pin": [("run", A), ("pin", "a", "lobby"), ("unpin", "b", "lobby")],
    "a part that is pulled back": [
        ("run", A),
        ("push", "a", "archive", "lobby/test"),
        ("pull", "a", "archive", "lobby"),
        ("gc", "a", ALL_OLD),
    ],
    "a newer part": [
        ("run", A),
        ("push", "a", "archive", "lobby"),
        ("video", "lobby", "rename", "train"),
        ("run", A),
        ("push", "a", "archive", "lobby/test"),
    ],
    "a part after a video was replaced": [
        ("run", A),
        ("push", "a", "archive", "lobby"),
        ("video", "lobby", "replace", "train"),
        ("run", A),
        ("push", "a", "archive", "lobby/test"),
        ("push", "a", "archive", "lobby/test"),
        ("push", "a", "archive", "lobby/train"),
    ],
    "a part with other settings": [
        ("run", A),
        ("push", "a", "archive", "lobby"),
        ("edit", A, "quality"),
        ("run", A),
        ("push", "a", "archive", "lobby/test"),
        ("push", "a", "archive", "lobby/motion"),
    ],
    "a released training": [*USES_MODEL, ("gc", "a", "lobby"), ("gc", "a", ALL_OLD)],
    "an unfinished training": [*USES_MODEL, *RETRAINING, ("gc", "a", ALL_OLD), ("gc", "a", "lobby"), ("run", B)],
    "a newer training": [*USES_MODEL, *RETRAINING, ("run", A), ("gc", "a", ALL_OLD), ("gc", "a", "lobby")],
    "a config that drops its model": [
        ("run", A),
        ("learned", IDEA),
        ("run", IDEA),
        ("edit", A, "model"),
        ("run", A),
        ("gc", "a", ALL_OLD),
    ],
    "an old video that is replaced": [
        ("run", A),
        ("compute", "a", "lobby", "fast"),
        ("wait", 20),
        ("video", "lobby", "replace", "train"),
        ("run", A),
        ("compute", "a", "lobby", "fast"),
        ("wait", 10),
        ("gc", "a", ""),
    ],
    "an import beside learned": [*USES_MODEL, ("import_clips", "b", 0)],
    "two pins of a config": [
        ("run", A),
        ("pin", "a", "lobby"),
        ("video", "lobby", "replace", "test"),
        ("run", A),
        ("pin", "a", "lobby"),
        ("video", "lobby", "add", "test"),
        ("run", A),
        ("gc", "a", "lobby"),
    ],
}
# Other seeds: SEQUENCE_SEEDS=100:300 pytest tests/store/test_command_sequences.py -m slow
SEEDS = range(*map(int, os.environ.get("SEQUENCE_SEEDS", "0:20").split(":")))


@pytest.mark.parametrize("name", FIXED)
def test_a_sequence_that_once_lost_something(name, tmp_path):
    play(FIXED[name], tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_a_generated_sequence(seed, tmp_path):
    play(generate(seed), tmp_path)
