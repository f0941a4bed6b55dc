"""Runs: the models that were evaluated with a store, each beside the best baselines of its own evaluation."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import datetime
from itertools import chain
from typing import Any

from features.errors import NotStored, StoreError
from features.evaluate.evaluation import Evaluation, Row
from features.recipe import unseeded
from features.report.columns import METRICS, Metric, better, value_of
from features.report.data import ModelInfo, family_of
from features.report.results import Family, best_baseline, by_protocol, families
from features.store.library import Library
from features.store.manifest import Root
from features.utils.safe_read import readable

DIGITS = 8  # of a run's key in tables


@dataclass(frozen=True)
class Run:
    """A model as a config evaluated it. Models that differ by their seed alone are one run.

    key         of its scores, or of those by its first seed
    evaluation  key of the evaluation; `result` is what it found
    families    protocol -> the figures of the model
    root        what the config refers to
    earlier     whether the config has been changed since
    """

    key: str
    dataset: str
    evaluation: str
    result: Evaluation
    families: Mapping[str, Family]
    root: Root
    earlier: bool = False

    @property
    def config(self) -> str:
        """The name of the config."""
        return self.root.config or ""

    @property
    def models(self) -> tuple[str, ...]:
        """The names of the model, one for each seed."""
        return tuple(member.system for member in next(iter(self.families.values())).members)

    @property
    def name(self) -> str:
        """The name of the model, without a seed if there are several."""
        return next(iter(self.families.values())).name

    @property
    def when(self) -> str:
        """Date and time of the run."""
        return f"{datetime.fromtimestamp(self.root.time):%Y-%m-%d %H:%M}"


@dataclass(frozen=True)
class Entry:
    """The figures of a run under one protocol: a row of the table."""

    run: Run
    protocol: str

    @property
    def family(self) -> Family:
        """The figures over all seeds."""
        return self.run.families[self.protocol]

    def value(self, metric: Metric) -> float | None:
        """A figure; the mean over seeds if there are several."""
        return value_of(self.family.mean, metric)

    def baseline(self, metric: Metric) -> Row | None:
        """The best baseline by a metric; None if models need not beat baselines in it."""
        rows = [row for row in self.run.result.rows if row.protocol == self.protocol]
        return best_baseline(rows, metric) if metric.compared else None

    def short_of(self, metric: Metric) -> bool:
        """Whether the figure is no better than that of the best baseline."""
        value, bar = self.value(metric), self.baseline(metric)
        return value is not None and bar is not None and not better(value, value_of(bar, metric) or 0.0, metric)

    def to_json(self) -> dict[str, Any]:
        """Plain JSON."""
        bars = {metric.key: bar for metric in METRICS if (bar := self.baseline(metric))}
        run = self.run
        return {
            **{"run": run.key, "dataset": run.dataset, "protocol": self.protocol, "config": run.config},
            **{"model": run.name, "seeds": len(self.family.members), "time": run.root.time, "earlier": run.earlier},
            "videos": len(run.result.videos),
            "figures": {name: figure.value for name, figure in self.family.mean.metrics.items()},
            "deviations": self.family.spreads,
            "best_baselines": {key: {"name": bar.system, "value": bar.metrics[key].value} for key, bar in bars.items()},
        }


def stored_runs(library: Library, earlier: bool = False) -> list[Run]:
    """The runs of the chosen configs, the newest first; with `earlier` also those before a config was changed."""
    found: dict[tuple[str, str, str], Run] = {}
    roots = [(root, False) for root in library.roots]
    roots += [(root, True) for root in library.earlier_roots] if earlier else []
    places = [
        (root, dataset, key, changed)
        for root, changed in roots
        for dataset, key in root.named.get("evaluation", {}).items()
        if library.store.has("evaluation", key)
    ]
    for run in chain.from_iterable(readable(places, lambda place: _runs(library, *place))):
        found.setdefault((run.root.project, run.config, run.key), run)  # a change may leave a model as it is
    return sorted(found.values(), key=lambda run: -run.root.time)


def _runs(library: Library, root: Root, dataset: str, key: str, earlier: bool) -> list[Run]:
    """The runs of one evaluation. Raises StoreError if it cannot be read."""
    with library.store.open("evaluation", key) as artifact:
        try:
            result = Evaluation.from_json(artifact.meta["statistics"]["result"])
        except StoreError as error:
            raise StoreError(f"{dataset} in {root.path} is left out: {error}; run its config once more") from None
    recipes = root.frozen.get("models", {})
    infos = [ModelInfo(name, family_of(unseeded(recipe), root.variants(name))) for name, recipe in recipes.items()]
    by_model: dict[str, dict[str, Family]] = {}
    for protocol, rows in by_protocol(result):
        for family in families(rows, infos):
            by_model.setdefault(family.mean.system, {})[protocol.name] = family
    scores = root.named["scores"]
    return [
        Run(scores[f"{dataset}/{model}"], dataset, key, result, found, root, earlier)
        for model, found in by_model.items()
    ]


def entries(runs: Sequence[Run], protocol: str | None = None) -> list[Entry]:
    """A row for each run that was judged under a protocol; None: under the first one of its config."""
    chosen = [(run, protocol or next(iter(run.families))) for run in runs]
    return [Entry(run, name) for run, name in chosen if name in run.families]


def best_first(listed: Sequence[Entry], metric: Metric) -> list[Entry]:
    """The rows by data set and protocol, and there by a figure, the best first. Other figures do not compare."""
    sign = -1 if metric.more_is_better else 1

    def place(entry: Entry) -> tuple[str, str, float]:
        value = entry.value(metric)
        return entry.run.dataset, entry.protocol, float("inf") if value is None else sign * value

    return sorted(listed, key=place)


def find_run(runs: Sequence[Run], word: str) -> Run:
    """The run that a user means by the first digits of its key, or by the present name of its config or model.

    Raises NotStored if there is none, and StoreError if there are several.
    """
    named = [run for run in runs if not run.earlier and word in (run.config, run.name, *run.models)]
    found = named or [run for run in runs if run.key.startswith(word)]
    if not found:
        raise NotStored(f"no run {word!r}; `features runs` lists them, with --earlier also those of changed configs")
    if len({run.key for run in found}) > 1:
        listed = ", ".join(f"{run.key[:DIGITS]} ({run.name}, {run.config}, {run.when})" for run in found)
        raise StoreError(f"{word!r} means {len(found)} runs: {listed}; give the first digits of one")
    return found[0]


# What a model that has learned from one data set reaches on another.


@dataclass(frozen=True)
class MatrixRow:
    """A model that has `learned` from one data set. `values` has its figure on each, None if it is undefined."""

    model: str
    learned: str
    values: tuple[float | None, ...]


@dataclass(frozen=True)
class Matrix:
    """One figure of all models on all data sets, each under the first protocol of its config.

    baselines  for each data set the best baseline and its figure; ("", 0) if there is none
    """

    metric: str
    tested: tuple[str, ...]
    rows: tuple[MatrixRow, ...]
    baselines: tuple[tuple[str, float], ...]

    @property
    def unjudged(self) -> list[str]:
        """The data sets on which a model has no figure, or that no model was judged on."""
        return [
            name
            for column, name in enumerate(self.tested)
            if not self.rows or any(row.values[column] is None for row in self.rows)
        ]

    def to_json(self) -> dict[str, Any]:
        """Plain JSON."""
        return asdict(self)


def matrix(library: Library, cells: Mapping[tuple[str, str], str], metric: Metric) -> Matrix:
    """The matrix of the runs in a store. `cells`: (learned from, tested on) -> name of the config that was run."""
    found: dict[tuple[str, str], dict[str, Entry]] = {}
    by_config = {config: pair for pair, config in cells.items()}
    for entry in reversed(entries(stored_runs(library))):
        if entry.run.config in by_config:
            found.setdefault(by_config[entry.run.config], {})[entry.run.name] = entry
    tested = tuple(dict.fromkeys(name for _, name in cells))
    models = {(model, tested.index(name)) for (name, _), by_model in found.items() for model in by_model}
    rows = []
    for model, learned in ((model, tested[place]) for model, place in sorted(models)):
        of_model = [found.get((learned, name), {}).get(model) for name in tested]
        rows.append(MatrixRow(model, learned, tuple(entry.value(metric) if entry else None for entry in of_model)))
    return Matrix(
        metric.title, tested, tuple(rows), tuple(_bar(found.get((name, name), {}), metric) for name in tested)
    )


def _bar(by_model: Mapping[str, Entry], metric: Metric) -> tuple[str, float]:
    """The best baseline beside any of these models."""
    for entry in by_model.values():
        if bar := entry.baseline(metric):
            return bar.system, value_of(bar, metric) or 0.0
    return "", 0.0
