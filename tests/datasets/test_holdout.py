"""`scored: validation` and `holdout`: which videos a dataset lists, and which of their labels count."""

import copy
import hashlib
import json
import random
from collections import Counter
from types import SimpleNamespace

import numpy as np
import pytest
from pydantic import Field

from features.config.schema import read_config
from features.datasets.base import Dataset, DatasetOptions
from features.datasets.holdout import HoldOut, HoldOutOptions, choose_held_out, create_dataset, scored_split
from features.errors import ConfigError, DatasetError
from features.pipeline.planning.run_loader import open_dataset, open_run
from tests.datasets.weak_layouts import features, lines, pickled

TRAINING = [f"train/{label}/{number}" for label in ("abnormal", "normal") for number in range(5)]


def folder(tmp_path, videos, **options):
    for video in videos:
        (tmp_path / "videos" / video).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "videos" / f"{video}.mp4").write_text(video)
    return open_dataset(read_config({"root": tmp_path / "videos", "work": tmp_path / "work", "dataset": options}))


def plaza(tmp_path, **options):
    return open_dataset(read_config({"work": tmp_path, "dataset": {"name": "plaza", "frames": 32, **options}}))


def ids(dataset, split):
    return [video.id for video in dataset.videos() if video.split == split]


def write_labels(tmp_path, video, text):
    (path := tmp_path / "videos" / "labels" / f"{video}.txt").parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def test_the_choice_is_stratified_and_follows_from_the_seed_and_the_names():
    categories = {
        f"{name}{n}": name for name, size in (("normal", 50), ("Fire", 13), ("Theft", 2)) for n in range(size)
    }
    chosen = choose_held_out(categories, 0.2, 7)
    assert Counter(map(categories.get, chosen)) == {"normal": 10, "Fire": 3, "Theft": 1}
    ranked = sorted((f"Fire{n}" for n in range(13)), key=lambda v: hashlib.sha256(f"7 {v}".encode()).hexdigest())
    assert chosen >= set(ranked[:3])
    shuffled = dict(random.Random(0).sample(list(categories.items()), len(categories)))
    assert choose_held_out(shuffled, 0.2, 7) == chosen != choose_held_out(categories, 0.2, 8)
    assert chosen < choose_held_out(categories, 0.5, 7)
    assert len(categories.keys() - choose_held_out(categories, 0.999, 7)) == 3


def test_a_folder_scores_its_validation_videos_and_opens_no_test_label(tmp_path):
    write_labels(tmp_path, "test/a", "not a label")
    write_labels(tmp_path, "val/a", "0\n1\n")
    dataset = folder(tmp_path, ["train/a", "val/a", "test/a"], scored="validation")
    assert (ids(dataset, "train"), ids(dataset, "test"), scored_split(dataset)) == (
        ["train/a"],
        ["val/a"],
        "validation",
    )
    assert dataset.labels("val/a").tolist() == [0, 1]
    assert dataset.notes() == ["labels for 1 of 2 videos in labels/"] and not dataset.input_warnings()


@pytest.mark.parametrize("linked", [False, True])
def test_test_videos_never_pass_for_validation_videos(tmp_path, linked):
    dataset = folder(tmp_path, ["train/a", "test/a"], scored="validation")
    if linked:
        (tmp_path / "videos" / "val").symlink_to("test")
    with pytest.raises(DatasetError, match=r"has no validation videos.*holdout: 0\.2"):
        dataset.videos()


def test_held_out_videos_replace_the_test_videos_or_are_left_out(tmp_path):
    write_labels(tmp_path, "test/normal/a", "1\n1\n")  # contradicts its folder, which shows if it is opened
    dataset = folder(tmp_path, [*TRAINING, "train/unsorted", "test/normal/a"], scored="validation", holdout=0.4)
    held_out = ids(dataset, "test")
    assert Counter(video.split("/")[1] for video in held_out) == {"abnormal": 2, "normal": 2}
    assert sorted([*held_out, *ids(dataset, "train")]) == [*TRAINING, "train/unsorted"]
    assert "4 training videos (40 % held out, seed 0), 2 abnormal, are the validation videos" in dataset.notes()
    write_labels(tmp_path, "test/normal/a", "0\n0\n")
    final = folder(tmp_path, [], holdout=0.4)
    assert (ids(final, "train"), ids(final, "test")) == (ids(dataset, "train"), ["test/normal/a"])
    assert scored_split(final) == "test"


def test_a_video_label_never_becomes_frame_labels(tmp_path):
    dataset = plaza(tmp_path, clips=5, abnormal=6, scored="validation")
    scored = [video for video in dataset.videos() if video.split == "test"]
    assert {video.annotation.abnormal for video in scored} == {False, True}
    for video in scored:
        assert video.id.startswith("train/")
        assert dataset.labels_for(video.id, 32) is dataset.labels(video.id) is dataset.masks(video.id) is None
    assert "how well videos are ranked, not frames" in dataset.notes()[-1]
    assert "remove scored: validation" in dataset.labelling()


