"""The content of a paper's table: a line for each model, published method and the best baseline."""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field

from features.evaluate.caveats import (
    BEFORE_EDIT,
    IMPORTED_SCORES,
    OPTIONS_FROM_TEST_LABELS,
    departs_from_benchmark,
    is_trained_on_dataset,
    saw_test_labels,
)
from features.evaluate.metrics.class_map import CLASS_MAPS
from features.report.results.class_maps import defect_notes
from features.report.results.columns import LOCALISATION_METRICS, MetricColumn
from features.report.results.latex import escape, format_value, varied_features
from features.report.results.leads import TRAINED_MODEL
from features.report.results.logged import LOGGED, format_logged
from features.report.results.networks import Networks, readable_differences, unreadable_differences
from features.report.results.options import grid_value_key, split_grid_label
from features.report.results.quoted import Quoted
from features.report.results.rows import (
    FRAME_METRICS,
    Group,
    Row,
    distinct_rows,
    group_of,
    override_note,
    shown_spread,
)
from features.report.runs.rivals import RivalLead
from features.store.runs.names import shown_config

Column = Group
Metrics = Mapping[Column, Sequence[MetricColumn]]
Place = tuple[Column, MetricColumn | None]  # of a cell in its line; None stands for the lead
_Results = dict[Column, Row]
MODEL, BASELINE, QUOTED = "model", "Best baseline", "as published"  # the roles of lines
ONE_MODEL = "one trained model"


@dataclass
class Cell:
    """A result as LaTeX. `rank` is the printed value, if it competes for bold type.

    The first of a model's `notes` gives its number of seeds.
    """

    text: str
    rank: float | None = None
    notes: list[str] = field(default_factory=list)


@dataclass
class Line:
    """A name as LaTeX, its cells, and its values of a grid's options.

    texts     the title of a further column -> its value, or those on each dataset if they differ
    comments  the differences between its results that are too technical for a footnote
    """

    name: str
    role: str
    cells: dict[Place, Cell] = field(default_factory=dict)
    options: dict[str, str] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    texts: dict[str, list[str]] = field(default_factory=dict)
    comments: list[str] = field(default_factory=list)


def model_lines(rows: Sequence[Row], metrics: Metrics, leads: Sequence[RivalLead] = ()) -> list[Line]:
    """Return the lines of the models, those of a grid together and in the order of its values."""
    by_rival = {lead.rival.identity: lead for lead in leads}
    lines = [_model_line(name, results, metrics, by_rival) for name, results in _model_results(rows).items()]
    names = [line.name for line in lines]
    return sorted(lines, key=lambda line: (names.index(line.name), list(map(grid_value_key, line.options.values()))))


def _model_line(name: str, results: _Results, metrics: Metrics, leads: Mapping[Hashable, RivalLead]) -> Line:
    first = next(iter(results.values()))
    stem, labelled = split_grid_label(first["model"])
    line = Line(escape(name.replace(first["model"], stem, 1)), MODEL, options=first.get("grid") or labelled)

    for column, row in results.items():
        defined = [metric for metric in metrics[column] if row.get(metric.key) is not None]
        line.cells |= {(column, metric): _result_cell(row, metric.key, results) for metric in defined}
        if lead := leads.get(row["identity"]):
            line.cells[column, None] = _lead_cell(lead)
        line.comments += (
            f"{name} on {row['dataset']}: {each}" for each in unreadable_differences(*_networks(row, results))
        )

    for key in (key for key in first if key.startswith(LOGGED)):
        line.texts[key.removeprefix(LOGGED)] = _logged_texts(
            [results[each][key] for each in metrics if each in results]
        )
    return line


def _logged_texts(values: Sequence[float | None]) -> list[str]:
    """Format a number once if it is the same on all datasets, and else for each."""
    texts = ["--" if value is None else format_logged(value) for value in values]
    return texts[:1] if len(set(texts)) == 1 else texts


def baseline_line(rows: Sequence[Row], metrics: Metrics) -> Line:
    """Return the line with the best baseline of each metric."""
    line = Line(BASELINE, BASELINE)
    for column, listed in metrics.items():
        baselines = [row for row in rows if row["role"] == "baseline" and group_of(row) == column]
        for metric in listed:
            if metric.compared and (best := _best(baselines, metric)):
                line.cells[column, metric] = _result_cell(best, metric.key, {})
    return line


def quoted_line(quoted: Quoted, rows: Sequence[Row], metrics: Metrics) -> Line:
    """Place a paper's results beside those that are comparable, or else unranked in a column of their own."""
    citation = rf"~\cite{{{','.join(quoted.citations)}}}" if quoted.citations else ""
    line = Line(escape(quoted.model) + citation, QUOTED, texts=dict(quoted.texts))
    shown = dict.fromkeys((column[0], metric) for column, listed in metrics.items() for metric in listed)
    for dataset, metric in shown:
        if not (result := quoted.values.get((dataset, metric.key))):
            continue
        text = f"{result.per_cent:.2f}"
        if column := _benchmark_column(rows, dataset, result.protocol, metric):
            line.cells[column, metric] = Cell(text, float(text), [QUOTED])
        else:
            line.cells[_published_column(dataset), metric] = Cell(text)
    return line


def with_published_columns(metrics: Metrics, published: Sequence[Line]) -> Metrics:
    """Add the columns of the published results that are comparable with no other, each before those of its dataset."""
    filled = {place for line in published for place in line.cells}
    columns: dict[Column, Sequence[MetricColumn]] = {}
    for column, listed in metrics.items():
        apart = _published_column(column[0])
        if shown := [metric for metric in listed if (apart, metric) in filled]:
            columns[apart] = list(dict.fromkeys([*columns.get(apart, ()), *shown]))
        columns[column] = listed
    return columns


