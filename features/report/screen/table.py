"""The screen's results table, in which each caveat is a mark with one note."""

import re
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from statistics import fmean

from features.evaluate.caveats import saw_test_labels
from features.evaluate.evaluation import ResultRow
from features.evaluate.metrics.class_map import CLASS_MAPS, PUBLISHED_CLASS_MAP
from features.report.data import ReportData
from features.report.results import tables as results
from features.report.results.class_maps import class_map_notes
from features.report.results.columns import MetricColumn, find_metric, metric_value
from features.report.results.leads import find_lead, format_points, missing_interval_notes
from features.report.results.metrics import summary_metrics, undefined_notes
from features.report.results.options import format_feature_options
from features.report.results.tables import ResultTable
from features.report.results.text import format_interval, format_name, format_value
from features.report.screen.layout import WIDTH
from features.utils.text.formatting import format_count, printable
from features.utils.text.layout import align_columns

MAX_COMPARISONS = 3  # the summary has one for every model
MIN_NAME_WIDTH = 24
SHORT_TITLES = {
    "auc_abnormal": "Abnormal AUC",
    "video_level_auc": "Video AUC",
    "class_accuracy": "Class acc.",
    PUBLISHED_CLASS_MAP: "Class mAP (flawed)",
}
# The start of a caveat -> what its note adds.
EXPLANATIONS = {
    "ground-truth ": ", from the renderer; expect lower values on real videos",
    "untrained weights": ": the result is meaningless",
}


def table_lines(data: ReportData, title: str) -> list[str]:
    """Return the table with its notes, and the best models' leads over the baselines. Empty without metrics."""
    table = results.summary_table(data)
    if table is None or table.protocol is None or not table.rows:
        return []
    first, *others = summary_metrics(table.rows)
    others.sort(key=lambda metric: metric.key not in CLASS_MAPS)  # the last columns may not fit
    varied = {model.name: format_feature_options(model.name, model.feature_options) for model in data.models}
    notes = [list(filter(None, [*row.caveats, varied.get(row.system)])) for row in table.rows]
    numbers = {note: number for number, note in enumerate(dict.fromkeys(each for row in notes for each in row), 1)}
    marked = [format_value(table, row, first) + _mark(own, numbers) for row, own in zip(table.rows, notes, strict=True)]
    columns = {first.title: marked, **_further_columns(data, table, first, others)}
    names = [re.sub(r"\) \(baseline\)$", " baseline)", format_name(table, row)) for row in table.rows]
    videos = format_count(len(data.evaluation.videos), f"{data.scored} video")
    spread = " (± SD over seeds)" if table.shows_spreads else ""
    return [
        f"{title}: results on {videos} under the protocol {table.protocol.name}, in per cent{spread}",
        *_fit_to_width(names, columns),
        *(f"[{number}] {_explain(note)}" for note, number in numbers.items()),
        *missing_interval_notes(table.rows),
        *undefined_notes(table.rows, [first]),
        *class_map_notes(table.rows),
        *list(_comparisons(table, first))[:MAX_COMPARISONS],
    ]


def _mark(notes: Sequence[str], numbers: Mapping[str, int]) -> str:
    return f" [{','.join(map(str, sorted({numbers[note] for note in notes})))}]" if notes else ""


def _explain(note: str) -> str:
    return note + next((text for start, text in EXPLANATIONS.items() if note.startswith(start)), "")


def _further_columns(
    data: ReportData, table: ResultTable[ResultRow], first: MetricColumn, others: Sequence[MetricColumn]
) -> dict[str, list[str]]:
    """Return title -> cells of the columns that are not empty and repeat no earlier one."""
    columns = {"95 % interval": [format_interval(row) for row in table.rows]}
    shown = [[metric_value(row, first) for row in table.rows]]
    for metric in others:
        if (values := [metric_value(row, metric) for row in table.rows]) not in shown:
            shown.append(values)
            columns[SHORT_TITLES.get(metric.key, metric.title)] = [
                format_value(table, row, metric) for row in table.rows
            ]
    if any(_rbdc(data, table, row) != "-" for row in table.rows if row.role == "model"):
        columns["RBDC"] = [_rbdc(data, table, row) for row in table.rows]
    return {title: cells for title, cells in columns.items() if set(cells) != {"-"}}


def _rbdc(data: ReportData, table: ResultTable[ResultRow], row: ResultRow) -> str:
    """Format a row's RBDC, averaged over its seeds."""
    members = table.families[row.system].members if row.system in table.families else (row,)
    measured = {each.system: metric_value(each, find_metric("rbdc")) for each in data.evaluation.places}
    values = [value for member in members if (value := measured.get(member.system)) is not None]
    return f"{100 * fmean(values):.1f}" if len(values) == len(members) else "-"


def _fit_to_width(names: Sequence[str], columns: Mapping[str, Sequence[str]]) -> list[str]:
    """Align the table. Long names continue on further lines; the last columns go if that is not enough."""
    head, *cells = align_columns([list(columns), *zip(*columns.values(), strict=True)])
    room = WIDTH - 2 - max(map(len, [head, *cells]))
    if room < min(MIN_NAME_WIDTH, max(map(len, names))) and len(columns) > 1:
        return _fit_to_width(names, dict(list(columns.items())[:-1]))
    rows = [("", head)]
    for name, values in zip(names, cells, strict=True):
        start, *rest = textwrap.wrap(printable(name), max(room, MIN_NAME_WIDTH), subsequent_indent="  ") or [""]
        rows += [(start, values), *((part, "") for part in rest)]
    return align_columns(rows)


def _comparisons(table: ResultTable[ResultRow], metric: MetricColumn) -> Iterator[str]:
    """Yield a sentence for each model that can be compared with a baseline, which its value identifies."""
    for row in (row for row in table.rows if row.role == "model" and not saw_test_labels(row.caveats)):
        rival = results.best_baseline(table.compared, metric, row)
        value = metric_value(row, metric)
        theirs = metric_value(rival, metric) if rival else None
        if value is None or theirs is None:
            continue
        name = table.families[row.system].name if row.system in table.families else row.system
        baseline = f"its best baseline ({100 * theirs:.1f})"
        lead = find_lead(row, rival)
        if value <= theirs:
            yield f"{name} does not beat {baseline}."
        else:
            yield f"{name} is {format_points(value - theirs)} above {baseline}{f': {lead.verdict}' if lead else ''}."
