"""After any short sequence of commands, nothing is lost, and each reader gets the run that it means."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.store.census.oracle import LIMIT
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration


class Fault(NamedTuple):
    steps: list[str]
    reader: str
    question: str
    verdict: str
    answer: object


def census(folder, *arguments):
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    environment = os.environ | {"PYTHONPATH": str(PROJECT), "PATH": path}
    command = [sys.executable, "-m", "tests.store.census", folder, *arguments]
    return json.loads(subprocess.check_output(command, env=environment))


def is_limited_trial_left_behind(fault):
    """`push` and `pin` take a trial with `limit` only by its options."""
    is_copy = fault.reader in ("pushed, config=TRIAL", "pinned, config=TRIAL")
    return is_copy and fault.verdict == "false refusal" and fault.question.endswith(LIMIT)


def follows_a_target_without_weights(fault):
    """Its manifest has placeholder keys, so a read may be refused. `view` takes the latest run that has the scores."""
    return fault.verdict == "false refusal" and fault.reader != "view" and "unweighted" in fault.steps


ALLOWED = (is_limited_trial_left_behind, follows_a_target_without_weights)


@pytest.mark.parametrize(("depth", "sequences"), [(2, 351), pytest.param(3, 4576, marks=pytest.mark.slow)])
def test_only_the_known_kinds_of_fault_remain(tmp_path, depth, sequences):
    played, faults = census(tmp_path, str(depth))

    assert played == sequences
    unexpected = [fault for fault in map(Fault._make, faults) if not any(allows(fault) for allows in ALLOWED)]
    shortest = {(fault.reader, fault.verdict): fault for fault in reversed(unexpected)}
    assert not shortest, "\n".join(map(str, shortest.values()))


@pytest.mark.parametrize("steps", ["feature,model,unweighted", "detector,limit,unweighted"])
def test_a_target_without_weights_does_not_uncover_an_older_run(tmp_path, steps):
    verdicts = [verdict for reader, _, verdict, _ in census(tmp_path, steps) if reader == "view"]
    assert verdicts == ["right"]


@pytest.mark.slow
def test_the_steps_without_jobs_stand_for_the_real_commands(tmp_path):
    assert census(tmp_path, "snakemake,detector,edit+device,feature,detector trial,unweighted,gc", "commands") == []
