"""The job of `repository` and `script`: what the program gets, what is stored, and what trains again."""

import json
import os
import shlex
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest

import features
from features.errors import DatasetError, UserCodeError
from features.evaluate.scores import Scores
from features.exchange.trainers.layouts import TRAINER_BY_NAME
from features.pipeline.jobs import artifact_wait
from features.pipeline.notices.checkpoints import checkpoint_notices
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.training.checkpoints import lease_checkpoints
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.steps.reporting.feature_section import model_node
from tests.programs.project import EVENTS, OWN, REPOSITORY
from tests.support.lab import do, do_all

pytestmark = pytest.mark.integration


def frame_scores(project, entry, video, **changes):
    run = open_run(project.config(models=[entry], **changes))
    (row,) = (row for row, each in enumerate(run.videos) if each.id == video)
    with run.store.open("scores", ModelData(run, run.stages.models[0]).scores_key) as artifact:
        return Scores(artifact).frames(run.videos.digests[row])


def test_a_trainer_gets_its_seeds_and_arguments_and_its_scores_come_back(project):
    entry = REPOSITORY | {"args": "--name 'a; b'", "seeds": [0, 3]}
    project.run(models=[entry])
    assert sorted((start["seed"], start["words"]) for start in project.starts()) == [
        (seed, ["--name", "a; b"]) for seed in (0, 3)
    ]
    np.testing.assert_array_equal(frame_scores(project, entry, "test/fall"), np.arange(48) >= 32)
    assert not [*Path("work/checkpoints").glob("*/")]


def test_a_script_gets_each_seed(project):
    project.run(models=[OWN | {"seeds": [0, 3]}])
    assert sorted(start["words"][-1] for start in project.starts()) == ["0", "3"]


def test_a_trainer_is_edited_and_its_generators_are_seeded(project, monkeypatch):
    trainer = TRAINER_BY_NAME["RTFM"]
    with_torch = replace(trainer, repository=replace(trainer.repository, modules=("numpy", "torch")))
    monkeypatch.setitem(TRAINER_BY_NAME, "RTFM", with_torch)
    edits = {"main.py": {"log(seed=SEED)": "log(draw=np.random.random())"}}
    project.run(models=[REPOSITORY | {"seed": 3, "edits": edits}])
    assert [start.get("draw") for start in project.starts()] == [np.random.RandomState(3).random()]


def test_a_trainer_gets_its_own_variant_of_a_feature(project):
    Path("wide.py").write_text("def embed(clips):\n    return clips.mean(axis=(1, 2)).reshape(len(clips), -1)\n")
    width = "np.load(next(__import__('pathlib').Path('..').rglob('*fall*.npy'))).shape[-1]"
    entry = REPOSITORY | {"edits": {"main.py": {"log(seed=SEED)": f"log(width={width})"}}}
    project.run(models=[entry], features={"clips": ["embed.py:embed", {"backend": "wide.py:embed", "label": "wide"}]})
    assert sorted(start["width"] for start in project.starts()) == [3, 192]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a folder away")
def test_a_colleagues_clone_needs_only_the_exception_that_git_advises(project, monkeypatch):
    (settings := project.folder / "gitconfig").write_text(
        f"[safe]\ndirectory = {project.folder / 'weights/github.com/mock/RTFM'}\n"
    )
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(settings))
    subprocess.run(["chown", "-R", "12345", "weights/github.com"], check=True)
    project.run(models=[REPOSITORY])
    assert len(project.starts()) == 1


@pytest.mark.parametrize(
    ("events", "trained"), [({}, 0), ({"test/fall": (16, 47)}, 1), ({"train/calm": (0, 9), "train/slip": None}, 2)]
)
def test_only_a_model_that_reads_a_changed_label_trains_again(project, events, trained):
    project.run(models=[REPOSITORY, OWN])
    assert len(project.starts()) == 2
    project.label(EVENTS | events)
    project.run(models=[REPOSITORY, OWN])
    starts = project.starts()
    assert len(starts) == trained and sum("seed" in start for start in starts) == min(trained, 1)


