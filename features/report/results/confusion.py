"""The confusion tables of models that predict anomaly classes."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from features.datasets.base import NORMAL
from features.evaluate.metrics.classification import CLASS_ACCURACY, accuracy
from features.report.results.tables import SeedFamily
from features.utils.text.formatting import format_percent


@dataclass(frozen=True)
class ConfusionTable:
    """The counts behind one accuracy `metric`, summed over a model's seeds. A row is a true class."""

    metric: str
    title: str
    classes: Sequence[str]
    counts: Sequence[Sequence[int]]


def confusion_tables(family: SeedFamily) -> list[ConfusionTable]:
    """Return a model's tables of videos and of windows. Most models have none."""
    return [_table(family, metric) for metric in family.members[0].confusion]


def _table(family: SeedFamily, metric: str) -> ConfusionTable:
    total: dict[str, Counter[str]] = {}
    for member in family.members:
        for truth, row in member.confusion[metric].items():
            total.setdefault(truth, Counter()).update(row)
    classes = sorted(set(total).union(*total.values()), key=lambda name: (name == NORMAL, name))
    unit = "videos" if metric == CLASS_ACCURACY else "windows"
    seeds = f", summed over {len(family.members)} seeds" if len(family.members) > 1 else ""
    right = format_percent(accuracy(total).value or 0.0)
    title = f"{family.name}: {unit} by true class (rows) and predicted class{seeds}; {right} % are right"
    counts = [[total.get(truth, Counter())[predicted] for predicted in classes] for truth in classes]
    return ConfusionTable(metric, title, classes, counts)
