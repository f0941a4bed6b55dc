"""Models and exports get the videos that the dataset's labels give them."""

import numpy as np
import pytest

from features.errors import ConfigError
from features.exchange.export.labels import export_labels
from features.forensics.ground_truth import ground_truth_from_dataset
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.run_loader import open_dataset, open_run
from features.pipeline.state.dataset.ground_truth import load_ground_truth
from features.pipeline.state.training.model_data import ModelData
from tests.support.lab import Lab, write_video
from tests.support.ubnormal import ABNORMAL_TRAIN, TRAIN, archive  # noqa: F401

LABELS = [0] * 6 + [1] * 8
PIXELS = {"features": {"flow": "dis", "cells": {}}, "models": ["cells"]}
READS_PERSON_LABELS = """
class Own:
    reads = ("poses", "person_labels")
    def fit(self, videos): ...
    def score(self, state, video): ...
"""


@pytest.fixture
def lab(tmp_path):
    """Each split has an abnormal video with frame labels, and a video that only its folder labels as normal."""
    lab = Lab(tmp_path)
    for seed, video in enumerate(("train/abnormal/a", "train/normal/b", "test/abnormal/c", "test/normal/d")):
        write_video(lab.videos / f"{video}.mp4", seed=seed)
        if "abnormal" in video:
            (file := lab.videos / "labels" / f"{video}.npy").parent.mkdir(parents=True)
            np.save(file, np.array(LABELS))
    return lab


def training_videos(run):
    return {
        stage.label: [run.videos[row].id for row in ModelData(run, stage).training_rows] for stage in run.stages.models
    }


def test_a_pixel_supervised_model_gets_the_videos_of_a_normal_folder(lab):
    lab.run(features={"frames": "native"}, models=[])
    run = open_run(lab.config(**PIXELS))
    assert training_videos(run) == {"cells": ["train/abnormal/a", "train/normal/b"]}
    rows = ModelData(run, run.stages.models[0]).training_rows
    assert [load_ground_truth(run, row).labels.tolist() for row in rows] == [LABELS, [0] * 14]


def test_normal_videos_alone_cannot_train_a_pixel_supervised_model(lab):
    (lab.videos / "labels/train/abnormal/a.npy").unlink()
    with pytest.raises(ConfigError, match="needs videos with frame labels or masks in train"):
        open_run(lab.config(**PIXELS))


def test_exported_labels_include_the_videos_of_a_normal_folder(lab):
    export_labels(lab.config(), lab.folder / "out", "aihub")
    exported = {file.stem: np.load(file).tolist() for file in (lab.folder / "out").iterdir()}
    assert exported == {"a": LABELS, "b": [0] * 14, "c": LABELS, "d": [0] * 14}
    assert not (lab.folder / "store").exists()


def test_an_audit_includes_the_videos_of_a_normal_folder(lab):
    truth = ground_truth_from_dataset(open_dataset(lab.config()), "mine", [])
    assert {video: labels.tolist() for video, labels in truth.labels.items()} == {
        "test/abnormal/c": LABELS,
        "test/normal/d": [0] * 14,
    }


def test_only_supervised_models_get_the_abnormal_training_videos_of_ubnormal(archive):  # noqa: F811
    (archive / "own.py").write_text(READS_PERSON_LABELS)
    config = Lab(archive / "project").config(
        dataset={"name": "ubnormal", "supervised": True},
        root=archive,
        features={
            "poses": {"backend": "rtmo", "weights": "a.onnx"},
            "tracks": "bytetrack",
            "person_labels": "published",
        },
        models=[
            {"name": "stgnf", "label": "one"},
            {"name": "stgnf", "label": "two", "preset": "ubnormal-supervised"},
            {"name": f"{archive}/own.py:Own"},
        ],
    )
    assert training_videos(inspect_run(config)) == {
        "one": [f"train/{TRAIN}"],
        "two": [f"train/{ABNORMAL_TRAIN}", f"train/{TRAIN}"],
        "own": [f"train/{ABNORMAL_TRAIN}", f"train/{TRAIN}"],
    }
