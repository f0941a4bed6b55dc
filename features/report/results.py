"""Result tables, comparisons with the best baseline, means over seeds, and the headline sentence."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from statistics import fmean, stdev
from typing import Generic, TypeVar

from features.evaluate.evaluation import Evaluation, LocalisationResult, ProtocolInfo, ResultRow
from features.evaluate.metrics import MetricValue
from features.report.columns import (
    HEADLINE_METRIC,
    LOCALISATION_METRICS,
    MetricColumn,
    is_better,
    metric_result,
    metric_value,
)
from features.report.data import ModelInfo, ReportData
from features.utils.formatting import format_count, format_percent

AnyRow = TypeVar("AnyRow", ResultRow, LocalisationResult)
# Number of models plotted in addition to the best baseline; more curves would hide each other.
MAX_MODEL_CURVES = 2
MAX_SUMMARY_BASELINES = 3  # in the short table


@dataclass(frozen=True)
class ResultTable(Generic[AnyRow]):
    """Rows of scorers that were evaluated in the same way, best first.

    compared  all comparable rows; a model has to beat the best baseline among them
    families  seed family by scorer name, if the rows are means over seeds
    """

    rows: Sequence[AnyRow]
    compared: Sequence[AnyRow]
    protocol: ProtocolInfo | None = None
    families: Mapping[str, "SeedFamily"] = field(default_factory=dict)

    def short_of(self, row: AnyRow, metric: MetricColumn) -> str:
        """Return the name of the best baseline on this metric if the model does not beat it, otherwise ""."""
        rival = best_baseline(self.compared, metric, row) if row.role == "model" and metric.compared else None
        value = metric_value(row, metric)
        if rival is None or value is None or is_better(value, metric_value(rival, metric) or 0.0, metric):
            return ""
        return rival.system

    def verdict(self, row: AnyRow) -> tuple[bool | None, str]:
        """Return whether a model beats the best baseline, and a description that includes the oracle bound."""
        beats, description = compare_to_baseline(row, best_baseline(self.compared, HEADLINE_METRIC, row))
        return beats, description + _oracle_note(row, self.compared)


@dataclass(frozen=True)
class SeedFamily:
    """The rows of models that differ only in their seed, under one protocol. Most families have one member."""

    members: tuple[ResultRow, ...]

    @property
    def name(self) -> str:
        """The members' common name, without a trailing number or "seed" suffix."""
        names = [member.system for member in self.members]
        stems = {re.sub(r"[\W_]*(seed)?[\W_]*\d*$", "", name, flags=re.IGNORECASE) for name in names}
        return names[0] if len(names) == 1 or len(stems) > 1 else stems.pop() or names[0]

    @cached_property
    def mean(self) -> ResultRow:
        """The first member's row with metrics averaged over all members.

        A metric is undefined if any member lacks it.
        """
        keys = dict.fromkeys(key for member in self.members for key in member.metrics)
        return replace(self.members[0], metrics={key: self._mean_metric(key) for key in keys}, notes=())

    def _mean_metric(self, key: str) -> MetricValue:
        """Average a metric over the seeds, or return the reason why it is undefined."""
        if values := self.values(key):
            return MetricValue(fmean(values))
        reasons = [member.metrics[key].reason for member in self.members if key in member.metrics]
        return MetricValue(None, next(filter(None, reasons), ""))

    def values(self, key: str) -> list[float]:
        """Return a metric's value for each member, or an empty list if any member lacks it."""
        values = [member.metrics.get(key, MetricValue()).value for member in self.members]
        defined = [value for value in values if value is not None]
        return defined if len(defined) == len(values) else []

    @property
    def spreads(self) -> dict[str, float]:
        """The sample standard deviation over the members, for each metric that all of them have."""
        by_metric = {key: self.values(key) for key in self.mean.metrics}
        return {key: stdev(values) for key, values in by_metric.items() if len(values) > 1}


def group_by_seed(rows: Sequence[ResultRow], models: Sequence[ModelInfo]) -> list[SeedFamily]:
    """Group the model rows of one protocol into seed families, in order of first appearance."""
    family_of = {model.name: model.family for model in models}
    groups: dict[str, list[ResultRow]] = {}
    for row in rows:
        if row.role == "model":
            groups.setdefault(family_of.get(row.system) or f"name {row.system}", []).append(row)
    return [SeedFamily(tuple(members)) for members in groups.values()]


