"""Validation videos are scored if there are no test videos, and are never trained on."""

import numpy as np
import pytest

from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from features.forensics.video_names import match_video_names
from tests.datasets import layouts


def dataset(root, videos, table=""):
    layouts.files(root, *(f"{video}.mp4" for video in videos.split()))
    if table:
        (root / "split.csv").write_text(table.replace(" ", "\n"))
    return Folder(root, root / "work")


@pytest.mark.parametrize("videos, table, train, test, note", [
    ("train/a val/b", "", "train/a", "val/b", "there is no test split: using 1 validation video for testing"),
    ("Training/a Validation/b", "", "Training/a", "Validation/b", "there is no test split"),
    ("train/a valid/b test/c", "", "train/a", "test/c", "skipped 1 validation video, since there is a test split"),
    ("val/a other/b", "", "", "other/b val/a", "no split is given"),
    ("a b", "a,train b,VAL", "a", "b", "there is no test split"),
    ("a b c", "video,split,label a,train,0 b,val,1 c,test,1", "a", "c", "skipped 1 validation video"),
    ("a b c", "a,train b,val c,val b,test", "a", "b", "skipped 1 validation video"),
])  # fmt: skip
def test_splits(tmp_path, videos, table, train, test, note):
    folder = dataset(tmp_path, videos, table)
    expected = dict.fromkeys(train.split(), "train") | dict.fromkeys(test.split(), "test")
    assert {video.id: video.split for video in folder.videos()} == expected
    assert folder.notes()[0].startswith(note)


def test_validation_folders_share_the_categories_of_training(tmp_path):
    folder = dataset(tmp_path, "train/Fight/a train/NonFight/b val/Fight/c")
    assert [video.annotation.category for video in folder.videos()] == ["Fight", "normal", "Fight"]


def test_a_video_cannot_be_trained_on_and_held_out(tmp_path):
    with pytest.raises(DatasetError, match="line 2: a is both train and validation"):
        dataset(tmp_path, "a", "a,train a,val").videos()


def test_an_audit_does_not_take_training_scores_for_validation_scores():
    assert list(match_video_names({"train/01": np.zeros(1)}, ["val/01"])) == ["train/01"]
