"""The changelog's advice repairs the pin and the copy that 0.13.0 made after a trial."""

from pathlib import Path

import pytest

import features as package
from features.errors import StoreError
from tests.releases.samples import install_sample, release_samples

pytestmark = pytest.mark.integration

TRIAL = "c.yaml flow.quality=fast"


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


def test_pushing_again_adds_the_own_run(release, features):
    assert quality("lab") == "fast"
    with pytest.raises(StoreError, match="only as a trial"):
        quality("lab", config="c.yaml")
    assert features("push", "lab", "yard")[0] == 0
    assert (quality("lab", config="c.yaml"), quality("lab", config=TRIAL)) == ("medium", "fast")


def test_publishing_again_with_the_config_replaces_the_trial(release, features):
    assert features("publish", "set", "yard/flow", "--config-file", "c.yaml", "--config", "flow.quality=fast")[0] == 0
    assert quality("set") == "fast"
    assert features("publish", "set", "yard/flow", "--config-file", "c.yaml")[0] == 0
    assert quality("set") == "medium" and "quality: fast" not in Path("set/config.yaml").read_text()
