"""How much flow an evaluation reads, what the plan expects of that, and how long the results are kept."""

import shutil
import threading
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from features.errors import DatasetError
from features.evaluate.baselines.flow import BOX_FLOW
from features.evaluate.evaluation import Evaluation
from features.pipeline.commands.direct.conditions import local_resources
from features.pipeline.estimates.evaluation import SECONDS_PER_FLOW_MEGAPIXEL
from features.pipeline.steps.evaluation import flow_parts
from features.pipeline.steps.evaluation.flow_parts import EACH_BOX
from features.store.arrays.lazy import LazyArray
from features.store.parts import PART_KIND
from features.store.store import Store
from tests.support import lab as labs
from tests.support.commands import commands

pytestmark = pytest.mark.integration

FRAMES = {"01_0014": 19, "01_0015": 12}
FIELDS = 18 + 11
MODELS = """
import numpy as np

class Frames:
    reads = ("boxes",)
    def __init__(self, column=0):
        self.column = column
    def fit(self, videos):
        return {}
    def score(self, state, video):
        return np.arange(video.frames) + self.column

class Boxes(Frames):
    def score(self, state, video):
        return {"boxes": video.open("boxes").table("boxes").values[:, self.column]}
"""
# The variable stands for other hardware, which finds other rows under the same key.
DETECTOR = """
import os
import numpy as np

# Boxes are stored by area, so the first, in which the square moves, changes its row if the third replaces the second.
BOXES = np.float32([[10, 20, 58, 56, 0.9, 0], [64, 0, 95, 70, 0.8, 0], [62, 0, 95, 50, 0.8, 0]])

def detect(frames, rows=None):
    return [BOXES[[int(row) for row in rows or os.environ["DETECTED_ROWS"].split()]] for _ in frames]
"""


def write_clip(name, frames):
    """Write a test clip with masks in ShanghaiTech's layout."""
    labs.write_video(Path("clip.mp4"), frames, seed=frames)
    masks = np.zeros((frames, 72, 96), np.uint8)
    masks[5:9, 24:50, 20:60] = 1
    shutil.move("clip.mp4", f"data/testing/videos/{name}.avi")
    np.save(f"data/testing/test_pixel_mask/{name}.npy", masks)
    np.save(f"data/testing/test_frame_mask/{name}.npy", masks.max(axis=(1, 2)))


