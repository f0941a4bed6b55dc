"""All metrics against their naive definitions, with ties, unknown labels, and shuffled names and orders."""

from collections import Counter
from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest
from scipy.ndimage import gaussian_filter1d

from bench.support.tracking_metrics import Trajectories, count_tracking_errors
from features.evaluate.evaluation import FrameCounts, System, evaluate, evaluate_threshold
from features.evaluate.metrics.cells import ScoreMaps
from features.evaluate.metrics.localisation import MaskedVideo, localisation_metrics
from features.evaluate.protocols import PROTOCOLS, find_protocols
from features.evaluate.scores import AlarmThreshold
from features.forensics.audit import AlarmOptions, audit
from tests.evaluate import naive_metrics as naive

SCORES = {
    "distinct": lambda values: values,
    "decisions": lambda values: 1.0 * (values > 0.5),
    "ratings": np.rint,
    "clipped": lambda values: values.clip(0.1, 0.7),
    "close": lambda values: 1 + 1e-10 * np.rint(2 * values),
    "huge": lambda values: 1e20 * (np.rint(values) - 9),
}
SIGMAS = {"gaussian-per-video": [5], "aivad": [3], "aivad-shanghaitech": [7], "stgnf-per-video": range(1, 7)}
each_kind = pytest.mark.parametrize("kind", SCORES)
close_to = partial(pytest.approx, abs=1e-9)


@pytest.fixture(params=range(5))
def rng(request):
    return np.random.default_rng(list(request.node.name.encode()))


def draw_labels(rng, lengths):
    """Draw videos that are normal, abnormal or unknown, wholly or in stretches. One has all three labels."""
    labels = {"mixed": np.int8([0, 1, -1, 1, 0, -1, 0]).repeat(rng.integers(1, 5, 7))}
    for number in range(rng.integers(2, 7)):
        choices = [[0], [0], [1], [-1], [0, 1], [0, 1], [0, -1], [0, 1, -1]][rng.integers(8)]
        frames = rng.choice(lengths)
        labels[f"v{number}"] = np.int8(rng.choice(choices, 5)[np.sort(rng.integers(5, size=frames))])
    return labels


def draw_scores(rng, labels, kind):
    return {
        video: SCORES[kind](2 * gaussian_filter1d(rng.normal(size=len(row)), 2) + abs(row))
        for video, row in labels.items()
    }


def draw_groups(rng, labels):
    """Return each video's class and camera."""
    classes = {video: "ab"[rng.integers(2)] if 1 in row else "normal" for video, row in labels.items()}
    return classes, {video: "xy"[rng.integers(2)] for video in labels}


def shuffled(rng, *mappings):
    """Give the videos each other's names, and another order."""
    old, new = (rng.permutation(list(mappings[0])).tolist() for _ in range(2))
    return [{name: mapping[video] for video, name in zip(old, new, strict=True)} for mapping in mappings]


def values_of(metrics):
    return {name: result.value for name, result in metrics.items()}


def evaluated(labels, scores, classes, cameras, protocols=("raw",)):
    return evaluate([System("m", "model", scores)], labels, find_protocols(protocols), classes=classes, cameras=cameras)


@each_kind
def test_frame_metrics(rng, kind):
    labels = draw_labels(rng, [1, 3, 20, 50])
    scores, (classes, cameras) = draw_scores(rng, labels, kind), draw_groups(rng, labels)
    result = evaluated(*shuffled(rng, labels, scores, classes, cameras))
    (row,) = result.rows
    assert values_of(row.metrics) == close_to(naive.frame_metrics(labels, scores, classes, cameras))
    counts = (FrameCounts(len(each), sum(each == 1), sum(each == -1)) for each in labels.values())
    assert Counter(result.videos.values()) == Counter(counts)

    def auc_of(*names):
        return naive.auc(naive.pool(zip(labels[v], scores[v], strict=True) for v in labels if classes[v] in names))

    assert bool(row.classes) == ({"a", "b"} <= {*classes.values()})
    for name, aucs in row.classes.items():
        assert [aucs.alone.value, aucs.with_normal.value] == close_to([auc_of(name), auc_of(name, "normal")])


