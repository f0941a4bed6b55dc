"""Registering a backend adds it to the conformance tests."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.plugin_backends import BACKENDS, install

FILES = (
    "extract/flow/test_flow_backends.py",
    "extract/boxes/test_backends.py",
    "extract/poses/test_pose_backends.py",
    "extract/tracks/test_trackers.py",
    "extract/clips/test_clip_backends.py",
)


@pytest.mark.slow
def test_plugin_backends_are_tested_and_a_faulty_one_fails(project: Path, tmp_path: Path) -> None:
    paths = os.pathsep.join(map(str, (install(tmp_path, BACKENDS), project)))
    command = [sys.executable, "-m", "pytest", "-qrA", "-p", "no:cacheprovider", "-k", "newcomer"]
    files = [str(project / "tests" / file) for file in FILES]
    result = subprocess.run(
        [*command, *files], cwd=project, env={**os.environ, "PYTHONPATH": paths}, capture_output=True, text=True
    )
    outcomes = re.findall(r"^(PASSED|FAILED|ERROR) tests/(\S+?)::(\S+)", result.stdout, re.MULTILINE)
    assert {file for status, file, _ in outcomes if status == "PASSED"} == set(FILES), result.stdout
    failed = [test for status, _, test in outcomes if status != "PASSED"]
    assert len(failed) == 3, result.stdout
    assert all("a_shift_is_found" in test and "newcomer-that-errs" in test for test in failed)
