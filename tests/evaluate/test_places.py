"""Localisation over whole videos (mask regions, RBDC, the pixel-level criterion) and threshold metrics."""

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace

import numpy as np
import pytest

from features.errors import DatasetError
from features.evaluate.evaluation import Evaluation, LocalisationResult, System, evaluate_threshold
from features.evaluate.metrics.cells import ScoreMaps
from features.evaluate.metrics.frame_level import LabelledFrames, MetricValue, rates_above
from features.evaluate.metrics.localisation import (
    MaskedVideo,
    evaluate_localisation,
    finite_objects,
    link_regions,
    localisation_metrics,
    mask_regions,
    select_masks,
)
from features.evaluate.protocols import find_protocols
from features.evaluate.scores import AlarmThreshold
from tests.evaluate.truths import evaluate_one

EMPTY, CORNER = np.zeros((24, 32), bool), np.zeros((24, 32), bool)
CORNER[2:8, 3:9] = True


def video(*masks: np.ndarray, size: tuple[int, int] = (24, 32)) -> MaskedVideo:
    return MaskedVideo(lambda: iter(masks), *size)


def objects(*rows: tuple[float, ...]) -> np.ndarray:
    return np.array(rows, float).reshape(-1, 6)


def metrics_of(videos: dict[str, MaskedVideo], *found: np.ndarray) -> list[Mapping[str, MetricValue]]:
    """Return the metrics of systems that detect these objects in every video."""
    systems = [System(str(n), "model", {}, objects=lambda name, rows=rows: rows) for n, rows in enumerate(found)]
    return [place.metrics for place in localisation_metrics(videos, systems)]


def test_regions_are_the_connected_components_of_a_mask() -> None:
    mask = CORNER.copy()
    mask[8, 9] = True  # touches the corner of the square
    mask[20:, 30:] = True
    assert mask_regions(mask).tolist() == [[3, 2, 9, 8], [30, 20, 31, 23]]
    assert mask_regions(EMPTY).shape == (0, 4)


HIT, MISS, ALARM = (1, 3, 2, 8, 7, 5.0), (1, 20, 12, 26, 18, 5.0), (0, 20, 12, 26, 18, 9.0)


@pytest.mark.parametrize(
    ("rows", "rbdc", "pixel_auc"),
    [
        pytest.param([HIT], 1.0, 1.0, id="found"),
        pytest.param([MISS], 0.0, 0.5, id="another place"),
        pytest.param([HIT, ALARM], 0.5, 0.0, id="a false alarm scores higher"),
        pytest.param([], 0.0, 0.5, id="no boxes"),
    ],
)
def test_one_anomaly_in_two_frames(rows: list[tuple[float, ...]], rbdc: float, pixel_auc: float) -> None:
    (metrics,) = metrics_of({"v": video(EMPTY, CORNER)}, objects(*rows))
    assert (metrics["rbdc"].value, metrics["pixel_auc"].value) == pytest.approx((rbdc, pixel_auc))


def test_frames_of_another_size_than_their_masks_are_scaled() -> None:
    half = objects((1, 1.5, 1, 4, 3.5, 5.0))
    (metrics,) = metrics_of({"v": video(EMPTY, CORNER, size=(12, 16))}, half)
    assert metrics["rbdc"].value == 1 and metrics["pixel_auc"].value == 1


def test_masks_are_read_once_for_all_systems() -> None:
    read = []

    def masks() -> Iterator[np.ndarray]:
        read.append(1)
        return iter([EMPTY, CORNER])

    metrics = metrics_of({"v": MaskedVideo(masks, 24, 32)}, objects(HIT), objects(MISS))
    assert [each["rbdc"].value for each in metrics] == [1, 0] and len(read) == 1


def test_baselines_get_localisation_metrics_only_alongside_a_model() -> None:
    net = System("net", "model", {}, objects=lambda name: objects(HIT))
    width = System("width", "baseline", {}, objects=lambda name: objects(MISS))
    blind = System("frames", "model", {})
    videos = {"v": video(EMPTY, CORNER)}
    assert [(place.system, place.role) for place in evaluate_localisation(videos, [blind, net, width])] == [
        ("net", "model"),
        ("width", "baseline"),
    ]
    assert evaluate_localisation(videos, [blind, width]) == () and evaluate_localisation({}, [net]) == ()


def test_metrics_without_regions_give_a_reason() -> None:
    (metrics,) = metrics_of({"v": video(EMPTY)}, objects(HIT))
    assert metrics["rbdc"] == MetricValue(None, "no abnormal region")
    assert metrics["pixel_auc"].reason == "only normal frames"


