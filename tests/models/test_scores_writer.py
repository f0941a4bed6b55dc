"""Every array of a `scores` artifact stays beside its own video, frame and object."""

from contextlib import contextmanager

import numpy as np
import pytest

from features.errors import UserCodeError
from features.evaluate.scores import Scores
from features.extract.frames.recipe import FramesRecipe
from features.models.base import Features
from features.models.scores import ConcatScoresWriter, ScoresWriter
from features.models.user_model.scores import FrameScores, UserScoresWriter

KEY = "c" * 64
FRAMES = 3
UNSORTED = [2, 0, 2, 1, 0]  # the frame of each object
BY_FRAME = [1, 4, 3, 0, 2]
PER_OBJECT = {"ids": (), "reasons": (2,), "times": (), "values": (), "stays": (3,)}
PER_FRAME = {"snapshots": (4,), "cell_scores": (2, 5), "cell_attention": (2, 5)}
CELLS = ["cell_scores", "cell_attention"]
ENABLED = {
    "identified": True,
    "reasons": ["fast", "slow"],
    "times": True,
    "values": True,
    "stays": True,
    "snapshots": 4,
    "cells": CELLS,
}


def random_video(seed=0, object_frames=UNSORTED):
    """Return all arrays of a video. Every stored type holds their values exactly."""
    shapes = {name: (len(object_frames), *row) for name, row in (PER_OBJECT | {"objects": (6,)}).items()}
    shapes |= {name: (FRAMES, *row) for name, row in (PER_FRAME | {"scores": ()}).items()}
    random = np.random.default_rng(seed)
    arrays = {name: random.integers(2000, size=shape).astype(float) for name, shape in shapes.items()}
    arrays["objects"][:, 0] = object_frames
    return arrays


def sorted_by_frame(arrays):
    return arrays | {name: arrays[name][BY_FRAME] for name in ("objects", *PER_OBJECT)}


def write(out, videos, **options):
    writer = ScoresWriter(out, **ENABLED | options)
    for source, arrays in videos.items():
        cells = {name: values for name, values in arrays.items() if name in CELLS}
        others = {name: values for name, values in arrays.items() if name not in CELLS}
        writer.video(source, cells=cells, **others)
    writer.close()


def read(store, source):
    with store.open("scores", KEY) as artifact:
        scores = Scores(artifact)
        measures = scores.measures(source)
        maps = scores.maps(source)
        return {
            "scores": scores.frames(source),
            "objects": scores.objects(source),
            "ids": scores.ids(source),
            "reasons": scores.object_reasons(source),
            "times": measures.times,
            "values": measures.values,
            "stays": measures.stays,
            "snapshots": scores.snapshots(source),
            "cell_scores": maps.scores,
            "cell_attention": maps.attention,
        }


def create(store):
    return store.create("scores", KEY, recipe=FramesRecipe(), inputs={})


@contextmanager
def create_in_folds(store):
    with create(store) as out:
        joined = ConcatScoresWriter(out)
        yield joined
        joined.close()


def test_objects_are_stored_by_frame_with_all_their_arrays(store):
    arrays = random_video()
    with create(store) as out:
        write(out, {"video": arrays | {"ids": arrays["ids"].tolist()}})

    with store.open("scores", KEY) as artifact:
        np.testing.assert_array_equal(artifact["object_scores"][:], arrays["objects"][BY_FRAME])
        for name in PER_OBJECT:
            np.testing.assert_array_equal(artifact[f"object_{name}"][:], arrays[name][BY_FRAME], err_msg=name)


def test_objects_that_an_old_release_stored_in_any_order_are_read_by_frame(store, monkeypatch):
    monkeypatch.setattr("features.models.scores.frame_order", lambda objects: slice(None))
    videos = {"first": random_video(1), "second": random_video(2)}
    with create(store) as out:
        write(out, videos)

    for source, arrays in videos.items():
        np.testing.assert_equal(read(store, source), sorted_by_frame(arrays))


