"""An audit as one self-contained HTML page, and as a row of a LaTeX table."""

from collections.abc import Iterator
from pathlib import Path

from features.forensics.audit import Alarming, Audit, Scorer
from features.report.columns import METRICS
from features.report.templates import rendered
from features.utils.atomic import write_text
from features.utils.formatting import percent, printable

SHOWN = ("micro_auc", "auc_abnormal", "macro_auc", "ap", "ap_trapezoid", "far_normal", "far")
COLUMNS = tuple(metric for metric in METRICS if metric.key in SHOWN)
PUBLISHED_COLUMNS = ("published", "figure", "reported", "best baseline here", "perfect video label here")
LATEX = ("micro_auc", "auc_abnormal", "ap", "far_normal")
LATEX_BARS = (("minus video length", "micro_auc"), ("perfect video label", "micro_auc"))
# TeX's special characters; a name may hold any of them.
ESCAPED = str.maketrans(
    {
        **{char: f"\\{char}" for char in "&%$#_{}"},
        "~": r"\textasciitilde{}",
        "^": r"\textasciicircum{}",
        "\\": r"\textbackslash{}",
    }
)


def write(path: Path, found: Audit) -> None:
    """Write the page to `path`, whole or not at all."""
    write_text(path, render(found))


def render(found: Audit) -> str:
    """The page as HTML. It loads no other file; equal audits give equal pages."""
    own = found.scorers[0]
    return rendered(
        "audit.html",
        audit=found,
        columns=COLUMNS,
        rows=[(scorer, scorer is own, [figure(scorer, column.key) for column in COLUMNS]) for scorer in found.scorers],
        undefined=undefined(found),
        alarms=[(scorer, scorer is own, alarm_cells(row)) for scorer, row in with_alarms(found)],
        alarm_columns=alarm_columns(found),
        published=published(found),
        published_columns=PUBLISHED_COLUMNS,
        failed=[check for check in found.checks if check.state == "fail"],
    )


def with_alarms(found: Audit) -> Iterator[tuple[Scorer, Alarming]]:
    """Every scorer with its alarms."""
    return zip(found.scorers, found.alarms.rows, strict=True)


def alarm_columns(found: Audit) -> tuple[str, ...]:
    """The titles of the table of alarms."""
    rate, delay = ("an hour", "seconds") if found.alarms.timed else ("in 1,000 frames", "frames")
    return "threshold", f"false alarms {rate}", "anomalies found", f"delay in {delay}"


def alarm_cells(row: Alarming) -> tuple[str, ...]:
    """A row of that table without the name."""
    found = row.figures
    shares = [("-" if each.value is None else f"{each.value:.2f}") for each in (found.false_alarms, found.delay)]
    return (
        f"{row.threshold:.4g}",
        shares[0],
        "-" if found.found.value is None else percent(found.found.value),
        shares[1],
    )


def published(found: Audit) -> list[tuple[str, ...]]:
    """Published figures: system, metric, its figure, the best baseline's with these labels, a perfect video label's."""
    titles = {column.key: column.title for column in COLUMNS}
    rows = list[tuple[str, ...]]()
    for each in found.published:
        name, best = found.best_baseline(each.metric) or ("-", None)
        bound = found.figure("perfect video label", each.metric)
        values = [each.value, best, bound]
        shown = ["-" if value is None else percent(value) for value in values]
        rows.append((f"{each.system}, {each.where}", titles[each.metric], shown[0], f"{shown[1]} {name}", shown[2]))
    return rows


def latex(found: Audit) -> str:
    """A row of a LaTeX table: name, AUC, AUC on abnormal videos, AP, FAR on normal videos, AUC of two baselines.

    A comment above the row names the columns.
    """
    own = found.scorers[0]
    named = {scorer.name: scorer for scorer in found.scorers}
    cells = [figure(own, key) for key in LATEX] + [figure(named[name], key) for name, key in LATEX_BARS]
    shown = ["--" if cell == "-" else cell for cell in cells]
    verdict = "passed" if found.passed else "not passed"
    titles = "name & AUC & AUC, abnormal videos & AP & FAR, normal videos & minus length & perfect video label"
    return f"% {printable(found.dataset)}, {verdict}: {titles}\n" + " & ".join([tex(found.name), *shown]) + r" \\"


def tex(text: str) -> str:
    """`text` with TeX's special characters escaped."""
    return printable(text).translate(ESCAPED)


def undefined(found: Audit) -> list[str]:
    """Why figures are undefined: `AP: only normal frames`."""
    reasons = [(column.title, scorer.figures[column.key].reason) for scorer in found.scorers for column in COLUMNS]
    for row in found.alarms.rows:
        figures = (row.figures.false_alarms, row.figures.found, row.figures.delay)
        reasons += [(title, each.reason) for title, each in zip(alarm_columns(found)[1:], figures, strict=True)]
    return list(dict.fromkeys(f"{title}: {reason}" for title, reason in reasons if reason))


def figure(scorer: Scorer, key: str) -> str:
    """A figure in per cent, or `-` where it is undefined."""
    value = scorer.figures[key].value
    return "-" if value is None else percent(value)
