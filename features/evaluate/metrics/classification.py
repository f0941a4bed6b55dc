"""The accuracy and confusion tables of a model that also predicts each video's anomaly class."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from features.evaluate.metrics.frame_level import MetricValue

CLASS_ACCURACY, WINDOW_CLASS_ACCURACY = "class_accuracy", "window_class_accuracy"
# True class -> predicted class -> count
Confusion = Mapping[str, Mapping[str, int]]


@dataclass(frozen=True)
class Classification:
    """One video's true and predicted class, and how many of its windows were given each class."""

    truth: str
    predicted: str
    windows: Mapping[str, int] = field(default_factory=dict)


def confusion_tables(videos: Iterable[Classification]) -> dict[str, Confusion]:
    """Return the confusion table behind each accuracy metric: that of the videos, and that of their windows."""
    tables: dict[str, dict[str, Counter[str]]] = {CLASS_ACCURACY: {}, WINDOW_CLASS_ACCURACY: {}}
    for video in videos:
        tables[CLASS_ACCURACY].setdefault(video.truth, Counter())[video.predicted] += 1
        if video.windows:
            tables[WINDOW_CLASS_ACCURACY].setdefault(video.truth, Counter()).update(video.windows)
    return {name: {truth: dict(row) for truth, row in table.items()} for name, table in tables.items() if table}


def accuracy(table: Confusion) -> MetricValue:
    """Return the fraction of a confusion table that is on its diagonal."""
    right = sum(row.get(truth, 0) for truth, row in table.items())
    return MetricValue(right / sum(sum(row.values()) for row in table.values()))
