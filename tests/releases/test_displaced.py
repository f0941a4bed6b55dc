"""The changelog's advice repairs the pin and the copy that 0.13.0 made after a trial, and 0.13.0 reads the new copy."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import features as package
from features.errors import StoreError
from tests.releases.samples import install_sample, release_samples
from tests.support.releases import unpack_release

pytestmark = pytest.mark.integration

TRIAL = "c.yaml flow.quality=fast"
READ = """
import features
for config in ("c.yaml", None):
    print(features.open("lab", config=config).read("yard", "walk", "flow").meta["recipe"]["parameters"]["quality"])
"""


def quality(store, **selection):
    with package.open(store, **selection).read("yard", "walk", "flow") as flow:
        return flow.meta["recipe"]["parameters"]["quality"]


@pytest.fixture(params=release_samples("displaced"))
def release(request, tmp_path, monkeypatch):
    """The commit that has written the current folder."""
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project", stores=("store", "lab")))
    return request.param.parent.name


def test_pinning_again_protects_the_own_run(release, features):
    assert features("pin", "yard")[0] == 0
    assert features("gc", "yard", "--days", 0, "--delete")[0] == 0
    assert (quality("store", config="c.yaml"), quality("store", config=TRIAL)) == ("medium", "fast")


def test_pushing_again_adds_the_own_run(release, features, tmp_path):
    assert quality("lab") == "fast"
    with pytest.raises(StoreError, match="only as a trial"):
        quality("lab", config="c.yaml")
    assert features("push", "lab", "yard")[0] == 0
    assert (quality("lab", config="c.yaml"), quality("lab", config=TRIAL)) == ("medium", "fast")

    environment = os.environ | {"PYTHONPATH": str(unpack_release(release, tmp_path / "release"))}
    gc = "import features.cli; features.cli.main('gc --changed --days 0 --delete --store lab'.split())"
    subprocess.run([sys.executable, "-c", gc], env=environment, check=True)
    assert subprocess.check_output([sys.executable, "-c", READ], env=environment, text=True) == "medium\nfast\n"


def test_publishing_again_with_the_config_replaces_the_trial(release, features):
    assert features("publish", "set", "yard/flow", "--config-file", "c.yaml", "--config", "flow.quality=fast")[0] == 0
    assert quality("set") == "fast"
    assert features("publish", "set", "yard/flow", "--config-file", "c.yaml")[0] == 0
    assert quality("set") == "medium" and "quality: fast" not in Path("set/config.yaml").read_text()
