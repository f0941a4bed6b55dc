"""The source code of earlier releases, from the Git history."""

import io
import subprocess
import tarfile

import pytest

from tests.support.paths import PROJECT

PARTS = ("features", "config.yaml", "config", "Snakefile", "rules", "scripts", "profiles", "envs")


def git(*words):
    return subprocess.run(["git", "-C", PROJECT, *words], capture_output=True, check=True).stdout


def unpack_release(commit, folder):
    """Unpack a release's package and workflow, and return the folder. Skips the test if the history lacks it."""
    try:
        content = git("archive", commit, *PARTS)
    except OSError, subprocess.CalledProcessError:
        pytest.skip(f"release {commit} is not in the Git history")
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        archive.extractall(folder, filter="data")
    return folder
