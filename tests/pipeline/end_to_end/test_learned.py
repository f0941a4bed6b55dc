"""New videos are scored by a model trained on another dataset, without retraining."""

import shutil

import pytest

from features.errors import ConfigError, NotStored
from tests.support.lab import Lab, computed, planned, write_video

pytestmark = pytest.mark.integration

CONFIG = {
    "features": {"flow": "dis", "boxes": "motion", "objects": {"look": "off"}},
    "models": [{"name": "attributes"}],
}


@pytest.fixture
def learned(lab: Lab) -> Lab:
    """A lab with a model trained on the dataset `lobby`."""
    lab.film().run(dataset={"name": "folder", "as": "lobby"}, **CONFIG)
    return lab


def test_new_file_is_scored_without_training(learned: Lab) -> None:
    new = learned.folder / "new" / "runner.mp4"
    write_video(new, speed=9, seed=3)
    shutil.rmtree(learned.videos)  # scoring does not need the normal videos
    done = computed(learned.run("new", root=new, learned="lobby", features={}, models=[]))
    assert done == {kind: ["runner"] for kind in ("index", "flow", "boxes", "objects")} | {
        "score": ["attributes"],
        "evaluate": ["folder"],
    }
    page = (learned.folder / "work" / "report.html").read_text()
    assert "runner" in page and "attributes" in page
    assert planned(learned.plan("new", root=new, learned="lobby")) == {}


def test_dataset_scored_by_a_reused_model_can_pass_it_on(learned: Lab) -> None:
    for name, model_source in (("a.mp4", "lobby"), ("b.mp4", "a.mp4")):
        write_video(learned.folder / name, speed=9, seed=len(model_source))
        assert "train" not in computed(learned.run(name, root=learned.folder / name, learned=model_source))


def test_dataset_without_a_trained_model_is_rejected(learned: Lab) -> None:
    with pytest.raises(NotStored, match=r"no dataset 'loby' .*did you mean 'lobby'"):
        learned.plan(learned="loby")
    learned.run("plain", dataset={"name": "folder", "as": "plain"}, features={"flow": "dis"}, models=[])
    with pytest.raises(ConfigError, match="no model has been trained on 'plain' yet; run that dataset with a model"):
        learned.plan(learned="plain")


def test_normal_videos_of_another_folder(lab: Lab) -> None:
    lab.film()
    normal = lab.folder / "normal"
    (lab.videos / "train").rename(normal)
    plan = lab.plan(dataset={"name": "folder", "normal": normal}, **CONFIG)
    assert [(video.id, video.split) for video in plan.videos()] == [
        ("normal/walk 0", "train"),
        ("normal/walk 1", "train"),
        ("test/fußgänger", "test"),
        ("test/läufer", "test"),
    ]
