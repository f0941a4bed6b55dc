"""The curves of what models logged in training."""

import re

import numpy as np
import pytest

from features.models.history import read_histories
from features.report.charts import MAX_CURVE_POINTS, assign_line_styles
from features.report.data import ReportData, ReportVideo
from features.report.page import render_page
from features.report.rendering import render_template
from features.report.sections.training_curves import MAX_LINES, read_training_curves, training_context
from features.store.store import Store
from tests.support.lab import finished, template  # noqa: F401


def curves(history, label="idea"):
    return list(read_training_curves(label, "idea.py:Model", {"history": history}))


def context_of(drawn):
    return training_context(drawn, assign_line_styles([curve.model for curve in drawn], []))


@pytest.mark.parametrize(
    ("counters", "expected"),
    [
        ([{"epoch": 1}, {"epoch": 3}], ("epoch", (1, 3))),
        ([{"epoch": 0, "step": 10}, {"epoch": 0, "step": 20}], ("step", (10, 20))),
        ([{"epoch": 0, "step": 9}, {"epoch": 1, "step": 9}], ("epoch", (0, 1))),
        ([{"epoch": 0}, {"epoch": 0}], ("log entry", (1, 2))),
        ([{}, {"step": "last"}], None),
    ],
)
def test_the_axis_is_a_counter_that_keeps_rising(counters, expected):
    drawn = curves([{**each, "loss": 2 - number} for number, each in enumerate(counters)])
    assert [(curve.counter, curve.x) for curve in drawn] == [expected] if expected else len(drawn) == 2


def test_text_separates_curves_and_a_missing_value_leaves_a_gap():
    drawn = curves([{"phase": phase, "epoch": 0, "loss": loss} for phase, loss in (("a", 1), ("b", None))])
    assert [curve.name for curve in drawn] == ["idea, phase a", "idea, phase b"] and np.isnan(drawn[1].y).all()
    (scattered,) = curves([{"note": f"batch {step}", "step": step, "loss": 1 / step} for step in range(1, 2001)])
    assert len(scattered.y) <= MAX_CURVE_POINTS and scattered.last == 1 / 2000
    assert len(context_of([*drawn, scattered])["training"]) == 1  # the others have one point each


def test_names_are_escaped_and_left_out_curves_are_counted(monkeypatch):
    monkeypatch.setattr("features.report.sections.training_curves.MAX_CHARTS", 1)
    page = render_template(
        "training.html", **context_of(curves([{"<b>": 1, "other": 2}, {"<b>": 3, "other": 4}], "<i>"))
    )
    assert "<b>" not in page and "<i>" not in page and "1 more series" in page


def test_a_model_has_one_colour_on_the_whole_page():
    """Only the second model trains, and it has the most curves that a chart shows."""
    history = [{"phase": f"p{phase}", "epoch": epoch, "loss": epoch} for phase in range(MAX_LINES) for epoch in (0, 1)]
    video = ReportVideo("a", 3, curves={"first": np.arange(3.0), "idea": np.arange(3.0)})
    data = ReportData("d", "c", "w", videos=[video], scorers=["first", "idea"], training=curves(history))

    legend = re.findall(r'style="(stroke: [^"]*)"/></svg> <bdi>(?:<code>)?idea(,?)', render_page(data))
    (on_cards,) = (style for style, is_part in legend if not is_part)
    in_training = [style for style, is_part in legend if is_part]
    assert in_training[0] == on_cards and len(set(in_training)) == MAX_LINES
    assert {style.partition(";")[0] for style in in_training} == {"stroke: var(--green)"}


def test_a_series_of_one_point_is_a_number():
    context = context_of(curves([{"epoch": 1, "loss": 3}, {"epoch": 2, "loss": 2, "<b>": 0.125}]))
    assert [chart["quantity"] for chart in context["training"]] == ["loss"]
    assert context["single_values"] == [("idea", "<b>", "0.125")] and not context["hidden_curves"]

    page = render_template("training.html", **context_of(curves([{"<b>": 0.125}])))
    assert ">0.125<" in page and "<svg" not in page and "<b>" not in page


def test_a_long_log_is_drawn_with_its_own_numbers_and_extremes():
    losses = [1 / step for step in range(1, 2001)]
    losses[999], losses[1200], losses[1500] = 5.0, -1.0, None
    (curve,) = curves([{"step": step, "loss": loss} for step, loss in enumerate(losses, start=1)])
    assert {1, 1000, 1201, 1501, 2000} <= {*curve.x} and len(curve.x) <= MAX_CURVE_POINTS
    np.testing.assert_array_equal(curve.y, np.array([losses[int(step) - 1] for step in curve.x], float))


@pytest.mark.parametrize("repeats", [1, 3])
def test_a_count_is_written_out_once(repeats):
    context = context_of(curves([{"epoch": epoch, "parameters": 65_665.0} for epoch in range(repeats)]))
    assert context["single_values"] == [("idea", "parameters", "65,665")] and not context["training"]


@pytest.mark.parametrize(
    ("epochs", "expected"),
    [((1, 2), ["idea"]), ((9, 9), ["idea, file a", "idea, file b"])],
    ids=["a checkpoint for each epoch", "final results"],
)
def test_text_of_its_own_at_each_step_does_not_split_a_curve(epochs, expected):
    history = [
        {"epoch": epoch, "file": file, "loss": loss} for epoch, file, loss in zip(epochs, "ab", (2, 1), strict=True)
    ]
    assert [curve.name for curve in curves(history)] == expected


@pytest.mark.integration
def test_a_built_in_model_has_a_history(finished):  # noqa: F811
    store = Store(finished.folder / "store")
    (key,) = (each.key for each in store.artifacts() if each.kind == "model")
    statistics = store.open("model", key).meta["statistics"]
    frame, flow, total = statistics["blocks"][0]["losses"][0]
    assert statistics["history"] == [{"epoch": 1, "loss": total, "frame loss": frame, "flow loss": flow}]
    assert dict(read_histories(statistics | {"history": None})) == {"": [{"epoch": 1, "loss": total}]}
    page = (finished.folder / "work/report.html").read_text(encoding="utf-8")
    assert 'id="training"' in page and f">{flow:.4g}<" in page
