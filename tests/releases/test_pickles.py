"""What a program pickled with a release loads, has all of today's fields, and gives the same values."""

import io
import os
import pickle
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from features.config.resolve import resolve
from features.pipeline._commands import launcher
from features.report.runs import list_runs
from tests.releases import pickles
from tests.releases.samples import releases_since
from tests.support.edited_project import EditedProject
from tests.support.in_process import in_this_process
from tests.support.releases import unpack_release


def missing_fields(objects):
    """Name the fields that any object within these lacks."""
    missing = set()

    class Visitor(pickle.Pickler):
        def reducer_override(self, value):
            cls = type(value)
            missing.update(f"{cls.__name__}.{name}" for name in pickles.field_names(cls) if not hasattr(value, name))
            return NotImplemented

    Visitor(io.BytesIO()).dump(objects)
    return sorted(missing)


def read_values(objects):
    libraries = (objects["library"], objects["unread library"])
    videos = (*objects["inputs"], *objects["training inputs"])
    return {
        "runs": [[run.key for run in runs] for runs in (objects["runs"], *map(list_runs, libraries))],
        "keys": [library.key("v", "test/ea", "clips") for library in libraries],
        "config": [objects["config"].asked, resolve(objects["config"], "folder").frozen()],
        "recipes": [recipe.content() for recipe in objects["stages"].recipes.values()],
        "labels": objects["metadata"]["test/ea"].labels,
        "arrays": [objects["array"][:], objects["artifact"]["features"][:]],
        "inputs": [video.open("clips")["features"][:] for video in videos],
        "window": repr(objects["windows"][1]),
    }


@pytest.mark.integration
@pytest.mark.parametrize("commit", releases_since(0, 8))
def test_pickles_of_a_release_load(commit, tmp_path, monkeypatch):
    release = unpack_release(commit, tmp_path / "release")
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    EditedProject(tmp_path / "project").run()
    monkeypatch.chdir(tmp_path / "project")
    subprocess.run([sys.executable, "-P", pickles.__file__], env=os.environ | {"PYTHONPATH": str(release)}, check=True)

    objects, records = (pickle.loads(Path(f"{name}.pickle").read_bytes()) for name in ("api", "records"))
    assert len(records) > 200
    assert missing_fields([objects, records]) == []
    np.testing.assert_equal(read_values(objects), read_values(pickles.api_objects()))
