"""After `pip install .`, reading works, and everything else says what to install."""

import subprocess
import sys
import tomllib
from functools import cache
from importlib.metadata import packages_distributions, requires

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from features.installation import pipeline_install_command
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration

HIDE = """
import sys
from importlib.machinery import PathFinder
find = PathFinder.find_spec
PathFinder.find_spec = lambda name, *more: None if name in {absent} else find(name, *more)
"""
COMMAND = "from features.cli import main; sys.exit(main(sys.argv[1:]))"


def installed_by(requirements):
    for each in map(Requirement, requirements):
        if not each.marker or each.marker.evaluate():
            yield canonicalize_name(each.name)
            yield from installed_by(requires(each.name) or ())


@cache
def absent_modules():
    project = tomllib.loads((PROJECT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    base = {project["name"], *installed_by(project["dependencies"])}
    providers = packages_distributions()
    return {module for module, names in providers.items() if base.isdisjoint(map(canonicalize_name, names))}


@pytest.fixture
def run(store, tmp_path, monkeypatch):
    monkeypatch.setenv("FEATURES_STORE", str(store.path))

    def run(code, words=""):
        command = [sys.executable, "-c", HIDE.format(absent=absent_modules()) + code, *words.split()]
        return subprocess.run(command, capture_output=True, text=True, cwd=tmp_path)

    return run


@pytest.mark.parametrize(
    "words",
    [
        "ls",
        "ls ped2",
        "ls ped2 --json",
        "show ped2/Test/a/flow",
        "provenance ped2/Test/a/flow",
        "pull store ped2/Test/a --store mine",
        "pull store ped2/Test/a --store mine --config format=hdf5",
    ],
)
def test_reading_works(words, run):
    done = run(COMMAND, words)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("words", ["plan", "view ped2/Test/a", "import poses ."])
def test_other_commands_say_what_to_install(words, run):
    done = run(COMMAND, words)
    assert done.returncode == 2
    assert done.stderr.endswith(f"is not installed; {pipeline_install_command()}\n")


def test_compute_says_what_to_install(run):
    done = run("import features; features.compute('clip.mp4', flow='dis')")
    assert done.stderr.endswith(f"needs the extra 'pipeline'; {pipeline_install_command()}\n")


def test_doctor_does_not_crash(run):
    assert "Traceback" not in run(COMMAND, "doctor").stderr