def test_objects_without_a_box_or_score_are_dropped() -> None:
    rows = objects((2, 0, 0, 1, 1, 1.0), (0, np.nan, 0, 1, 1, 2.0), (1, 0, 0, 1, 1, np.nan), (0, 0, 0, 1, 1, 3.0))
    assert finite_objects(rows)[:, 5].tolist() == [3, 1]


def test_masks_are_selected_for_the_sampled_frames() -> None:
    masks = (np.full((1, 1), number) for number in range(9))
    assert [int(mask[0, 0]) for mask in select_masks(masks, np.array([0, 3, 3, 8]), "v")] == [0, 3, 3, 8]


def test_masks_that_end_too_early_are_named() -> None:
    with pytest.raises(DatasetError, match="video 'v' has no mask for frame 2"):
        list(select_masks(iter([EMPTY, EMPTY]), np.arange(4), "v"))


@pytest.mark.parametrize(
    ("threshold", "false_alarms", "detections"), [(0.0, 0.5, 1.0), (0.4, 0.0, 0.5), (0.8, 0.0, 0.0)]
)
def test_alarms_are_the_frames_above_a_threshold(threshold: float, false_alarms: float, detections: float) -> None:
    labels, scores = {"v": np.array([0, 0, 1, 1, -1])}, {"v": np.array([0.0, 0.4, 0.4, 0.8, 9.0])}
    result = evaluate_threshold("model", AlarmThreshold(0.99, threshold), scores, labels)
    assert (result.false_alarms.value, result.detections.value) == (false_alarms, detections)


def test_rates_of_a_missing_class_give_a_reason() -> None:
    assert rates_above(LabelledFrames(np.array([1]), np.array([1.0])), 0.0)[0].reason == "no normal frame"
    assert rates_above(LabelledFrames(np.array([0]), np.array([1.0])), 0.0)[1].reason == "no abnormal frame"


def test_alarm_and_localisation_results_round_trip_through_json() -> None:
    labels, scores = {"v": np.array([0, 1])}, {"v": np.array([0.1, 0.9])}
    result = evaluate_one(scores, labels, find_protocols(["raw"]), threshold=AlarmThreshold(0.99, 0.5))
    place = LocalisationResult(
        "model", "model", {"rbdc": MetricValue(0.5), "pixel_eer": MetricValue(None, "only normal frames")}
    )
    whole = replace(result, places=(place,), places_note="how")
    assert whole.alarms and Evaluation.from_json(json.loads(json.dumps(whole.to_json(), allow_nan=False))) == whole


def test_a_region_continues_the_track_that_it_overlaps_most() -> None:
    boxes = [[0, 0, 9, 9], [20, 0, 29, 9]], [[2, 0, 11, 9], [18, 0, 27, 9], [50, 50, 59, 59]], [], [[2, 0, 11, 9]]
    rows = [[0, frame, *box] for frame, listed in enumerate(boxes) for box in listed]
    rows.append([1, 0, 2, 0, 11, 9])  # another video
    tracks = link_regions(np.array(rows, float))
    assert tracks.tolist()[:5] == [0, 1, 0, 1, 4]
    assert len(set(tracks.tolist())) == 5  # a gap of one frame starts a new track


def test_cell_metrics_of_a_model_with_score_maps() -> None:
    """The model's score map is the downsampled mask, and its attention covers only the anomaly."""
    square = np.zeros((24, 32), bool)
    square[4:16, 8:24] = True
    scores = np.stack([np.zeros((6, 8)), square[::4, ::4]]).astype(np.float32)
    maps = ScoreMaps(scores, np.stack([np.full((6, 8), 1 / 48), scores[1] / scores[1].sum()]))
    net = System("net", "model", {}, maps=lambda name: maps)
    box = System("box", "baseline", {}, objects=lambda name: objects((1, 8, 4, 24, 16, 2.0)))
    videos = {name: video(EMPTY, square) for name in "ab"}
    metrics = {place.system: place.metrics for place in localisation_metrics(videos, [net, box])}
    assert {name: metrics["net"][name].value for name in ("pixel_auc", "cell_ap", "cell_f1", "attention")} == {
        "pixel_auc": 1,
        "cell_ap": 1,
        "cell_f1": 1,
        "attention": pytest.approx(1),
    }
    assert metrics["net"]["rbdc"].reason == "no predicted regions"
    assert metrics["box"]["cell_ap"].value == 1 and metrics["box"]["rbdc"].value == 1
    none = metrics["everything abnormal"]
    assert none["attention"].value == pytest.approx(square.mean()) and 0 < none["cell_ap"].value < 0.5
