"""A row comes from one state of the dataset, whenever that is edited."""

from pathlib import Path

import pytest

from features.errors import DatasetError
from features.pipeline.state.receipts import write_receipt
from tests.support.lab import computed, do, write_video

pytestmark = pytest.mark.integration
CONFIG = {"features": {"motion": "dis"}, "models": ["unusual"], "report": "table"}
RANGES = "Video,Start frame,End frame\nläufer,3,7\n"


def label(lab, text):
    (lab.videos / "labels").mkdir(exist_ok=True)
    (lab.videos / "labels/events.csv").write_text(text, encoding="utf-8")


def relabel_test(lab):
    label(lab, RANGES.replace("3,7", "9,12"))


def relabel_training(lab):
    label(lab, RANGES + "walk 0,1,2\n")


def recut(lab):
    write_video(lab.videos / "test/läufer.mp4", frames=20, seed=9)
    label(lab, RANGES.replace("3,7", "15,18"))


def run_with_edit(lab, edit, before, **changes):
    """Run with stored features, and edit the dataset just before one rule."""
    lab.run(**CONFIG | changes | {"models": []})
    plan = lab.plan(**CONFIG | changes)
    for rule in plan.rules:
        if rule == before:
            edit(lab)
        for batch in plan.batches.get(rule, ()):
            write_receipt(plan, do(plan, rule, batch.id))


@pytest.mark.parametrize(
    ("edit", "before", "change"),
    [
        (recut, "evaluate", "the video test/läufer has"),
        (relabel_test, "evaluate", "labels of test/läufer have"),
        (relabel_training, "evaluate", "labels of train/walk 0 have"),
        (relabel_training, "survey", "labels of train/walk 0 have"),
    ],
)
def test_an_edit_of_the_labels_gives_no_row_until_the_next_run(lab, edit, before, change):
    label(lab, RANGES)
    with pytest.raises(DatasetError, match=f"{change} changed since the run was planned; run again"):
        run_with_edit(lab, edit, before)
    assert len([*Path("store/objects").rglob("*.evaluation.*")]) == 1  # that without models
    assert ("train" in computed(lab.run(**CONFIG))) == (edit is relabel_training)


def test_a_changed_split_gives_no_row(lab):
    """The video is unlabelled in both splits, so no digest of labels shows the change."""

    def write_split(second):
        text = f"train/walk 0,train\ntrain/walk 1,{second}\ntest/fußgänger,test\ntest/läufer,test\n"
        Path("split.csv").write_text(text, encoding="utf-8")

    write_split("train")
    with pytest.raises(DatasetError, match="the split or labels of train/walk 1 have changed"):
        run_with_edit(lab, lambda _: write_split("test"), "evaluate", dataset={"name": "folder", "split": "split.csv"})


def test_a_video_that_was_replaced_with_its_labels_in_the_queue(lab):
    def replace_both(lab):
        write_video(lab.videos / "test/läufer.mp4", seed=9)
        (lab.videos / "labels/test/läufer.csv").write_text("0\n" * 7 + "1\n" * 7)

    (lab.videos / "labels/test").mkdir(parents=True)
    (lab.videos / "labels/test/läufer.csv").write_text("1\n" * 7 + "0\n" * 7)
    with pytest.raises(DatasetError, match="the video test/läufer has changed"):
        run_with_edit(lab, replace_both, "survey")


def test_unlabelled_videos_may_come_and_go(lab):
    def record(lab):
        write_video(lab.videos / "test/new.mp4", seed=9)
        (lab.videos / "train/walk 0.mp4").unlink()

    run_with_edit(lab, record, "evaluate")