@pytest.fixture
def evaluate(lab, monkeypatch):
    """Return a function that runs a model, and returns the fields read by the evaluation and the frames planned."""
    for folder in ("training/videos", "testing/videos", "testing/test_pixel_mask", "testing/test_frame_mask"):
        Path("data", folder).mkdir(parents=True)
    shutil.copy(lab.videos / "train/walk 0.mp4", "data/training/videos/01_001.avi")
    for name, frames in FRAMES.items():
        write_clip(name, frames)
    Path("idea.py").write_text(MODELS)

    fields = []
    read = LazyArray.__getitem__

    def counting_read(array, index):
        values = read(array, index)
        if array.spec.name == "flow":
            fields.append(values.size // (2 * 72 * 96))
        return values

    def counting_step(job):
        with monkeypatch.context() as patch:
            patch.setattr(LazyArray, "__getitem__", counting_read)
            return labs.evaluate_scores(job)

    def run(model, column=0, **changes):
        fields.clear()
        keys = {"dataset": "shanghaitech", "root": "data", "report": "table"}
        keys["features"] = {"flow": "dis", "boxes": "motion"}
        keys["models"] = [{"name": f"idea.py:{model}", "column": column}]
        (batch,) = lab.run(**keys | changes).batches["evaluate"]
        return sum(fields), round(batch.seconds / SECONDS_PER_FLOW_MEGAPIXEL * 1e6 / (72 * 96))

    monkeypatch.setitem(labs.STEPS, "evaluate", counting_step)
    return run


def box_parts():
    store = Store("store")
    paths = []
    for stored in store.artifacts():
        with store.open(stored.kind, stored.key) as artifact:
            if stored.kind == PART_KIND and EACH_BOX in str(artifact.meta["recipe"]):
                paths.append(stored.path)
    return paths


def test_each_field_is_read_once(evaluate):
    assert evaluate("Boxes") == (FIELDS, sum(FRAMES.values()))
    assert evaluate("Boxes", column=3) == (0, 0)
    write_clip("01_0016", 10)
    assert evaluate("Boxes") == (9, 10)


def test_without_boxes_and_models(evaluate):
    keys = {"features": {"flow": "dis"}, "models": []}
    assert evaluate("", **keys) == (FIELDS, sum(FRAMES.values()))
    assert evaluate("", **keys, protocols=["gaussian-per-video"]) == (0, 0)
    assert evaluate("Boxes") == (FIELDS, sum(FRAMES.values())), "new boxes need the stored flow again"


def test_a_protocol_with_training_videos_reads_the_test_videos_once(evaluate):
    read, planned = evaluate(
        "",
        features={"flow": "dis", "boxes": "motion", "cubes": "lbrspr"},
        models=[{"name": "lbrspr", "mode": "merge", "epochs": 1}],
        protocols=["raw", "lbrspr-merge"],
    )
    assert (read, planned) == (FIELDS + 13, sum(FRAMES.values()) + 14)


def test_the_stored_flow_of_unlabelled_videos_is_neither_read_nor_planned(evaluate):
    evaluate("Boxes", dataset="folder", root="videos")
    assert evaluate("Boxes", column=3, dataset="folder", root="videos") == (0, 0)


def test_gc_keeps_the_boxes_scores_for_a_later_model_and_frees_them_with_the_dataset(evaluate, capsys):
    features = commands(capsys)
    evaluate("Frames")
    evaluate("Frames", column=1)
    assert features("gc", "--delete", "--changed", "--days", 0, "--store", "store")[0] == 0
    assert len(box_parts()) == len(FRAMES)
    assert evaluate("Boxes") == (0, 0)

    assert features("gc", "shanghaitech", "--delete", "--store", "store")[0] == 0
    assert not box_parts()


def test_a_store_with_only_frame_scores_is_read_once_when_localisation_needs_it(evaluate):
    evaluate("Frames")
    for path in box_parts():
        path.unlink()
    reads = [evaluate(model, column)[0] for model, column in (("Frames", 1), ("Boxes", 2), ("Boxes", 3))]
    assert reads == [0, FIELDS, 0]


def test_a_damaged_part_is_computed_again(evaluate):
    evaluate("Boxes")
    for path in box_parts():
        path.unlink()
        path.write_bytes(b"damaged")
    assert [evaluate("Boxes", column)[0] for column in (2, 3)] == [FIELDS, 0]


def box_flow_localisation(folder):
    """Return the localisation metrics of the baseline on boxes, from a store's only evaluation."""
    store = Store(folder)
    (stored,) = (each for each in store.artifacts() if each.kind == "evaluation")
    with store.open(stored.kind, stored.key) as artifact:
        places = Evaluation.from_json(artifact.meta["statistics"]["result"]).places
    (metrics,) = (each.metrics for each in places if each.system == BOX_FLOW)
    return {name: metrics[name].value for name in ("rbdc", "tbdc")}


@pytest.mark.parametrize("rows", ["0 2", "0"], ids=["as many", "fewer"])
@pytest.mark.parametrize("change", ["option", "recomputed"])
def test_changed_boxes_get_their_own_mean_flow(evaluate, monkeypatch, change, rows):
    Path("detector.py").write_text(DETECTOR)
    features = {"flow": "dis", "boxes": {"backend": "detector.py:detect"}}
    monkeypatch.setenv("DETECTED_ROWS", "0 1")
    evaluate("Boxes", features=features)

    removed = {"evaluation"}
    if change == "option":
        features["boxes"]["rows"] = [int(row) for row in rows.split()]
    else:
        monkeypatch.setenv("DETECTED_ROWS", rows)
        removed.add("boxes")
    for stored in list(Store("store").artifacts()):
        if stored.kind in removed:
            stored.path.unlink()

    assert evaluate("Boxes", column=1, features=features)[0] == FIELDS
    evaluate("Boxes", column=1, features=features, store="fresh", work="fresh-work")
    assert box_flow_localisation("store") == box_flow_localisation("fresh")
    assert box_flow_localisation("fresh")["rbdc"] > 0


@pytest.fixture
def use_threads(evaluate, monkeypatch):
    """Return a function that gives the evaluation this many threads."""
    step = labs.STEPS["evaluate"]
    return lambda threads: monkeypatch.setitem(labs.STEPS, "evaluate", lambda job: step(replace(job, threads=threads)))


def before_each_video(monkeypatch, action):
    """Call `action` with the arguments of each measurement, in its thread."""
    measure = flow_parts.measure_flow

    def measure_flow(*arguments):
        action(*arguments)
        return measure(*arguments)

    monkeypatch.setattr(flow_parts, "measure_flow", measure_flow)


def stored_evaluation(folder):
    store = Store(folder)
    (stored,) = (each for each in store.artifacts() if each.kind == "evaluation")
    with store.open(stored.kind, stored.key) as artifact:
        return stored.key, artifact.meta["digest"], artifact.meta["statistics"]


def test_videos_are_measured_side_by_side_with_the_same_result(evaluate, use_threads, monkeypatch):
    for suffix in ("videos/{}.avi", "test_pixel_mask/{}.npy", "test_frame_mask/{}.npy"):  # copies share their parts
        shutil.copy("data/testing/" + suffix.format("01_0015"), "data/testing/" + suffix.format("01_0016"))
    evaluate("Boxes")

    all_started = threading.Barrier(3, timeout=60)
    before_each_video(monkeypatch, lambda *_: all_started.wait())
    use_threads(64)
    evaluate("Boxes", store="threaded", work="threaded-work")
    assert stored_evaluation("threaded") == stored_evaluation("store")


def test_large_frames_get_fewer_threads(evaluate, use_threads, monkeypatch):
    threads = set()
    before_each_video(monkeypatch, lambda *_: threads.add(threading.get_ident()))
    monkeypatch.setattr(flow_parts, "_BYTES_PER_PIXEL", flow_parts._MEMORY_BYTES // (72 * 96))
    use_threads(64)
    evaluate("Boxes")
    assert len(threads) == 1


def test_an_error_in_one_video_stops_the_others(evaluate, use_threads, monkeypatch):
    both_started = threading.Barrier(2, timeout=60)
    stopped = []

    def fail_or_measure_for_long(fields, frames, boxes, check):
        both_started.wait()
        if frames == FRAMES["01_0015"]:
            raise DatasetError("it is broken")
        with pytest.raises(flow_parts.CancelledError):
            for _ in range(6000):
                check()
                threading.Event().wait(0.01)
        stopped.append(frames)
        check()

    before_each_video(monkeypatch, fail_or_measure_for_long)
    use_threads(2)
    with pytest.raises(DatasetError, match="it is broken"):
        evaluate("Boxes")
    assert stopped == [FRAMES["01_0014"]]


@pytest.mark.parametrize(("seconds", "cores", "threads"), [(0, 8, 1), (2.5, 8, 3), (19, 2, 2), (3600, 64, 16)])
def test_the_job_gets_cores_for_the_flow_that_it_reads(lab, seconds, cores, threads):
    plan = lab.plan(features={"flow": "dis"}, models=[])
    (batch,) = plan.batches["evaluate"]
    plan = replace(plan, batches={**plan.batches, "evaluate": [replace(batch, seconds=seconds)]})
    assert local_resources(plan, cores).threads_of_job("evaluate", batch.id) == threads
