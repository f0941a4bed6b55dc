"""What the figures say: tables, each model against the best baseline and over its seeds, and the headline."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from statistics import fmean, stdev
from typing import Generic, TypeVar

from features.evaluate.evaluation import Evaluation, Place, ProtocolInfo, Row
from features.evaluate.metrics import Figure
from features.report.columns import HEADLINE, PLACES, Metric, better, figure_of, value_of
from features.report.data import ModelInfo, ReportData
from features.utils.formatting import count, percent

AnyRow = TypeVar("AnyRow", Row, Place)
# Models whose curves are drawn, beside the best baseline: more would hide each other.
MOST_CURVES = 2
BEST_BASELINES = 3  # in the short table


@dataclass(frozen=True)
class Table(Generic[AnyRow]):
    """Rows of systems that were judged alike, best first.

    compared  all rows that were judged alike: a model has to beat the best baseline among them
    families  system -> its family, if the rows are means over seeds
    """

    rows: Sequence[AnyRow]
    compared: Sequence[AnyRow]
    protocol: ProtocolInfo | None = None
    families: Mapping[str, "Family"] = field(default_factory=dict)

    def short_of(self, row: AnyRow, metric: Metric) -> str:
        """The best baseline by this metric if a model does not beat it, else ""."""
        rival = best_baseline(self.compared, metric) if row.role == "model" and metric.compared else None
        value = value_of(row, metric)
        if rival is None or value is None or better(value, value_of(rival, metric) or 0.0, metric):
            return ""
        return rival.system

    def verdict(self, row: AnyRow) -> tuple[bool | None, str]:
        """Whether a model beats the best baseline, and in words by how much; what oracles reach stands beside it."""
        beats, words = judge(row, best_baseline(self.compared, HEADLINE))
        return beats, words + _within(row, self.compared)


@dataclass(frozen=True)
class Family:
    """The rows of models that differ by their seed alone, under one protocol. Most families have one member."""

    members: tuple[Row, ...]

    @property
    def name(self) -> str:
        """The members' common name: without a number, or "seed" and a number, at the end."""
        names = [member.system for member in self.members]
        stems = {re.sub(r"[\W_]*(seed)?[\W_]*\d*$", "", name, flags=re.IGNORECASE) for name in names}
        return names[0] if len(names) == 1 or len(stems) > 1 else stems.pop() or names[0]

    @cached_property
    def mean(self) -> Row:
        """The first member's row with the means of all members. A figure that one member lacks has no mean."""
        keys = dict.fromkeys(key for member in self.members for key in member.metrics)
        return replace(self.members[0], metrics={key: self._mean(key) for key in keys}, notes=())

    def _mean(self, key: str) -> Figure:
        if values := self.values(key):
            return Figure(fmean(values))
        reasons = [member.metrics[key].reason for member in self.members if key in member.metrics]
        return Figure(None, next(filter(None, reasons), ""))

    def values(self, key: str) -> list[float]:
        """A figure of all members; empty if one member lacks it."""
        found = [member.metrics.get(key, Figure()).value for member in self.members]
        known = [value for value in found if value is not None]
        return known if len(known) == len(found) else []

    @property
    def spreads(self) -> dict[str, float]:
        """Metric's key -> sample standard deviation over the members, of the figures that all members have."""
        several = {key: self.values(key) for key in self.mean.metrics}
        return {key: stdev(values) for key, values in several.items() if len(values) > 1}


def families(rows: Sequence[Row], models: Sequence[ModelInfo]) -> list[Family]:
    """The models among the rows of one protocol. A family stands in the place of its first member."""
    family_of = {model.name: model.family for model in models}
    found: dict[str, list[Row]] = {}
    for row in rows:
        if row.role == "model":
            found.setdefault(family_of.get(row.system) or f"name {row.system}", []).append(row)
    return [Family(tuple(members)) for members in found.values()]


def by_protocol(evaluation: Evaluation) -> list[tuple[ProtocolInfo, list[Row]]]:
    """The protocols that have rows, with their rows."""
    found = [(each, [row for row in evaluation.rows if row.protocol == each.name]) for each in evaluation.protocols]
    return [(protocol, rows) for protocol, rows in found if rows]


def headline_rows(evaluation: Evaluation) -> list[Row]:
    """The rows of the first protocol that has any: the headline speaks of them."""
    return next((rows for _, rows in by_protocol(evaluation)), [])


def tables(data: ReportData) -> list[Table[Row]]:
    """One table for each protocol. Notes on the whole evaluation stand beside each model."""
    whole = (*data.evaluation.notes, *data.evaluation.warnings)
    made = []
    for protocol, rows in by_protocol(data.evaluation):
        noted = [replace(row, notes=(*row.notes, *whole)) if row.role == "model" else row for row in rows]
        made.append(Table(best_first(noted), rows, protocol))
    return made


