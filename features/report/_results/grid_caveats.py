"""The caveat on the best model of a grid."""

from collections.abc import Sequence
from dataclasses import replace

from features.evaluate._caveats import OPTIONS_FROM_TEST_LABELS
from features.report.columns import MetricColumn
from features.report.results import SeedFamily
from features.report.runs import RunEntry


def with_grid_caveats(entries: Sequence[RunEntry], metric: MetricColumn) -> list[RunEntry]:
    """Add its caveat to the best model of each grid by this metric. Evaluations have it for their headline metric."""
    grids: dict[tuple[str, str, str], dict[int, float]] = {}
    for index, entry in enumerate(entries):
        grid, value = entry.run.root.frozen.get("grids", {}).get(entry.run.models[0]), entry.value(metric)
        if grid and value is not None and not entry.run.validation:
            grids.setdefault((entry.run.root.name, entry.run.evaluation, str(grid)), {})[index] = value
    choose = max if metric.more_is_better else min
    rivals = [values for values in grids.values() if len(values) > 1]
    best = {index for values in rivals for index, value in values.items() if value == choose(values.values())}
    return [_with_caveat(entry, OPTIONS_FROM_TEST_LABELS) if i in best else entry for i, entry in enumerate(entries)]


def _with_caveat(entry: RunEntry, caveat: str) -> RunEntry:
    members = (replace(row, caveats=tuple(dict.fromkeys((caveat, *row.caveats)))) for row in entry.family.members)
    families = {**entry.run.families, entry.protocol: SeedFamily(tuple(members))}
    return replace(entry, run=replace(entry.run, families=families))
