"""Each training's `{data}`: it has the bytes of a plain export, and stays after a failure without taking space."""

import os
import re
import shutil
from pathlib import Path

import numpy as np
import pytest

from features.errors import UserCodeError
from features.exchange.export.clips import export_for_trainer
from features.exchange.export.cubes import export_for_cube_trainer
from features.exchange.export.poses import export_for_pose_trainer
from features.exchange.trainers.steps import NO_OPTIONS
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.training.checkpoints import lease_checkpoints
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.layout_export import export_layout
from features.programs.exports.links import Links
from features.store.library import Library
from tests.programs.project import EVENTS, OWN
from tests.support.lab import do, planned, write_video

pytestmark = pytest.mark.integration


def contents(folder):
    """Return each file's bytes, and None for each folder."""
    return {path.relative_to(folder): path.read_bytes() if path.is_file() else None for path in folder.rglob("*")}


def run_export(plan):
    for rule in ("survey", "export"):
        (batch,) = plan.batches[rule]
        do(plan, rule, batch.id)


def export_plainly(config, trainer, out):
    """Do what a user does with `features export`."""
    library = Library(Path("store"))
    if trainer.kind == "clips":
        export_for_trainer(library, config, out, trainer.layout, None, None)
    elif trainer.kind == "poses":
        export_for_pose_trainer(library, config, out, trainer.layout, False, NO_OPTIONS)
    else:
        for kind in ("cubes", "labels", *(["frames"] if trainer.layout == "lbrspr" else [])):
            export_for_cube_trainer(library, config, kind, out, trainer.layout, False, NO_OPTIONS)
        shutil.rmtree(out / "raw_datasets/avenue/training", ignore_errors=True)  # LBR-SPR trains on the test videos


@pytest.mark.parametrize(
    ("layout", "shared"),
    [("mist", "*.h5"), ("stgnf", "*.json"), ("mocodad", "0001.csv"), ("lbrspr", "[01]*.*"), ("hf2vad", "*.pkl")],
)
def test_a_layout_is_exported_once_and_has_the_bytes_of_a_plain_export(project, with_poses, layout, shared):
    changes = with_poses
    if layout in ("lbrspr", "hf2vad"):
        changes = {"features": {"flow": {"backend": "dis", "pairing": layout}, "boxes": "motion", "cubes": layout}}
        for seed, video in enumerate(EVENTS):
            write_video(project.videos / f"{video}.mp4", frames=12, seed=seed)
        project.label({"train/slip": (2, 5), "test/fall": (8, 11)})
    project.run(models=[], **changes)
    models = [OWN | {"layout": layout, "seeds": [0, 1]}]
    plan = project.plan(models=models, **changes)
    run_export(plan)
    assert "export" not in planned(project.plan(models=models, **changes))
    inodes = {path.stat().st_ino for path in Path("work/exports").rglob("*")}

    run = open_run(plan.config)
    stage, data = run.stages.models[1], Path("data").absolute()
    export_plainly(plan.config, stage.recipe._trainer, data)
    expected = contents(data)
    shutil.rmtree(data)
    export_layout(ModelData(run, stage), stage.recipe._trainer, None, data, Links())
    assert contents(data) == expected
    linked = {path.stat().st_ino for path in data.rglob(shared) if path.suffix != ".mat"}
    assert linked and linked <= inodes


def test_a_file_of_all_videos_follows_their_names_but_not_the_test_labels(project):
    models = [OWN | {"layout": "mist"}]
    project.run(models=[])
    run_export(project.plan(models=models))
    project.label(EVENTS | {"test/fall": (16, 47)})
    assert "export" not in planned(project.plan(models=models))

    (project.videos / "train/calm.mp4").rename(project.videos / "train/quiet.mp4")
    project.run(models=[])
    assert planned(project.plan(models=models))["export"] == 1


@pytest.mark.parametrize("fate", ["crash", "inf"])
def test_after_a_failure_the_lists_lead_to_the_features(project, monkeypatch, fate):
    monkeypatch.setenv("FATE", fate)
    save = "np.savez(out / 'scores.npz', nobody=[1]); sys.exit(os.environ['FATE'] == 'crash')"
    monkeypatch.setenv("DEED", f"(data / 'cache.npy').write_text('large'); {save}")
    entry = OWN | {"layout": "xd", "test_labels": False}
    with pytest.raises(
        UserCodeError, match=r"with \{data\} in the subfolder data, unless a later script fails$"
    ) as error:
        project.run(models=[entry])

    data = Path(re.search(r"stay in (\S+),", str(error.value))[1], "data")
    listed = [Path(line) for name in ("rgb.list", "rgb_test.list") for line in (data / name).read_text().splitlines()]
    assert [np.load(path).shape for path in listed] == [(3, 3)] * len(EVENTS)
    assert all(path.is_symlink() for path in listed) and not (data / "cache.npy").exists()
    assert {path.stat().st_nlink for path in Path("work/exports").rglob("*.npy")} == {1}

    monkeypatch.delenv("DEED")
    monkeypatch.delenv("FATE")
    project.run(models=[entry])
    assert not [*Path("work/checkpoints").glob("*/")]


def fail(plan, batch):
    with pytest.raises(UserCodeError, match="status 1"):
        do(plan, "train", batch.id)
    run = open_run(plan.config)
    return ModelData(run, run.stages.model(batch.name)).model_key


def keys_with_data():
    return {path.parent.name for path in Path("work/checkpoints").glob("*/data")}


def test_only_the_latest_failure_keeps_its_data(project, monkeypatch):
    project.run(models=[])
    monkeypatch.setenv("FATE", "crash")
    plan = project.plan(models=[OWN | {"seeds": [0, 1, 2]}])
    run_export(plan)
    Path("work/checkpoints/of-a-class/data").mkdir(parents=True)
    first, second, third = plan.batches["train"]

    with lease_checkpoints(plan.config.work, running := fail(plan, first)):  # as its next attempt does
        fail(plan, second)
        latest = fail(plan, third)
        assert keys_with_data() == {"of-a-class", running, latest}
    assert {"of-a-class", fail(plan, second)} == keys_with_data()
    assert len([*Path("work/checkpoints").glob("*/out/network.pt")]) == 3


def test_a_folder_that_a_failed_script_has_linked_to_is_left_alone(project, monkeypatch, tmp_path):
    (mine := tmp_path / "mine").mkdir()
    (mine / "features.npy").write_text("mine")
    monkeypatch.setenv("DEED", f"import shutil; shutil.rmtree(data); data.symlink_to({str(mine)!r}); sys.exit(1)")
    with pytest.raises(UserCodeError, match="status 1"):
        project.run(models=[OWN])
    assert os.listdir(mine) == ["features.npy"]  # noqa: PTH208
