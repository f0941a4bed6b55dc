"""Models beside their best baseline, with 95 % intervals. Part of `bench.summary`."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from statistics import mean, stdev

import numpy as np

from features.evaluate.evaluation import Evaluation, ResultRow, System, evaluate
from features.evaluate.protocols import find_protocols
from features.evaluate.scores import Scores
from features.models.unusual.measurements.speeds import gated_window_speeds
from features.report.results.columns import HEADLINE_METRIC
from features.report.results.tables import best_baseline
from features.store.library import Library

WINDOW_SPEED = "window speed"
Smoothing = Callable[[np.ndarray, float], np.ndarray]


@dataclass(frozen=True)
class Comparison:
    """The micro AUC of a model in percent, for each seed, and that of its best baseline.

    interval, lead  the 95 % intervals of the mean over seeds, and of its lead; None if there are too few videos
    """

    model: str
    aucs: list[float]
    interval: Sequence[float] | None
    baseline: str
    baseline_auc: float
    lead: Sequence[float] | None

    def cells(self) -> dict[str, str]:
        """Format the result, its interval, the baseline and the interval of the lead."""
        spread = f" ± {stdev(self.aucs):.1f}" if len(self.aucs) > 1 else ""
        return {
            "result": f"{mean(self.aucs):.1f}{spread}",
            "interval": format_interval(self.interval),
            "baseline": f"{self.baseline_auc:.1f} ({self.baseline.removesuffix(' (smoothed)')})",
            "lead": format_interval(self.lead),
        }


def format_interval(bounds: Sequence[float] | None) -> str:
    """Format an interval of fractions in percent."""
    return "too few videos" if bounds is None else f"{100 * bounds[0]:.1f} to {100 * bounds[1]:.1f}"


def read_evaluation(library: Library) -> Evaluation:
    """Return the evaluation of a project with one dataset."""
    (dataset,) = library.datasets()
    with library.read_named(dataset, "evaluation") as stored:
        return Evaluation.from_json(stored.meta["statistics"]["result"])


def compare(evaluation: Evaluation, protocol: str) -> Iterator[Comparison]:
    """Yield each model of an evaluation, with its seeds as one."""
    rows = {row.system: row for row in evaluation.rows if row.protocol == protocol}
    for row in (row for row in rows.values() if row.role == "model"):
        family = row.family_uncertainty or row.uncertainty
        best = best_baseline(list(rows.values()), HEADLINE_METRIC, row)
        assert family is not None and best is not None
        if family.systems[0] == row.system:
            name = row.system.rpartition(" ")[0] if len(family.systems) > 1 else row.system
            aucs = [micro_auc(rows[seed]) for seed in family.systems]
            yield Comparison(name, aucs, family.interval, best.system, micro_auc(best), family.leads.get(best.system))


def micro_auc(row: ResultRow) -> float:
    """Return the micro AUC in percent."""
    value = row.metrics["micro_auc"].value
    assert value is not None
    return 100 * value


def labels_under(library: Library, protocol: str) -> dict[str, np.ndarray]:
    """Return video ID -> frame labels of the videos that a protocol evaluates. Merged training videos are normal."""
    (dataset,) = library.datasets()
    listed = library.dataset(dataset)
    merges = find_protocols([protocol])[0].merges
    merged = [video for video in listed.values() if video.split == "train" and merges]
    labels = {video.id: np.zeros(video.frames, np.int8) for video in merged}
    return labels | {name: listed[name].labels for name in read_evaluation(library).videos}


def compare_with_window_speed(library: Library, protocol: str, smooth: Smoothing | None = None) -> list[Comparison]:
    """Like `compare`, with one more baseline: each frame's highest speed of 3 x 3 cells of `motion`.

    It is the speed cue of `unusual` without anything that is fitted. `smooth` is the models' own smoothing.
    """
    evaluation, (dataset,) = read_evaluation(library), library.datasets()
    listed = library.dataset(dataset)
    labels = labels_under(library, protocol)
    videos = [listed[name] for name in labels]
    speeds = {}
    for video in videos:
        with library.read(dataset, video.id, "motion") as motion:
            highest = gated_window_speeds(motion["motion"][:])[0].max(axis=(1, 2))
        speeds[video.id] = smooth(highest, video.fps) if smooth else highest
    systems = [System(WINDOW_SPEED, "baseline", speeds)]
    for row in (row for row in evaluation.rows if row.role == "model" and row.protocol == protocol):
        with library.read_named(f"{dataset}/{row.system}", "scores") as stored:
            scores = {video.id: Scores(stored).frames(library.source(dataset, video.id)) for video in videos}
        family = row.family_uncertainty.systems[0] if row.family_uncertainty else ""
        systems.append(System(row.system, "model", scores, family=family))
    extra = evaluate(systems, labels, find_protocols([protocol]))
    pairs = zip(compare(evaluation, protocol), compare(extra, protocol), strict=True)
    return [max(pair, key=lambda each: each.baseline_auc) for pair in pairs]
