"""Result tables and the sentences that summarise them."""

from dataclasses import replace

import pytest

from features.evaluate.evaluation import Evaluation, LocalisationResult, ProtocolInfo, ResultRow
from features.evaluate.metrics.frame_level import ClassAuc, MetricValue
from features.report.data import ModelInfo, ReportData, ReportVideo
from features.report.results.columns import LOCALISATION_METRICS, METRICS, metric_columns
from features.report.results.tables import (
    camera_rows,
    class_rows,
    curves_to_show,
    family_tables,
    format_auc_summary,
    format_headline,
    localisation_table,
    summary_table,
)
from tests.report.sample import metric_values


def model(value, protocol="frames", name="net", **metrics):
    return ResultRow(name, "model", protocol, metric_values(micro_auc=value, **metrics))


def baseline(value, protocol="frames", name="width", **metrics):
    return ResultRow(name, "baseline", protocol, metric_values(micro_auc=value, **metrics))


def report(*rows):
    protocols = tuple(ProtocolInfo(name, 1, "") for name in dict.fromkeys(row.protocol for row in rows))
    return ReportData("d", "c", "w", videos=[ReportVideo("v", 1)], evaluation=Evaluation(rows, protocols))


@pytest.mark.parametrize(
    "results, verdict, beats",
    [
        ([model(0.9), baseline(0.8)], "+10.00 points over width", True),
        ([model(0.8), baseline(0.8)], "does not beat width (80.00)", False),
        ([model(0.7), baseline(0.8)], "does not beat width (80.00)", False),
        (
            [model(0.7), baseline(0.6), baseline(0.8, name="mean flow")],
            "does not beat mean flow (80.00)",
            False,
        ),
        ([model(None), baseline(0.8)], "cannot be compared: its micro AUC is undefined", None),
        (
            [model("only normal frames"), baseline(0.8)],
            "cannot be compared: its micro AUC is undefined (only normal frames)",
            None,
        ),
        ([model(0.7)], "no baseline to compare with", None),
        ([model(0.7), baseline(None)], "no baseline to compare with", None),
        ([model(0.7), baseline(0.9, protocol="other")], "no baseline to compare with", None),
    ],
)
def test_verdict(results, verdict, beats):
    table = family_tables(report(*results))[0]
    (row,) = [row for row in table.rows if row.role == "model"]
    assert table.verdict(row) == (beats, verdict)


def test_rows_are_sorted_best_first_and_undefined_last():
    (table,) = family_tables(report(model(None, name="x"), baseline(0.5), model(0.9), baseline(0.7, name="flow")))
    assert [row.system for row in table.rows] == ["net", "flow", "width", "x"]


def test_protocols_keep_their_declared_order():
    protocols = tuple(ProtocolInfo(name, 1, "") for name in ("a", "without rows", "b"))
    data = ReportData("d", "c", "w", evaluation=Evaluation((model(0.5, "b"), model(0.5, "a")), protocols))
    assert [table.protocol.name for table in family_tables(data)] == ["a", "b"]


def test_each_metric_is_compared_with_its_own_best_baseline():
    results = [
        model(0.9, ap=0.5, eer=0.2),
        baseline(0.8, ap=0.4, eer=0.1),
        baseline(0.7, ap=0.6, eer=0.3, name="mean flow"),
    ]
    (table,) = family_tables(report(*results))
    beaten_by = {metric.key: table.short_of(results[0], metric) for metric in METRICS}
    assert {key: name for key, name in beaten_by.items() if name} == {"ap": "mean flow", "eer": "width"}


def test_optional_metrics_have_a_column_only_if_present():
    always = [metric.key for metric in metric_columns(Evaluation((model(0.5),)))]
    assert always == ["micro_auc", "macro_auc", "ap", "eer"]
    assert [metric.key for metric in metric_columns(Evaluation((model(0.5, f1=0.4, auc_abnormal=0.6),)))] == [
        "micro_auc", "auc_abnormal", "macro_auc", "ap", "eer", "f1",
    ]  # fmt: skip


def test_false_alarm_rates_are_not_compared_with_baselines():
    (table,) = family_tables(report(model(0.9, far=0.2, far_normal=0.1), baseline(0.5, far=0.0, far_normal=0.0)))
    assert not any(table.short_of(table.rows[0], metric) for metric in METRICS)


def test_oracles_are_mentioned_but_do_not_count_as_baselines():
    bounds = [
        ResultRow(name, "oracle", "frames", metric_values(micro_auc=value))
        for name, value in (("label", 0.85), ("label x middle", 0.95))
    ]
    for value, output in (
        (0.7, "; does not exceed the oracle label (85.00)"),
        (0.9, "; does not exceed the oracle label x middle (95.00)"),
        (0.96, ""),
    ):
        (table,) = family_tables(report(model(value), baseline(0.6), *bounds))
        assert table.verdict(model(value)) == (True, f"{100 * (value - 0.6):+.2f} points over width{output}")
        assert not any(table.short_of(model(value), metric) for metric in METRICS)


def test_class_rows_use_the_first_protocol_and_list_models_first():
    classes = {name: ClassAuc(1, MetricValue(0.6), MetricValue(0.8)) for name in ("Arson", "Fighting")}
    rows = [replace(row, classes=classes) for row in (baseline(0.8), model(0.7), model(0.7, "other"))]
    assert [(row.system, row.protocol) for row in class_rows(report(*rows).evaluation)] == [
        ("net", "frames"),
        ("width", "frames"),
    ]
    assert class_rows(report(baseline(0.8)).evaluation) == camera_rows(report(*rows).evaluation) == []


