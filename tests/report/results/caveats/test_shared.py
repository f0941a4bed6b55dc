"""Caveats that results share are stated once, and leave their rows."""

import pytest

from features.evaluate.evaluation import Evaluation, ResultRow
from features.report.data import ModelInfo, ReportData
from features.report.results.caveats.shared import state_once

POSES = "ground-truth poses"
FEW = "3 training videos"
NOTICE = "Ground truth: the poses are exact."


def report(model, baseline, blind=(), notices=()):
    """Build a report from the caveats of a model, of a baseline with input, and of one without."""
    rows = (
        ResultRow("net", "model", "raw", {}, caveats=tuple(model)),
        ResultRow("speed", "baseline", "raw", {}, caveats=tuple(baseline)),
        ResultRow("time", "baseline", "raw", {}, caveats=tuple(blind)),
    )
    models = [ModelInfo("net", ground_truth=("poses", "boxes"))]
    baselines = [ModelInfo("speed", ground_truth=("poses",))]
    return ReportData("plaza", "", "", evaluation=Evaluation(rows), models=models, baselines=baselines, caveats=notices)


@pytest.mark.parametrize(
    ("baseline", "notices", "expected"),
    [
        ([], [], [f"Caveat for all models: {POSES}; {FEW}."]),
        ([POSES], [], [f"Caveat for all models, and baselines with the same input: {POSES}; {FEW}."]),
        ([], [NOTICE], [NOTICE, f"Caveat for all models: {FEW}."]),
        ([POSES], [NOTICE], [f"{NOTICE} Baselines read them too.", f"Caveat for all models: {FEW}."]),
    ],
)
def test_caveats_on_the_input_name_the_baselines_that_share_them(baseline, notices, expected):
    data, sentences = state_once(report([POSES, FEW, "short"], baseline, notices=[*notices, "Other: stays."]))

    assert sentences == expected
    assert [row.caveats for row in data.evaluation.rows] == [("short",), (), ()]
    assert [info.ground_truth for info in (*data.models, *data.baselines)] == [("boxes",), ()]
    assert data.caveats == ["Other: stays."]


def test_a_caveat_of_every_row_is_not_repeated_for_the_models():
    assert state_once(report([FEW], [FEW], [FEW]))[1] == [f"Caveat for all results: {FEW}."]


def test_caveats_on_the_input_can_stay_in_their_rows():
    data = report([POSES], [POSES], notices=[NOTICE])
    assert state_once(data, of_input=False) == (data, [])