def test_frame_labels_of_held_out_videos_count_where_they_exist(tmp_path):
    options = {"scored": "validation", "holdout": 0.4}
    first, second, *normal = ids(folder(tmp_path, TRAINING, **options), "test")
    before = folder(tmp_path, [], **options).labels_digest([first, second, *normal])
    write_labels(tmp_path, first, "0\n1\n1\n")
    dataset = folder(tmp_path, [], **options)
    assert dataset.labels_for(first, 3).tolist() == [0, 1, 1] and dataset.labels_for(second, 3) is None
    assert np.array_equal(dataset.labels_for(normal[0], 3), [0, 0, 0])
    assert "1 abnormal validation video without frame labels" in dataset.notes()[-1]
    assert dataset.labels_digest([first, second, *normal]) != before


def test_a_one_class_dataset_has_no_metric_on_held_out_videos(tmp_path):
    with pytest.raises(DatasetError, match="at least 2 training videos are abnormal and 2 normal, but 0 and 6 are"):
        plaza(tmp_path, scored="validation").videos()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"holdout": 20}, "'holdout' of dataset 'plaza'.*less than 1"),
        ({"holdout": 0}, "'holdout' of dataset 'plaza'.*greater than 0"),
        ({"scored": "val"}, "'scored' of dataset 'plaza'.*validation"),
        ({"holdout_seed": 1}, "'holdout_seed' needs a hold-out"),
    ],
)
def test_invalid_options(tmp_path, options, message):
    with pytest.raises(ConfigError, match=message):
        plaza(tmp_path, **options)


def test_a_box_file_of_a_whole_split_is_rejected(tmp_path):
    dataset = {"name": "plaza", "abnormal": 4, "scored": "validation"}
    keys = {"features": {"boxes": "import"}, "published": {"boxes": tmp_path}, "work": tmp_path}
    with pytest.raises(ConfigError, match="no videos can be held out of it"):
        open_run(read_config({"dataset": dataset, **keys}))


def test_a_plug_in_keeps_its_own_options_of_these_names(tmp_path):
    class Options(DatasetOptions):
        holdout: str = Field("")
        scored: int = Field(0)

    class Own(Dataset):
        name, offers = "own", Options

        def videos(self):
            return []

    dataset = create_dataset(Own, None, tmp_path, {"holdout": "camera 3", "scored": 5})
    assert type(dataset) is Own and dataset.options == Options(holdout="camera 3", scored=5)


def test_a_hold_out_takes_every_member_from_the_whole_dataset_unless_it_depends_on_the_split():
    members = {name for name in vars(Dataset) if not name.startswith("__")} | {"of_a_plug_in"}
    held = copy.copy(HoldOut(SimpleNamespace(**{name: name for name in members}), HoldOutOptions(holdout=0.2)))
    own = {name for name in members - vars(HoldOut).keys() if getattr(held, name) != name}
    assert own == {"_complete_labels", "_frame_annotation", "_ground_truth_bytes", "trains_on_test"}


def test_a_hold_out_says_that_it_skips_a_folders_validation_videos(tmp_path):
    dataset = folder(tmp_path, [*TRAINING, "val/a"], scored="validation", holdout=0.2)
    assert "val/a" not in ids(dataset, "test")
    assert "skipped 1 validation video, since holdout is set, e.g. val/a" in dataset.input_warnings()


def benchmark(tmp_path, name):
    keys = {"dataset": {"name": name, "scored": "validation"}, "root": tmp_path, "work": tmp_path / "work"}
    dataset = open_dataset(read_config(keys))
    scored = [video for video in dataset.videos() if video.split == "test"]
    return dataset, {video.annotation.abnormal: dataset.labels_for(video.id, 4) for video in scored}


def test_lad2000_validates_on_frame_labels_and_needs_none_of_its_test_videos(tmp_path):
    labels = {f"v_Fire_{kind}_s00{n}_c001": [0, int(kind == "a"), 0, 0] for kind in "an" for n in (1, 2)}
    lines(tmp_path / "train_split.txt", *labels)
    lines(tmp_path / "test_split.txt", "v_Fire_a_s009_c001")
    for name in labels:
        features(tmp_path / "features_video" / "i3d" / "combine" / name, {"feature": 2})
    pickled(tmp_path / "GT" / "frame_label_IET.pickle", {name: np.array([row]) for name, row in labels.items()})
    pickled(tmp_path / "GT" / "video_label_IET.pickle", dict.fromkeys(labels, 7))
    _, by_class = benchmark(tmp_path, "lad2000")
    assert (by_class[True].tolist(), by_class[False].tolist()) == ([0, 1, 0, 0], [0, 0, 0, 0])


def test_xd_violence_validates_on_video_labels_without_its_annotation_file(tmp_path):
    train = [f"v={n}__#1_label_{kind}" for kind in ("A", "B2-0-0") for n in (1, 2)]
    (tmp_path / "video_lists.json").write_text(json.dumps({"train": train, "test": ["v=3__#1_label_B4-0-0"]}))
    features(tmp_path / "features", dict.fromkeys(train, 2))
    dataset, by_class = benchmark(tmp_path, "xd_violence")
    assert by_class == {True: None, False: None} and dataset.headline_metric == "ap"
    assert not any("missing" in note for note in dataset.notes())


def test_ubnormal_keeps_its_own_validation_videos(tmp_path):
    dataset = open_dataset(read_config({"dataset": {"name": "ubnormal", "scored": "validation"}, "root": tmp_path}))
    assert not isinstance(dataset, HoldOut) and scored_split(dataset) == "validation"
