"""A full run of mask-supervised models: cross-validation, cell-level evaluation and the report."""

import numpy as np
import pytest

from features.cli import main
from features.errors import ConfigError
from features.evaluate.evaluation import Evaluation
from features.store.artifact import read_artifact
from features.store.store import Store
from tests.support.lab import Lab, computed, write_video

FRAMES = 14
CONFIG = {
    "features": {"flow": "dis", "cells": "grid", "maps": {"weights": "random"}},
    "models": [
        {"name": "gru", "folds": 2, "steps": 3, "frames": 4, "hidden": 8},
        {"name": "cells", "folds": "same-videos", "trees": 5, "smallest": 5},
    ],
    "protocols": ["raw"],
}


@pytest.fixture
def lab(tmp_path, monkeypatch) -> Lab:
    """Four test videos. In each a square is abnormal from frame 5 on."""
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    (lab.videos / "labels/test").mkdir(parents=True)
    for number in range(4):
        write_video(lab.videos / "test" / f"{number}.mp4", FRAMES, speed=4, seed=number)
        write_masks(lab, number, first=5)
    return lab


def write_masks(lab: Lab, number: int, first: int) -> None:
    masks = np.zeros((FRAMES, 72, 96), bool)
    for frame in range(first, FRAMES):
        left = int(8 + 4 * frame) % 70
        masks[frame, 24:50, left : left + 22] = True
    np.save(lab.videos / "labels/test" / f"{number}.npy", masks)


def result(lab: Lab) -> Evaluation:
    (path,) = (lab.folder / "store/objects").rglob("*.evaluation.*")
    with Store(lab.folder / "store").open("evaluation", path.name.split(".")[0]) as artifact:
        return Evaluation.from_json(artifact.meta["statistics"]["result"])


@pytest.mark.integration
def test_mask_supervised_models_are_cross_validated_and_reported(lab: Lab, capsys) -> None:
    lab.run(**CONFIG)
    evaluation = result(lab)
    assert (
        "cross-validated with 2 folds: each video was scored by a model not trained"
        in evaluation.row("gru", "raw").notes[0]
    )
    assert (
        "the same videos that it is evaluated on: the results do not predict" in evaluation.row("cells", "raw").notes[0]
    )
    assert "for TBDC a region continues the track of a region that it overlaps" in evaluation.places_note
    localization = {place.system: place.metrics for place in evaluation.places}
    assert localization.keys() >= {"gru", "cells", "everything abnormal"}
    assert localization["cells"]["cell_ap"].value > 0.5 > localization["everything abnormal"]["cell_ap"].value
    page = (lab.folder / "work/report.html").read_text(encoding="utf-8")
    assert "White outline: ground truth." in page and "Cell AP" in page

    assert main(["runs", "--store", str(lab.folder / "store"), "--metric", "f1"]) == 0
    table = capsys.readouterr().out
    assert table.count("videos   raw") == 2 and "2 runs, in percent" in table
    assert main(["runs", "--metric", "f2"]) == 2
    assert "the table has no metric 'f2'; available: micro_auc" in capsys.readouterr().err

    assert not computed(lab.run(**CONFIG))
    write_masks(lab, 0, first=7)
    assert computed(lab.run(**CONFIG)).keys() == {"train", "score", "evaluate"}


@pytest.mark.integration
def test_renamed_videos_give_the_models_of_a_new_store(lab: Lab) -> None:
    def rename(old, new):
        for pattern in ("test/{}.mp4", "labels/test/{}.npy"):
            (lab.videos / pattern.format(old)).rename(lab.videos / pattern.format(new))

    def models(store):
        files = (lab.folder / store / "objects").rglob("*.model.*")
        return {file.name: read_artifact(file).meta["digest"] for file in files}

    config = CONFIG | {"report": "table"}
    lab.run(**config)
    rename(3, 4)
    assert "train" not in computed(lab.run(**config))

    rename(0, 5)
    lab.run(**config)
    lab.run("new.yaml", **config, store="new", work="new-work")
    assert len(models("new")) == 2 and models("new").items() < models("store").items()
    assert main(["verify", "--store", "store"]) == 0


def test_without_folds_there_is_no_labelled_training_video(lab: Lab) -> None:
    with pytest.raises(ConfigError, match=r"'cells' needs videos with frame labels or masks in train, .* set folds: 4"):
        lab.plan(**CONFIG | {"models": [{"name": "cells"}]})