@pytest.mark.parametrize("protocol", ["lbrspr-per-video", *SIGMAS, "hf2vad", "per-video-minmax"])
def test_protocols_smooth_unknown_frames_but_do_not_count_them(rng, protocol):
    labels = draw_labels(rng, [3, 20, 50])
    scores, groups = draw_scores(rng, labels, "decisions"), draw_groups(rng, labels)
    (row,) = evaluated(*shuffled(rng, labels, scores, *groups), [protocol]).rows
    first, smoothed = 4 * (protocol == "hf2vad"), PROTOCOLS[protocol].apply(scores)
    counted = ({video: values[first:] for video, values in each.items()} for each in (labels, smoothed))
    assert values_of(row.metrics) == close_to(naive.frame_metrics(*counted, *groups))


@pytest.mark.parametrize("protocol", ["lbrspr-per-video", *SIGMAS])
def test_smoothing_keeps_plateaus_and_the_range(rng, protocol):
    scores = np.repeat([rng.random(), 1, rng.random(), 0, rng.random()], 170)
    smoothed = PROTOCOLS[protocol].apply({"v": scores})["v"]
    expected = scores if protocol in SIGMAS else naive.moving_mean(scores)
    for sigma in SIGMAS.get(protocol, ()):
        expected = gaussian_filter1d(expected, sigma)
    np.testing.assert_allclose(smoothed, expected, atol=1e-14, rtol=0)
    flat = np.r_[:10, 85:850:170, -10:0]
    assert (smoothed[flat] == scores[flat]).all() and (smoothed.min(), smoothed.max()) == (0, 1)


def test_the_moving_mean_ties_a_rising_edge_with_a_falling_one(rng):
    smoothed = PROTOCOLS["lbrspr-per-video"].apply({"v": np.tile(rng.random(2).repeat(15), 2)})["v"]
    assert len(set(smoothed)) == 11


@each_kind
def test_alarm_metrics(rng, kind):
    labels = draw_labels(rng, [20, 60, 200])
    scores, fps = draw_scores(rng, labels, kind), {video: rng.choice([0.1, 1, 4, 12.5]) for video in labels}
    frames = naive.pool(zip(labels[video], scores[video], strict=True) for video in labels)
    for level in rng.choice([score for _, score in frames], 3):
        result = evaluate_threshold(
            "m", AlarmThreshold(quantile=0.99, value=level), *shuffled(rng, scores, labels, fps)
        )
        assert [*values_of(vars(result.figures)).values()] == close_to(naive.alarm_metrics(labels, scores, fps, level))
        rates = [naive.average(of_class > level) for of_class in naive.by_class(frames)]
        assert [result.false_alarms.value, result.detections.value] == close_to(rates)


@pytest.mark.integration
@each_kind
def test_audit_has_the_same_metrics(rng, kind):
    labels = draw_labels(rng, [20, 50])
    scores, options = draw_scores(rng, labels, kind), AlarmOptions(fps=4, per_hour=600)
    result = audit(*shuffled(rng, scores, labels), terms=options)
    expected, measured = naive.frame_metrics(labels, scores, *draw_groups(rng, labels)), result.scorers[0].figures
    assert values_of(measured) == close_to({name: expected[name] for name in measured})
    counts = Counter(naive.pool(labels.values()))
    assert (result.frames, result.abnormal_frames) == (counts[0] + counts[1], counts[1])
    alarms = result.alarms.rows[0]
    assert alarms.threshold == audit(scores, labels, terms=options).alarms.rows[0].threshold
    of_alarms = naive.alarm_metrics(labels, scores, dict.fromkeys(labels, 4), alarms.threshold)
    assert [*values_of(vars(alarms.figures)).values()] == close_to(of_alarms)
    assert ("every test video has an anomaly" in result.alarms.rule) == all(1 in row for row in labels.values())


