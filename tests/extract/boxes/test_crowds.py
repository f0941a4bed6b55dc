"""A crowd keeps all its boxes, or a warning names `limit`."""

import tracemalloc

import cv2
import numpy as np
import pytest

from features.extract.boxes.backend import blocks_with_neighbours
from features.extract.boxes.decode import non_max_suppression
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.boxes.select import DetectionFilter
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.onnx import OnnxPoseRecipe
from features.extract.poses.rtmo import RtmoRecipe
from features.recipe import Context
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.poses.nets import constant_net

SIDE = 320
CELLS = 2100  # of a YOLO head at that size
FRAMES = np.zeros((2, SIDE, SIDE, 3), np.uint8)
PERSON, CAR = 0, 2


def crowd(people, candidates_each=1):
    """Return the boxes of people who stand apart, by descending score."""
    y, x = np.multiply(np.divmod(np.arange(people).repeat(candidates_each), 25), 12)
    return np.float32([x, y, x + 9, y + 10, np.linspace(0.99, 0.8, len(x)), np.zeros(len(x))]).T


def yolo_output(boxes, channels):
    output = np.zeros((CELLS, channels))
    output[: len(boxes), :4] = np.hstack([(boxes[:, :2] + boxes[:, 2:4]) / 2, boxes[:, 2:4] - boxes[:, :2]])
    output[np.arange(len(boxes)), 4 + boxes[:, 5].astype(int)] = boxes[:, 4]
    return output.T


def context_with_network(folder, *outputs):
    constant_net(folder / "net.onnx", {f"out{n}": each[None] for n, each in enumerate(outputs)}, (SIDE, SIDE))
    return Context("lobby", (folder,), {"frames": FramesRecipe()})


def count_boxes(folder, boxes, layout="ultralytics", frames=FRAMES, **options):
    context = context_with_network(folder, yolo_output(boxes, 84) if layout == "ultralytics" else boxes)
    recipe = BoxesRecipe.resolve({"backend": "onnx", "weights": "net.onnx", "layout": layout, **options}, context)
    (block,) = blocks_with_neighbours(ArrayVideo(frames), 2)
    return len(recipe.load(Machine()).find(block)[-1])


def test_suppression_of_thousands_equals_opencv():
    random = np.random.default_rng(0)
    corners = random.uniform(0, 200, (2500, 2))
    sizes = random.uniform(30, 50, (2500, 2))
    scores = random.permutation(np.linspace(0.1, 1, 2500))
    labels = random.integers(2, size=2500)
    boxes = np.column_stack([corners, corners + sizes, scores, labels])

    expected = cv2.dnn.NMSBoxesBatched(np.hstack([corners, sizes]), scores, labels, 0, 0.45)
    np.testing.assert_array_equal(non_max_suppression(boxes, 0.45, 2500), boxes[expected])


def test_a_caller_can_still_cap_the_candidates():
    assert len(non_max_suppression(crowd(10, 4), 0.45, 100, candidates=12)) == 3


@pytest.mark.integration
def test_memory_is_below_one_float_for_each_pair():
    people = crowd(1000)
    rivals = people + np.float32([0, 0, 0, 0.5, -0.3, CAR])
    parts = people + np.float32([0, 0, -5, -5, 0, 0])
    boxes = np.concatenate([people, rivals, parts])
    keep = DetectionFilter(score=0.2, min_area=1, per_class=True, best_class=True)

    tracemalloc.start()
    kept = keep.choose(non_max_suppression(boxes, 0.45, len(boxes)), 500, SIDE)
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()

    assert sorted(kept.tolist()) == sorted(people.tolist())
    assert peak < 4 * len(boxes) ** 2


@pytest.mark.parametrize(("options", "count", "warnings"), [({}, 100, 1), ({"limit": 150}, 150, 0)])
def test_a_detector_finds_everyone_or_warns_once(tmp_path, caplog, options, count, warnings):
    assert count_boxes(tmp_path, crowd(150, 12), **options) == count
    assert caplog.text.count("'limit: ") == warnings


