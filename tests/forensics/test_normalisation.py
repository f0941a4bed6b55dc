"""The audit notes normalisation per video where it can see it, and denies it nowhere."""

import numpy as np
import pytest
from scipy.special import expit

from features.forensics.audit import audit

LABELS = {f"v{number}": (np.arange(50) // 10 == number).astype(np.int8) for number in range(4)}
RAW = {video: 30 + row + np.random.default_rng(int(video[1])).random(50) for video, row in LABELS.items()}


def normalise(row, epsilon=0.0):
    return (row - row.min()) / (np.ptp(row) + epsilon)


def check(change, **replaced):
    scores = {video: change(row) for video, row in RAW.items()} | replaced
    return next(each for each in audit(scores, LABELS).checks if each.name == "range of videos")


@pytest.mark.parametrize("replaced", [{}, {"v2": np.full(50, 0.5)}, {"v2": np.full(50, np.nan)}])
@pytest.mark.parametrize(
    ("change", "span"),
    [
        (normalise, "0..1"),
        (lambda row: normalise(row, 1e-8), "0..1"),
        (lambda row: 1 - normalise(row, 1e-8), "0..1"),
        (lambda row: -100 * normalise(row, 1e-8), "-100..0"),
    ],
)
def test_normalisation_is_noted(change, span, replaced):
    result = check(change, **replaced)
    assert result.state == "note" and f"normalised to {span}:" in result.says


@pytest.mark.parametrize(
    "change",
    [
        lambda row: row,
        lambda row: (row > 30.9).astype(float),
        lambda row: expit(20 * (row - 31)),
        lambda row: np.maximum(row - 31, 0),
        lambda row: np.convolve(normalise(row), np.ones(5) / 5, "same"),
    ],
    ids=["raw", "decisions", "sigmoid", "clipped", "smoothed"],
)
def test_a_pass_claims_only_what_was_tested(change):
    result = check(change)
    assert result.state == "pass" and result.says.startswith("no sign of normalisation per video; smoothing")
