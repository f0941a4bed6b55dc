"""Play sequences of steps in a folder, and print JSON. This patches its process, so tests start another.

python -m tests.store.census FOLDER 3                        # the faults after up to three steps, and then `gc`
python -m tests.store.census FOLDER device,feature           # every answer after one sequence
python -m tests.store.census FOLDER device,feature commands  # those that differ with the real commands
"""

import gc
import io
import json
import logging
import os
import sys
from contextlib import redirect_stderr, redirect_stdout
from copy import deepcopy
from functools import cache, lru_cache
from pathlib import Path

from features.config.files import yaml_loader
from features.store import manifest
from tests.store.census.project import (
    DETECTOR_STEPS,
    STEPS,
    State,
    advance,
    create_project,
    fingerprint,
    run_commands,
    run_without_jobs,
)
from tests.store.census.readers import WARNINGS, ask, without_output

SOUND = ("right", "clear refusal", "announced")


def census(depth):
    """Return the number of sequences, and (steps, reader, question, verdict, answer) for each fault.

    Sequences that leave the same manifests in the same order share their answers and successors.
    """
    states = [State()]
    numbers = {}

    @cache
    def successor(number, step):
        state = advance(states[number], step)
        found = numbers.setdefault(fingerprint(state), len(states))
        if found == len(states):
            states.append(state)
        return found

    level = {(): 0}
    sequences = {}
    for choices in [*[STEPS | DETECTOR_STEPS] * depth, ["gc"]]:
        level = {(*steps, step): successor(number, step) for steps, number in level.items() for step in choices}
        sequences |= level
    with without_output():
        faults = [[answer for answer in ask(state) if answer[2] not in SOUND] for state in states]
    return len(sequences), [(steps, *fault) for steps, number in sequences.items() for fault in faults[number]]


def play(steps, execute=run_without_jobs):
    """Return the answers after each step of one sequence."""
    state = State()
    answers = []
    for step in steps:
        state = advance(state, step, execute)
        with without_output():
            answers.append(ask(state))
    return answers


def differences(steps):
    """List the answers that the steps without jobs do not reproduce. Only those record the report's code."""
    pairs = zip(play(steps), play(steps, run_commands), strict=True)
    return [answer for quick, real in pairs for answer in real if answer not in quick]


def enter(folder):
    Path(folder).mkdir(parents=True, exist_ok=True)
    os.chdir(folder)
    WARNINGS.setLevel(logging.WARNING)
    logging.getLogger("features").addHandler(WARNINGS)
    os.fsync = lambda _: None
    parse_yaml = cache(yaml_loader.parse_yaml)
    yaml_loader.parse_yaml = lambda *args, **options: deepcopy(parse_yaml(*args, **options))
    manifest.parse_manifest = lru_cache(64)(manifest.parse_manifest)
    gc.freeze()
    if not Path("pool").exists():
        create_project()


if __name__ == "__main__":
    folder, what, *with_commands = sys.argv[1:]
    enter(folder)
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        if what.isdigit():
            result = census(int(what))
        elif with_commands:
            result = differences(what.split(","))
        else:
            result = play(what.split(","))[-1]
    print(json.dumps(result, indent=1))
