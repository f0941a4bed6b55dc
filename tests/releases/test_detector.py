"""The changelog's advice repairs the pin and the copy that 0.14.0 made after a trial of the default detector."""

import pytest

from features.store.store import Store
from tests.releases.samples import install_sample, release_samples

pytestmark = pytest.mark.integration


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


def test_pushing_again_adds_the_detector_also_as_hdf5(release, features):
    assert len(models("lab")) == 1
    assert features("push", "lab", "yard")[0] == 0
    assert features("pull", "lab", "yard", "--store", "h5", "--config", "format=hdf5")[0] == 0

    assert features("gc", "--changed", "--days", 0, "--delete", "--store", "h5")[0] == 0
    assert models("h5") == models("lab") == models("store")
