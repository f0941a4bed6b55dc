"""Trainings share the exported features, which never go stale, and which no script can spoil."""

import errno
import os
import signal
from pathlib import Path

import numpy as np
import pytest

from features.errors import ConfigError, NoSpace, Unwritable, UserCodeError
from features.extract.motion.recipe import MotionRecipe
from features.pipeline.estimates import sizes
from features.pipeline.estimates.steps import estimate_steps
from features.pipeline.planning.job_dependencies import Dependencies
from features.pipeline.planning.planner import draft_plan
from features.pipeline.planning.run_loader import open_run
from features.programs import model
from features.programs.exports import links
from features.registry import BUILTIN
from tests.programs.project import EMBED, EVENTS, OWN, REPOSITORY
from tests.support.lab import do_all, planned
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration
EACH_ARRAY = "for path in data.rglob('*.npy'): "


def arrays():
    """Return the content of each shared array, by what changes if it is written again."""
    return {(path, path.stat().st_mtime_ns): path.read_bytes() for path in Path("work/exports").rglob("*.npy")}


def test_seeds_entries_and_edits_share_one_export_which_precedes_them(project):
    project.run(models=[])
    plan = project.plan(models=[OWN | {"seeds": [0, 1]}, REPOSITORY])
    (export,) = plan.batches["export"]
    assert all(("export", export.id) in Dependencies(plan).of("train", each) for each in plan.batches["train"])
    do_all(plan)
    assert len(before := arrays()) == len(EVENTS)

    with Path(OWN["code"], "main.py").open("a") as code:
        code.write("# edited\n")
    assert planned(project.run(models=[OWN])) == {"train": 1, "score": 1, "evaluate": 1}
    assert arrays() == before


def test_each_crop_has_its_own_export(project):
    Path("clips").mkdir()
    for number, video in enumerate(EVENTS):
        crops = np.broadcast_to(np.arange(10)[:, None] + number / 8, (3, 10, 4))
        np.save(f"clips/{Path(video).name}_i3d.npy", crops.astype(np.float32))
    read_crop = "int(np.load(next(__import__('pathlib').Path('..').rglob('*fall*.npy'))).max())"
    entry = REPOSITORY | {"edits": {"main.py": {"log(seed=SEED)": f"log(crop={read_crop})"}}}
    models = [entry | {"label": f"crop{crop}", "crop": crop} for crop in (2, 7)]

    project.run(
        models=models, features={"clips": {"backend": "import", "format": "rtfm"}}, published={"clips": "clips"}
    )

    assert sorted(start["crop"] for start in project.starts()) == [2, 7]


def test_only_new_videos_are_exported(project):
    project.run(models=[OWN])
    first = arrays()
    write_video(project.videos / "train/more.mp4", range(9, 57), size=(64, 48), rate=30)
    project.run(models=[OWN])
    assert len(arrays().keys() - first.keys()) == 1 and arrays().keys() > first.keys()


def test_an_export_stays_as_long_as_its_artifact(project):
    project.run(models=[OWN])
    first, artifacts = arrays(), [*Path("store/objects").rglob("*.clips.*")]
    Path("work/exports/notes/mine").mkdir(parents=True)
    Path("embed.py").write_text(EMBED.replace("return", "return 1 +"))
    project.run(models=[OWN])
    assert len(both := arrays()) == 2 * len(EVENTS) and both.keys() > first.keys()

    for path in artifacts:
        path.unlink()
    project.run(models=[OWN | {"layout": "xd", "test_labels": False}])
    assert arrays().keys() & both.keys() == both.keys() - first.keys() and Path("work/exports/notes/mine").exists()


def test_videos_that_must_be_read_again_keep_their_exports(project):
    project.run(models=[OWN])
    before = arrays()
    for path in project.videos.rglob("*.mp4"):
        os.utime(path, (1e9, 1e9))
    project.run(models=[OWN | {"seed": 1}])
    assert arrays() == before


def test_an_artifact_that_was_stored_again_is_exported_again(project):
    project.run(models=[OWN])
    os.utime(next(Path("store/objects").rglob("*.clips.*")), (0, 0))
    assert planned(project.plan(models=[OWN | {"seed": 1}]))["export"] == 1


@pytest.mark.parametrize("refused", [(), ("link",), ("link", "symlink")])
def test_a_script_may_delete_and_replace_its_files(project, monkeypatch, refused):
    def refuse(*paths):
        raise PermissionError(errno.EPERM, "not permitted")

    project.run(models=[OWN])
    before = arrays()
    for name in refused:
        monkeypatch.setattr(links.os, name, refuse)
    monkeypatch.setenv("DEED", f"{EACH_ARRAY}np.load(path); path.unlink(); path.write_text('mine')")
    project.run(models=[OWN | {"seed": 1}])
    assert arrays() == before


@pytest.mark.parametrize(
    "hiding", ["", "; os.utime(path, ns=(time, time))"], ids=["new time", "same time, as on tmpfs"]
)
def test_an_overwritten_file_gives_no_row_and_is_written_again(project, monkeypatch, hiding):
    project.run(models=[OWN])
    before = arrays()
    assert not any(path.stat().st_mode & 0o222 for path, _ in before)
    overwrite = "time = path.stat().st_mtime_ns; path.chmod(0o644); np.save(path, -np.load(path))"
    monkeypatch.setenv("DEED", EACH_ARRAY + overwrite + hiding)
    with pytest.raises(UserCodeError, match="was overwritten"):
        project.run(models=[OWN | {"seed": 1}])
    monkeypatch.delenv("DEED")
    project.run(models=[OWN | {"seed": 1}])
    assert sorted(arrays().values()) == sorted(before.values())


