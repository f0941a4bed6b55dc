"""Result rows as one LaTeX table across datasets: a row per model, a column per dataset, protocol and label set."""

from collections.abc import Mapping, Sequence
from string import ascii_lowercase

from features.evaluate.caveats import is_trained_on_dataset, saw_test_labels
from features.evaluate.metrics.class_map import CLASS_MAPS
from features.report.results.class_maps import defect_notes
from features.report.results.columns import MetricColumn
from features.report.results.latex import escape, format_line, format_value, varied_features
from features.report.results.networks import describe_differences
from features.report.results.rows import (
    FRAME_METRICS,
    Group,
    Row,
    distinct_rows,
    group_of,
    override_note,
    shown_spread,
)
from features.store.runs.names import shown_config

Column = Group
Cells = dict[Column, Row]
STRUT = r"\rule{0pt}{2.6ex}"  # keeps footnote marks off the line above


def format_wide(rows: Sequence[Row], metrics: Mapping[Column, MetricColumn]) -> str:
    """Format each column's metric in per cent, with the best value in bold and caveats as footnotes."""
    models, baseline = _model_cells(rows), _best_baselines(rows, metrics)
    table = [*models.values(), baseline]
    best = {column: _best([cells[column] for cells in table if column in cells], metrics[column]) for column in metrics}
    notes: dict[str, int] = {}

    def cell(cells: Cells, column: Column) -> str:
        row, key, winner = cells.get(column), metrics[column].key, best[column]
        if row is None or row.get(key) is None:
            return "--"
        is_best = winner is not None and row[key] == winner[key] and _is_fair(row)
        marks = ",".join(map(_letter, sorted(notes.setdefault(note, len(notes)) for note in _notes(row, key, cells))))
        text = rf"\textbf{{{format_value(row, key)}}}" if is_best else format_value(row, key)
        return text + (rf"\textsuperscript{{{marks}}}" if marks else "")

    def line(name: str, cells: Cells) -> str:
        return format_line([STRUT + escape(name), *(cell(cells, column) for column in metrics)])

    def heading(dataset: str, videos: str, _: str, labels: str) -> str:
        mark = rf"\textsuperscript{{{_letter(notes.setdefault(labels, len(notes)))}}}{STRUT}" if labels else ""
        title = f"{escape(dataset)}, validation videos" if videos else escape(dataset)
        return title + mark

    lines = [
        rf"\begin{{tabular}}{{l{'c' * len(metrics)}}}",
        r"\hline",
        format_line(["Model", *(heading(*column) for column in metrics)]),
        format_line(
            [
                "",
                *(rf"{{\footnotesize {escape(f'{each.title}, {name}')}}}" for (_, _, name, _), each in metrics.items()),
            ]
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
    """Return row name -> column -> result. If a label stands for several models, each is followed by its configs."""
    by_label: dict[str, dict[Column, list[Row]]] = {}
    # Two configs may share a model. Their baselines, and so its lead, may differ.
    shown = ("model", "recipe", "options", "feature_options", "seeds", "caveat", "videos", *FRAME_METRICS, *CLASS_MAPS)
    models = (row for row in rows if row["role"] == "model")
    distinct = distinct_rows(models, lambda row: (group_of(row), *map(row.get, shown)))
    for row in distinct:
        by_label.setdefault(_label(row, distinct), {}).setdefault(group_of(row), []).append(row)
    table: dict[str, Cells] = {}
    for label, columns in by_label.items():
        lines = _align(columns)
        for cells in lines:
            configs = ", ".join(dict.fromkeys(shown_config(row["config"]) for row in cells.values()))
            name = stem = label + (f" ({configs})" if len(lines) > 1 else "")
            version = 1
            while name in table:  # versions of one config, or configs of several projects
                version += 1
                name = f"{stem} #{version}"
            table[name] = cells
    return table


def _label(row: Row, rows: Sequence[Row]) -> str:
    """Return a model's label, followed by its training data if its column has it with other training data too."""
    rivals = (other for other in rows if (other["model"], group_of(other)) == (row["model"], group_of(row)))
    training = _training_data(row)
    is_ambiguous = any(_training_data(other) != training for other in rivals)
    return ", ".join([row["model"], *(training if is_ambiguous else ())])


def _training_data(row: Row) -> list[str]:
    """Return the caveat that names a `learned` model's dataset; none if it was trained on the evaluated one."""
    return [caveat for caveat in row["caveat"].split("; ") if is_trained_on_dataset(caveat)]


def _align(columns: Mapping[Column, Sequence[Row]]) -> list[Cells]:
    """Arrange the results of one label in lines. A result joins a line if each is the other's only best match."""
    if all(len(rows) == 1 for rows in columns.values()):
        return [{column: row for column, (row,) in columns.items()}]
    lines: list[Cells] = []
    for column, rows in sorted(columns.items(), key=lambda pair: -len(pair[1])):
        matches = [[max(_similarity(row, other) for other in line.values()) for line in lines] for row in rows]
        for row, of_row in zip(rows, matches, strict=True):
            best = max(of_row, default=0)
            if best and of_row.count(best) == 1 and sum(each[of_row.index(best)] >= best for each in matches) == 1:
                lines[of_row.index(best)][column] = row
            else:
                lines.append({column: row})
    return lines


def _similarity(first: Row, second: Row) -> int:
    """Rank how surely two results are of one method: 0 unless they share their options or their config."""
    weights = {"options": 16, "recipe": 8, "feature_options": 4, "features": 2, "config": 1}  # see `entry_rows`
    equal = [name for name in weights if first.get(name) == second.get(name)]
    return sum(weights[name] for name in equal) if {"options", "config"}.intersection(equal) else 0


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


def _notes(row: Row, key: str, line: Cells) -> list[str]:
    """Return a result's footnotes: what it is, its caveats, and the parts in which its line's methods differ."""
    varies = shown_spread(row, key) is not None
    seeds = f"mean ± standard deviation of {row['seeds']} seeds" if varies else "one trained model"
    return [
        seeds if row["role"] == "model" else row["model"],
        *defect_notes([key]),
        *filter(None, [override_note(row), varied_features(row), *row["caveat"].split("; ")]),
        *describe_differences(row.get("networks") or {}, [each.get("networks") or {} for each in line.values()]),
    ]


def _letter(index: int) -> str:
    """Return a footnote's mark: a to z, then aa. A digit would read as an exponent."""
    return ascii_lowercase[index % 26] * (1 + index // 26)


def _is_fair(row: Row) -> bool:
    return not saw_test_labels(row["caveat"].split("; "))
