"""The report's curves of what the models logged in training, such as their loss."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, cycle, product
from typing import Any

import numpy as np
from markupsafe import Markup

from features.models.history import COUNTERS, Entry, read_histories, single_values, with_extremes
from features.report.charts import (
    DASHES,
    MAX_CURVE_POINTS,
    LineStyle,
    add_axes,
    styled_figure,
    swatch,
    to_inline_svg,
)
from features.report.data import TrainingCurve
from features.report.results.logged import format_logged

MAX_CHARTS, MAX_LINES = 24, 24
MAX_SINGLE_VALUES = 48
PART_WIDTHS = (1.25, 2.5, 0.75, 3.25)  # with `DASHES`, a pattern for each of `MAX_LINES`


def read_training_curves(label: str, method: str, statistics: Mapping[str, Any]) -> Iterator[TrainingCurve]:
    """Yield the curves in a model's history."""
    for fold, history in read_histories(statistics):
        series: dict[tuple[str, str], list[Entry]] = {}
        for entry in history:
            # Text such as a phase tells curves apart.
            part = ", ".join(f"{name} {value}" for name, value in entry.items() if isinstance(value, str))
            for name in (name for name, value in entry.items() if name not in COUNTERS and _is_number(value)):
                series.setdefault((str(name), part), []).append(entry)
        constants = single_values(history)
        for (quantity, part), entries in _joined_if_scattered(series).items():
            counter, x = _counter(entries)
            y = np.array([entry[quantity] for entry in entries], np.float64)
            name = ", ".join(filter(None, [label, fold, part]))
            kept = [-1] if quantity in constants else with_extremes(y[:, None], MAX_CURVE_POINTS)
            x, y = x[kept], y[kept]
            yield TrainingCurve(method, quantity, counter, label, name, (*x.tolist(),), (*y.tolist(),), float(y[-1]))


def _is_number(value: Any) -> bool:
    return value is None or (isinstance(value, int | float) and abs(value) < 1e300)  # None leaves a gap


def _joined_if_scattered(series: dict[tuple[str, str], list[Entry]]) -> dict[tuple[str, str], list[Entry]]:
    """Ignore text that has too many values, or another one at each step, as the name of a checkpoint has."""
    joined: dict[tuple[str, str], list[Entry]] = {}
    for (quantity, _), entries in series.items():
        joined.setdefault((quantity, ""), []).extend(entries)

    are_points = all(len(entries) == 1 for entries in series.values())
    has_curve = any(len(entries) > 1 and _counter(entries)[0] in COUNTERS for entries in joined.values())
    has_many_parts = len({part for _, part in series}) > MAX_LINES
    return joined if has_many_parts or (are_points and has_curve) else series


def _counter(entries: Sequence[Entry]) -> tuple[str, np.ndarray]:
    """Return the name and the values of the finest counter that keeps rising, or else the numbers of the entries."""
    for name in COUNTERS:
        if all(entry.get(name) is not None and _is_number(entry[name]) for entry in entries):
            values = np.array([entry[name] for entry in entries], np.float64)
            if (np.diff(values) > 0).all():
                return name, values
    return "log entry", np.arange(1.0, len(entries) + 1)


def training_context(curves: Sequence[TrainingCurve], model_styles: Mapping[str, LineStyle]) -> dict[str, Any]:
    """Return the template variables of the section: its charts, its single values, and how many series are left out.

    A series of one point, as from one epoch or a final metric, is shown as a number. `model_styles` are the
    page's line styles, by model.
    """
    points = [curve for curve in curves if len(curve.x) == 1][:MAX_SINGLE_VALUES]
    groups: dict[tuple[str, str, str], list[TrainingCurve]] = {}
    for curve in curves:
        if len(curve.x) > 1:
            groups.setdefault((curve.method, curve.quantity, curve.counter), []).append(curve)
    shown = [group[:MAX_LINES] for group in groups.values()][:MAX_CHARTS]
    styles = _curve_styles([curve for group in shown for curve in group], model_styles)
    charts = [
        {
            "method": group[0].method,
            "quantity": group[0].quantity,
            "chart": _plot(group, styles),
            "legend": [(swatch(styles[curve.name]), curve.name, format_logged(curve.last)) for curve in group],
        }
        for group in shown
    ]
    return {
        "has_training": bool(charts or points),
        "training": charts,
        "single_values": [(point.name, point.quantity, format_logged(point.last)) for point in points],
        "hidden_curves": len(curves) - len(points) - sum(map(len, shown)),
    }


def _curve_styles(curves: Sequence[TrainingCurve], model_styles: Mapping[str, LineStyle]) -> dict[str, LineStyle]:
    """Give each model's first curve its style, and its further folds or blocks other patterns in the same colour."""
    styles: dict[str, LineStyle] = {}
    for model, style in model_styles.items():
        names = dict.fromkeys(curve.name for curve in curves if curve.model == model)
        patterns = (LineStyle(style.colour, dashes, width) for width, dashes in cycle(product(PART_WIDTHS, DASHES)))
        styles.update(zip(names, chain([style], patterns), strict=False))
    return styles


def _plot(curves: Sequence[TrainingCurve], styles: Mapping[str, LineStyle]) -> Markup:
    from matplotlib.ticker import MaxNLocator

    with styled_figure(400, 240) as figure:
        axes = add_axes(figure, left=60, right=18, top=18, bottom=46)
        for curve in curves:
            axes.plot(curve.x, curve.y, marker="o" if len(curve.x) < 4 else "", markersize=3, **styles[curve.name].line)
        whole = all(float(curve.x[0]).is_integer() for curve in curves)
        axes.xaxis.set_major_locator(MaxNLocator(5, steps=[1, 2, 5, 10], integer=whole, min_n_ticks=1))
        axes.set_xlabel(curves[0].counter)
        return to_inline_svg(figure, f"{curves[0].quantity} of {curves[0].method} in training")
