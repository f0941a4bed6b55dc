"""The figures of all models that were evaluated with a store, side by side; or two of them compared.

A row is a model, beside the best baseline of the same evaluation. Models that differ by their seed alone are one row,
with the mean and the standard deviation. Figures of different data sets or protocols do not compare.

--compare takes two runs, each by the first digits in the column `run`, or by the name of its config or model. It shows
both figures, what differs in the recipes, and which videos changed most.
"""

import argparse
from collections.abc import Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli import common
from features.utils.formatting import count, percent
from features.validation import only_known

if TYPE_CHECKING:
    from features.report.columns import Metric
    from features.report.compare import Comparison, Step
    from features.report.runs import Entry

EXAMPLE = """
features runs
features runs ucsdped2 --metric eer --since 2026-03-01 --html runs.html
features runs --compare 3fa9c1 88b56e --html compare.html
"""
ORDERS = ("best", "newest", "config", "model")
VIDEOS = 5  # that changed most, in the text


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("dataset", nargs="?", help="only this data set")
    parser.add_argument("--model", metavar="WORD", help="only models with this word in their name")
    parser.add_argument("--protocol", metavar="NAME", help="figures under this protocol (default: each config's first)")
    parser.add_argument("--since", type=day, metavar="DATE", help="only runs since then: 2026-03-01")
    parser.add_argument("--earlier", action="store_true", help="also what configs gave before they were changed")
    parser.add_argument("--metric", default="micro_auc", metavar="NAME", help="the figure to show (default: micro_auc)")
    parser.add_argument("--sort", choices=ORDERS, default=ORDERS[0], help="default: best, for each data set")
    parser.add_argument("--compare", nargs=2, metavar=("RUN", "RUN"), help="compare two runs")
    parser.add_argument("--html", type=Path, metavar="FILE", help="write a page, too; it has all figures")
    common.add_names(parser)
    common.add_json(parser)


def day(word: str) -> datetime:
    """The value of --since. Raises ValueError for anything but a date, with or without a time."""
    return datetime.fromisoformat(word)


def run(args: argparse.Namespace) -> int:
    """Print a row for each run, or compare two runs."""
    if args.compare:
        _compare(args)
    else:
        _list(args)
    return 0


def _list(args: argparse.Namespace) -> None:
    from features.evaluate.protocols import PROTOCOLS
    from features.report.columns import find_metric
    from features.report.runs import entries, stored_runs

    metric = find_metric(args.metric)
    only_known("the table", [args.protocol] if args.protocol else [], PROTOCOLS, "protocol")
    library = common.library(args)
    args.dataset = args.dataset and library.called(args.dataset)
    listed = [entry for entry in entries(stored_runs(library, args.earlier), args.protocol) if _wanted(args, entry)]
    listed = _sorted(listed, args.sort, metric)
    if args.html:
        from features.report.runs_page import write_table  # it loads matplotlib

        write_table(args.html, listed, str(library.store))
    common.emit(args, [entry.to_json() for entry in listed], lambda: _text(listed, metric))


def _wanted(args: argparse.Namespace, entry: "Entry") -> bool:
    run = entry.run
    return (
        args.dataset in (None, run.dataset)
        and (args.model or "").lower() in run.name.lower()
        and (args.since is None or run.root.time >= args.since.timestamp())
    )


def _sorted(listed: Sequence["Entry"], order: str, metric: "Metric") -> list["Entry"]:
    from features.report.runs import best_first

    if order == "best":
        return best_first(listed, metric)
    names = {"newest": lambda entry: -entry.run.root.time, "config": lambda entry: entry.run.config}
    return sorted(listed, key=names.get(order, lambda entry: entry.run.name))


def _text(listed: Sequence["Entry"], metric: "Metric") -> str:
    """The rows as a table, in per cent."""
    from features.report.runs import DIGITS

    if not listed:
        return "no such run: no model was evaluated yet, or the options leave none"
    head = ("run", "data set", "protocol", "config", "model", metric.title, "best baseline", "videos", "time")
    rows = [
        (
            *(entry.run.key[:DIGITS], entry.run.dataset, entry.protocol),
            entry.run.config + (" (earlier)" if entry.run.earlier else ""),
            _named(entry),
            _figure(entry, metric),
            f"{percent(bar.metrics[metric.key].value or 0)} {bar.system}" if (bar := entry.baseline(metric)) else "-",
            *(len(entry.run.result.videos), entry.run.when),
        )
        for entry in listed
    ]
    return f"{common.table(head, rows)}\n\n{count(len(rows), 'run')}, in per cent"


def _named(entry: "Entry") -> str:
    seeds = len(entry.family.members)
    return entry.run.name + (f", {seeds} seeds" if seeds > 1 else "")


def _figure(entry: "Entry", metric: "Metric") -> str:
    value, spread = entry.value(metric), entry.family.spreads.get(metric.key)
    return ("-" if value is None else percent(value)) + ("" if spread is None else f" ± {percent(spread)}")


def _compare(args: argparse.Namespace) -> None:
    from features.report.compare import Comparison
    from features.report.runs import find_run, stored_runs

    library = common.library(args)
    runs = stored_runs(library, earlier=True)
    found = Comparison(*(find_run(runs, word) for word in args.compare))
    if args.html:
        from features.report.runs_page import write_comparison  # it loads matplotlib

        write_comparison(args.html, library, found)
    common.emit(args, found.to_json(), lambda: "\n".join(_told(found)))


def _told(found: "Comparison") -> Iterator[str]:
    """The comparison in words: the runs, figures by protocol, the recipe, the videos that changed most."""
    for title, each in (("before", found.before), ("after ", found.after)):
        yield f"{title}  {each.name}, {each.config}, {each.when}, scores {each.key[:12]}"
    yield from found.notes
    for protocol in found.protocols:
        yield "\n" + common.table((protocol, "before", "after", "change", "best baseline"), _rows(found, protocol))
    yield "\nrecipe" + ("" if found.recipes else ": nothing changed")
    for part, changes in found.recipes.items():
        yield from (f"  {part}  {change}" for change in changes)
    if changed := found.changed_videos:
        yield f"\nvideos whose AUC changed most, of {len(found.videos)} that have one"
        yield from (f"  {_signed(step.change)}  {step.video}" for step in changed[:VIDEOS])


def _rows(found: "Comparison", protocol: str) -> list[Any]:
    before, after = found.entries(protocol)

    def row(step: "Step") -> tuple[str, ...]:
        bar = after.baseline(step.metric)
        best = f"{percent(bar.metrics[step.metric.key].value or 0)} {bar.system}" if bar else "-"
        change = "-" if step.change is None else _signed(step.change)
        return step.metric.title, _figure(before, step.metric), _figure(after, step.metric), change, best

    return [row(step) for step in found.figures(protocol)]


def _signed(change: float) -> str:
    """A change in points of a hundred."""
    return f"{100 * change:+.2f}"
