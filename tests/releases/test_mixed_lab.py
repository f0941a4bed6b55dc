"""Colleagues who still run an earlier release share a store with today's code. That code is read from Git."""

import io
import json
import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from features.extract.motion.recipe import MotionRecipe
from features.models.unusual.recipe import UnusualRecipe
from tests.releases.samples import releases_since
from tests.support.releases import git
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

# Runs several commands in one process, and prints the status and the output of each.
DRIVER = """
import contextlib, io, json, os, sys
import features.cli
assert features.__file__.startswith(os.environ["PYTHONPATH"])
results = []
for line in sys.argv[1:]:
    with contextlib.redirect_stdout(io.StringIO()) as out:
        results.append([features.cli.main(line.split()), out.getvalue()])
print(json.dumps(results))
"""
STORE = "--store ../owner/store"
READING = [f"ls {STORE}", f"ls folder {STORE}", f"runs --json {STORE}", f"ls --json {STORE}"]


@pytest.fixture(params=releases_since(0, 5))
def old(request, tmp_path):
    """A function that runs commands of a release in a project, and returns their outputs."""
    try:
        content = git("archive", request.param, "features", "config.yaml", "config", "Snakefile")
    except OSError, subprocess.CalledProcessError:
        pytest.skip(f"release {request.param} is not in the Git history")
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        archive.extractall(tmp_path / "release", filter="data")

    def run(project, *lines):
        environment = {**os.environ, "PYTHONPATH": str(tmp_path / "release")}
        command = [sys.executable, "-c", DRIVER, *lines]
        done = subprocess.run(
            command, cwd=tmp_path / project, env=environment, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0 and not any(status for status, _ in json.loads(done.stdout)), done.stderr
        return [output for _, output in json.loads(done.stdout)]

    return run


@pytest.fixture(autouse=True)
def _released_recipes(monkeypatch):
    """Train with the recipes of those releases. Under `learned`, a release rejects a recipe that it cannot compute."""
    resolve = MotionRecipe.resolve
    earlier = {"spread_stalls": False}
    monkeypatch.setattr(MotionRecipe, "resolve", lambda *args: resolve(*args).model_copy(update=earlier))
    monkeypatch.setattr(UnusualRecipe, "version", 5)


@pytest.mark.slow
def test_a_readers_pin_keeps_its_artifacts_and_changes_no_name(typed, old, tmp_path, monkeypatch):
    def configure(project, **settings):
        (tmp_path / project).mkdir(exist_ok=True)
        monkeypatch.chdir(tmp_path / project)
        common = {"dataset": "folder", "root": str(tmp_path / "videos"), "report": "table", "names": "off"}
        Path("config.yaml").write_text(json.dumps(common | settings))

    def observe():
        return old("third", "plan", *READING)[1:], old("reader", *READING)

    write_videos("videos/train/a", "videos/train/b", "videos/test/c")
    store = tmp_path / "owner/store"
    stores = ["mine", str(store)]
    configure("third", store=stores, learned="videos")
    configure("owner", features={"motion": "dis"}, models=["unusual"])
    typed("run")
    pinned = [*store.glob("objects/*/*.motion.*"), *store.glob("objects/*/*.model.*")]
    configure("owner", features={"motion": "dis", "frames": {"every": 2}}, models=["unusual"])
    typed("run")
    strict = {"name": "unusual", "label": "strict", "false_alarms": 0.1}
    configure("reader", store=stores, features={"motion": "dis"}, models=["unusual", strict])
    typed("run")
    before = observe()

    typed("pin videos")
    old("owner", "gc --changed --days 0 --delete")
    assert len(pinned) == 4 and all(file.exists() for file in pinned)
    assert observe() == before
    old("third", f"pull {store} videos --store copy")
    assert len([*tmp_path.glob("third/copy/roots/*.json")]) == 1

    typed("pin --remove videos")
    old("owner", "gc --days 0 --delete")
    assert len([*store.glob("roots/*.json")]) == 1 and not any(file.exists() for file in pinned)