def draw_frames(rng, video, labels, kind):
    """Yield frames of 20 x 30 pixels. An abnormal one has a region on the left, on the right, or both."""
    starts = {}
    for number, label in enumerate(labels):
        sides = [[0], [16], [0, 16], [0, 16]][rng.integers(4)] if label == 1 else []
        starts = {left: starts.get(left, number) for left in sides}
        regions = [
            ((left, start), np.array([left, 0, left + 8, 12]) + rng.integers(6, size=4))
            for left, start in starts.items()
        ]
        mask = np.zeros((20, 30), bool)
        for _, (x1, y1, x2, y2) in regions:
            mask[y1 : y2 + 1, x1 : x2 + 1] = True
        corners = rng.integers(-16, 60, (rng.integers(5), 2)) / [2, 3]
        boxes = np.hstack([corners, corners + rng.integers(40, size=corners.shape) / 2])
        objects = list(zip(boxes, SCORES[kind](rng.normal(label, size=len(boxes))), strict=True))
        cells = np.float32(SCORES[kind](rng.normal(label, size=(2, 2))))
        attention = rng.dirichlet(np.ones(4)).reshape(2, 2)
        yield SimpleNamespace(
            video=video, label=label, mask=mask, regions=regions, objects=objects, cells=cells, attention=attention
        )


def spatial_systems(videos):
    """Return a model of boxes, in frames of twice the masks' height and four times their width, and one of cells."""

    def objects(video):
        frames = enumerate(videos[video])
        return np.reshape(
            [[n, *box * [4, 2, 4, 2], score] for n, each in frames for box, score in each.objects], (-1, 6)
        )

    def maps(video):
        return ScoreMaps(*map(np.stack, zip(*((frame.cells, frame.attention) for frame in videos[video]), strict=True)))

    return [System("boxes", "model", {}, objects=objects), System("cells", "model", {}, maps=maps)]


@pytest.mark.integration
@each_kind
@pytest.mark.parametrize("unknown", [False, True])
def test_localisation_metrics(rng, kind, unknown):
    labels = {video: row if unknown else abs(row) for video, row in draw_labels(rng, [1, 5, 14]).items()}
    videos = {video: list(draw_frames(rng, video, row, kind)) for video, row in labels.items()}
    videos, labels = shuffled(rng, videos, labels)
    masked = {
        video: MaskedVideo([frame.mask for frame in frames].__iter__, 40, 120, *[labels[video] >= 0] * unknown)
        for video, frames in videos.items()
    }
    boxes, cells, _ = localisation_metrics(masked, spatial_systems(videos))
    frames, block = [frame for frame in naive.pool(videos.values()) if frame.label >= 0], np.ones((10, 15))
    expected = naive.detection_criteria(frames) | naive.pixel_metrics(frames, map(naive.paint, frames))
    assert values_of(boxes.metrics) == close_to(expected | {"attention": None})
    expected = naive.pixel_metrics(frames, [np.kron(frame.cells, block) for frame in frames])
    attention = naive.average(np.kron(each.attention, block / 150)[each.mask].sum() for each in frames if each.label)
    assert values_of(cells.metrics) == close_to(
        expected | {"rbdc": None, "tbdc": None, "attention": attention}, abs=1e-6
    )


def test_tracking_metrics(rng):
    def draw_people():
        ids = rng.permutation(3)[: rng.integers(4)].tolist()
        return {person: rng.uniform(0, 7) * np.array([1, 0, 1, 0]) + [0, 0, 10, 10] for person in ids}

    def renamed(frames):
        names = rng.permutation(50)
        rows = [(number, names[person], box) for number, people in enumerate(frames) for person, box in people.items()]
        return Trajectories(*map(np.array, zip(*rows, strict=True)))

    truth, found = ([draw_people() for _ in range(40)] for _ in range(2))
    counts = count_tracking_errors(renamed(truth), renamed(found))
    assert [counts.mota.value, counts.idf1.value] == close_to(naive.tracking_metrics(truth, found))