def short_table(data: ReportData) -> Table[Row] | None:
    """The models and the best baselines under the first protocol; None without figures."""
    for table in tables(data)[:1]:
        best = [row for row in table.rows if row.role == "baseline"][:BEST_BASELINES]
        return replace(table, rows=[replace(row, notes=()) for row in table.rows if row.role == "model" or row in best])
    return None


def seed_tables(data: ReportData) -> list[Table[Row]]:
    """The same over seeds: a row of means for each family of several models."""
    made = []
    for protocol, rows in by_protocol(data.evaluation):
        several = {each.mean.system: each for each in families(rows, data.models) if len(each.members) > 1}
        if several:
            made.append(Table(best_first([each.mean for each in several.values()]), rows, protocol, several))
    return made


def place_table(evaluation: Evaluation) -> Table[Place]:
    """Systems that score objects, models before baselines, with the figures of `PLACES`."""
    ordered = sorted(evaluation.places, key=lambda place: (place.role != "model", _rank(place, PLACES[0])))
    return Table(ordered, evaluation.places)


def class_rows(evaluation: Evaluation) -> list[Row]:
    """The rows with figures for each class of anomaly, under the first protocol that has any; models first."""
    return _of_one_protocol([row for row in evaluation.rows if row.classes])


def camera_rows(evaluation: Evaluation) -> list[Row]:
    """The rows with figures for each camera, in the same way."""
    return _of_one_protocol([row for row in evaluation.rows if row.cameras])


def _of_one_protocol(rows: Sequence[Row]) -> list[Row]:
    """Those under the protocol of the first row: models first, then the best first."""
    return sorted(
        best_first([row for row in rows if row.protocol == rows[0].protocol]), key=lambda row: row.role != "model"
    )


def best_first(rows: Sequence[Row]) -> list[Row]:
    """The rows by falling micro AUC, those without one last."""
    return sorted(rows, key=_rank)


def _rank(row: Row | Place, metric: Metric = HEADLINE) -> float:
    value = value_of(row, metric)
    return 1.0 if value is None else -value


def best_baseline(rows: Sequence[AnyRow], metric: Metric) -> AnyRow | None:
    """The baseline with the best value of a metric, the first of equals; None if no baseline has a value."""
    known = [(value, row) for row in rows if row.role == "baseline" and (value := value_of(row, metric)) is not None]
    choose = max if metric.more_is_better else min
    return choose(known, key=lambda pair: pair[0])[1] if known else None


def judge(row: Row | Place, baseline: Row | Place | None) -> tuple[bool | None, str]:
    """Whether a model's micro AUC beats the best baseline's, and the verdict in words. None: nobody can tell."""
    value = value_of(row, HEADLINE)
    if value is None:
        return None, f"cannot be judged: its micro AUC is undefined{_why(row)}"
    if baseline is None:
        return None, "no baseline to judge it by"
    bar = value_of(baseline, HEADLINE) or 0.0
    if value > bar:
        return True, f"{100 * (value - bar):+.2f} points over {baseline.system}"
    return False, f"has shown nothing beyond {baseline.system} ({percent(bar)})"


def _within(row: Row | Place, compared: Sequence[Row | Place]) -> str:
    """The lowest oracle that a model does not exceed, in words; "" if it exceeds them all."""
    value = value_of(row, HEADLINE)
    bounds = [(value_of(each, HEADLINE), each.system) for each in compared if each.role == "oracle"]
    over = sorted((bar, name) for bar, name in bounds if bar is not None and value is not None and bar >= value)
    return f"; within what {over[0][1]} gives ({percent(over[0][0])})" if over else ""


def beaten(data: ReportData) -> bool:
    """Whether no model beats the best baseline under the first protocol; of several seeds, their mean counts."""
    rows = headline_rows(data.evaluation)
    baseline = best_baseline(rows, HEADLINE)
    judged = [judge(family.mean, baseline)[0] for family in families(rows, data.models)]
    return False in judged and True not in judged


def ranked_families(evaluation: Evaluation, models: Sequence[ModelInfo]) -> list[Family]:
    """The models under the first protocol, best mean micro AUC first."""
    return sorted(families(headline_rows(evaluation), models), key=lambda family: _rank(family.mean))


