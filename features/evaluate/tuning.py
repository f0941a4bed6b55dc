"""What an evaluation says about tuning: that its videos are validation videos, or that test labels chose a model."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from statistics import fmean

from features.evaluate.caveats import OPTIONS_FROM_TEST_LABELS
from features.evaluate.evaluation import Evaluation, ResultRow


def on_validation_videos(evaluation: Evaluation) -> Evaluation:
    """Reword the caveats and notes of an evaluation's rows, which call the evaluated videos test videos."""

    def reworded(texts: Iterable[str]) -> tuple[str, ...]:
        return tuple(re.sub(r"\btest (?=video|label)", "validation ", text) for text in texts)

    rows = (replace(row, caveats=reworded(row.caveats), notes=reworded(row.notes)) for row in evaluation.rows)
    return replace(evaluation, rows=tuple(rows))


def with_grid_caveats(evaluation: Evaluation, grids: Mapping[str, str], families: Mapping[str, str]) -> Evaluation:
    """Add a caveat to the best model of each grid under each protocol, by the AUC and by the headline metric.

    `grids` and `families` map a model's name to that of its grid, if it has one, and to the ID that its seeds share.
    """
    groups: dict[tuple[str, str], dict[str, list[ResultRow]]] = defaultdict(lambda: defaultdict(list))
    for row in evaluation.rows:
        if row.system in grids:
            groups[row.protocol, grids[row.system]][families[row.system]].append(row)
    best = {(protocol, family) for (protocol, _), rivals in groups.items() for family in _best_families(rivals)}
    rows = (
        replace(row, caveats=(OPTIONS_FROM_TEST_LABELS, *row.caveats))
        if (row.protocol, families.get(row.system)) in best
        else row
        for row in evaluation.rows
    )
    return replace(evaluation, rows=tuple(rows))


def _best_families(rivals: Mapping[str, Sequence[ResultRow]]) -> set[str]:
    """Return the families with the highest mean over their seeds. A single one was not chosen from anything."""
    intervals = (row.uncertainty for rows in rivals.values() for row in rows if row.uncertainty)
    best: set[str] = set()
    for metric in {each.metric for interval in intervals for each in (interval, interval.headline) if each}:
        values = {family: [row.metrics[metric].value for row in rows] for family, rows in rivals.items()}
        means = {family: fmean(value or 0.0 for value in each) for family, each in values.items() if None not in each}
        best |= {family for family, mean in means.items() if len(means) > 1 and mean == max(means.values())}
    return best
