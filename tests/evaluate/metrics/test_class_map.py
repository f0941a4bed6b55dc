"""The segment mAP by class, against its definition and against VadCLIP's script."""

from statistics import mean

import numpy as np
import pytest

from features.datasets.benchmarks.ucf_crime import UcfCrime
from features.datasets.benchmarks.xd_violence import XdViolence
from features.evaluate.metrics.class_map import ClassVideo, class_map, metric_names, published_class_map
from tests.support.class_scores import IOUS, naive_class_map, naive_published_map, vadclip_map

BENCHMARKS = {"ucf": UcfCrime, "xd": XdViolence}
CASES = ["probabilities", "logits", "absent classes", "a constant class", "short videos"]


def random_videos(classes, case):
    """Return scores (frames, classes) and (class, start, stop) of each video. Intervals may overlap or touch."""
    random = np.random.default_rng(CASES.index(case))
    names = ["normal", *classes]
    occurring = classes[1:3] if case == "absent classes" else classes
    scores, truth = [], []
    for number in range(2 * len(names) + 3):
        frames = int(random.integers(10, 30) if case == "short videos" else random.integers(40, 90))
        starts = random.integers(frames - 3, size=number % 4).tolist()
        own = [(str(random.choice(occurring)), at, min(frames, at + int(random.integers(3, 30)))) for at in starts]
        truth.append(own or [("normal", 0, frames)])
        values = random.random((frames // 3 + 1, len(names))).repeat(3, axis=0)[:frames]
        for name, start, stop in truth[-1]:
            values[start:stop, names.index(name)] += random.random()
        values += random.random(values.shape) / 20
        if case == "a constant class":
            values[:, 2] = 0.5
        scores.append(values - (1.0 if case == "logits" else 0))
    return names, scores, truth


def as_videos(names, scores, truth):
    return [
        ClassVideo(
            dict(zip(names, values.T, strict=True)),
            {name: np.array([run for each, *run in runs if each == name]) for name, _, _ in runs},
        )
        for values, runs in zip(scores, truth, strict=True)
    ]


def by_iou(metrics, name):
    overall, *values = (metrics[key].value for key in metric_names(name))
    assert overall == pytest.approx(mean(values))
    return values


def published(kind, *data):
    metrics = published_class_map(as_videos(*data), kind.classes, kind._published_normal_class == "detected")
    return by_iou(metrics, "class_map_published")


@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("benchmark", BENCHMARKS)
def test_both_metrics_follow_their_definitions(benchmark, case):
    kind = BENCHMARKS[benchmark]
    data = random_videos(kind.classes, case)
    correct = by_iou(class_map(as_videos(*data)), "class_map")
    assert correct == pytest.approx(naive_class_map(*data)) and 0 < correct[-1] < correct[0] < 1
    assert published(kind, *data) == pytest.approx(naive_published_map(benchmark, *data))
    assert any(published(kind, *data)) == (case != "a constant class")


@pytest.mark.integration
@pytest.mark.filterwarnings("ignore::RuntimeWarning")  # the script takes the mean of no frames of a short video
@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("benchmark", BENCHMARKS)
def test_the_published_metric_equals_the_script_of_vadclip(benchmark, case):
    data = random_videos(BENCHMARKS[benchmark].classes, case)
    assert published(BENCHMARKS[benchmark], *data) == pytest.approx(vadclip_map(benchmark, *data), abs=1e-12)


def perfect(*names):
    """A fight and a normal video, with scores for `names` that find each."""
    bump = np.repeat([0.1, 0.9, 0.1], [8, 20, 4])
    fight = ClassVideo({name: bump * (name != "normal") for name in names}, {"fighting": np.array([[8, 28]])})
    normal = ClassVideo({name: bump * (name == "normal") for name in names}, {"normal": np.array([[0, 32]])})
    return [fight, normal]


@pytest.mark.parametrize(("detects_normal", "expected"), [(False, 1 / 3), (True, 2 / 3)])
def test_a_perfect_model_falls_short_only_as_published(detects_normal, expected):
    videos = perfect("normal", "fighting")
    assert class_map(videos)["class_map"].value == 1
    metrics = published_class_map(videos, ["fighting", "riot"], detects_normal)
    assert metrics["class_map_published"].value == pytest.approx(expected)


def test_an_omitted_class_is_named_and_so_is_an_unused_one():
    metrics = class_map(perfect("Fighting", "normal"))
    assert {each.reason for each in metrics.values()} == {
        "the model scores no class 'fighting', only 'Fighting', 'normal'"
    }
    assert list(metrics) == ["class_map", *(f"class_map_{iou}" for iou in IOUS)]

    videos = perfect("fighting", "roit")
    assert class_map(videos)["class_map"].note == "the class mAP leaves out 'roit', which no evaluated frame has"
    assert "no class 'normal'" in published_class_map(videos, ["fighting"], True)["class_map_published"].reason
    assert published_class_map(videos, ["fighting"], False)["class_map_published"].value == 0.5
    assert class_map(videos[1:])["class_map"].reason == class_map([])["class_map"].reason == "no abnormal frame"