def test_selected_measures_stay_together(store):
    arrays = sorted_by_frame(random_video())
    with create(store) as out:
        write(out, {"video": arrays})

    with store.open("scores", KEY) as artifact:
        selected = Scores(artifact).measures("video").only(np.array([3, 1]))
    for name in ("times", "values", "stays"):
        np.testing.assert_array_equal(vars(selected)[name], arrays[name][[3, 1]], err_msg=name)


def test_videos_that_share_and_cross_chunks_are_read_in_any_order(store):
    videos = {str(seed): random_video(seed, [1] * count) for seed, count in enumerate([7, 4090, 0, 5000, 3])}
    with create(store) as out:
        write(out, videos)

    with store.open("scores", KEY) as artifact:
        scores = Scores(artifact)
        for source in "0123431420":
            np.testing.assert_array_equal(scores.objects(source), videos[source]["objects"])


@pytest.mark.parametrize("object_frames", [UNSORTED, sorted(UNSORTED)], ids=["unsorted", "sorted"])
@pytest.mark.parametrize("rows", [1, 6])
@pytest.mark.parametrize(("name", "shape"), (PER_OBJECT | PER_FRAME).items())
def test_an_array_of_another_length_is_rejected(store, name, shape, rows, object_frames):
    arrays = random_video(0, object_frames) | {name: np.ones((rows, *shape))}
    message = rf"{name.removesuffix('s')}\w* has {rows} rows"
    with pytest.raises(ValueError, match=message), create(store) as out:
        write(out, {"video": arrays})
    assert not store.has("scores", KEY)


@pytest.mark.parametrize("name", PER_OBJECT | PER_FRAME)
def test_an_omitted_array_is_rejected(store, name):
    arrays = random_video()
    del arrays[name]
    expected = "5 objects" if name in PER_OBJECT else "3 frames"
    with pytest.raises(ValueError, match=f"has 0 rows for {expected}"), create(store) as out:
        write(out, {"complete": random_video(), "incomplete": arrays})


def test_maps_on_different_grids_are_rejected(store):
    arrays = random_video() | {"cell_attention": np.ones((FRAMES, 2, 4))}
    with pytest.raises(ValueError, match=r"cell_attention has the grid \(2, 4\)"), create(store) as out:
        write(out, {"video": arrays})


def test_arrays_without_rows_may_be_omitted(store):
    with create(store) as out:
        write(out, {"empty": {"scores": np.zeros(0)}, "video": random_video()})
    np.testing.assert_equal(read(store, "video"), sorted_by_frame(random_video()))


def test_folds_are_joined_with_all_their_arrays(store):
    videos = {"first": random_video(1), "second": random_video(2), "third": random_video(3)}
    with create_in_folds(store) as out:
        write(out, {"nobody": random_video(0, [])}, identified=False)
        for source, arrays in videos.items():
            write(out, {source: arrays})

    for source, arrays in videos.items():
        np.testing.assert_equal(read(store, source), sorted_by_frame(arrays))


@pytest.mark.parametrize("disabled", [*({option: ()} for option in ENABLED), {"cells": ["cell_scores"]}], ids=str)
def test_an_array_that_one_fold_omits_is_rejected(store, disabled):
    with pytest.raises(UserCodeError, match="only some folds have"), create_in_folds(store) as out:
        write(out, {"first": random_video(1)}, **disabled)
        write(out, {"second": random_video(2)})


@pytest.mark.parametrize(
    ("second", "message"),
    [(("a", "c"), "only some score 'b'"), (("a",), "only some score 'b'"), ((), "only some folds have class_scores")],
)
def test_folds_with_different_classes_are_rejected(store, second, message):
    with pytest.raises(UserCodeError, match=message), create_in_folds(store) as out:
        for names in (("a", "b"), second):
            writer = UserScoresWriter(out, "")
            scores = FrameScores(np.ones(FRAMES), classes=dict.fromkeys(names, np.ones(FRAMES)))
            writer.add(Features(str(len(names)) * 64, FRAMES, 8, 8, "test", None), scores)
            writer.close()
