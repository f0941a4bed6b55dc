"""Names in the store after full runs: each project's config keeps its own, and each folder has one."""

import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

import features
from features.errors import ConfigError, StoreError
from features.pipeline.jobs.job import Job
from features.pipeline.planning.run_loader import open_run
from features.pipeline.steps.report import write_report
from tests.support.commands import commands
from tests.support.lab import Lab, write_video

pytestmark = pytest.mark.integration


def boxes(threshold: int) -> Mapping[str, Any]:
    """Return a config with only boxes; 25 is the preset's default threshold."""
    return {"features": {"boxes": {"preset": "motion", "motion": {"threshold": threshold}}}, "models": []}


def threshold(library: Any, *name: str, **recipe: Any) -> int:
    """Return the threshold that the named boxes were computed with."""
    with library.read(*name, "boxes", **recipe) as artifact:
        return int(artifact.meta["recipe"]["parameters"]["motion"]["parameters"]["threshold"])


def test_a_second_config_leaves_the_names_of_the_first_alone(lab: Lab) -> None:
    first, second = lab.run("low.yaml", **boxes(25)), lab.run("high.yaml", **boxes(90))
    video = ("videos", "test/läufer")
    with pytest.raises(StoreError, match=r"differs between the configs high.yaml, low.yaml"):
        threshold(features.open("store"), *video)
    assert threshold(features.open("store", config="low.yaml"), *video) == 25
    assert threshold(features.open("store", config="high.yaml"), *video) == 90
    assert threshold(features.open("store"), *video, recipe={"threshold": 25}) == 25
    used = set().union(*(root.keys() for root in open_run(lab.config()).store.manifests()))
    for plan in (first, second):
        assert {("boxes", key) for key in open_run(plan.config).keys["boxes"]} <= used, "it may be collected"


def test_artifacts_of_an_edited_config_stay_in_use_and_are_read_by_recipe(lab: Lab) -> None:
    former = open_run(lab.run(**boxes(25)).config).keys["boxes"]
    lab.run(**boxes(90))
    video = ("videos", "test/läufer")
    assert threshold(features.open("store"), *video) == 90
    assert threshold(features.open("store", config="config.yaml"), *video, recipe={"threshold": 25}) == 25
    assert len(features.open("store").variants(*video, "boxes")) == 2
    used = set().union(*(root.keys() for root in open_run(lab.config()).store.manifests()))
    assert {("boxes", key) for key in former} <= used


def test_a_run_that_has_nothing_to_compute_repairs_the_names(lab: Lab) -> None:
    lab.run(**boxes(25))
    shutil.rmtree("store/roots")
    Path("store/roots").mkdir()
    plan = lab.run(**boxes(25))
    assert set(plan.batches) == {"survey"}
    assert threshold(features.open("store"), "videos", "test/läufer") == 25
    write_report(Job(plan, "report", "report", 1))
    assert not lab.plan(**boxes(25)).batches


def test_dataset_is_named_after_its_folder_or_by_the_config(
    lab: Lab, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    run = commands(capsys)
    write_video(tmp_path / "yard" / "test" / "läufer.mp4", seed=5)
    lab.run(**boxes(25), dataset={"name": "folder", "as": "lobby"})
    former = open_run(lab.config(**boxes(25))).keys["boxes"]
    lab.run(**boxes(25), root=tmp_path / "yard")
    library = features.open("store")
    assert library.datasets() == ["lobby", "yard"]
    assert library.key("lobby", "test/läufer", "boxes") in former
    assert library.key("yard", "test/läufer", "boxes") not in former
    assert "yard" in Path("work/report.html").read_text(encoding="utf-8")
    assert "dataset yard" in Path("work/summary.txt").read_text(encoding="utf-8")
    assert [line.split()[0] for line in run("ls")[1].splitlines()[1:3]] == ["lobby", "yard"]
    assert run("show", "lobby/test/läufer/boxes")[0] == run("why", "yard/test/läufer/boxes")[0] == 0


def test_folder_takes_another_folders_name_only_explicitly(lab: Lab, tmp_path: Path) -> None:
    lab.run(**boxes(25))
    other = tmp_path / "elsewhere" / "videos"
    write_video(other / "test" / "läufer.mp4", seed=5)
    with pytest.raises(ConfigError, match=r"the name 'videos' is taken by .*/videos; .* dataset: {name: folder, as: "):
        lab.plan(**boxes(25), root=other)
    lab.plan(**boxes(25), root=other, dataset={"name": "folder", "as": "videos"})
    lab.plan("other.yaml", **boxes(25), root=other)
    lab.videos.rename(tmp_path / "away")
    lab.plan(**boxes(25), root=other)


def test_a_name_changes_no_key(lab: Lab) -> None:
    plain, named = open_run(lab.config()), open_run(lab.config(dataset={"name": "folder", "as": "ucsdped2"}))
    assert plain.stages == named.stages
    assert (plain.called, named.called) == ("videos", "ucsdped2")
