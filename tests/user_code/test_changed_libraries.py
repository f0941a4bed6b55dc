"""A stored model that the installed libraries cannot rebuild is trained again."""

from pathlib import Path

import pytest
from sklearn import covariance

from tests.support.lab import write_video
from tests.support.own_code import run, stored
from tests.support.own_models import CONFIG, HEAD

pytestmark = pytest.mark.integration
MODEL = """
import sklearn.covariance
class Model(Base):
    def fit(self, videos):
        estimator = sklearn.covariance.OAS().fit(stack(videos))
        {keep}
    def score(self, state, video):
        return (state or self.estimator).mahalanobis(rows(video))
"""


def move_class(monkeypatch):
    """Act as a new version of the library, which defines the class in another module."""
    moved = type("OAS", (covariance.OAS,), {"__module__": "sklearn.covariance"})
    monkeypatch.delattr(f"{covariance.OAS.__module__}.OAS")
    monkeypatch.setattr(covariance, "OAS", moved)


@pytest.mark.parametrize("keep", ["self.estimator = estimator", "return estimator"])
def test_a_run_trains_it_again_and_says_why(lab, monkeypatch, caplog, keep):
    Path("idea.py").write_text(HEAD + MODEL.format(keep=keep))
    assert run(lab, **CONFIG)[1] == {}
    move_class(monkeypatch)
    write_video(lab.videos / "test/new.mp4", seed=9)

    assert run(lab, **CONFIG)[1] == {}

    assert "cannot be rebuilt with the installed libraries (LookupError: sklearn.covariance." in caplog.text
    assert "training it again" in caplog.text
    assert "test/new" in stored(lab, "scores", "model", **CONFIG).meta["names"]
    assert len([*Path("store/trash").rglob("*.model.zarr.zip")]) == 1


def test_a_model_stays_if_its_library_is_only_missing(lab, monkeypatch):
    def find_named(*_):
        raise ModuleNotFoundError("No module named 'sklearn'", name="sklearn")

    Path("idea.py").write_text(HEAD + MODEL.format(keep="return estimator"))
    lab.run(**CONFIG)
    monkeypatch.setattr("features.user_code.object_graph.patch.find_named", find_named)
    write_video(lab.videos / "test/new.mp4", seed=9)

    assert "sklearn" in run(lab, **CONFIG)[1]["model"]
    assert not [*Path("store").glob("trash/*")]


def test_a_learned_model_stays_and_its_remedy_works(lab, monkeypatch):
    Path("idea.py").write_text(HEAD + MODEL.format(keep="return estimator"))
    lab.run(**CONFIG)
    move_class(monkeypatch)
    write_video(lab.folder / "hall/test/new.mp4", seed=9)
    learned = CONFIG | {"root": lab.folder / "hall", "learned": "videos"}

    assert run(lab, **learned)[1]["model"].endswith("to train it again, raise its 'version' and run its config")
    assert not [*Path("store").glob("trash/*")]

    lab.run(**CONFIG | {"models": [{"name": "idea.py:Model", "version": 2}]})
    assert run(lab, **learned)[1] == {}
