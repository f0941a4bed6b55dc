"""A full run on annotated videos: the result table, the report and the evaluation key."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from features import registry
from features.datasets.base import NORMAL, Annotation, Video
from features.datasets.folder.dataset import Folder
from features.evaluate.evaluation import Evaluation, System, evaluate
from features.evaluate.protocols import find_protocols
from features.store.store import Store
from tests.extract.clips.tiny import VIEW
from tests.support.lab import Lab, computed, planned, write_video

pytestmark = pytest.mark.integration

CONFIG = {"features": {}, "models": [], "protocols": ["raw"]}
CATEGORIES = {"1": "Fighting", "2": "Fire", "3": NORMAL}
Annotate = Callable[[Mapping[str, str]], None]


@pytest.fixture
def annotate(monkeypatch: pytest.MonkeyPatch) -> Annotate:
    """A function that gives each video an anomaly class, as in weakly supervised datasets."""
    videos = Folder.videos

    def annotate(categories: Mapping[str, str]) -> None:
        def annotated(self: Folder) -> Sequence[Video]:
            return [replace(video, annotation=Annotation(categories[video.id[-1]])) for video in videos(self)]

        monkeypatch.setattr(Folder, "videos", annotated)

    return annotate


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """Two abnormal videos and a longer normal one."""
    monkeypatch.chdir(tmp_path)
    project = Lab(tmp_path)
    (project.videos / "labels/test").mkdir(parents=True)
    for name, frames in (("1", 6), ("2", 7), ("3", 12)):
        write_video(project.videos / "test" / f"{name}.mp4", frames, seed=int(name))
        labels = np.zeros(frames, np.int8)
        labels[2:4] = name != "3"
        np.save(project.videos / "labels/test" / f"{name}.npy", labels)
    return project


def read_evaluation(lab: Lab) -> Evaluation:
    (path,) = (lab.folder / "store/objects").rglob("*.evaluation.*")
    with Store(lab.folder / "store").open("evaluation", path.name.split(".")[0]) as artifact:
        return Evaluation.from_json(artifact.meta["statistics"]["result"])


def test_annotated_table_has_oracles_and_abnormal_video_metrics(lab: Lab, annotate: Annotate) -> None:
    annotate(CATEGORIES)
    lab.run(**CONFIG)
    result = read_evaluation(lab)
    assert [(row.system, row.role) for row in result.rows] == [
        ("everything abnormal", "baseline"),
        ("frame number", "baseline"),
        ("video length", "baseline"),
        ("minus video length", "baseline"),
        ("middle of the video", "baseline"),
        ("frame difference", "baseline"),
        ("perfect video label", "oracle"),
        ("perfect video label x middle", "oracle"),
    ]
    label = result.row("perfect video label", "raw")
    # 4 abnormal frames against 9 of their own videos, tied, and 12 others.
    assert label.metrics["micro_auc"].value == pytest.approx((12 + 9 / 2) / 21)
    assert label.metrics["auc_abnormal"].value == 0.5
    assert set(label.classes) == {"Fighting", "Fire"}
    page = (lab.folder / "work/report.html").read_text(encoding="utf-8")
    assert "uses test labels" in page and "By anomaly class" in page and "AUC, abnormal videos" in page


def test_unannotated_table_has_no_oracles_or_classes(lab: Lab) -> None:
    lab.run(**CONFIG)
    rows = read_evaluation(lab).rows
    assert [row.system for row in rows] == [
        "everything abnormal",
        "frame number",
        "video length",
        "minus video length",
        "middle of the video",
        "frame difference",
    ]
    assert rows[0].metrics["auc_abnormal"].value == 0.5
    page = (lab.folder / "work/report.html").read_text(encoding="utf-8")
    assert "uses test labels" not in page and "By anomaly class" not in page and "trapezoid" not in page


def test_changed_class_triggers_a_new_evaluation(lab: Lab, annotate: Annotate) -> None:
    annotate(CATEGORIES)
    lab.run(**CONFIG)
    assert planned(lab.plan(**CONFIG)) == {}
    annotate({**CATEGORIES, "2": "Fighting"})
    assert list(computed(lab.run(**CONFIG))) == ["evaluate"]


def test_cameras_get_their_own_metrics_and_change_the_key(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    listed = Folder.videos

    def film(*cameras: str) -> None:
        def videos(self: Folder) -> Sequence[Video]:
            return [replace(video, camera=camera) for video, camera in zip(listed(self), cameras, strict=True)]

        monkeypatch.setattr(Folder, "videos", videos)

    lab.run(**CONFIG)
    film("gate", "gate", "gate")  # a single camera adds no information
    assert planned(lab.plan(**CONFIG)) == {}
    film("gate", "yard", "yard")
    assert list(computed(lab.run(**CONFIG))) == ["evaluate"]
    page = (lab.folder / "work/report.html").read_text(encoding="utf-8")
    assert "AUC by camera" in page and "<bdi>yard</bdi></th>" in page
    film("yard", "gate", "yard")
    assert list(computed(lab.run(**CONFIG))) == ["evaluate"]


def test_model_on_untrained_features_is_flagged(lab: Lab, annotate: Annotate, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(registry.BUILTIN["clips"], "tiny", "tests.extract.clips.tiny:TinyRecipe")
    for name, seed in (("4", 4), ("5", 5)):
        write_video(lab.videos / "train" / f"{name}.mp4", 6, seed=seed)
    annotate({**CATEGORIES, "4": "Fire", "5": NORMAL})
    models = [{"name": "arnet", "sample_size": 1, "epochs": 1}]
    lab.run(features={"clips": {"backend": "tiny", "weights": "random", **VIEW}}, models=models, protocols=["raw"])
    assert any("arnet reads clips from a network with random weights" in note for note in read_evaluation(lab).notes)
    page = (lab.folder / "work/report.html").read_text(encoding="utf-8")
    assert '<span class="tag warn">untrained clips</span>' in page
    assert "<code>arnet</code> on untrained clips has a micro AUC" in page


def test_models_without_snapshots_are_named_where_a_protocol_picks_one() -> None:
    labels = {"a": np.array([0, 1]), "b": np.array([0, 0])}
    scores = {"a": np.array([0.0, 1.0]), "b": np.array([0.0, 0.5])}
    kept = {video: np.stack([-row, row], axis=1) for video, row in scores.items()}
    systems = [
        System("with", "model", scores, snapshots=kept),
        System("without", "model", scores),
        System("late", "baseline", scores),
    ]
    result = evaluate(systems, labels, find_protocols(["raw", "best-on-test"]))
    assert [row.system for row in result.rows if row.protocol == "best-on-test"] == ["with"]
    assert result.notes == ("not evaluated under best-on-test (no snapshots): without",)
