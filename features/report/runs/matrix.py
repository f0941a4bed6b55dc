"""Cross-dataset evaluation: models trained on one dataset and tested on another."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

from features.evaluate.caveats import is_trained_on_dataset
from features.report.results.columns import MetricColumn, metric_value
from features.report.runs.rows import RunEntry, list_runs, run_entries
from features.store.library import Library


@dataclass(frozen=True)
class MatrixRow:
    """A model trained on the dataset `learned`. `values` holds its metric on each test dataset, or None.

    `caveats` has the caveats of each value.
    """

    model: str
    learned: str
    values: tuple[float | None, ...]
    caveats: tuple[tuple[str, ...], ...] = ()


@dataclass(frozen=True)
class CrossDatasetMatrix:
    """One metric for all models on all datasets, each under the first protocol of its config.

    baselines  name and value of the best baseline for each dataset; ("", 0) if there is none
    """

    metric: str
    tested: tuple[str, ...]
    rows: tuple[MatrixRow, ...]
    baselines: tuple[tuple[str, float], ...]

    @property
    def unevaluated(self) -> list[str]:
        """The test datasets for which at least one model has no result, or all of them if there are no models."""
        return [
            name
            for column, name in enumerate(self.tested)
            if not self.rows or any(row.values[column] is None for row in self.rows)
        ]

    def to_json(self) -> dict[str, Any]:
        """Return a JSON-serialisable dict."""
        return asdict(self)


def build_matrix(library: Library, cells: Mapping[tuple[str, str], str], metric: MetricColumn) -> CrossDatasetMatrix:
    """Build the cross-dataset matrix from stored runs. `cells` maps (training, test) datasets to config names."""
    by_cell: dict[tuple[str, str], dict[str, RunEntry]] = {}
    by_config = {config: pair for pair, config in cells.items()}
    for entry in reversed(run_entries(list_runs(library))):
        if entry.run.config in by_config:
            by_cell.setdefault(by_config[entry.run.config], {})[entry.run.name] = entry
    tested = tuple(dict.fromkeys(name for _, name in cells))
    models = {(model, tested.index(name)) for (name, _), by_model in by_cell.items() for model in by_model}
    rows = []
    for model, trained_on in ((model, tested[index]) for model, index in sorted(models)):
        of_model = [by_cell.get((trained_on, name), {}).get(model) for name in tested]
        values = tuple(entry.value(metric) if entry else None for entry in of_model)
        caveats = tuple(_cell_caveats(entry) if entry else () for entry in of_model)
        rows.append(MatrixRow(model, trained_on, values, caveats))
    return CrossDatasetMatrix(
        metric.title,
        tested,
        tuple(rows),
        tuple(_cell_baseline(by_cell.get((name, name), {}), metric) for name in tested),
    )


def _cell_caveats(entry: RunEntry) -> tuple[str, ...]:
    """Return a result's caveats, without the training dataset, which has a column."""
    return tuple(caveat for caveat in entry.family.mean.caveats if not is_trained_on_dataset(caveat))


def _cell_baseline(by_model: Mapping[str, RunEntry], metric: MetricColumn) -> tuple[str, float]:
    """Return the name and value of the best baseline from the first of these entries that has one."""
    for entry in by_model.values():
        if baseline := entry.baseline(metric):
            return baseline.system, metric_value(baseline, metric) or 0.0
    return "", 0.0
