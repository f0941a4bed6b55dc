"""Result rows as one LaTeX table across datasets: a row per model, a column per dataset and protocol."""

from collections import Counter
from collections.abc import Mapping, Sequence
from string import ascii_lowercase

from features.evaluate._caveats import saw_test_labels
from features.report._results.latex import escape, format_line, format_value
from features.report._results.rows import Row, group_of
from features.report.columns import MetricColumn

Column = tuple[str, str, str]  # see `group_of`
Cells = dict[Column, Row]
STRUT = r"\rule{0pt}{2.6ex}"  # keeps footnote marks off the line above


def format_wide(rows: Sequence[Row], metrics: Mapping[Column, MetricColumn]) -> str:
    """Format each column's metric in per cent, with the best value in bold and caveats as footnotes."""
    models, baseline = _model_cells(rows), _best_baselines(rows, metrics)
    table = [*models.values(), baseline]
    best = {column: _best([cells[column] for cells in table if column in cells], metrics[column]) for column in metrics}
    notes: dict[str, int] = {}

    def cell(row: Row | None, column: Column) -> str:
        key, winner = metrics[column].key, best[column]
        if row is None or row.get(key) is None:
            return "--"
        is_best = winner is not None and row[key] == winner[key] and _is_fair(row)
        marks = ",".join(map(_letter, sorted(notes.setdefault(note, len(notes)) for note in _notes(row))))
        text = rf"\textbf{{{format_value(row, key)}}}" if is_best else format_value(row, key)
        return text + (rf"\textsuperscript{{{marks}}}" if marks else "")

    def line(name: str, cells: Cells) -> str:
        return format_line([STRUT + escape(name), *(cell(cells.get(column), column) for column in metrics)])

    lines = [
        rf"\begin{{tabular}}{{l{'c' * len(metrics)}}}",
        r"\hline",
        format_line(
            ["Model", *(escape(dataset) + ", validation videos" * bool(videos) for dataset, videos, _ in metrics)]
        ),
        format_line(
            ["", *(rf"{{\footnotesize {escape(f'{each.title}, {name}')}}}" for (*_, name), each in metrics.items())]
        ),
        r"\hline",
        *(line(name, cells) for name, cells in models.items()),
        *([r"\hline", line("Best baseline", baseline)] if baseline else []),
        r"\hline",
    ]
    # A box of no width keeps a long footnote from stretching the last column.
    footnotes = (
        rf"\makebox[0pt][l]{{\footnotesize\textsuperscript{{{_letter(n)}}}\,{escape(note)}}}"
        for note, n in notes.items()
    )
    lines += [format_line([rf"\multicolumn{{{len(metrics) + 1}}}{{l}}{{{each}}}"]) for each in footnotes]
    return "\n".join([*lines, r"\end{tabular}"]) + "\n"


def _model_cells(rows: Sequence[Row]) -> dict[str, Cells]:
    """Return row name -> column -> result. A label that occurs twice in a column is followed by its config."""
    models = [row for row in rows if row["role"] == "model"]
    counts = Counter((row["model"], group_of(row)) for row in models)
    table: dict[str, Cells] = {}
    for row in models:
        name = stem = row["model"] + (f" ({row['config']})" if counts[row["model"], group_of(row)] > 1 else "")
        version = 1
        while group_of(row) in table.get(name, ()):  # versions of one config, or configs of several projects
            version += 1
            name = f"{stem} #{version}"
        table.setdefault(name, {})[group_of(row)] = row
    return table


def _best_baselines(rows: Sequence[Row], metrics: Mapping[Column, MetricColumn]) -> Cells:
    baselines = [row for row in rows if row["role"] == "baseline"]
    return {
        column: best
        for column, metric in metrics.items()
        if metric.compared and (best := _best([row for row in baselines if group_of(row) == column], metric))
    }


def _best(rows: Sequence[Row], metric: MetricColumn) -> Row | None:
    candidates = [row for row in rows if row.get(metric.key) is not None and _is_fair(row)]
    return (max if metric.more_is_better else min)(candidates, key=lambda row: row[metric.key], default=None)


def _notes(row: Row) -> list[str]:
    """Return a result's footnotes: what it is, and its caveats."""
    seeds = f"mean ± standard deviation of {row['seeds']} seeds" if row["seeds"] > 1 else "one trained model"
    return [seeds if row["role"] == "model" else row["model"], *filter(None, row["caveat"].split("; "))]


def _letter(index: int) -> str:
    """Return a footnote's mark: a to z, then aa. A digit would read as an exponent."""
    return ascii_lowercase[index % 26] * (1 + index // 26)


def _is_fair(row: Row) -> bool:
    return not saw_test_labels(row["caveat"].split("; "))