def group_by_protocol(evaluation: Evaluation) -> list[tuple[ProtocolInfo, list[ResultRow]]]:
    """Return each protocol that has rows, with its rows."""
    groups = [(each, [row for row in evaluation.rows if row.protocol == each.name]) for each in evaluation.protocols]
    return [(protocol, rows) for protocol, rows in groups if rows]


def headline_rows(evaluation: Evaluation) -> list[ResultRow]:
    """Return the rows of the first non-empty protocol, which the headline reports."""
    return next((rows for _, rows in group_by_protocol(evaluation)), [])


def protocol_tables(data: ReportData) -> list[ResultTable[ResultRow]]:
    """Build one table per protocol. Notes on the whole evaluation are attached to each model's row."""
    general_notes = (*data.evaluation.notes, *data.evaluation.warnings)
    result = []
    for protocol, rows in group_by_protocol(data.evaluation):
        annotated_rows = [
            replace(row, notes=(*row.notes, *general_notes)) if row.role == "model" else row for row in rows
        ]
        result.append(ResultTable(sort_by_auc(annotated_rows), rows, protocol))
    return result


def summary_table(data: ReportData) -> ResultTable[ResultRow] | None:
    """Build the summary table of models and best baselines under the first protocol; None without results."""
    for table in protocol_tables(data)[:1]:
        models = [row for row in table.rows if row.role == "model"]
        groups = [comparable_rows(table.rows, model) for model in models] or [comparable_rows(table.rows, None)]
        each = max(1, MAX_SUMMARY_BASELINES // len({model.baselines for model in models} or {()}))
        best = [row for group in groups for row in group[:each]]
        return replace(table, rows=[replace(row, notes=()) for row in table.rows if row.role == "model" or row in best])
    return None


def seed_tables(data: ReportData) -> list[ResultTable[ResultRow]]:
    """Build one table per protocol with a row of means for each family that has several seeds."""
    result = []
    for protocol, rows in group_by_protocol(data.evaluation):
        multi_seed = {each.mean.system: each for each in group_by_seed(rows, data.models) if len(each.members) > 1}
        if multi_seed:
            result.append(
                ResultTable(sort_by_auc([each.mean for each in multi_seed.values()]), rows, protocol, multi_seed)
            )
    return result


def localisation_table(evaluation: Evaluation) -> ResultTable[LocalisationResult]:
    """Build the table of localisation metrics, with models before baselines."""
    ordered = sorted(
        evaluation.places, key=lambda row: (row.role != "model", _ranking_key(row, LOCALISATION_METRICS[0]))
    )
    return ResultTable(ordered, evaluation.places)


def class_rows(evaluation: Evaluation) -> list[ResultRow]:
    """Return the rows with per-class metrics under the first protocol that has any, models first."""
    return _first_protocol_rows([row for row in evaluation.rows if row.classes])


def camera_rows(evaluation: Evaluation) -> list[ResultRow]:
    """Return the rows with per-camera metrics under the first protocol that has any, models first."""
    return _first_protocol_rows([row for row in evaluation.rows if row.cameras])


def _first_protocol_rows(rows: Sequence[ResultRow]) -> list[ResultRow]:
    """Keep the rows that share the first row's protocol. Sorts models first, then by descending micro AUC."""
    return sorted(
        sort_by_auc([row for row in rows if row.protocol == rows[0].protocol]), key=lambda row: row.role != "model"
    )


def sort_by_auc(rows: Sequence[ResultRow]) -> list[ResultRow]:
    """Sort rows by descending micro AUC, with undefined values last."""
    return sorted(rows, key=_ranking_key)


def _ranking_key(row: ResultRow | LocalisationResult, metric: MetricColumn = HEADLINE_METRIC) -> float:
    """Return a sort key that puts the highest metric value first and undefined values last."""
    value = metric_value(row, metric)
    return 1.0 if value is None else -value


def comparable_rows(rows: Sequence[AnyRow], model: ResultRow | LocalisationResult | None) -> list[AnyRow]:
    """Return the rows of the baselines that got the same smoothing as a model; of all baselines if it is None."""
    names = model.baselines if isinstance(model, ResultRow) else ()
    return [row for row in rows if row.role == "baseline" and (not names or row.system in names)]


def best_baseline(
    rows: Sequence[AnyRow], metric: MetricColumn, model: ResultRow | LocalisationResult | None = None
) -> AnyRow | None:
    """Return the best baseline on a metric (the first in a tie) among those comparable with `model`, or None."""
    candidates = [
        (value, row) for row in comparable_rows(rows, model) if (value := metric_value(row, metric)) is not None
    ]
    choose = max if metric.more_is_better else min
    return choose(candidates, key=lambda pair: pair[0])[1] if candidates else None


def compare_to_baseline(
    row: ResultRow | LocalisationResult, baseline: ResultRow | LocalisationResult | None
) -> tuple[bool | None, str]:
    """Return whether a model's micro AUC beats the baseline's (None if undecidable), and a description."""
    value = metric_value(row, HEADLINE_METRIC)
    if value is None:
        return None, f"cannot be compared: its micro AUC is undefined{_undefined_reason(row)}"
    if baseline is None:
        return None, "no baseline to compare with"
    baseline_value = metric_value(baseline, HEADLINE_METRIC) or 0.0
    if value > baseline_value:
        return True, f"{100 * (value - baseline_value):+.2f} points over {baseline.system}"
    return False, f"does not beat {baseline.system} ({format_percent(baseline_value)})"


def _oracle_note(row: ResultRow | LocalisationResult, compared: Sequence[ResultRow | LocalisationResult]) -> str:
    """Describe the weakest oracle that the model does not beat; "" if it beats them all."""
    value = metric_value(row, HEADLINE_METRIC)
    bounds = [(metric_value(each, HEADLINE_METRIC), each.system) for each in compared if each.role == "oracle"]
    unbeaten = sorted(
        (bound, name) for bound, name in bounds if bound is not None and value is not None and bound >= value
    )
    return f"; does not exceed the oracle {unbeaten[0][1]} ({format_percent(unbeaten[0][0])})" if unbeaten else ""


def no_model_beats_baseline(data: ReportData) -> bool:
    """Return whether no model beats the best baseline under the first protocol. Seeds are averaged."""
    rows = headline_rows(data.evaluation)
    means = [family.mean for family in group_by_seed(rows, data.models)]
    outcomes = [compare_to_baseline(mean, best_baseline(rows, HEADLINE_METRIC, mean))[0] for mean in means]
    return False in outcomes and True not in outcomes


def ranked_families(evaluation: Evaluation, models: Sequence[ModelInfo]) -> list[SeedFamily]:
    """Return the seed families under the first protocol, by descending mean micro AUC."""
    return sorted(group_by_seed(headline_rows(evaluation), models), key=lambda family: _ranking_key(family.mean))


def curves_to_show(evaluation: Evaluation, models: Sequence[ModelInfo]) -> list[str]:
    """Return the scorers to plot: the config's first model, the best other model and the best baseline."""
    names = [model.name for model in models]
    best = [family.mean.system for family in ranked_families(evaluation, models)] or names
    rows = headline_rows(evaluation)
    baseline = best_baseline(rows, HEADLINE_METRIC, next((row for row in rows if row.system in names[:1]), None))
    return [*list(dict.fromkeys([*names[:1], *best]))[:MAX_MODEL_CURVES], *([baseline.system] if baseline else [])]


def why_not_evaluated(data: ReportData) -> tuple[str, str] | None:
    """Return the reason and remedy if videos were scored but not evaluated, otherwise None."""
    if not data.videos or not data.scorers or data.evaluation.rows:
        return None
    if any(video.labels is not None for video in data.videos):
        return "none of the configured protocols applies to these scores", "add the protocol raw"
    return "no test video has labels", data.labelling


def format_headline(data: ReportData) -> str:
    """Summarise the result and its protocol in one sentence."""
    if not data.videos:
        if data.failures:
            return "No test video could be used; see the failures below."
        return "This dataset has no test videos."
    if not data.evaluation.rows:
        videos = format_count(len(data.videos), "video")
        if reason := why_not_evaluated(data):
            return f"{videos} scored by {', '.join(data.scorers)}; there are no metrics because {reason[0]}."
        return f"Features were extracted from {videos}; nothing was scored."
    protocol, rows = group_by_protocol(data.evaluation)[0]
    ranked = ranked_families(data.evaluation, data.models)
    baseline = best_baseline(rows, HEADLINE_METRIC, ranked[0].mean if ranked else None)
    if ranked and metric_value(ranked[0].mean, HEADLINE_METRIC) is not None:
        return _model_headline(ranked, baseline, [*data.models, *data.baselines], protocol.name)
    if baseline is not None:
        value = format_percent(metric_value(baseline, HEADLINE_METRIC) or 0.0)
        name = _with_untrained(baseline.system, data.baselines)
        return (
            f"No model was scored; {name}, which needs no training, has a micro AUC of {value} % under the "
            f"protocol “{protocol.name}”."
        )
    return (
        f"The micro AUC under the protocol “{protocol.name}” is undefined for every scorer{_undefined_reason(rows[0])}."
    )


def format_auc_summary(data: ReportData, label: str = "") -> str:
    """Summarise the AUC of a model (default: the first) and the best baseline in one line; "" if it has no AUC."""
    wanted = [label] if label else data.scorers[:1]
    rows = headline_rows(data.evaluation)
    model = next((row for row in rows if row.role == "model" and row.system in wanted), None)
    value = metric_value(model, HEADLINE_METRIC) if model else None
    if model is None or value is None:
        return ""
    baseline = best_baseline(rows, HEADLINE_METRIC, model)
    baseline_value = (metric_value(baseline, HEADLINE_METRIC) or 0.0) if baseline else 0.0
    digits = 1 if f"{100 * value:.1f}" != f"{100 * baseline_value:.1f}" else 2
    sentence = f"{_with_untrained(model.system, data.models)} has an AUC of {100 * value:.{digits}f} %"
    if baseline is None:
        return sentence
    rival = f"{_with_untrained(baseline.system, data.baselines)}, {100 * baseline_value:.{digits}f} %"
    if value > baseline_value:
        return f"{sentence} (best baseline: {rival})"
    return f"{sentence}; a baseline is {'better' if baseline_value > value else 'equally good'}: {rival}"


def _undefined_reason(row: ResultRow | LocalisationResult) -> str:
    """Return the reason for an undefined micro AUC, in parentheses."""
    why = metric_result(row, HEADLINE_METRIC).reason
    return f" ({why})" if why else ""


def _model_headline(
    ranked: Sequence[SeedFamily], baseline: ResultRow | None, models: Sequence[ModelInfo], protocol: str
) -> str:
    """Compose the report's headline about the best model's micro AUC."""
    best = ranked[0]
    name = _with_untrained(best.mean.system, models, best.name)
    subject = name if len(ranked) == 1 else f"{name}, the best of {len(ranked)} models,"
    value = metric_value(best.mean, HEADLINE_METRIC) or 0.0
    result = f"{subject} has a micro AUC of {format_percent(value)} %{_seed_note(best)} under the protocol “{protocol}”"
    if baseline is None:
        return f"{result}; there is no baseline to compare with."
    baseline_value = metric_value(baseline, HEADLINE_METRIC) or 0.0
    rival = (
        f"{_with_untrained(baseline.system, models)}, the best training-free baseline "
        f"({format_percent(baseline_value)} %)"
    )
    if value > baseline_value:
        return f"{result}, {format_percent(value - baseline_value)} points above {rival}."
    return f"{result} and does not beat {rival}."


def _with_untrained(model: str, models: Sequence[ModelInfo], called: str = "") -> str:
    """Return a model's name (or `called`), followed by any input features computed with random weights."""
    untrained = next((info.untrained for info in models if info.name == model), ())
    return f"{called or model} on untrained {' and '.join(untrained)}" if untrained else called or model


def _seed_note(family: SeedFamily) -> str:
    """Return a parenthetical with the number of seeds and their range of results, or "" for a single seed."""
    values = family.values(HEADLINE_METRIC.key)
    if len(values) < 2:
        return ""
    return f" (mean of {len(values)} seeds, {format_percent(min(values))} to {format_percent(max(values))})"
