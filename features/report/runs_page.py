"""Runs as HTML pages: all in one table, and two beside each other."""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np

from features.evaluate.curves import Curves, read_curves
from features.report import cards, charts
from features.report.columns import HEADLINE, METRICS
from features.report.compare import Comparison, Step, VideoStep
from features.report.data import ReportData, Video
from features.report.runs import DIGITS, Entry, Run
from features.report.templates import rendered
from features.store.library import Library
from features.store.recipe_diff import shown
from features.utils.atomic import write_text
from features.utils.formatting import percent

PICTURED = 12  # videos whose curves are drawn
BEFORE, AFTER = "before", "after"


def write_table(path: Path, listed: Sequence[Entry], store: str) -> None:
    """Write the table of runs to `path`, whole or not at all."""
    write_text(path, table_page(listed, store))


def write_comparison(path: Path, library: Library, found: Comparison) -> None:
    """Write a comparison in the same way."""
    write_text(path, comparison_page(library, found))


def table_page(listed: Sequence[Entry], store: str) -> str:
    """The table of runs as a page. The browser sorts it and finds rows."""
    metrics = [metric for metric in METRICS if any(entry.value(metric) is not None for entry in listed)]
    return rendered("runs.html", rows=listed, metrics=metrics or [HEADLINE], store=store, digits=DIGITS)


def comparison_page(library: Library, found: Comparison) -> str:
    """Two runs as a page, with the scores of the videos that changed most."""
    steps = found.changed_videos[:PICTURED]
    looks = charts.looks([AFTER], [BEFORE])
    data = ReportData(found.after.dataset, "", "", videos=list(_videos(library, found, steps)), scorers=(AFTER, BEFORE))
    drawn = cards.Videos(data, looks)
    first = found.figures(found.protocols[0])[0]
    return rendered(
        "compare.html",
        found=found,
        first=first,
        headline=headline(found.protocols[0], first),
        cards=list(zip(steps, drawn.cards(), strict=True)),
        legend=drawn.legend(),
        shown=shown,
        digits=DIGITS,
    )


def headline(protocol: str, step: Step) -> str:
    """How the first figure changed, in a sentence."""
    if step.before is None or step.after is None or step.change is None:
        return f"{step.metric.title} is undefined in one of the runs under the protocol “{protocol}”."
    moved = "rose" if step.change > 0 else "fell" if step.change < 0 else "stayed"
    values = f"from {percent(step.before)} to {percent(step.after)}" if step.change else f"at {percent(step.after)}"
    return f"{step.metric.title} {moved} {values} under the protocol “{protocol}”."


def _videos(library: Library, found: Comparison, steps: Sequence[VideoStep]) -> Iterator[Video]:
    """The videos of these steps with the scores of both runs; of several seeds, those of the first."""
    before, after = (_curves(library, run) for run in (found.before, found.after))
    for step in steps:
        curves, earlier = after[step.video], before[step.video].scores[found.before.models[0]]
        same_time = np.arange(curves.frames) * len(earlier) // curves.frames  # the runs may see other frames
        scores = {AFTER: curves.scores[found.after.models[0]], BEFORE: earlier[same_time]}
        yield Video(step.video, curves.frames, labels=curves.labels, curves=scores)


def _curves(library: Library, run: Run) -> dict[str, Curves]:
    with library.store.open("evaluation", run.evaluation) as artifact:
        return read_curves(artifact, run.models[:1])
