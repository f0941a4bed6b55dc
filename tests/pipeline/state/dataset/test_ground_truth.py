"""Labels, masks and timestamps follow the sampled frames, also after a missing one."""

import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from features.datasets.base import Annotation, Recording, Video
from features.errors import StoreError
from features.pipeline.state.dataset.ground_truth import (
    frame_labels,
    frame_masks,
    load_ground_truth,
    video_metadata_json,
)
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.utils.run_lengths import decode_runs
from features.video.index import VideoIndex
from features.video.sampling import Sampling, sampled_frames

# Of nine frames, the third is missing. Every second of the others gives the frames 0, 3, 5 and 7.
SECONDS = tuple(round(frame * 1001 / 30_000, 6) for frame in (0, 1, 3, 4, 5, 6, 7, 8))
INDEX = VideoIndex("ab" * 32, "pyav", 8, 48, 64, 0, SECONDS, (0,), time_base=(1001, 60_000), missing=(2,))
SAMPLING = Sampling("every", every=2, max_side=32)
VIDEO = Video("clip", Path("clip.mp4"), "test")


class NumberedFrames:
    """A dataset in which each frame's label, and the area of its mask, is its number."""

    def __init__(self, count=None):
        self.count = count

    def label_frames(self, video):
        return self.count

    def labels_for(self, video, frames):
        return np.arange(self.count or frames)

    def masks(self, video):
        return (np.arange(48 * 64).reshape(48, 64) < frame for frame in range(self.count or 8))

    def truth_digest(self, video):
        return "b"


UNLABELLED = SimpleNamespace(
    _annotation_for=lambda *_: None,
    label_frames=lambda _: None,
    labels_for=lambda *_: None,
    masks=lambda _: None,
    truth_digest=lambda _: "",
)


class Videos(list):
    """The second is not indexed, and the third cannot be read."""

    digests, problems = ("a", "", "c"), ("", "", "no video stream")
    frames = (8, 0, 0)


def run_of(dataset, index=INDEX, **fields):
    return SimpleNamespace(
        videos=Videos([replace(VIDEO, **fields), replace(VIDEO, id="new"), replace(VIDEO, id="broken")]),
        stages=SimpleNamespace(sampling=SAMPLING),
        _dataset_of=lambda _: dataset,
        index=lambda _: index,
        frame_numbers=lambda _: sampled_frames(index, SAMPLING),
    )


@pytest.mark.parametrize(
    ("count", "frames"),
    [(9, [0, 3, 5, 7]), (8, [0, 2, 4, 6]), (10, [0, 2, 4, 6])],
    ids=["original", "decodable", "neither"],
)
def test_labels_and_masks_are_those_of_the_sampled_frames(count, frames):
    truth = load_ground_truth(run_of(NumberedFrames(count), truth="b"), 0)
    assert truth.labels.tolist() == [mask.sum() for mask in truth.masks()] == frames


def test_labels_without_a_length_count_the_missing_frame():
    assert frame_labels(run_of(NumberedFrames()), 0).tolist() == [0, 3, 5, 7]


def test_an_unlabelled_video_has_no_labels_or_masks():
    run = run_of(UNLABELLED, replace(INDEX, problem="truncated"))
    assert frame_labels(run, 0) is frame_masks(run, 0) is None


def test_a_video_level_label_leaves_the_sampled_frames_unknown():
    assert load_ground_truth(run_of(UNLABELLED, annotation=Annotation("Fighting")), 0).labels.tolist() == [-1] * 4


@pytest.mark.parametrize(
    ("dataset", "planned"), [(NumberedFrames(9), "a"), (NumberedFrames(9), "c"), (UNLABELLED, "b"), (UNLABELLED, "")]
)
def test_labels_that_changed_since_the_plan_are_rejected(dataset, planned):
    with pytest.raises(StoreError, match="the labels of clip changed"):
        load_ground_truth(run_of(dataset, truth=planned), 0)


def test_metadata_describes_the_sampled_frames_of_usable_videos():
    rows = json.loads(video_metadata_json(run_of(NumberedFrames(9), annotation=Annotation("Fighting"))))
    assert list(rows) == ["clip"]
    *fields, ticks, labels = rows["clip"]
    assert fields == ["test", "Fighting", 4, 24, 32, [1001, 60_000]]
    assert (decode_runs(ticks), decode_runs(labels)) == ([0, 6, 10, 14], [0, 3, 5, 7])


def test_the_timestamps_of_a_recording_count_frames():
    rows = json.loads(video_metadata_json(run_of(UNLABELLED, recording=Recording(8, 48, 64, 12.5))))
    assert rows["clip"] == ["test", "", 4, 24, 32, [2, 25], [[0, 2, 4]], None]


def test_a_model_gets_the_intervals_rate_and_size_of_the_sampled_frames(monkeypatch):
    index = VideoIndex("ab" * 32, "pyav", 10, 48, 64, 0, tuple(np.arange(10) / 25), (0,))
    monkeypatch.setattr(Run, "index", lambda self, row: index)
    config, stages = SimpleNamespace(features={"frames": {"every": 2}}), SimpleNamespace(sampling=SAMPLING)
    videos = Videos([replace(VIDEO, annotation=Annotation("Fighting", ((3, 7),)))])
    run = Run(config, "", UNLABELLED, stages, store=None, videos=videos, keys={}, present={}, failed={})
    data = ModelData(run, SimpleNamespace(recipe=SimpleNamespace(taught="frames")))
    assert data.annotation(0) == Annotation("Fighting", ((2, 4),))
    assert (run.fps(0), run.size(0)) == (12.5, (24, 32))
    assert run.seconds(0).tolist() == [0, 0.08, 0.16, 0.24, 0.32]
    before = data._annotations_digest([0])
    videos[0].annotation = Annotation("Fighting", ((3, 9),))
    assert data._annotations_digest([0]) != before, "other intervals give another model"
