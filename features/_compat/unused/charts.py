"""A released chart of the report."""

from collections.abc import Mapping, Sequence

import numpy as np
from markupsafe import Markup

from features.report.charts import PALETTE, add_axes, styled_figure, to_inline_svg


def plot_bars(rows: Mapping[str, float], texts: Sequence[str], quantity: str, label: str) -> Markup:
    """Plot one horizontal bar per row, top to bottom, labelled with `texts`."""
    from matplotlib.ticker import MaxNLocator

    height = 26 * max(len(rows), 1)
    with styled_figure(420, height + 52) as figure:
        axes = add_axes(figure, left=84, right=64, top=6, bottom=46)
        positions = np.arange(len(rows))
        axes.barh(positions, list(rows.values()), height=0.62, color=PALETTE["blue"], linewidth=0)
        for position, value, text in zip(positions, rows.values(), texts, strict=True):
            axes.annotate(text, (value, position), (4, 0), textcoords="offset points", va="center")
        names = [name if len(name) <= 12 else name[:11] + "…" for name in rows]
        axes.set(yticks=positions, yticklabels=names, xlabel=quantity, ylim=(len(rows) - 0.4, -0.6))
        axes.set_xlim(0, max(rows.values(), default=0.0) or 1.0)
        axes.xaxis.set_major_locator(MaxNLocator(4))
        axes.grid(axis="y", visible=False)
        axes.spines["left"].set_visible(False)
        return to_inline_svg(figure, label)
