"""Which of a dataset's notes a run shows."""

import pytest

from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.evaluation.caveats import dataset_notes
from tests.support.lab import Lab, write_video

FEATURES = {"flow": "dis", "boxes": "motion", "cubes": "lbrspr", "clips": {"preset": "mobilenet", "weights": "random"}}


@pytest.mark.parametrize(("models", "shown"), [([], False), (["arnet"], False), (["arnet", "lbrspr"], True)])
def test_the_note_on_one_class_models_needs_such_a_model(tmp_path, models, shown):
    lab = Lab(tmp_path)
    for seed, video in enumerate(["train/normal/a", "train/abnormal/b", "test/c"]):
        write_video(lab.videos / f"{video}.mp4", seed=seed)
    notes = dataset_notes(open_run(lab.config(features=FEATURES, models=models)))
    assert ("one-class models are trained without 1 abnormal video: train/abnormal/b" in notes) == shown
    assert any(note.startswith("video-level labels") for note in notes)
