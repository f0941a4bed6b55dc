"""Result tables, comparisons with the best baseline, means over seeds, and the headline sentence."""

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from statistics import fmean, stdev

from features.evaluate.caveats import has_identical_seeds, merge, saw_test_labels
from features.evaluate.evaluation import Evaluation, LocalisationResult, ProtocolInfo, ResultRow
from features.evaluate.metrics.frame_level import ClassAuc, MetricValue
from features.evaluate.metrics.video_level import VIDEO_LEVEL_AUC
from features.report.data import ModelInfo, ReportData
from features.report.results.columns import (
    HEADLINE_METRIC,
    LOCALISATION_METRICS,
    MetricColumn,
    is_better,
    metric_result,
    metric_value,
)
from features.report.results.leads import find_lead, format_bounds, format_points, with_caveats
from features.report.results.metrics import headline_metric, headline_name
from features.utils.text.formatting import format_count, format_percent

# Models whose score curves are switched on at first, beside the best baseline; more curves would hide each other.
MAX_MODEL_CURVES = 3
MAX_SUMMARY_BASELINES = 3  # in the short table
_SEED_SUFFIXES = re.compile(r" -?\d+$"), re.compile(r"[\s,.:#=_/-]*(seed)?[\s:#=_-]*\d*$", re.IGNORECASE)


@dataclass(frozen=True)
class ResultTable[AnyRow: (ResultRow, LocalisationResult)]:
    """Rows of scorers that were evaluated in the same way, best first.

    compared  all comparable rows; a model has to beat the best baseline among them
    families  seed family by scorer name, if the rows are means over seeds
    """

    rows: Sequence[AnyRow]
    compared: Sequence[AnyRow]
    protocol: ProtocolInfo | None = None
    families: Mapping[str, SeedFamily] = field(default_factory=dict)

    @property
    def shows_spreads(self) -> bool:
        """Whether any row has a standard deviation over seeds to print."""
        return any(family.shown_spreads for family in self.families.values())

    def short_of(self, row: AnyRow, metric: MetricColumn) -> str:
        """Return the name of the best baseline on this metric if the model does not beat it, otherwise ""."""
        rival = best_baseline(self.compared, metric, row) if row.role == "model" and metric.compared else None
        value = metric_value(row, metric)
        if rival is None or value is None or is_better(value, metric_value(rival, metric) or 0.0, metric):
            return ""
        return rival.system

    def verdict(self, row: AnyRow) -> tuple[bool | None, str]:
        """Return whether a model beats the best baseline (None if that is open), and a description with the oracle."""
        beats, description = compare_to_baseline(row, best_baseline(self.compared, _metric_of(row), row))
        return beats, description + _oracle_note(row, self.compared)

    def brief_verdict(self, row: AnyRow) -> tuple[bool | None, str]:
        """Like `verdict`, but give a lead only its interval, for a table under the headline that explains it."""
        rival = best_baseline(self.compared, _metric_of(row), row)
        lead = find_lead(row, rival) if isinstance(row, ResultRow) and isinstance(rival, ResultRow) else None
        if not (rival and lead and lead.interval and lead.value > 0):
            return self.verdict(row)
        description = f"{100 * lead.value:+.2f} points ({format_bounds(lead.interval)}) over {rival.system}"
        return lead.is_win or None, description + _oracle_note(row, self.compared)