@pytest.mark.parametrize(
    "results, sentence",
    [
        ([model(0.9), baseline(0.8)], "net has a micro AUC of 90.0 %, 10.0 points above its best baseline."),
        ([model(0.7), baseline(0.8)], "net has a micro AUC of 70.0 % and does not beat its best baseline."),
        (
            [model(0.7), model(0.9, name="other"), baseline(0.8)],
            "other has a micro AUC of 90.0 %, 10.0 points above its best baseline.",
        ),
        ([model(0.7)], "net has a micro AUC of 70.0 %; there is no baseline to compare with."),
        ([baseline(0.8)], "No model was scored; the baseline width has a micro AUC of 80.0 %."),
        ([model(None)], "The micro AUC under the protocol “frames” is undefined for every scorer."),
        (
            [model("only normal frames")],
            "The micro AUC under the protocol “frames” is undefined for every scorer (only normal frames).",
        ),
        ([], "Features were extracted from 1 video; nothing was scored."),
    ],
)
def test_headline(results, sentence):
    assert format_headline(report(*results)) == sentence


@pytest.mark.parametrize(
    "rows, said",
    [
        ([model(0.966), baseline(0.932), baseline(0.5)], "net has an AUC of 96.6 % (best baseline: width, 93.2 %)"),
        ([model(0.9), baseline(0.932)], "net has an AUC of 90.0 %; a baseline is better: width, 93.2 %"),
        ([model(0.9321), baseline(0.9324)], "net has an AUC of 93.21 %; a baseline is better: width, 93.24 %"),
        ([model(0.3), baseline(0.1 + 0.2)], "net has an AUC of 30.00 %; a baseline is equally good: width, 30.00 %"),
        ([model(0.9), baseline(0.9)], "net has an AUC of 90.00 %; a baseline is equally good: width, 90.00 %"),
        ([model(0.9)], "net has an AUC of 90.0 %"),
        ([model(0.9, name="second"), baseline(0.8)], ""),
        ([model(None), baseline(0.8)], ""),
        ([], ""),
    ],
)
def test_auc_summary_describes_the_first_model(rows, said):
    assert format_auc_summary(replace(report(*rows), scorers=["net"])) == said


def test_auc_summary_mentions_untrained_features():
    data = replace(report(model(0.9)), scorers=["net"], models=[ModelInfo("net", untrained=("clips",))])
    assert format_auc_summary(data) == "net on untrained clips has an AUC of 90.0 %"


def test_localisation_table_lists_models_before_baselines():
    places = (
        LocalisationResult("width", "baseline", metric_values(rbdc=0.9, pixel_auc=0.4, pixel_eer=0.2)),
        LocalisationResult("low", "model", metric_values(rbdc=0.1, pixel_auc=0.5, pixel_eer=None)),
        LocalisationResult("high", "model", metric_values(rbdc=0.95, pixel_auc=0.3, pixel_eer=0.1)),
    )
    table = localisation_table(Evaluation(places=places))
    assert [row.system for row in table.rows] == ["high", "low", "width"]
    assert [
        [table.short_of(row, metric) for metric in LOCALISATION_METRICS if metric.key in row.metrics]
        for row in table.rows[:2]
    ] == [
        ["", "width", ""],
        ["width", "", ""],
    ]


@pytest.mark.parametrize(
    ("rows", "names", "shown"),
    [
        ([model(0.6), model(0.7, name="b"), model(0.9, name="a"), baseline(0.8)], 3, ["net", "a", "b", "width"]),
        ([model(0.6), baseline(0.5), baseline(0.8, name="mean flow")], 1, ["net", "mean flow"]),
        ([baseline(0.5), baseline(0.8, name="mean flow")], 0, ["mean flow"]),
        ([], 0, []),
    ],
    ids=["three models", "one model", "no model", "no metrics"],
)
def test_curves_show_the_first_model_then_the_best_others(rows, names, shown):
    infos = [ModelInfo(row.system) for row in rows[:names]]
    assert curves_to_show(report(*rows).evaluation, infos) == shown


def test_every_model_has_a_curve_and_the_users_own_is_switched_on():
    aucs = {"net": 0.6, "a 0": 0.9, "a 1": 0.9, "b": 0.8, "c": 0.7, "mine": 0.5}
    infos = [ModelInfo(name, family=name[0], is_own=name == "mine") for name in aucs]
    evaluation = report(*(model(auc, name=name) for name, auc in aucs.items()), baseline(0.8)).evaluation
    assert curves_to_show(evaluation, infos) == ["net", "mine", "a 0", "width", "b", "c"]


def test_seeds_share_a_row_of_the_localisation_table():
    values = {"net 0": 0.5, "net 1": 0.9, "other": 0.8}
    places = tuple(LocalisationResult(name, "model", {"rbdc": MetricValue(value)}) for name, value in values.items())
    table = localisation_table(Evaluation(places=places), [ModelInfo(name, family=name[0]) for name in values])
    assert [(row.system, row.metrics["rbdc"].value) for row in table.rows] == [("other", 0.8), ("net 0", 0.7)]
    assert table.families["net 0"].name == "net"


def test_summary_table_has_all_models_and_the_three_best_baselines():
    others = [baseline(value, name=str(value)) for value in (0.8, 0.2, 0.7, 0.3, 0.6)]
    table = summary_table(report(*others, model(0.1), model(0.9, "later"), model(0.65, name="other")))
    assert [row.system for row in table.rows] == ["0.8", "0.7", "other", "0.6", "net"]
    assert table.verdict(table.rows[2])[0] is False and summary_table(report()) is None
