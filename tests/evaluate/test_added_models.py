"""Adding a model changes no other row, and a run has the blind baselines of `features audit`."""

import json
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from sklearn.metrics import roc_auc_score

from features import registry
from features.config.stages import ModelStage
from features.datasets.folder.dataset import Folder
from features.evaluate.evaluation import Evaluation
from features.forensics.audit import audit
from features.models.sentences import SentencesRecipe
from features.pipeline.jobs.part_store import PartStore
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.evaluation.key import evaluation_key, resolve_evaluation
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.steps.evaluation.baseline_systems import BaselineSystems, comparable_baselines
from tests.extract.clips.tiny import VIEW
from tests.support.lab import Lab, write_video

pytestmark = pytest.mark.integration
IDEA = """
import numpy as np

def corner(video):
    return video.open("frames")["frames"][:][:, 0, 0, 0].astype(float)

class Corner:
    reads = ("frames",)

    def fit(self, videos):
        self.usual = float(np.concatenate([corner(video) for video in videos]).mean())

    def score(self, video):
        return abs(corner(video) - self.usual)

class Supervised(Corner):
    supervision = "videos"

class OnPoses(Supervised):
    reads = ("poses",)
"""
KEYS = {"features": {"frames": "lossless"}, "protocols": ["raw"], "report": "table"}
CORNER = "idea.py:Corner"
FOLDED = {"name": "idea.py:Supervised", "folds": 2}


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("idea.py").write_text(IDEA)
    return Lab(tmp_path)


def write_videos(lab, normal, abnormal):
    """Write videos of different lengths with label files, and return the labels."""
    random = np.random.default_rng(0)
    labels = {}
    for name in [*normal, *abnormal]:
        labels[name] = np.zeros(random.integers(8, 14), np.int8)
        labels[name][3:6] = name in abnormal
        file = lab.videos / "labels" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        np.save(file, labels[name])
        (lab.videos / name).mkdir(parents=True)
        for frame, label in enumerate(labels[name]):
            image = random.integers(0, 100, (32, 32), np.uint8) + 50 * int(label)
            cv2.imwrite(str(lab.videos / name / f"{frame:03}.png"), image)
    return labels


def evaluate(lab, models, **keys):
    lab.run(**KEYS | keys, models=models)
    run = open_run(lab.config(**KEYS | keys, models=models))
    with run.store.open("evaluation", evaluation_key(run)) as stored:
        return {row.system: row for row in Evaluation.from_json(stored.meta["statistics"]["result"]).rows}


def training_videos(lab, models):
    run = open_run(lab.config(**KEYS, models=models))
    return [run.videos[row].id for row in ModelData(run, run.stages.models[0]).training_rows]


def test_a_model_with_folds_changes_no_other_row_or_lead(lab):
    write_videos(lab, ["train/a", "test/b", "test/c"], [f"test/{name}" for name in "defg"])
    alone = evaluate(lab, [CORNER])
    beside = evaluate(lab, [FOLDED, CORNER])
    del beside["supervised"], beside["corner"].uncertainty.leads["supervised"]
    assert "middle of the video" in alone["corner"].uncertainty.leads
    assert beside == alone


def test_a_run_has_the_blind_baselines_of_the_audit(lab):
    labels = write_videos(lab, ["test/a"], ["test/b", "test/c"])
    aucs = {name: row.metrics["micro_auc"].value for name, row in evaluate(lab, []).items()}
    del aucs["frame difference"]
    audited = audit(labels, labels).scorers[1:]
    assert aucs == pytest.approx({each.name: each.figures["micro_auc"].value for each in audited if not each.bound})
    lengths = [len(row) for row in labels.values()]
    expected = roc_auc_score(np.concatenate(list(labels.values())), -np.repeat(lengths, lengths))
    assert aucs["minus video length"] == pytest.approx(expected)


def test_derived_annotations_select_no_training_videos_of_an_unsplit_folder(lab):
    write_videos(lab, ["normal/a", "b"], ["abnormal/c", "abnormal/d"])
    assert training_videos(lab, [CORNER, FOLDED]) == training_videos(lab, [CORNER]) == ["normal/a"]


@pytest.mark.parametrize(("is_annotated", "expected"), [(True, ["train/a"]), (False, ["train/a", "train/b"])])
def test_only_the_dataset_excludes_abnormal_training_videos(lab, monkeypatch, is_annotated, expected):
    write_videos(lab, ["train/a", "test/c"], ["train/b", "test/d"])
    if not is_annotated:
        listed = Folder.videos
        monkeypatch.setattr(Folder, "videos", lambda self: [replace(each, annotation=None) for each in listed(self)])
    assert training_videos(lab, [CORNER, FOLDED]) == training_videos(lab, [CORNER]) == expected


@pytest.mark.parametrize("models", [[], [{"name": "idea.py:OnPoses", "folds": 2}]])
def test_estimated_lengths_leave_the_same_baselines(lab, models):
    person = {f"{frame:04d}": {"keypoints": [50.0 + frame, 60.0, 1.0] * 17, "scores": 3.0} for frame in range(6)}
    (lab.videos / "pose/test").mkdir(parents=True)
    for name in ("C021_A20", "C022_A20"):
        (lab.videos / f"pose/test/{name}_alphapose_tracked_person.json").write_text(json.dumps({"1": person}))
        np.save(lab.videos / name, [0, 0, 1, 1, 0, 0])
    poses = {"poses": {"backend": "import", "provenance": "stgnf"}}
    run = open_run(lab.config(dataset={"name": "aihub", "size": "640x480"}, features=poses, models=models))
    recipe = resolve_evaluation(run.config, run.stages, run.videos.listed)
    assert recipe.beside == {"number of persons", "everything abnormal", "frame number", "middle of the video"}


def test_models_on_different_clips_keep_their_own_smoothed_baselines(lab, monkeypatch):
    write_video(lab.videos / "test/a.mp4", frames=32)
    monkeypatch.setitem(registry.BUILTIN["clips"], "tiny", "tests.extract.clips.tiny:TinyRecipe")
    clips = {"backend": "tiny", "weights": "random", **VIEW}
    keys = KEYS | {"features": {"clips": [clips, clips | {"stride": 1, "label": "dense"}]}, "models": []}
    lab.run(**keys)
    run = open_run(lab.config(**keys))
    plain = ModelStage("plain", SentencesRecipe(smooth=3))
    dense = replace(plain, label="dense", variants={"clips": "clips-dense"})

    def baseline_of_first(*models):
        with_models = replace(run, stages=replace(run.stages, models=models))
        systems = BaselineSystems(with_models, {"test/a": 0}, PartStore(run.store)).build(["frame difference"])
        (name,) = comparable_baselines(["frame difference"], models[0])
        return next(system.scores["test/a"].tolist() for system in systems if system.name == name)

    assert baseline_of_first(plain) != baseline_of_first(dense)
    assert baseline_of_first(plain, dense) == baseline_of_first(plain)
    assert baseline_of_first(dense, plain) == baseline_of_first(dense)
