"""`on_demand`: features only for the videos of which something reads them."""

import pytest

import features
from features.errors import ConfigError, NoSpace, NotStored
from features.pipeline.estimates import sizes
from features.pipeline.planning.inspection import inspect_run
from tests.support.lab import Lab, computed, lab, narrow_network, planned  # noqa: F401

TEST_VIDEOS = ["test/fußgänger", "test/läufer"]
LBRSPR = {"name": "lbrspr", "epochs": 1, "batch": 8}


@pytest.mark.integration
def test_training_videos_get_no_flow_and_cubes_and_the_results_are_the_same(lab: Lab) -> None:  # noqa: F811
    done = computed(lab.run(on_demand=["flow", "cubes"]))
    assert done["flow"] == done["cubes"] == TEST_VIDEOS and len(done["boxes"]) == 4
    assert planned(lab.plan(on_demand=["flow", "cubes"])) == {}
    assert "nothing reads it for this video" in (lab.folder / "work" / "report.html").read_text(encoding="utf-8")
    with pytest.raises(NotStored, match="is planned"):
        features.open(lab.folder / "store").read("videos", "train/walk 0", "flow")
    assert planned(lab.plan()) == {"flow": 2, "cubes": 2}  # the model and the evaluation keep their keys


@pytest.mark.parametrize(
    ("changes", "flow", "cubes"),
    [
        ({"on_demand": "flow"}, 4, 4),
        ({"on_demand": "cubes"}, 4, 2),
        ({"models": [{**LBRSPR, "mode": "merge"}]}, 4, 4),
        ({"models": []}, 2, 0),  # baselines read the flow of test videos
        ({"features": {"flow": "dis", "boxes": {"motion": {"backend": "flow"}}, "cubes": "lbrspr"}}, 4, 2),
    ],
)
def test_whatever_reads_a_feature_gets_it(lab: Lab, changes, flow, cubes) -> None:  # noqa: F811
    wanted = inspect_run(lab.config(**{"on_demand": ["flow", "cubes"], **changes})).wanted()
    assert (wanted["flow"].sum(), wanted["cubes"].sum()) == (flow, cubes)


def test_a_misspelt_feature_is_named(lab: Lab) -> None:  # noqa: F811
    with pytest.raises(ConfigError, match=r"'on_demand': 'cube' is not among the features.*'cubes'"):
        lab.plan(on_demand="cube")


def test_the_temporary_file_of_training_counts_against_the_disk(lab: Lab, monkeypatch) -> None:  # noqa: F811
    run = inspect_run(lab.config())
    run.videos.frames[:] = 10_000
    assert sizes.scratch_bytes(run, run.videos) == {"lbrspr": 20_000 * 12 * 35_840}
    monkeypatch.setattr(sizes, "free_bytes", lambda folder: 8 * 10**9)
    with pytest.raises(NoSpace, match="training lbrspr needs a temporary file of about 8,602 MB"):
        sizes.check_disk_space(run)

    sizes.check_disk_space(run, lab.plan_target("flow"))  # it trains nothing
