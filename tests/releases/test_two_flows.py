"""Either of a release's two runs in one work folder can be freed, and neither counts as an edit."""

import pytest

import features as package
from tests.releases.samples import install_sample, release_samples

MEDIUM, FAST = "features.flow=dis", "features.flow=dis features.flow.quality=fast"


def read_flow(**selection):
    with package.open("store", **selection).read("videos", "walk", "flow") as flow:
        return flow["flow"][:].tolist()


@pytest.mark.parametrize(("freed", "kept"), [(MEDIUM, FAST), (FAST, MEDIUM)])
@pytest.mark.parametrize("sample", release_samples("two_flows"))
def test_one_run_is_freed(sample, freed, kept, tmp_path, monkeypatch, features):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    values = read_flow(config=f"config.yaml {kept}")
    assert "nothing to delete" in features("gc", "--changed", "--days", 0, "--delete")[1]

    assert features("gc", "videos", "--delete", "--config", *freed.split())[0] == 0
    assert len(list(tmp_path.glob("store/objects/*/*.flow.*"))) == 2
    assert read_flow() == values
