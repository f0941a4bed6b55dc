"""An example's frame shows what its title claims, and the curves of a plot can be told apart."""

import numpy as np

from features.report.page import _line_styles
from features.report.results.figures.curves import choose_curves, curve_styles
from features.report.results.figures.examples import find_examples
from tests.report.scored_report import report


def test_an_error_is_shown_away_from_the_edge_of_the_anomaly():
    labels = (np.arange(100) >= 50).astype(np.int8)
    scores = 10.0 * labels
    edges = scores.copy()
    edges[[49, 50]] = 12, -2
    both = edges.copy()
    both[[5, 90]] = 11, -1
    found = find_examples({"clean": (labels, scores + labels), "edges": (labels, edges), "both": (labels, both)})
    shown = {(each.kind, each.video): (each.frame, each.at_boundary) for each in found}
    assert shown["False positive", "both"] == (5, False) and shown["Miss", "both"] == (90, False)
    assert all(labels[each.frame] == (each.kind != "False positive") for each in found)
    _, only = find_examples({"edges": (labels, np.where(np.arange(100) == 49, 12, scores))})
    assert (only.frame, only.at_boundary) == (49, True)


def test_plotted_curves_have_their_own_colours_on_the_page_and_in_files():
    data = report(**{f"model {gain}": gain / 4 for gain in range(8)})
    styles = curve_styles(choose_curves(data.evaluation, data.models))
    assert len({style.colour for style in styles.values()}) == len(styles) == 7
    assert styles.items() <= _line_styles(data).items()


def test_only_a_real_error_is_called_a_miss_or_a_false_positive():
    def titles(weakest):
        labels, normal = np.repeat([0, 1], [100, 10]), np.arange(100.0)
        videos = {name: (labels, np.append(normal, [score] * 10)) for name, score in (("a", 200), ("b", weakest))}
        return {each.title for each in find_examples(videos)}

    assert titles(98.5) == {"Hit", "Weaker hit", "Hardest normal frames"}
    assert titles(20) == {"Hit", "Miss", "False positive"}
