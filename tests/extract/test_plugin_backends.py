"""A backend gets its conformance tests by being registered."""

import os
import re
import subprocess
import sys
from pathlib import Path

from tests.support.plugin_backends import BACKENDS, install

FILES = (
    "extract/flow/test_flow_backends.py",
    "extract/boxes/test_backends.py",
    "extract/poses/test_pose_backends.py",
    "extract/tracks/test_trackers.py",
    "extract/clips/test_clip_backends.py",
)


def test_backends_of_another_package_are_tested_and_one_that_errs_is_found(project: Path, tmp_path: Path) -> None:
    paths = os.pathsep.join(map(str, (install(tmp_path, BACKENDS), project)))
    command = [sys.executable, "-m", "pytest", "-qrA", "-p", "no:cacheprovider", "-k", "newcomer"]
    files = [str(project / "tests" / file) for file in FILES]
    answer = subprocess.run(
        [*command, *files], cwd=project, env={**os.environ, "PYTHONPATH": paths}, capture_output=True, text=True
    )
    said = re.findall(r"^(PASSED|FAILED|ERROR) tests/(\S+?)::(\S+)", answer.stdout, re.MULTILINE)
    assert {file for word, file, _ in said if word == "PASSED"} == set(FILES), answer.stdout
    wrong = [test for word, _, test in said if word != "PASSED"]
    assert len(wrong) == 3, answer.stdout
    assert all("a_shift_is_found" in test and "newcomer-that-errs" in test for test in wrong)