def curves_to_show(evaluation: Evaluation, models: Sequence[ModelInfo]) -> list[str]:
    """The systems whose curves are drawn: the first model of the config, the best other model, the best baseline."""
    names = [model.name for model in models]
    best = [family.mean.system for family in ranked_families(evaluation, models)] or names
    baseline = best_baseline(headline_rows(evaluation), HEADLINE)
    return [*list(dict.fromkeys([*names[:1], *best]))[:MOST_CURVES], *([baseline.system] if baseline else [])]


def unjudged(data: ReportData) -> tuple[str, str] | None:
    """Why there are no figures though videos were scored, and what to do about it; None if there are figures."""
    if not data.videos or not data.scorers or data.evaluation.rows:
        return None
    if any(video.labels is not None for video in data.videos):
        return "no protocol of the config can judge these scores", "add the protocol raw"
    return "no test video has labels", data.labelling


def headline(data: ReportData) -> str:
    """The result in one sentence, with the protocol that it holds under."""
    if not data.videos:
        why = "could be used: the failures below say why" if data.failures else "is in this data set"
        return f"No test video {why}."
    if not data.evaluation.rows:
        videos = count(len(data.videos), "video")
        if reason := unjudged(data):
            return f"{videos} scored by {', '.join(data.scorers)}; there are no figures, because {reason[0]}."
        return f"Features of {videos} were made; nothing was scored."
    protocol, rows = by_protocol(data.evaluation)[0]
    baseline = best_baseline(rows, HEADLINE)
    ranked = ranked_families(data.evaluation, data.models)
    if ranked and value_of(ranked[0].mean, HEADLINE) is not None:
        return _of_model(ranked, baseline, [*data.models, *data.baselines], protocol.name)
    if baseline is not None:
        value = percent(value_of(baseline, HEADLINE) or 0.0)
        name = _with_untrained(baseline.system, data.baselines)
        return (
            f"No model was scored; {name}, which needs no training, has a micro AUC of {value} % under the "
            f"protocol “{protocol.name}”."
        )
    return f"The micro AUC under the protocol “{protocol.name}” is undefined for every scorer{_why(rows[0])}."


def figure_in_words(data: ReportData, label: str = "") -> str:
    """The AUC of a model (by default the first) and of the best baseline in one line; "" if the model has none."""
    wanted = [label] if label else data.scorers[:1]
    rows = headline_rows(data.evaluation)
    model = next((row for row in rows if row.role == "model" and row.system in wanted), None)
    value = value_of(model, HEADLINE) if model else None
    if model is None or value is None:
        return ""
    baseline = best_baseline(rows, HEADLINE)
    bar = (value_of(baseline, HEADLINE) or 0.0) if baseline else 0.0
    digits = 1 if f"{100 * value:.1f}" != f"{100 * bar:.1f}" else 2
    said = f"{_with_untrained(model.system, data.models)} has an AUC of {100 * value:.{digits}f} %"
    if baseline is None:
        return said
    rival = f"{_with_untrained(baseline.system, data.baselines)}, {100 * bar:.{digits}f} %"
    if value > bar:
        return f"{said} (best baseline: {rival})"
    return f"{said}; a baseline is {'better' if bar > value else 'as good'}: {rival}"


def _why(row: Row | Place) -> str:
    """Why a micro AUC is undefined, in brackets."""
    why = figure_of(row, HEADLINE).reason
    return f" ({why})" if why else ""


def _of_model(ranked: Sequence[Family], baseline: Row | None, models: Sequence[ModelInfo], protocol: str) -> str:
    best = ranked[0]
    name = _with_untrained(best.mean.system, models, best.name)
    who = name if len(ranked) == 1 else f"{name}, the best of {len(ranked)} models,"
    value = value_of(best.mean, HEADLINE) or 0.0
    result = f"{who} has a micro AUC of {percent(value)} %{_over_seeds(best)} under the protocol “{protocol}”"
    if baseline is None:
        return f"{result}; there is no baseline to judge it by."
    bar = value_of(baseline, HEADLINE) or 0.0
    rival = f"{_with_untrained(baseline.system, models)}, the best baseline that needs no training ({percent(bar)} %)"
    if value > bar:
        return f"{result}, {percent(value - bar)} points above {rival}."
    return f"{result} and has shown nothing beyond {rival}."


def _with_untrained(model: str, models: Sequence[ModelInfo], called: str = "") -> str:
    """What a model is `called`, with those of its features that come from a network with random weights."""
    untrained = next((info.untrained for info in models if info.name == model), ())
    return f"{called or model} on untrained {' and '.join(untrained)}" if untrained else called or model


def _over_seeds(family: Family) -> str:
    values = family.values(HEADLINE.key)
    if len(values) < 2:
        return ""
    return f" (mean of {len(values)} seeds, {percent(min(values))} to {percent(max(values))})"
