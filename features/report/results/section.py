"""The opening of a report with metrics: the short table, the curves, and the best model's hits and misses."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from markupsafe import Markup

from features.evaluate.caveats import saw_test_labels
from features.evaluate.evaluation import ResultRow
from features.report import charts
from features.report.charts import LineStyle
from features.report.data import ReportData, ReportVideo
from features.report.results import tables as results
from features.report.results.class_maps import class_map_notes
from features.report.results.columns import MetricColumn, metric_value
from features.report.results.figures import curves as figures
from features.report.results.figures.examples import Example, find_examples
from features.report.results.leads import (
    LIMITS,
    find_lead,
    format_bounds,
    format_points,
    interval_of,
    missing_interval_notes,
)
from features.report.results.metrics import summary_metrics, undefined_notes
from features.report.results.tables import ResultTable
from features.report.sections.cards import CardBuilder
from features.report.sections.framecharts import time_ticks

TITLES = {figures.ROC: "ROC", figures.PRECISION_RECALL: "Precision and recall"}


@dataclass(frozen=True)
class Plot:
    """A chart with its legend: (swatch, system, name, area under the curve)."""

    title: str
    chart: Markup
    legend: Sequence[tuple[Markup, str, str, str]]


@dataclass(frozen=True)
class ExampleCard:
    """An example with its score curve and the ticks of its time axis."""

    example: Example
    video: ReportVideo
    chart: Markup
    ticks: Sequence[tuple[float, str]]


@dataclass(frozen=True)
class ResultsSection:
    """What `results_section.html` shows. `best` is the scorer of the examples, and `notes` explain the table."""

    table: ResultTable[ResultRow]
    metrics: Sequence[MetricColumn]
    notes: Sequence[str]
    plots: Sequence[Plot]
    best: figures.Curve | None
    examples: Sequence[ExampleCard]


def results_section(data: ReportData, cards: CardBuilder, styles: Mapping[str, LineStyle]) -> ResultsSection | None:
    """Collect the opening of a report; None if it has no metrics."""
    table = results.summary_table(data)
    if table is None or not data.videos or data.features_only:
        return None
    metrics = _distinct_metrics(table.rows)
    curves = figures.choose_curves(data.evaluation, data.models)
    plots = [
        Plot(
            TITLES[plot],
            figures.inline_plot(plot, curves, styles),
            [(charts.swatch(styles[each.row.system]), each.row.system, each.name, each.value(plot)) for each in curves],
        )
        for plot in figures.available_plots(curves)
    ]
    best = curves[0] if curves and curves[0].row.role == "model" else None
    notes = [*_table_notes(table, data.scored), *_lead_over_second(data), *undefined_notes(table.rows, metrics)]
    notes += class_map_notes(table.rows)
    return ResultsSection(table, metrics, notes, plots, best, _examples(data, cards, best.row.system) if best else [])


def _distinct_metrics(rows: Sequence[ResultRow]) -> list[MetricColumn]:
    """Return the short table's columns, without those that are empty or repeat the first. Details has them all."""
    first, *others = summary_metrics(rows)
    hidden = [[None] * len(rows), [metric_value(row, first) for row in rows]]
    return [first, *(metric for metric in others if [metric_value(row, metric) for row in rows] not in hidden)]


def _table_notes(table: ResultTable[ResultRow], scored: str) -> list[str]:
    notes = ["Mean over seeds ± standard deviation."] if table.shows_spreads else []
    if any(map(interval_of, table.rows)):
        sources = f"the choice of {scored} videos" + (" and of seeds" if table.shows_spreads else "")
        notes.append(f"Ranges are 95 % intervals, which cover {sources}. A lead counts if its range excludes zero.")
    return [*notes, *missing_interval_notes(table.rows)]


def _lead_over_second(data: ReportData) -> list[str]:
    """Return a sentence on the best model's lead over the next one, if that has an interval."""
    ranked = results.ranked_families(data.evaluation, data.models)
    fair = [family for family in ranked if not saw_test_labels(family.mean.caveats)]
    if len(fair) < 2 or not (lead := find_lead(fair[0].mean, fair[1].mean)) or not lead.interval:
        return []
    size = f"{format_points(lead.value)} ({format_bounds(lead.interval, 1)})"
    return [f"The lead of {fair[0].name} over {fair[1].name} is {size}{LIMITS[lead.scope]}."]


def _examples(data: ReportData, cards: CardBuilder, model: str) -> list[ExampleCard]:
    videos = {video.id: video for video in data.videos}
    scored = {
        video.id: (np.where(np.isfinite(scores), video.labels, -1), scores)
        for video in data.videos
        if video.labels is not None and (scores := video.curves.get(model)) is not None
    }
    return [
        ExampleCard(example, video, cards.plain_chart(video, model), time_ticks(video))
        for example in (find_examples(scored) if data.examples is None else data.examples)
        for video in [videos[example.video]]
    ]