def test_a_script_gets_neither_test_labels_nor_names(project):
    project.run(models=[OWN])
    (start,) = project.starts()
    assert not any(video.partition("/")[2] in str(start["files"]) for video in EVENTS)
    assert start["files"]["test.csv"].splitlines()[0] == "video,frames"
    assert sorted(line.split(",")[2] for line in start["files"]["train.csv"].splitlines()[1:]) == ["0", "1"]
    assert start["gpus"] == ""  # the config's device is the CPU


@pytest.mark.parametrize("frames", [41, 55], ids=["last clip padded", "last frames dropped"])
def test_a_length_that_only_a_mask_gives_does_not_tell_the_label(project, frames):
    root = project.folder / "precomputed"
    labels = {"train": {"01_0014": 1, "01_002": 0}, "test": {"01_0015": 1, "01_001": 0}}
    split = {part: [{"name": name, "label": label} for name, label in of.items()] for part, of in labels.items()}
    for folder in ("clips", "test_frame_mask"):
        (root / folder).mkdir(parents=True)
    (root / "weak_split.json").write_text(json.dumps(split))
    np.save(root / "test_frame_mask/01_0015.npy", (np.arange(frames) > 20).astype(np.uint8))
    for number, name in enumerate([*labels["train"], *labels["test"]]):
        np.save(root / f"clips/{name}.npy", np.random.default_rng(number).random((3, 8), np.float32))

    changes = {"dataset": "shanghaitech-weak", "root": root, "features": {"clips": "import"}}
    project.run(models=[OWN], **changes)
    (start,) = project.starts()
    assert [line.split(",")[1] for line in start["files"]["test.csv"].splitlines()] == ["frames", "48", "48"]
    assert len({text for name, text in start["files"].items() if name.startswith("clips/")}) == 1
    np.testing.assert_array_equal(frame_scores(project, OWN, "test/01_0015", **changes), np.arange(frames).clip(max=47))


def test_the_report_calls_both_trained_and_the_script_the_users_own(project):
    project.run(models=[])
    run = open_run(project.config(models=[OWN, REPOSITORY]))
    assert [model_node(run, stage, trained=True).origin for stage in run.stages.models] == ["model", "model"]
    assert [stage.recipe._is_users_own for stage in run.stages.models] == [True, False]


def test_python3_is_the_entrys_python_too(project):
    Path("theirs").write_text(f'#!/bin/sh\nFATE=5 exec {shlex.quote(sys.executable)} "$@"\n')
    Path("theirs").chmod(0o755)
    entry = OWN | {"command": OWN["command"].replace("python", "python3"), "python": "./theirs"}
    project.run(models=[entry])
    np.testing.assert_array_equal(frame_scores(project, entry, "test/fall"), 5 + np.arange(48))


@pytest.mark.parametrize("start", ["python", "env PYTHONPATH=. python", shlex.quote(sys.executable)], ids=range(3))
def test_a_scripts_workers_see_its_settings(project, monkeypatch, start):
    work = "worker = multiprocessing.Process(target=lambda: log(sign=sign)); worker.start(); worker.join()"
    monkeypatch.setenv("DEED", f"import multiprocessing; sign = 1; {work}")
    project.run(models=[OWN | {"command": OWN["command"].replace("python", start)}])
    assert project.starts()[-1]["sign"] == 1


def test_the_copy_comes_before_an_installed_package(project, monkeypatch):
    for folder, fate in ((OWN["code"] + "/src", 5), ("installed", 9)):
        Path(folder).mkdir()
        Path(folder, "mine.py").write_text(f"import os\nos.environ['FATE'] = '{fate}'\n")
    main = Path(OWN["code"], "main.py")
    main.write_text("import mine\n" + main.read_text())
    monkeypatch.setenv("PYTHONPATH", str(Path("installed").absolute()))
    project.run(models=[OWN])
    np.testing.assert_array_equal(frame_scores(project, OWN, "test/fall"), 5 + np.arange(48))


def test_a_video_label_that_is_edited_in_the_queue_is_refused(project):
    project.run(models=[])
    plan = project.plan(models=[REPOSITORY])
    do(plan, "survey", plan.batches["survey"][0].id)
    project.label(EVENTS | {"train/calm": (0, 9), "train/slip": None})
    with pytest.raises(DatasetError, match="labels of train/calm have changed since the run was planned"):
        do(plan, "train", plan.batches["train"][0].id)
    assert not project.starts()


