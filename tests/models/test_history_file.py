"""A script's `metrics.csv`."""

import numpy as np
import pytest

from features.errors import DatasetError
from features.models.history import HISTORY, single_values
from features.models.history_file import read_history_file
from features.report.sections.training_curves import read_training_curves

# As Lightning writes it: sorted names, a row for each call, and the step of the last training batch in a validation.
LIGHTNING = (
    "epoch,parameters,step,train/loss,val_auc\r\n,24700113.0,0,,\r\n"
    "0,,49,0.75,\r\n0,,99,5e-01,\r\n0,,99,,0.6\r\n1,,149,nan,\r\n1,,199,0.25,\r\n1,,199,,0.8\r\n"
)


@pytest.fixture
def read(tmp_path):
    def read_text(text):
        (tmp_path / "metrics.csv").write_text(text, newline="")
        return read_history_file(tmp_path / "metrics.csv")

    return read_text


def test_sparse_rows_give_each_name_its_own_steps(read):
    history = read(LIGHTNING)
    curves = {curve.quantity: curve for curve in read_training_curves("ours", "script", {HISTORY: history})}
    assert (curves["val_auc"].counter, curves["val_auc"].x, curves["val_auc"].y) == ("step", (99, 199), (0.6, 0.8))
    assert curves["train/loss"].x == (49, 99, 149, 199)
    assert curves["train/loss"].y == pytest.approx((0.75, 0.5, float("nan"), 0.25), nan_ok=True)
    assert single_values(history) == {"parameters": 24_700_113}


@pytest.mark.parametrize(
    ("text", "history"),
    [
        ("loss\n0.5\n0.25", [{"loss": 0.5}, {"loss": 0.25}]),
        (",Epoch,loss\n0,1,0.5\n1,2,inf", [{"epoch": 1, "loss": 0.5}, {"epoch": 2, "loss": None}]),  # pandas
        ("phase,loss\nwarm-up,2\nstage 2,1", [{"phase": "warm-up", "loss": 2}, {"phase": "stage 2", "loss": 1}]),
        ("step,loss\n1,3\nstep,loss\n2,1", [{"step": 1, "loss": 3}, {"step": 2, "loss": 1}]),  # resumed
    ],
)
def test_other_writers(read, text, history):
    assert read(text) == history


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "needs a header"),
        ("epoch,loss\n", "needs a header"),
        ("1,0.5\n2,0.25", "needs a header"),
        ("1e+00,5e-01\n2e+00,2e-01", "needs a header"),
        ("loss\ntensor(0.5)", r"line 2: 'loss' is 'tensor\(0.5\)'"),
        ("epoch,loss\n1,0.5\n2,0.5,7", "line 3 has 3 cells"),
        ("loss,loss\n1,2", "twice"),
    ],
)
def test_a_fault_is_named(read, text, message):
    with pytest.raises(DatasetError, match=message):
        read(text)


@pytest.mark.parametrize(
    "cells",
    [
        ("2027-01-10 01:00:00", "2027-01-10 01:05:00"),
        ("0:00:07", "0:00:14"),
        ("out/1.pt", "out/2.pt"),
        ("[0.001]", "[0.001]"),  # `get_last_lr()`
        ('"[0.1, 0.01]"', '"[0.1, 0.01]"'),
        ("tensor(0.5)", "tensor(0.25)"),
        ("0.5", "diverged"),
        ('"1,024"', '"2,048"'),
    ],
)
def test_a_column_that_cannot_be_read_is_named_and_the_others_stay(read, caplog, cells):
    history = read("epoch,other,loss\n1,{},0.5\n2,{},0.25".format(*cells))
    assert history == [{"epoch": 1, "loss": 0.5}, {"epoch": 2, "loss": 0.25}]
    (warning,) = caplog.messages
    assert warning.startswith("the column 'other' is left out: ") and "metrics.csv line" in warning


def test_a_name_that_occurs_twice_is_left_out(read, caplog):
    assert read("loss,auc,loss\n1,2,3") == [{"auc": 2}]
    assert "'loss' twice" in caplog.text


@pytest.mark.parametrize("first", [0.5, np.nan])
@pytest.mark.parametrize(
    "options",
    [
        {"header": "epoch,loss", "delimiter": ","},
        {"header": "Epoch, loss", "delimiter": ", ", "fmt": "%g"},
        {"header": "epoch,loss", "delimiter": ",", "comments": ""},
        {"header": "epoch,loss", "delimiter": ",", "comments": "#"},
        {"header": "my first try\nepoch,loss", "delimiter": ","},
        {"header": "epoch\tloss", "delimiter": "\t"},
        {"header": "epoch loss"},
    ],
)
def test_a_table_from_savetxt(tmp_path, options, first):
    np.savetxt(tmp_path / "metrics.csv", [[1, first], [2, 0.25]], **options)
    expected = [{"epoch": 1, "loss": None if np.isnan(first) else first}, {"epoch": 2, "loss": 0.25}]
    assert read_history_file(tmp_path / "metrics.csv") == expected


def test_one_name_from_savetxt_may_have_a_space(read):
    assert read("# val loss\nnan\n5.0e-01") == [{"val loss": None}, {"val loss": 0.5}]


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        (("500", "500", "500"), {"size": 500}),
        (("500", "", "500.0"), {"size": 500}),  # once for each attempt
        (("500", "500", "501"), {}),
        (("500", "nan", "nan"), {}),  # as a loss that diverges
        (("nan", "nan", "nan"), {}),
    ],
)
def test_a_repeated_number_is_a_single_number(read, cells, expected):
    assert single_values(read("epoch,size\n1,{}\n2,{}\n3,{}".format(*cells))) == expected