def _benchmark_column(rows: Sequence[Row], dataset: str, protocol: str, metric: MetricColumn) -> Column | None:
    """Return the column whose results all cover the whole benchmark. Of two, neither is known to have its labels."""
    results = [row for row in rows if (row["dataset"], row["protocol"]) == (dataset, protocol)]
    in_localisation = metric in LOCALISATION_METRICS
    departing = [row for row in results if departs_from_benchmark(row["caveat"], in_localisation)]
    whole = set(map(group_of, results)).difference(map(group_of, departing))
    return whole.pop() if len(whole) == 1 else None


def _published_column(dataset: str) -> Column:
    return dataset, "", QUOTED, ""


def _result_cell(row: Row, key: str, line: _Results) -> Cell:
    rank = round(100 * row[key], 2) if _is_fair(row) and _is_current(row) else None
    return Cell(format_value(row, key), rank, _notes(row, key, line))


def _lead_cell(lead: RivalLead) -> Cell:
    if lead.value is None:
        return Cell("--", notes=[lead.reason])
    value = f"{100 * lead.value:+.2f}"
    if lead.interval is None:
        return Cell(f"${value}$", notes=[lead.reason])

    low, high = lead.interval
    star = "*" if lead.significant else r"\phantom{*}"
    text = rf"${value}^{{{star}}}$ {{\footnotesize $[{100 * low:.2f}, {100 * high:.2f}]$}}"
    return Cell(text, notes=["for these trained models only"] if lead.scope == TRAINED_MODEL else [])


def _model_results(rows: Sequence[Row]) -> dict[str, _Results]:
    """Return row name -> column -> result. If a label stands for several models, each is followed by its configs."""
    by_label: dict[str, dict[Column, list[Row]]] = {}
    # Two configs may share a model. Their baselines, and so its lead, may differ.
    shown = ("model", "recipe", "options", "feature_options", "seeds", "caveat", "videos", *FRAME_METRICS, *CLASS_MAPS)
    models = _with_shared_grid_caveat([row for row in rows if row["role"] == "model"])
    distinct = distinct_rows(models, lambda row: (group_of(row), *map(row.get, shown)))
    for row in distinct:
        by_label.setdefault(_label(row, distinct), {}).setdefault(group_of(row), []).append(row)
    table: dict[str, _Results] = {}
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


def _with_shared_grid_caveat(rows: Sequence[Row]) -> list[Row]:
    """Give the caveat of a grid's best model to its rows in other configs too, so that they merge into one line."""
    best = {row["identity"] for row in rows if OPTIONS_FROM_TEST_LABELS in row["caveat"]}

    def marked(row: Row) -> Row:
        caveats = dict.fromkeys([OPTIONS_FROM_TEST_LABELS, *row["caveat"]])
        return {**row, "caveat": tuple(caveats)}

    return [marked(row) if row["identity"] in best else row for row in rows]


def _label(row: Row, rows: Sequence[Row]) -> str:
    """Return a model's label, followed by its training data if its column has it with other training data too."""
    rivals = (other for other in rows if (other["model"], group_of(other)) == (row["model"], group_of(row)))
    training = _training_data(row)
    is_ambiguous = any(_training_data(other) != training for other in rivals)
    return ", ".join([row["model"], *(training if is_ambiguous else ())])


def _training_data(row: Row) -> list[str]:
    """Return the caveat that names a `learned` model's dataset; none if it was trained on the evaluated one."""
    return [caveat for caveat in row["caveat"] if is_trained_on_dataset(caveat)]


def _align(columns: Mapping[Column, Sequence[Row]]) -> list[_Results]:
    """Arrange the results of one label in lines. A result joins a line if each is the other's only best match."""
    if all(len(rows) == 1 for rows in columns.values()):
        return [{column: row for column, (row,) in columns.items()}]
    lines: list[_Results] = []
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


def _best(rows: Sequence[Row], metric: MetricColumn) -> Row | None:
    """Return the best row. An outdated one is chosen only if all are, and then gets no bold type."""
    fair = [row for row in rows if row.get(metric.key) is not None and _is_fair(row)]
    candidates = list(filter(_is_current, fair)) or fair
    return (max if metric.more_is_better else min)(candidates, key=lambda row: row[metric.key], default=None)


def _notes(row: Row, key: str, line: _Results) -> list[str]:
    """Return a result's footnotes: what it is, its caveats, and the parts in which its line's methods differ."""
    varies = shown_spread(row, key) is not None
    seeds = f"mean ± standard deviation of {row['seeds']} seeds" if varies else ONE_MODEL
    return [
        seeds if row["role"] == "model" else row["model"],
        *defect_notes([key]),
        *filter(None, [override_note(row), varied_features(row), *row["caveat"]]),
        *readable_differences(*_networks(row, line)),
    ]


def _networks(row: Row, line: _Results) -> tuple[Networks, list[Networks]]:
    """Return the components of a result, and those of the results with which it is compared."""
    is_imported = IMPORTED_SCORES in row["caveat"]  # each dataset has its own file
    others = [each for each in line.values() if not is_imported or each["dataset"] == row["dataset"]]
    return row.get("networks") or {}, [each.get("networks") or {} for each in others]


def _is_fair(row: Row) -> bool:
    return not saw_test_labels(row["caveat"])


def _is_current(row: Row) -> bool:
    return BEFORE_EDIT not in row["caveat"]