@dataclass(frozen=True)
class SeedFamily:
    """The rows of models that differ only in their seed, under one protocol. Most families have one member."""

    members: tuple[ResultRow, ...]

    @property
    def name(self) -> str:
        """The label to which `seeds` has added a space and a number, or else the stem of hand-numbered names."""
        names = [member.system for member in self.members]
        for suffix in _SEED_SUFFIXES:
            stems = {suffix.sub("", name) for name in names}
            if len(stems) == 1 < len(names):
                return stems.pop() or names[0]
        return names[0]

    @cached_property
    def mean(self) -> ResultRow:
        """The first member's row with metrics averaged over all members.

        A metric is undefined if any member lacks it.
        """
        keys = dict.fromkeys(key for member in self.members for key in member.metrics)
        first = self.members[0]
        metrics = {key: _mean_of([member.metrics.get(key, MetricValue()) for member in self.members]) for key in keys}
        names = tuple(member.system for member in self.members)
        candidates = (first.uncertainty, first.family_uncertainty)
        uncertainty = next((each for each in candidates if each and each.systems == names), None)
        classes = {name: self._mean_class(name) for name in first.classes}
        cameras = {name: _mean_of([member.cameras[name] for member in self.members]) for name in first.cameras}
        caveats = merge(member.caveats for member in self.members)
        return replace(
            first, metrics=metrics, notes=(), caveats=caveats, uncertainty=uncertainty, classes=classes, cameras=cameras
        )

    def _mean_class(self, name: str) -> ClassAuc:
        aucs = [member.classes[name] for member in self.members]
        alone, with_normal = _mean_of([each.alone for each in aucs]), _mean_of([each.with_normal for each in aucs])
        return ClassAuc(aucs[0].videos, alone, with_normal)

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

    @property
    def shown_spreads(self) -> dict[str, float]:
        """Like `spreads`, without the zeros of identical seeds, which would read as a stable method."""
        identical = has_identical_seeds(self.mean.caveats)
        return {key: spread for key, spread in self.spreads.items() if spread or not identical}


def _mean_of(results: Sequence[MetricValue]) -> MetricValue:
    """Average a metric over the seeds, or return the reason why it is undefined."""
    values = [result.value for result in results if result.value is not None]
    reason = next((result.reason for result in results if result.reason), "")
    return MetricValue(fmean(values)) if len(values) == len(results) else MetricValue(None, reason)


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


