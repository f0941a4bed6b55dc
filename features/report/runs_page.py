"""HTML pages for `features runs`: the table of all runs, and the comparison of two."""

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

PICTURED = 12  # videos whose score curves are plotted
BEFORE, AFTER = "before", "after"


def write_table(path: Path, listed: Sequence[Entry], store: str) -> None:
    """Write the table of runs to `path` atomically."""
    write_text(path, table_page(listed, store))


def write_comparison(path: Path, library: Library, found: Comparison) -> None:
    """Write the comparison of two runs to `path` atomically."""
    write_text(path, comparison_page(library, found))


def table_page(listed: Sequence[Entry], store: str) -> str:
    """Render the table of runs as a page that can be sorted and filtered in the browser."""
    metrics = [metric for metric in METRICS if any(entry.value(metric) is not None for entry in listed)]
    return rendered("runs.html", rows=listed, metrics=metrics or [HEADLINE], store=store, digits=DIGITS)


def comparison_page(library: Library, found: Comparison) -> str:
    """Render the comparison of two runs, with score curves for the videos that changed most."""
    video_changes = found.changed_videos[:PICTURED]
    styles = charts.looks([AFTER], [BEFORE])
    data = ReportData(
        found.after.dataset, "", "", videos=list(_videos(library, found, video_changes)), scorers=(AFTER, BEFORE)
    )
    builder = cards.Videos(data, styles)
    first = found.figures(found.protocols[0])[0]
    return rendered(
        "compare.html",
        found=found,
        first=first,
        headline=headline(found.protocols[0], first),
        cards=list(zip(video_changes, builder.cards(), strict=True)),
        legend=builder.legend(),
        shown=shown,
        digits=DIGITS,
    )


def headline(protocol: str, step: Step) -> str:
    """Describe the change in the headline metric in one sentence."""
    if step.before is None or step.after is None or step.change is None:
        return f"{step.metric.title} is undefined in one of the runs under the protocol “{protocol}”."
    verb = "rose" if step.change > 0 else "fell" if step.change < 0 else "remained"
    values = f"from {percent(step.before)} to {percent(step.after)}" if step.change else f"at {percent(step.after)}"
    return f"{step.metric.title} {verb} {values} under the protocol “{protocol}”."


def _videos(library: Library, comparison: Comparison, video_changes: Sequence[VideoStep]) -> Iterator[Video]:
    """Yield the changed videos with the scores of both runs, using the first seed of each."""
    before, after = (_curves(library, run) for run in (comparison.before, comparison.after))
    for change in video_changes:
        curves, earlier = after[change.video], before[change.video].scores[comparison.before.models[0]]
        aligned = np.arange(curves.frames) * len(earlier) // curves.frames  # the runs may sample different frames
        scores = {AFTER: curves.scores[comparison.after.models[0]], BEFORE: earlier[aligned]}
        yield Video(change.video, curves.frames, labels=curves.labels, curves=scores)


def _curves(library: Library, run: Run) -> dict[str, Curves]:
    with library.store.open("evaluation", run.evaluation) as artifact:
        return read_curves(artifact, run.models[:1])
