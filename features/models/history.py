"""The history of a training: the values that it logged, such as its loss, as a statistic of the model."""

import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np

from features.models.base import ProgressCallback
from features.models.progress import report_fraction, report_values

# The statistic: a list with name -> value for each call of `log`. A number that is not finite is None.
HISTORY = "history"
COUNTERS = ("step", "iteration", "epoch")  # names that tell when the other values were logged, finest first
MAX_ENTRIES = 10_000  # with the same names. Whoever opens the model reads its statistics

Entry = dict[str, Any]


class TrainingLog:
    """The parameter `log` of the user's `fit`.

    file  keeps the entries for an attempt that resumes; None if `fit` cannot resume
    """

    def __init__(self, progress: ProgressCallback, file: Path | None = None) -> None:
        self._progress, self._file = progress, file
        self._entries: list[Entry] = []
        self._earlier: dict[str, list[int]] = {}  # the entries of earlier attempts, which this one may repeat
        if file and file.exists():
            for line in file.read_bytes().splitlines():
                with suppress(ValueError):  # an attempt's first line, or one that was cut short
                    self._add(json.loads(line))
                if not line:
                    self._start_attempt()
        self._start_attempt()
        self._append("\n\n")

    def __call__(self, *parts: Any, done: float | None = None, **values: Any) -> None:
        """Log values, given as keywords or as a dict. `done` is the finished fraction of the training."""
        named = {str(name): value for part in parts if isinstance(part, Mapping) for name, value in part.items()}
        entry = {name: _plain(value) for name, value in (named | values).items()}
        words = [str(part) for part in parts if not isinstance(part, Mapping)]
        if line := " ".join(filter(None, [*words, format_values(entry)])):
            self._progress(line)
        if entry:
            report_values(entry)
            self._add(entry)
            self._append(json.dumps(entry) + "\n")
        if done is not None:
            report_fraction(min(1.0, max(0.0, float(done))))

    def _start_attempt(self) -> None:
        self._earlier = {}
        for number, entry in reversed(list(enumerate(self._entries))):
            self._earlier.setdefault(_identity(entry), []).append(number)

    def _add(self, entry: Entry) -> None:
        if self._earlier and (numbers := self._earlier.get(_identity(entry))):
            self._entries[numbers.pop()] = entry
        else:
            self._entries.append(entry)

    def _append(self, text: str) -> None:
        if self._file:
            with suppress(OSError), self._file.open("a", encoding="ascii") as file:  # not worth a training
                file.write(text)

    @property
    def history(self) -> list[Entry]:
        """The entries, for the statistic `HISTORY`."""
        return as_history(self._entries)


def _plain(value: Any) -> int | float | str:
    from features.extract.user_code import as_numbers  # lazy: every job imports this module

    array = None if isinstance(value, str) else as_numbers(value)
    if array is None or array.size != 1:
        return str(value)[:100]
    return float(array.item()) if array.dtype.kind == "f" else int(array.item())


def _identity(entry: Entry) -> str:
    """Return what a repeated entry has in common with the first: its names and counters, or else everything."""
    counted = any(name in entry for name in COUNTERS)
    kept = (name for name, value in entry.items() if name in COUNTERS or isinstance(value, str) or not counted)
    return json.dumps([list(entry), [entry[name] for name in kept]])


def format_values(values: Mapping[str, Any]) -> str:
    """Format logged values for one line.

    >>> format_values({"step": 120_000, "loss": 0.41237})
    'step 120000, loss 0.4124'
    """
    return ", ".join(f"{name} {value:{'.4g' if isinstance(value, float) else ''}}" for name, value in values.items())


def as_history(entries: Sequence[Entry]) -> list[Entry]:
    """Prepare entries for JSON. Of too many with the same names, those with the extreme values are kept."""
    by_names: dict[tuple[str, ...], list[int]] = {}
    for number, entry in enumerate(entries):
        by_names.setdefault(tuple(entry), []).append(number)
    kept = sorted(number for numbers in by_names.values() for number in _thinned(entries, numbers))
    return [{name: _finite(value) for name, value in entries[number].items()} for number in kept]


