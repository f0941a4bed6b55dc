"""The coverage, width and power of the 95 % intervals, how often equal methods differ, and what the intervals cost.

    python -m bench.intervals

Test sets are drawn with replacement from a pool of scored videos, whose own result is the true value. The cost is
measured on the labels of UCF-Crime's 290 test videos, for five seeds of a model with random clip scores and the
baselines that need no features. Needs external data (docs/development/testing.md).
"""

import json
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from unittest import mock

import numpy as np
from sklearn.metrics import average_precision_score, roc_auc_score

from bench.support.machine import save, shared
from bench.support.test_sets import ShanghaiTech, Videos, minus_length, simulate, simulate_misses, ucf_crime_regression
from features.datasets.base import NORMAL
from features.evaluate.baselines.catalogue import available_baselines
from features.evaluate.evaluation import System, evaluate
from features.evaluate.metrics.frame_level import LabelledFrames, pool_frames
from features.evaluate.metrics.intervals import CONFIDENCE, Bounds, ProtocolIntervals
from features.evaluate.protocols import find_protocols

SEEDS, CLIP_FRAMES = 5, 16
TRIALS, TRAINED_SEEDS, SEED_COUNTS = 1000, 18, (1, 2, 3, 5)
SIZES = 6, 12, 48, 199
RIVALS, RIVAL_VIDEOS = 4, 24
GRID_SIZES, GRID_VIDEOS, GRID_FRAMES, GRID_ROUNDS = (20, 200), 12, 160, 3
Size = int | tuple[int, int]  # of a test set: videos of any kind, or abnormal and normal ones


def main() -> None:
    """Run the benchmark, then print and save the results."""
    data = ShanghaiTech()
    seeds, ucf = data.arnet(TRAINED_SEEDS), ucf_crime_regression(ucf_crime()[0])
    baseline = minus_length(seeds[0])
    pools: dict[str, tuple[Videos, Videos, Sequence[Size]]] = {
        "logistic regression": (data.logistic_regression(), baseline, [18, 36, 72]),
        "AR-Net": (seeds[0], baseline, [(4, 60), (8, 60), (8, 28), (12, 0), (20, 60), (44, 155)]),
        "UCF-Crime": (ucf, minus_length(ucf), [12, 48, 199]),
        "simulated": (*simulate(1.8, 0), [(4, 4), (4, 60), (8, 60)]),
        "simulated, uneven lengths": (*simulate(1.8, 1.1), [(8, 60), (18, 18)]),
        "simulated, rare errors": (*simulate(3.3, 0.3), [(size, 0) for size in SIZES]),
        "simulated, one in ten missed": (*simulate_misses(3.3, 0.1), SIZES),
        "simulated, alike": (*simulate_misses(2, 0), [6, 48]),
        "simulated, weaker rival": (simulate(1.8, 0)[0], simulate(1.3, 0)[1], [(size, 0) for size in SIZES]),
    }
    result = {
        "coverage": {
            name: {str(size): coverage(model, rival, size) for size in sizes}
            for name, (model, rival, sizes) in pools.items()
        },
        "false_verdicts": {"AR-Net": false_verdicts(seeds), "simulated": false_verdicts(simulated_seeds())},
        "false_verdicts_over_rivals": false_verdicts_over_rivals(),
        "added_time": added_time(),
        "grid_time": {f"{count} seeds": grid_time(count) for count in (1, SEEDS)},
    }
    print(json.dumps(result, indent=1))
    save("intervals", result)


def added_time() -> float:
    """Return the CPU time of the intervals over that of the rest of the same evaluation."""
    labels, classes = ucf_crime()
    rng, spent = np.random.default_rng(0), []
    systems = [
        System(
            f"model {seed}", "model", {video: clip_scores(rng, row) for video, row in labels.items()}, family="model"
        )
        for seed in range(SEEDS)
    ]
    systems += [
        System(each.name, "baseline", {video: each.compute({}, len(row)) for video, row in labels.items()})
        for each in available_baselines(())
    ]

    def timed(method):
        def call(*arguments):
            start = time.process_time()
            result = method(*arguments)
            spent.append(time.process_time() - start)
            return result

        return call

    with ExitStack() as stack:
        for name in ("jackknife", "include", "of"):
            stack.enter_context(mock.patch.object(ProtocolIntervals, name, timed(getattr(ProtocolIntervals, name))))
        start = time.process_time()
        evaluate(systems, labels, find_protocols(["raw"]), classes=classes)
        return sum(spent) / (time.process_time() - start - sum(spent))


