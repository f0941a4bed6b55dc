"""A run without optical flow gets a baseline from pixels, which are not decoded again for it."""

import shutil

import numpy as np
import pytest

import features
from features.errors import Transient
from features.evaluate.curves import read_curves
from features.extract.feature import VideoInput
from features.extract.frames.stored import StoredFrames
from features.pipeline.state.receipts import failed_videos, write_receipt
from features.pipeline.steps import evaluate
from features.pipeline.steps.evaluation import frame_differences
from tests.support.lab import Lab, do, order, write_video

NAME = "frame difference"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    write_video(lab.videos / "test" / "a.mp4", frames=53)
    (lab.videos / "labels" / "test").mkdir(parents=True)
    np.save(lab.videos / "labels" / "test" / "a.npy", np.arange(53) > 30)
    return lab


def run(lab, monkeypatch, before_evaluation=lambda: None, **changes):
    """Return the baseline's scores, and the ranges of frames that the evaluation read."""
    plan, reads, read = lab.plan(models=[], **changes), [], VideoInput._read_frame_blocks
    for rule in order(plan):
        if rule == "evaluate":
            before_evaluation()
            monkeypatch.setattr(VideoInput, "_read_frame_blocks", lambda *a: reads.append(a[2:]) or read(*a))
        for batch in plan.batches.get(rule, ()):
            write_receipt(plan, do(plan, rule, batch.id))
    with features.open("store").read_named("videos", "evaluation") as evaluation:
        return read_curves(evaluation, [NAME])["test/a"].scores[NAME], reads


def expected(lab, codec="lossless"):
    with features.compute(lab.videos / "test" / "a.mp4", frames=codec, store="other")["frames"] as stored:
        differences = np.abs(np.diff(StoredFrames(stored).rows(0, 53).astype(float), axis=0)).mean(axis=(1, 2, 3))
    return np.repeat([part.mean() for part in np.split(differences, [15, 31])], [16, 16, 21])


@pytest.mark.parametrize("codec", ["lossless", "jpeg"])
def test_it_is_measured_while_a_feature_reads_the_video(lab, monkeypatch, codec):
    scores, reads = run(lab, monkeypatch, features={"frames": codec, "boxes": "motion"})
    assert reads == [] and scores == pytest.approx(expected(lab, codec))
    assert not list((lab.folder / "work" / frame_differences.CACHE_FOLDER).iterdir())


def test_it_is_the_same_in_blocks_of_one_frame(lab, monkeypatch):
    monkeypatch.setattr("features.extract.video_input.BLOCK_BYTES", 1)
    scores, _ = run(lab, monkeypatch, features={"boxes": "motion"})
    assert scores == pytest.approx(expected(lab))


def test_it_is_the_same_without_the_work_folder(lab, monkeypatch):
    cache = lab.folder / "work" / frame_differences.CACHE_FOLDER
    scores, reads = run(lab, monkeypatch, lambda: shutil.rmtree(cache), features={"boxes": "motion"})
    assert reads == [(0, 53)] and scores == pytest.approx(expected(lab))


@pytest.mark.parametrize("frames", [53, 40])
def test_it_is_not_stored_from_a_video_that_was_replaced(lab, monkeypatch, frames):
    def replace_video():
        shutil.rmtree(lab.folder / "work" / frame_differences.CACHE_FOLDER)
        write_video(lab.videos / "test" / "a.mp4", frames=frames, seed=5)

    monkeypatch.setattr(evaluate, "require_planned_dataset", lambda *_: None)  # as if it were replaced after that check
    with pytest.raises(Transient, match="changed while"):
        run(lab, monkeypatch, replace_video, features={"boxes": "motion"})
    assert not list(lab.folder.glob("store/objects/*/*.video_scores.*"))


@pytest.mark.integration
def test_notes_are_discarded_with_the_feature_of_a_replaced_video(lab, monkeypatch):
    video = lab.videos / "test" / "a.mp4"
    original = video.read_bytes()
    changes = {"features": {"boxes": "motion"}}
    read = VideoInput._read_frame_blocks

    def read_another_video(*arguments):
        write_video(video, frames=53, seed=5, speed=0)
        return read(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(VideoInput, "_read_frame_blocks", read_another_video)
        plan = lab.plan(models=[], **changes)
        for rule in ("index", "survey", "boxes"):
            for batch in plan.batches[rule]:
                write_receipt(plan, do(plan, rule, batch.id))
    assert "changed while" in failed_videos(plan.folder)["test/a"]

    video.write_bytes(original)
    scores, _ = run(lab, monkeypatch, **changes)
    assert scores == pytest.approx(expected(lab))


@pytest.mark.parametrize("wrong_seek", [False, True])
def test_segments_are_checked_where_they_meet(lab, monkeypatch, wrong_seek):
    def spoil():
        for file in (lab.folder / "work").glob(f"{frame_differences.CACHE_FOLDER}/*/[1-9]*.npy") if wrong_seek else ():
            np.save(file, np.load(file) + 1)

    scores, reads = run(lab, monkeypatch, spoil, features={"frames": "lossless"}, segment_frames=26)
    assert [stop - start for start, stop in reads] == ([2, 53] if wrong_seek else [2])
    assert scores == pytest.approx(expected(lab))


@pytest.mark.integration
@pytest.mark.parametrize(("labels", "models", "noted"), [(False, [], 0), (True, [], 2), (True, ["lbrspr"], 1)])
def test_it_is_noted_only_where_the_evaluation_reads_it(lab, labels, models, noted):
    write_video(lab.videos / "test" / "unlabelled.mp4")
    write_video(lab.videos / "train" / "normal.mp4", seed=1)
    if not labels:
        shutil.rmtree(lab.videos / "labels")
    without_flow = {"boxes": "motion", "cubes": {"preset": "lbrspr", "with_flow": False}}
    plan = lab.plan(features=without_flow, models=[{"name": name, "use_flow": False} for name in models])
    for rule in ("index", "survey", "boxes"):
        for batch in plan.batches[rule]:
            write_receipt(plan, do(plan, rule, batch.id))
    assert len(list((lab.folder / "work").glob(f"{frame_differences.CACHE_FOLDER}/*"))) == noted
