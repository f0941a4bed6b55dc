"""New videos are scored by what another data set has learned. Nothing is learned again."""

import shutil

import pytest

from features.errors import ConfigError, NotStored
from tests.support.lab import Lab, computed, planned, write_video

ASKED = {
    "features": {"flow": "dis", "boxes": "motion", "objects": {"look": "off"}},
    "models": [{"name": "attributes"}],
}


@pytest.fixture
def learned(lab: Lab) -> Lab:
    """A data set `lobby` that was learned."""
    lab.film().run(dataset={"name": "folder", "as": "lobby"}, **ASKED)
    return lab


def test_one_new_file_is_scored_without_learning(learned: Lab) -> None:
    new = learned.folder / "new" / "runner.mp4"
    write_video(new, speed=9, seed=3)
    shutil.rmtree(learned.videos)  # the normal videos are not needed any more
    done = computed(learned.run("new", root=new, learned="lobby", features={}, models=[]))
    assert done == {kind: ["runner"] for kind in ("index", "flow", "boxes", "objects")} | {
        "score": ["attributes"],
        "evaluate": ["folder"],
    }
    page = (learned.folder / "work" / "report.html").read_text()
    assert "runner" in page and "attributes" in page
    assert planned(learned.plan("new", root=new, learned="lobby")) == {}


def test_what_was_scored_by_a_learned_model_can_lend_it(learned: Lab) -> None:
    for name, taught_by in (("a.mp4", "lobby"), ("b.mp4", "a.mp4")):
        write_video(learned.folder / name, speed=9, seed=len(taught_by))
        assert "train" not in computed(learned.run(name, root=learned.folder / name, learned=taught_by))


def test_a_data_set_that_nobody_learned(learned: Lab) -> None:
    with pytest.raises(NotStored, match=r"no dataset 'loby' .*did you mean 'lobby'"):
        learned.plan(learned="loby")
    learned.run("plain", dataset={"name": "folder", "as": "plain"}, features={"flow": "dis"}, models=[])
    with pytest.raises(ConfigError, match="no model has been trained on 'plain' yet; run that dataset with a model"):
        learned.plan(learned="plain")


def test_normal_videos_of_another_folder(lab: Lab) -> None:
    lab.film()
    normal = lab.folder / "normal"
    (lab.videos / "train").rename(normal)
    plan = lab.plan(dataset={"name": "folder", "normal": normal}, **ASKED)
    assert [(video.id, video.split) for video in plan.videos()] == [
        ("normal/walk 0", "train"),
        ("normal/walk 1", "train"),
        ("test/fußgänger", "test"),
        ("test/läufer", "test"),
    ]