def _thinned(entries: Sequence[Entry], numbers: Sequence[int]) -> Sequence[int]:
    """Choose at most `MAX_ENTRIES` among the entries with these numbers, which have the same names."""
    if len(numbers) <= MAX_ENTRIES:
        return numbers
    names = [name for name in entries[numbers[0]] if name not in COUNTERS]
    values = np.array([[_as_float(entries[number][name]) for name in names] for number in numbers])
    return [numbers[row] for row in with_extremes(values, MAX_ENTRIES)]


def _as_float(value: Any) -> float:
    return float(value) if isinstance(value, int | float) and abs(value) < 1e300 else math.nan


def with_extremes(values: np.ndarray, count: int) -> list[int]:
    """Choose about `count` or fewer rows of float (rows, columns), so that each column's curve keeps its outline.

    These are the first and last row, and in evenly spaced bins each column's lowest, highest and first missing value.

    >>> with_extremes(np.array([[2, 2, 9, 2, 1, np.nan, 2, 2.0]]).T, 5)
    [0, 2, 4, 5, 7]
    """
    if len(values) <= count:
        return [*range(len(values))]

    is_missing = np.isnan(values)
    ranks = np.hstack([np.where(is_missing, -np.inf, values), np.where(is_missing, -np.inf, -values), is_missing])
    bins = max(1, (count - 2) // max(1, ranks.shape[1]))
    kept = {0, len(values) - 1}
    for start, stop in pairwise(np.linspace(0, len(values), bins + 1).astype(int)):
        kept.update((start + ranks[start:stop].argmax(axis=0)).tolist())
    return sorted(kept)


def _finite(value: Any) -> Any:
    return None if isinstance(value, float) and not math.isfinite(value) else value


def loss_history(
    counter: str, counts: Iterable[int], losses: Iterable[Sequence[float]], names: Sequence[str], **labels: str
) -> list[Entry]:
    """Convert a built-in trainer's rows of losses to a history. Columns without a name are left out."""
    rows = zip(counts, losses, strict=False)
    return as_history([{**labels, counter: at, **dict(zip(names, row, strict=False))} for at, row in rows])


def single_values(history: Sequence[Entry]) -> dict[str, float]:
    """Return the finite numbers whose name was logged with no other value, such as a count of parameters."""
    logged: dict[str, list[Any]] = {}
    for entry in history:
        for name in (name for name in entry if name not in COUNTERS):
            logged.setdefault(name, []).append(entry[name])
    constant = {name: values[0] for name, values in logged.items() if values.count(values[0]) == len(values)}
    return {name: value for name, value in constant.items() if isinstance(value, int | float)}


def read_histories(statistics: Mapping[str, Any]) -> Iterator[tuple[str, list[Entry]]]:
    """Yield the name and the history of each fold of a model, or "" and its only history."""
    folds = statistics.get("facts") if "folds" in statistics else None
    parts = {f"fold {n + 1}": facts for n, facts in enumerate(folds)} if isinstance(folds, list) else {"": statistics}
    for name, facts in parts.items():
        with suppress(TypeError, ValueError, LookupError, AttributeError):  # a plug-in may use these names otherwise
            if history := [dict(entry) for entry in facts.get(HISTORY) or _earlier_history(facts)]:
                yield name, history


def _earlier_history(statistics: Mapping[str, Any]) -> list[Entry]:
    """Return the total loss of a built-in model that was stored without a history."""
    if blocks := statistics.get("blocks"):  # of LBR-SPR
        return [
            ({"block": f"{block['row']},{block['column']}"} if blocks[1:] else {})
            | {"epoch": number + 1, "loss": row[2]}
            for block in blocks
            for number, row in enumerate(block["losses"])
        ]
    return [
        {"step": min(100 * number, statistics.get("steps", math.inf)), "loss": row[0]}
        if isinstance(row, list)
        else {"epoch": number, "loss": row}
        for number, row in enumerate(statistics.get("losses", ()), start=1)
    ]