def summary_table(data: ReportData) -> ResultTable[ResultRow] | None:
    """Build the summary table under the first protocol: a row per seed family, and the best baselines.

    Returns None without results.
    """
    tables = family_tables(data)
    if not tables:
        return None

    table = tables[0]
    models = [row for row in table.rows if row.role == "model"]
    groups = [comparable_rows(table.rows, model) for model in models] or [comparable_rows(table.rows, None)]
    each = max(1, MAX_SUMMARY_BASELINES // len({model.baselines for model in models} or {()}))
    best = [row for group in groups for row in group[:each]]
    return replace(table, rows=[replace(row, notes=()) for row in table.rows if row.role == "model" or row in best])


def family_tables(data: ReportData) -> list[ResultTable[ResultRow]]:
    """Build one table per protocol, in which the seeds of a model share a row. Rows that saw test labels come last."""
    tables = []
    for protocol, rows in group_by_protocol(data.evaluation):
        families = group_by_seed(rows, data.models)
        means = [replace(family.mean, notes=family.members[0].notes) for family in families]
        ranked = sorted(sort_by_auc([*means, *(row for row in rows if row.role != "model")]), key=_saw_test_labels)
        multi_seed = {family.mean.system: family for family in families if len(family.members) > 1}
        tables.append(ResultTable(ranked, rows, protocol, multi_seed))
    return tables


def single_seed_tables(data: ReportData) -> list[ResultTable[ResultRow]]:
    """Build one table per protocol with each seed of the models that have several, in config order."""
    return [
        ResultTable(
            [row for family in table.families.values() for row in family.members], table.compared, table.protocol
        )
        for table in family_tables(data)
        if table.families
    ]


def _saw_test_labels(row: ResultRow | LocalisationResult) -> bool:
    return isinstance(row, ResultRow) and saw_test_labels(row.caveats)


def _metric_of(row: ResultRow | LocalisationResult) -> MetricColumn:
    return headline_metric(row) if isinstance(row, ResultRow) else HEADLINE_METRIC


def localisation_table(evaluation: Evaluation, models: Sequence[ModelInfo] = ()) -> ResultTable[LocalisationResult]:
    """Build the table of localisation metrics, in which the seeds of a model share a row.

    Models come before baselines, and those that saw test labels come last.
    """
    families = group_by_seed([ResultRow(row.system, row.role, "", row.metrics) for row in evaluation.places], models)
    means = [LocalisationResult(family.mean.system, "model", family.mean.metrics) for family in families]
    unfair = {row.system for row in evaluation.rows} - {
        row.system for row in evaluation.rows if not _saw_test_labels(row)
    }
    ordered = sorted(
        [*means, *(row for row in evaluation.places if row.role != "model")],
        key=lambda row: (row.system in unfair, row.role != "model", ranking_key(row, LOCALISATION_METRICS[0])),
    )
    multi_seed = {family.mean.system: family for family in families if len(family.members) > 1}
    return ResultTable(ordered, evaluation.places, families=multi_seed)


def class_rows(evaluation: Evaluation) -> list[ResultRow]:
    """Return the rows with per-class metrics under the first protocol that has any, models first."""
    return _first_protocol_rows([row for row in evaluation.rows if row.classes])


def camera_rows(evaluation: Evaluation) -> list[ResultRow]:
    """Return the rows with per-camera metrics under the first protocol that has any, models first."""
    return _first_protocol_rows([row for row in evaluation.rows if row.cameras])


def _first_protocol_rows(rows: Sequence[ResultRow]) -> list[ResultRow]:
    """Keep the rows that share the first row's protocol: models, baselines, then those that saw test labels."""
    ranked = sort_by_auc([row for row in rows if row.protocol == rows[0].protocol])
    return sorted(ranked, key=lambda row: (_saw_test_labels(row), row.role != "model"))


def sort_by_auc(rows: Sequence[ResultRow]) -> list[ResultRow]:
    """Sort rows by descending headline metric, with undefined values last."""
    return sorted(rows, key=ranking_key)


def ranking_key(row: ResultRow | LocalisationResult, metric: MetricColumn | None = None) -> float:
    """Return a sort key that puts the highest metric value first and undefined values last."""
    value = metric_value(row, metric or _metric_of(row))
    return 1.0 if value is None else -value


def comparable_rows[AnyRow: (ResultRow, LocalisationResult)](
    rows: Sequence[AnyRow], model: ResultRow | LocalisationResult | None
) -> list[AnyRow]:
    """Return the rows of the baselines that got the same smoothing as a model; of all baselines if it is None."""
    names = model.baselines if isinstance(model, ResultRow) else ()
    return [row for row in rows if row.role == "baseline" and (not names or row.system in names)]


def best_baseline[AnyRow: (ResultRow, LocalisationResult)](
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
    """Return whether a model's AUC beats the baseline's, and a description.

    It is None if they cannot be compared, or if the interval of the lead does not exclude zero.
    """
    metric = _metric_of(row)
    value = metric_value(row, metric)
    if value is None:
        return None, f"cannot be compared: its micro AUC is undefined{_undefined_reason(row)}"
    if _saw_test_labels(row):
        return None, "not compared with the baselines"
    if baseline is None:
        return None, "no baseline to compare with"
    baseline_value = metric_value(baseline, metric) or 0.0
    if value <= baseline_value:
        return False, f"does not beat {baseline.system} ({format_percent(baseline_value)})"
    description = f"{100 * (value - baseline_value):+.2f} points over {baseline.system}"
    lead = find_lead(row, baseline) if isinstance(row, ResultRow) and isinstance(baseline, ResultRow) else None
    return (lead.is_win or None, f"{description}: {lead.describe()}") if lead else (True, description)


def _oracle_note(row: ResultRow | LocalisationResult, compared: Sequence[ResultRow | LocalisationResult]) -> str:
    """Describe the weakest oracle that the model does not beat; "" if it beats them all."""
    metric = HEADLINE_METRIC if _metric_of(row).key == VIDEO_LEVEL_AUC else _metric_of(row)
    value = metric_value(row, metric)
    bounds = [(metric_value(each, metric), each.system) for each in compared if each.role == "oracle"]
    unbeaten = sorted(
        (bound, name) for bound, name in bounds if bound is not None and value is not None and bound >= value
    )
    return f"; does not exceed the oracle {unbeaten[0][1]} ({format_percent(unbeaten[0][0])})" if unbeaten else ""


def no_model_beats_baseline(data: ReportData) -> bool:
    """Return whether no model is ahead of the best baseline under the first protocol. Seeds are averaged."""
    rows = headline_rows(data.evaluation)
    means = [family.mean for family in group_by_seed(rows, data.models) if not _saw_test_labels(family.mean)]
    defined = [mean for mean in means if metric_value(mean, _metric_of(mean)) is not None]
    outcomes = [compare_to_baseline(mean, best_baseline(rows, _metric_of(mean), mean))[0] for mean in defined]
    return bool(outcomes) and all(outcome is False for outcome in outcomes)


def ranked_families(evaluation: Evaluation, models: Sequence[ModelInfo]) -> list[SeedFamily]:
    """Return the seed families under the first protocol, best first. Those that saw test labels come last."""
    return sorted(group_by_seed(headline_rows(evaluation), models), key=lambda family: rank_key(family.mean))


def rank_key(row: ResultRow) -> tuple[bool, float]:
    """Return a sort key that puts the best row first, and those with a caveat on unfair conditions last."""
    return _saw_test_labels(row), ranking_key(row)


def curves_to_show(evaluation: Evaluation, models: Sequence[ModelInfo]) -> list[str]:
    """Return the scorers to plot: the first seed of every model, and the best baseline.

    Those that are switched on come first: the config's first model, the user's own, the best others, and the baseline.
    """
    first_seeds: dict[str, ModelInfo] = {}
    for model in models:
        first_seeds.setdefault(model.family or f"name {model.name}", model)
    names = [model.name for model in first_seeds.values()]
    own = [model.name for model in first_seeds.values() if model.is_own]
    best = [family.mean.system for family in ranked_families(evaluation, models)]
    shown = list(dict.fromkeys([*names[:1], *own, *best, *names]))

    rows = headline_rows(evaluation)
    first = next((row for row in rows if row.system in names[:1]), None)
    if baseline := best_baseline(rows, headline_metric(next(iter(rows), None)), first):
        shown.insert(MAX_MODEL_CURVES, baseline.system)
    return shown


def why_not_evaluated(data: ReportData) -> tuple[str, str] | None:
    """Return the reason and remedy if videos were scored but not evaluated, otherwise None."""
    if not data.videos or not data.scorers or data.evaluation.rows:
        return None
    return why_no_metrics(data.scored, any(video.labels is not None for video in data.videos), data.labelling)


def why_no_metrics(split: str, has_labels: bool, labelling: str) -> tuple[str, str]:
    """Return the reason and the remedy for a run without results. `labelling` says how to add labels."""
    if has_labels:
        return "none of the configured protocols applies to these scores", "add the protocol raw"
    return f"no {split} video has labels", labelling


def format_headline(data: ReportData) -> str:
    """Say in one sentence which model is best under the first protocol. The table has the intervals."""
    if not data.videos:
        if data.failures:
            return f"No {data.scored} video could be used; see the failures below."
        return f"This dataset has no {data.scored} videos."
    if not data.evaluation.rows:
        videos = format_count(len(data.videos), "video")
        if reason := why_not_evaluated(data):
            return f"{videos} scored by {', '.join(data.scorers)}; there are no metrics because {reason[0]}."
        return f"Features were extracted from {videos}; nothing was scored."
    protocol, rows = group_by_protocol(data.evaluation)[0]
    ranked = ranked_families(data.evaluation, data.models)
    metric = headline_metric(rows[0])
    baseline = best_baseline(rows, metric, ranked[0].mean if ranked else None)
    if ranked and metric_value(ranked[0].mean, metric) is not None:
        return _model_headline(ranked[0], baseline, data.models)
    if baseline is not None:
        name = _with_untrained(baseline.system, data.baselines)
        return with_caveats(f"No model was scored; the baseline {name} has {_named_result(baseline)}", baseline) + "."
    return (
        f"The micro AUC under the protocol “{protocol.name}” is undefined for every scorer{_undefined_reason(rows[0])}."
    )


def format_auc_summary(data: ReportData, label: str = "") -> str:
    """Compare a model (default: the first) with the best baseline in one line; "" if it has no AUC.

    A model with several seeds is represented by their mean.
    """
    wanted = [label] if label else data.scorers[:1]
    rows = headline_rows(data.evaluation)
    families = (each for each in group_by_seed(rows, data.models) if any(row.system in wanted for row in each.members))
    if (family := next(families, None)) is None:
        return ""
    model = family.mean
    metric = headline_metric(family.mean)
    if (value := metric_value(model, metric)) is None:
        return ""
    baseline = None if _saw_test_labels(model) else best_baseline(rows, metric, model)
    baseline_value = (metric_value(baseline, metric) or 0.0) if baseline else 0.0
    digits = 1 if f"{100 * value:.1f}" != f"{100 * baseline_value:.1f}" else 2
    name = _with_untrained(model.system, data.models, family.name)
    sentence = (
        f"{name} has {'an AUC' if metric is HEADLINE_METRIC else _named_metric(model)} of {100 * value:.{digits}f} %"
    )
    if baseline is not None:
        rival = f"{_with_untrained(baseline.system, data.baselines)}, {100 * baseline_value:.{digits}f} %"
        if math.isclose(value, baseline_value):  # equal areas may be summed in another order
            sentence += f"; a baseline is equally good: {rival}"
        elif value < baseline_value:
            sentence += f"; a baseline is better: {rival}"
        elif lead := find_lead(model, baseline):
            sentence += f" (best baseline: {rival}); {100 * lead.value:+.{digits}f} points: {lead.describe(digits)}"
        else:
            sentence += f" (best baseline: {rival})"
    return with_caveats(sentence, model)


def _named_metric(row: ResultRow) -> str:
    """Return the name of the headline metric with its article."""
    name = headline_name(row)
    return f"{'an' if name.startswith('A') else 'a'} {name}"


def _undefined_reason(row: ResultRow | LocalisationResult) -> str:
    """Return the reason for an undefined micro AUC, in parentheses."""
    why = metric_result(row, HEADLINE_METRIC).reason
    return f" ({why})" if why else ""


def _named_result(row: ResultRow) -> str:
    return f"{_named_metric(row)} of {100 * (metric_value(row, headline_metric(row)) or 0.0):.1f} %"


def _model_headline(best: SeedFamily, baseline: ResultRow | None, models: Sequence[ModelInfo]) -> str:
    """Compose the report's headline about the best model."""
    row = best.mean
    metric = headline_metric(best.mean)
    result = with_caveats(f"{_with_untrained(row.system, models, best.name)} has {_named_result(row)}", row)
    if _saw_test_labels(row):
        return f"{result}, but cannot be compared with anything."
    if baseline is None:
        return f"{result}; there is no baseline to compare with."
    ahead = (metric_value(row, metric) or 0.0) - (metric_value(baseline, metric) or 0.0)
    lead = find_lead(row, baseline)
    if ahead <= 0:
        return f"{result} and does not beat its best baseline."
    return f"{result}, {format_points(ahead)} above its best baseline{f': {lead.verdict}' if lead else ''}."


def _with_untrained(model: str, models: Sequence[ModelInfo], called: str = "") -> str:
    """Return a model's name (or `called`), followed by any input features computed with random weights."""
    untrained = next((info.untrained for info in models if info.name == model), ())
    return f"{called or model} on untrained {' and '.join(untrained)}" if untrained else called or model