def grid_time(seeds: int) -> dict[str, float]:
    """Return the median CPU seconds that a small and a large grid take to evaluate, and their ratio.

    Every model gets a lead over every other. The test set is as small as Ped2's, so that these pairs weigh most.
    """
    rng, row = np.random.default_rng(0), (np.arange(GRID_FRAMES) < GRID_FRAMES // 2).astype(np.int8)
    labels = dict.fromkeys(map(str, range(GRID_VIDEOS)), row)
    systems = [
        System(str(number), "model", {video: rng.normal(row) for video in labels}, family=str(number // seeds))
        for number in range(max(GRID_SIZES))
    ]

    def cpu_seconds(models: int) -> float:
        start = time.process_time()
        evaluate(systems[:models], labels, find_protocols(["raw"]))
        return time.process_time() - start

    small, large = np.median([list(map(cpu_seconds, GRID_SIZES)) for _ in range(GRID_ROUNDS)], axis=0).tolist()
    return {"small": small, "large": large, "ratio": large / small}


def ucf_crime() -> tuple[dict[str, np.ndarray], dict[str, str]]:
    """Return the frame labels and the class of each test video."""
    labels, classes = {}, {}
    for video in json.loads(shared("data", "ucf_crime", "test_annotation.json").read_text(encoding="utf-8")):
        labels[video["name"]] = row = np.zeros(video["frames"], np.int8)
        for first, last in video["intervals"]:
            row[first - 1 : last] = 1
        classes[video["name"]] = video["class"] if row.any() else NORMAL
    return labels, classes


def clip_scores(rng: np.random.Generator, labels: np.ndarray) -> np.ndarray:
    clips = labels[::CLIP_FRAMES] + rng.normal(size=len(labels[::CLIP_FRAMES])) + rng.normal()
    return np.repeat(clips, CLIP_FRAMES)[: len(labels)]


def coverage(model: Videos, rival: Videos, size: Size) -> dict[str, float]:
    """Draw test sets, and describe their intervals.

    auc, lead, ap   the fraction of these intervals that hold the true value
    width           the mean for the AUC, next to its median and 95th percentile
    interval_score  the mean of the AUC's width plus 40 times its distance from the true value; lower is better
    power           the fraction of the leads that are significant
    """
    rng, abnormal = np.random.default_rng(0), np.array([video.labels.any() for video in model])
    counts = size if isinstance(size, tuple) else (size,)
    groups = [np.flatnonzero(each) for each in ((abnormal, ~abnormal) if len(counts) > 1 else (abnormal | True,))]
    weights = sum(np.isin(np.arange(len(model)), rows) * n / len(rows) for rows, n in zip(groups, counts, strict=True))
    auc, ap = (pooled(metric, model, weights) for metric in (roc_auc_score, average_precision_score))
    lead = auc - pooled(roc_auc_score, rival, weights)
    found: list[list[Bounds | None]] = []
    while len(found) < TRIALS:
        rows = np.concatenate([rng.choice(group, count) for group, count in zip(groups, counts, strict=True)])
        by_auc, by_ap = ProtocolIntervals("micro_auc"), ProtocolIntervals("ap")
        for intervals, name, videos in ((by_auc, "model", model), (by_auc, "rival", rival), (by_ap, "model", model)):
            intervals.add(name, [videos[row] for row in rows])
        if (result := by_auc.of(["model"], [["rival"]])).interval:
            found.append([result.interval, result.leads["rival"], by_ap.of(["model"]).interval])
    (low, high), truths = np.array(found, np.float64).transpose(2, 0, 1), np.array([auc, lead, ap])
    covered = dict(zip(("auc", "lead", "ap"), ((low <= truths) & (truths <= high)).mean(axis=0).tolist(), strict=True))
    widths, misses = (high - low)[:, 0], np.abs(auc - np.clip(auc, low[:, 0], high[:, 0]))
    return {
        "true_auc": auc,
        "width": float(widths.mean()),
        **covered,
        "median_width": float(np.median(widths)),
        "p95_width": float(np.quantile(widths, 0.95)),
        "interval_score": float(np.mean(widths + 2 / (1 - CONFIDENCE) * misses)),
        "true_lead": lead,
        "power": float(np.mean((low[:, 1] > 0) | (high[:, 1] < 0))),
    }


def pooled(metric: Callable[..., float], videos: Videos, weights: np.ndarray) -> float:
    """Return a metric of scikit-learn over all frames, with a weight for each video."""
    frames = pool_frames(dict(zip(map(str, range(len(videos))), videos, strict=True)))
    return float(metric(frames.labels, frames.scores, sample_weight=weights.repeat([len(v.labels) for v in videos])))


def false_verdicts(seeds: Sequence[Videos]) -> dict[int, float]:
    """Return number of seeds per side -> how often one method differs significantly from itself with other seeds."""
    rng, intervals = np.random.default_rng(0), ProtocolIntervals("micro_auc")
    for seed, videos in enumerate(seeds):
        intervals.add(str(seed), videos)

    def is_significant(count: int) -> bool:
        ours, theirs = rng.permutation(len(seeds))[: 2 * count].astype(str).reshape(2, count).tolist()
        low, high = intervals.of(ours, [theirs]).leads[theirs[0]]
        return not low <= 0 <= high

    return {count: float(np.mean([is_significant(count) for _ in range(TRIALS)])) for count in SEED_COUNTS}


def false_verdicts_over_rivals() -> dict[str, float]:
    """Return how often any of several equal rivals differs significantly, without and with Holm's correction.

    Each has one seed, and its own errors on each video, so no rival is better on the population of videos.
    """
    rng = np.random.default_rng(0)
    labels = [np.repeat(np.array([0, number % 2], np.int8), (20, 10)) for number in range(RIVAL_VIDEOS)]
    rivals = [[str(number)] for number in range(RIVALS)]
    verdicts = []
    for _ in range(TRIALS):
        intervals = ProtocolIntervals("micro_auc")
        for (name,) in (["ours"], *rivals):
            intervals.add(name, [LabelledFrames(row, rng.normal(1.5 * row + rng.normal(0, 0.5))) for row in labels])
        leads = intervals.of(["ours"], rivals).leads.values()
        uncorrected = any(not low <= 0 <= high for low, high in leads)
        verdicts.append([uncorrected, bool(intervals.significant(["ours"], rivals))])
    return dict(zip(("uncorrected", "holm"), np.mean(verdicts, axis=0).tolist(), strict=True))


def simulated_seeds() -> list[Videos]:
    """Return seeds that differ in their quality, on 200 videos that hardly differ: the hardest case for a verdict."""
    rng, labels = np.random.default_rng(0), np.repeat(np.array([0, 1], np.int8), (20, 10))
    noise = rng.normal(size=(200, len(labels)))
    return [[LabelledFrames(labels, row + gain * labels) for row in noise] for gain in rng.normal(1.5, 0.3, 200)]


if __name__ == "__main__":
    main()
