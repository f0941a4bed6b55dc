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
# Without a model, a smaller dataset has no artifact that the larger one lacks.
LARGER = [("edit", A, "model"), ("video", "lobby", "add", "train"), ("run", A)]
SHRINK = [("video", "lobby", "remove", "train"), ("run", A)]
PIN, PUSH = ("pin", "a", "lobby"), ("push", "a", "archive", "lobby")
SHRINKING = {
    "two pins": [PIN, *SHRINK, PIN, ("gc", "a", ALL_OLD), ("expect", "lab", 3, 2)],
    "a reader's two pins": [
        ("edit", READER, "model"),
        ("run", READER),
        ("pin", "r", "lobby"),
        *SHRINK,
        ("run", READER),
        ("pin", "r", "lobby"),
        ("gc", "a", "lobby"),
    ],
    "a pin of the rest": [*SHRINK, PIN, ("gc", "a", ALL_OLD), ("expect", "lab", 2, 2)],
    "two pushes": [PUSH, *SHRINK, PUSH, ("expect", "archive", 3, 2)],
    "a part, then the whole": [
        PUSH,
        *SHRINK,
        ("push", "a", "archive", "lobby/test"),
        ("expect", "archive", 3, 3),
        PUSH,
        ("expect", "archive", 3, 2),
    ],
    "an older copy that is pulled": [PUSH, *SHRINK, ("pull", "a", "archive", "lobby"), ("expect", "lab", 3, 2)],
    "the grace period": [
        ("wait", 20),
        *SHRINK,
        ("wait", 10),
        ("gc", "a", ""),
        ("expect", "lab", 3, 2),
        ("wait", 10),
        ("gc", "a", ""),
        ("expect", "lab", 2, 2),
    ],
}
# Other seeds: SEQUENCE_SEEDS=100:300 pytest tests/store/test_command_sequences.py -m slow
SEEDS = range(*map(int, os.environ.get("SEQUENCE_SEEDS", "0:20").split(":")))


@pytest.mark.parametrize("name", FIXED)
def test_a_sequence_that_once_lost_something(name, tmp_path):
    play(FIXED[name], tmp_path)


@pytest.mark.parametrize("name", SHRINKING)
def test_a_dataset_shrinks_between_two_commands(name, tmp_path):
    play([*LARGER, *SHRINKING[name]], tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_a_generated_sequence(seed, tmp_path):
    play(generate(seed), tmp_path)