@pytest.mark.parametrize("layout", ["ultralytics", "end-to-end"])
@pytest.mark.parametrize(
    ("dropped", "options", "warnings"),
    [
        pytest.param([(50, 50, 70, 90, 0.5, CAR)], {}, 1, id="wanted"),
        pytest.param([(50, 50, 70, 90, 0.15, CAR)], {}, 0, id="weak"),
        pytest.param([(50, 50, 53, 53, 0.5, CAR)], {}, 0, id="small"),
        pytest.param([(0, 0, 9, 10, 0.5, CAR)], {}, 0, id="rival class"),
        pytest.param([(50, 50, 70, 90, 0.5, CAR)], {"only": ["person"]}, 0, id="other class"),
        pytest.param([(50, 50, 70, 90, 0.5, CAR), (5, 50, 25, 90, 0.4, PERSON)], {"only": ["person"]}, 1, id="later"),
    ],
)
def test_only_a_box_that_the_filter_would_keep_is_reported(tmp_path, caplog, layout, dropped, options, warnings):
    assert count_boxes(tmp_path, np.vstack([crowd(3), dropped]), layout, limit=3, **options) == 3
    assert caplog.text.count("'limit: 3'") == warnings


@pytest.mark.parametrize(
    ("backend", "options", "count"),
    [
        (RtmoRecipe, {}, 100),
        (RtmoRecipe, {"limit": 310}, 310),
        (OnnxPoseRecipe, {}, 300),
        (OnnxPoseRecipe, {"limit": 310}, 310),
    ],
)
def test_a_pose_network_finds_everyone_or_warns_once(tmp_path, caplog, monkeypatch, backend, options, count):
    monkeypatch.setattr("features.extract.poses.onnx.is_yolo_pose", lambda header: True)
    boxes = crowd(310, 4)
    outputs = [boxes[:, :5], np.ones((len(boxes), 17, 3))] if backend is RtmoRecipe else [yolo_output(boxes, 56)]
    recipe = backend.configured({"weights": "net.onnx", **options}, context_with_network(tmp_path, *outputs))

    assert [len(rows) for rows, _ in recipe.load(Machine()).poses(ArrayVideo(FRAMES))] == [count] * 2
    assert caplog.text.count("'limit: ") == (count < 310)
    # The parameter that 0.9.0 lacks is in the key only with a higher limit.
    assert (("decoder" if backend is RtmoRecipe else "limit") in recipe.content()["parameters"]) == bool(options)


@pytest.mark.parametrize(("width", "min_area", "warnings"), [(2 * SIDE, 100, 1), (SIDE // 2, 25, 0)])
def test_a_dropped_box_is_measured_in_the_pixels_of_the_frame(tmp_path, caplog, width, min_area, warnings):
    boxes = np.float32([(10, 100, 60, 200, 0.9, PERSON), (150, 150, 156, 156, 0.5, CAR)])
    frames = np.zeros((2, width // 2, width, 3), np.uint8)
    assert count_boxes(tmp_path, boxes, frames=frames, limit=1, min_area=min_area) == 1
    assert caplog.text.count("'limit: 1'") == warnings


@pytest.mark.parametrize(("decoder", "limit", "count"), [(1, 101, 84), (2, 150, 84), (3, 150, 150), (1, 100, 100)])
def test_a_trained_model_with_a_raised_limit_keeps_its_thousand_candidates(tmp_path, decoder, limit, count):
    boxes = crowd(150, 12)
    stored = {"decoder": decoder, "limit": limit}

    context = context_with_network(tmp_path, yolo_output(boxes, 84))
    detector = BoxesRecipe.resolve("net.onnx", context).detector.model_copy(update=stored)
    assert len(detector.load(Machine()).detect(FRAMES[:1])[0]) == count

    context = context_with_network(tmp_path, boxes[:, :5], np.ones((len(boxes), 17, 3)))
    rtmo = RtmoRecipe.configured({"weights": "net.onnx"}, context).model_copy(update=stored)
    assert len(rtmo.load(Machine()).persons(FRAMES[:1])[0][0]) == count
