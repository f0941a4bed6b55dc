"""A release's own tests of the command line, the API and plug-ins pass against today's code.

They are read from the Git history. `behaviour.toml` selects them, and lists each accepted difference.
"""

import io
import os
import subprocess
import sys
import tarfile
import tomllib
from fnmatch import fnmatch
from pathlib import Path

import pytest

from tests.support.paths import PROJECT, SHARED
from tests.support.releases import git

RELEASES = tomllib.loads(Path(__file__).with_name("behaviour.toml").read_text(encoding="utf-8"))
# What a user wrote against the release. Everything else, such as the workflow, is today's.
FROM_RELEASE = ("tests", "examples", "pyproject.toml")
KINDS = ("wording", "corrected result", "addition", "internal")


def selected_files(commit):
    """Return a release's selected test files as parameters, or one skipped parameter if the history lacks it."""
    try:
        files = git("ls-tree", "-r", "--name-only", commit, "tests").decode().splitlines()
    except (OSError, subprocess.CalledProcessError):
        reason = f"release {commit} is not in the Git history; use a full clone, or run `git fetch --unshallow`"
        return [pytest.param(commit, None, id=commit, marks=pytest.mark.skip(reason=reason))]
    files = [file for file in files if any(fnmatch(file, pattern) for pattern in RELEASES[commit]["files"])]
    return [pytest.param(commit, file, id=f"{commit}-{file}") for file in files]


def install_release(commit, folder):
    """Unpack a release's tests beside today's workflow, and apply the accepted differences to them."""
    with tarfile.open(fileobj=io.BytesIO(git("archive", commit, *FROM_RELEASE))) as archive:
        archive.extractall(folder, filter="data")
    for name in git("ls-tree", "--name-only", "HEAD").decode().splitlines():
        if name not in (*FROM_RELEASE, "features"):
            (folder / name).symlink_to(PROJECT / name)
    for difference in RELEASES[commit].get("differences", []):
        file = folder / difference["file"]
        text = file.read_text(encoding="utf-8")
        for old, new in difference.get("replace", []):
            assert old in text, f"{difference['file']} of {commit} does not contain {old!r}"
            text = text.replace(old, new)
        file.write_text(text, encoding="utf-8")


@pytest.mark.direct  # as a user of the release finds it after an upgrade
@pytest.mark.slow
@pytest.mark.parametrize(("commit", "file"), [each for commit in RELEASES for each in selected_files(commit)])
def test_a_release_passes_its_own_tests(tmp_path, commit, file):
    install_release(commit, folder := tmp_path / "release")
    differences = [each for each in RELEASES[commit].get("differences", []) if each["file"] == file]
    skipped = [f"--deselect={file}::{name}" for each in differences for name in each.get("skip", [])]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    environment |= {"PYTHONPATH": os.pathsep.join([str(folder), str(PROJECT)]), "FEATURES_SHARED": str(SHARED)}
    markers = "" if file in RELEASES[commit]["with_slow_tests"] else "not slow"
    options = ["-q", "--tb=short", "-m", markers, f"--basetemp={tmp_path / 'tmp'}", *skipped]
    command = [sys.executable, "-m", "pytest", file, *options]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    if done.returncode:
        pytest.fail(f"fix the code, or list the difference in behaviour.toml:\n{done.stdout}{done.stderr}", False)


def test_each_accepted_difference_has_a_kind_and_a_reason():
    for release in RELEASES.values():
        for difference in release.get("differences", []):
            assert difference["kind"] in KINDS and difference["reason"], difference
            assert difference.get("replace") or difference.get("skip"), difference
