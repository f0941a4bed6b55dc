"""The changelog's advice repairs the pin and the copy that 0.14.0 made after a trial of the default detector."""

import os
import subprocess
import sys

import pytest

from features.store.store import Store
from tests.releases.samples import install_sample, release_samples
from tests.support.releases import unpack_release

pytestmark = pytest.mark.integration

READ = """
import features
from features.cli import main
assert main("gc --changed --days 0 --delete --store h5".split()) == main("verify --store h5".split()) == 0
with features.open("h5").read("yard", "walk", "motion") as motion:
    assert str(motion.address).endswith(".h5")
"""


def models(store):
    return {file.key for file in Store(store).artifacts() if file.kind == "model"}


@pytest.fixture(params=release_samples("detector"))
def release(request, tmp_path, monkeypatch):
    """The commit that has written the current folder."""
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project", stores=("store", "lab")))
    return request.param.parent.name


def test_pinning_again_protects_the_detector(release, features):
    both = models("store")
    assert features("pin", "yard")[0] == features("gc", "yard", "--days", 0, "--delete")[0] == 0
    assert models("store") == both and len(both) == 2


def test_pushing_again_adds_the_detector_and_the_release_opens_it_as_hdf5(release, features, tmp_path):
    assert len(models("lab")) == 1
    assert features("push", "lab", "yard")[0] == 0
    assert features("pull", "lab", "yard", "--store", "h5", "--config", "format=hdf5")[0] == 0

    environment = os.environ | {"PYTHONPATH": str(unpack_release(release, tmp_path / "release"))}
    subprocess.run([sys.executable, "-c", READ], env=environment, check=True)
    assert models("h5") == models("lab") == models("store")