def test_a_touch_discards_neither_a_training_nor_its_export(project, monkeypatch):
    monkeypatch.setenv("DEED", f"{EACH_ARRAY}os.utime(path, (1e9, 1e9))")
    project.run(models=[OWN])
    touched = arrays()
    monkeypatch.delenv("DEED")
    project.run(models=[OWN | {"seed": 1}])
    assert arrays() == touched


def test_the_disk_check_counts_a_shared_export_once_and_only_while_it_is_missing(project, monkeypatch):
    project.run(models=[])
    (one,) = sizes.work_folder_bytes(open_run(project.config(models=[OWN]))).values()
    models = [OWN | {"seeds": [0, 1, 2]}, REPOSITORY]
    plan = project.plan(models=models)
    with monkeypatch.context() as patch:
        patch.setattr(sizes, "free_bytes", lambda folder: one)
        sizes.check_disk_space(open_run(plan.config), plan)
        patch.setattr(sizes, "free_bytes", lambda folder: one - 1)
        with pytest.raises(NoSpace):
            sizes.check_disk_space(open_run(plan.config), plan)

    project.run(models=[OWN | {"seed": 5}])
    monkeypatch.setattr(sizes, "free_bytes", lambda folder: 0)
    sizes.check_disk_space(open_run(plan.config), plan)


@pytest.mark.parametrize("entry", [OWN, REPOSITORY])
def test_a_training_that_could_not_be_stored_is_not_repeated(project, monkeypatch, entry):
    def fill_disk(*arguments):
        raise NoSpace("the disk is full")

    with monkeypatch.context() as patch, pytest.raises(NoSpace):
        patch.setattr(model, "store_files", fill_disk)
        project.run(models=[entry])
    project.run(models=[entry])
    assert len(project.starts()) == 1
    assert not [*Path("work/checkpoints").glob("*/")]


def test_a_linked_list_is_refused_before_the_model_is_stored(project, monkeypatch):
    monkeypatch.setenv("DEED", "(out / 'scores.list').symlink_to(sys.executable)")
    with pytest.raises(UserCodeError, match=r"scores\.list is a link"):
        project.run(models=[OWN])


def test_earlier_scores_that_cannot_be_deleted_give_no_row(project, monkeypatch):
    monkeypatch.setenv("FATE", "inf")
    with pytest.raises(UserCodeError, match="finite"):
        project.run(models=[OWN])
    monkeypatch.setattr(model, "remove_path", lambda path: None)
    monkeypatch.setenv("DEED", "sys.exit()")
    with pytest.raises(UserCodeError, match="no scores"):
        project.run(models=[OWN])


def test_another_stores_exports_stay(project):
    project.run(models=[OWN])
    first = arrays()
    Path("embed.py").write_text(EMBED.replace("return", "return 1 +"))
    project.run(models=[OWN], store="other store")
    assert arrays().keys() > first.keys()


def test_a_full_disk_names_the_folder_of_the_exports(project, monkeypatch):
    def fill_disk(*arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("features.datasets.clip_formats.npy.write_blocks", fill_disk)
    with pytest.raises(Unwritable, match=r"^cannot write [^(]*/work/exports \(No space left on device\); free"):
        project.run(models=[OWN])


@pytest.mark.parametrize("entry", [OWN, REPOSITORY])
@pytest.mark.parametrize("step", [(links.Links, "require_unchanged"), (model.JobModel, "_check_scores")])
def test_a_signal_after_the_program_has_ended_repeats_no_training(project, monkeypatch, entry, step):
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(*step, lambda *_: signal.getsignal(signal.SIGINT)(signal.SIGINT, None))
        project.run(models=[entry])
    project.run(models=[entry])
    assert len(project.starts()) == 1


def test_an_unreadable_output_gets_one_line_and_repeats_no_training(project, monkeypatch):
    access = os.access
    with monkeypatch.context() as patch, pytest.raises(UserCodeError, match=r"^out/network\.pt cannot be read; "):
        patch.setattr(os, "access", lambda path, mode: "network.pt" not in str(path) and access(path, mode))
        project.run(models=[OWN])
    project.run(models=[OWN])
    assert len(project.starts()) == 1


def test_the_plan_counts_the_time_of_a_missing_export(project):
    def seconds(seed):
        return estimate_steps(draft_plan(project.config(models=[OWN | {"seed": seed}]), 1).forecast).exports

    project.run(models=[])
    assert seconds(0) > 0
    project.run(models=[OWN])
    assert seconds(1) == 0


def test_a_plugin_cannot_take_the_name_of_the_step(project, monkeypatch):
    class Clashing(MotionRecipe):
        kind = "export"

    monkeypatch.setattr("features.extract.motion.recipe.Clashing", Clashing, raising=False)
    monkeypatch.setitem(BUILTIN["feature"], "export", "features.extract.motion.recipe:Clashing")
    with pytest.raises(ConfigError, match="the feature 'export' has the name of a step"):
        project.plan(features={"export": {}}, models=[])
