"""The results that open `summary.txt`, as lines of text."""

from features.evaluate.evaluation import ResultRow
from features.report.data import ReportData
from features.report.results import tables as results
from features.report.results.caveats.shared import state_once
from features.report.results.class_maps import class_map_notes
from features.report.results.columns import MetricColumn, metric_value
from features.report.results.leads import format_bounds, interval_of, missing_interval_notes
from features.report.results.metrics import summary_metrics, undefined_notes
from features.report.results.options import format_feature_options
from features.report.results.tables import ResultTable
from features.utils.text.formatting import format_count
from features.utils.text.layout import align_columns


def results_lines(data: ReportData) -> list[str]:
    """Return the table of models and best baselines, then each model's comparison. Empty without metrics."""
    data, shared = state_once(data, of_input=False)
    table = results.summary_table(data)
    if table is None or table.protocol is None or not table.rows:
        return []
    first, *others = metrics = summary_metrics(table.rows)
    head = ["", first.title, "95 % interval", *(metric.title for metric in others), ""]
    varied = {model.name: format_feature_options(model.name, model.feature_options) for model in data.models}
    cells = [
        [
            format_name(table, row),
            format_value(table, row, first),
            format_interval(row),
            *(format_value(table, row, metric) for metric in others),
            "; ".join(filter(None, [*row.caveats, varied.get(row.system)])),
        ]
        for row in table.rows
    ]
    videos = format_count(len(data.evaluation.videos), f"{data.scored} video")
    spread = ", as mean ± standard deviation over seeds" if table.shows_spreads else ""
    families = results.ranked_families(data.evaluation, data.models)
    comparisons = [results.format_auc_summary(data, family.mean.system) for family in families]
    return [
        f"Results on {videos} under the protocol {table.protocol.name}, in per cent{spread}:",
        *align_columns([head, *cells]),
        *shared,
        *missing_interval_notes(table.rows),
        *undefined_notes(table.rows, metrics),
        *class_map_notes(table.rows),
        *(["", *comparisons] if any(comparisons) else []),
    ]


def format_name(table: ResultTable[ResultRow], row: ResultRow) -> str:
    """Name a row, with its number of seeds or its role."""
    if family := table.families.get(row.system):
        return f"{family.name}, {len(family.members)} seeds"
    return row.system if row.role == "model" else f"{row.system} (baseline)"


def format_value(table: ResultTable[ResultRow], row: ResultRow, metric: MetricColumn) -> str:
    """Format a metric in per cent, with its standard deviation over seeds."""
    value = metric_value(row, metric)
    family = table.families.get(row.system)
    spread = family.shown_spreads.get(metric.key) if family else None
    return "-" if value is None else f"{100 * value:.1f}" + ("" if spread is None else f" ± {100 * spread:.1f}")


def format_interval(row: ResultRow) -> str:
    """Format the 95 % interval of the headline metric."""
    return format_bounds(bounds, 1) if (bounds := interval_of(row)) else "-"