def test_replaced_weights_train_again_and_never_under_their_old_key(project, monkeypatch):
    (weights := Path("backbone.txt").absolute()).write_text("5")
    monkeypatch.setenv("DEED", "os.environ['FATE'] = open(sys.argv[-1]).read()")
    entry = OWN | {"command": f"{OWN['command']} {shlex.quote(str(weights))}"}
    plan = project.plan(models=[entry])
    weights.write_text("7")
    with pytest.raises(UserCodeError, match=r"backbone\.txt has changed since the plan was made"):
        do_all(plan)

    for value in (7, 5):
        weights.write_text(str(value))
        project.run(models=[entry])
        np.testing.assert_array_equal(frame_scores(project, entry, "test/fall"), value + np.arange(48))


def test_a_file_that_the_first_seed_creates_does_not_stop_the_second(project, monkeypatch, tmp_path):
    monkeypatch.setenv("DEED", "pathlib.Path(sys.argv[-1]).write_text('cache')")
    project.run(models=[OWN | {"command": f"{OWN['command']} {tmp_path}/cache.pkl", "seeds": [0, 1]}])
    assert len(project.starts()) == 2


def test_a_training_waits_for_its_folder_whatever_the_store(project, monkeypatch):
    project.run(models=[])
    plan = project.plan(models=[OWN])
    run = open_run(plan.config)
    with ExitStack() as colleague:

        def finish(seconds):
            assert not project.starts()
            colleague.close()

        assert colleague.enter_context(
            lease_checkpoints(plan.config.work, ModelData(run, run.stages.models[0]).model_key)
        )
        monkeypatch.setattr(artifact_wait, "sleep", waits := Mock(side_effect=finish))
        do_all(plan)
    assert (waits.call_count, len(project.starts())) == (1, 1)


def test_scoring_neither_waits_for_a_colleagues_training_nor_deletes_its_folder(project, monkeypatch):
    project.run(models=[])
    plan = project.plan(models=[OWN])
    for rule in ("survey", "train"):
        do(plan, rule, plan.batches[rule][0].id)
    run = open_run(plan.config)
    key = ModelData(run, run.stages.models[0]).model_key
    (theirs := Path("work/checkpoints", key, "out")).mkdir(parents=True)
    monkeypatch.setattr(artifact_wait, "sleep", pytest.fail)
    with lease_checkpoints(plan.config.work, key):
        for rule in ("train", "score"):
            do(plan, rule, plan.batches[rule][0].id)
    assert theirs.exists()


def test_a_failed_trainer_has_its_last_line_and_leaves_no_export(project):
    with pytest.raises(UserCodeError, match=r"^RTFM ended with status 1: out of memory$"):
        project.run(models=[REPOSITORY | {"args": "--crash"}])
    assert not [path for path in Path("work/checkpoints").rglob("*") if path.is_file()]


@pytest.mark.parametrize(
    ("fate", "message"), [("crash", "status 1: out of memory"), ("inf", "finite"), ("link", "a link")]
)
def test_a_failed_script_stores_nothing_and_finds_its_files_again(project, monkeypatch, fate, message):
    monkeypatch.setenv("FATE", fate)
    with pytest.raises(UserCodeError, match=f"{message}.*its files stay in work/checkpoints"):
        project.run(models=[OWN])
    assert not [each for each in features.open("store").store.artifacts() if each.kind == "model"]
    monkeypatch.delenv("FATE")
    do_all(project.plan(models=[OWN]))
    assert [start["left"] for start in project.starts()] == [[], ["network.pt"]]


def test_the_export_that_a_kill_leaves_is_not_resumed_but_named_once_abandoned(project):
    project.run(models=[])
    run = open_run(project.config(models=[REPOSITORY]))
    (export := Path(f"work/checkpoints/{ModelData(run, run.stages.models[0]).model_key}.job/export/data")).mkdir(
        parents=True
    )
    (export / "a.npy").write_bytes(bytes(5000))
    assert not [*checkpoint_notices(run)]
    (notice,) = checkpoint_notices(open_run(project.config(models=[REPOSITORY | {"seed": 1}])))
    assert "kB from 1 abandoned training" in notice
