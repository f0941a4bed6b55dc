"""The tail estimate: it holds its false-alarm rate with little, correlated or contaminated data."""

import numpy as np
import pytest
from scipy.ndimage import gaussian_filter1d

from features.models.unusual.return_period import TAIL_SPAN, ReturnPeriodModel

PRIOR = ReturnPeriodModel(2.5, 0.5, 0.0)


def footage(seconds: int, seed: int) -> np.ndarray:
    """Return per-second maxima that are correlated over several seconds, with a tail near the prior's."""
    noise = gaussian_filter1d(np.random.default_rng(seed).normal(size=seconds), 1.5, mode="wrap") / 0.434
    return 2 * np.exp(0.25 * noise)


def alarm_level(*stretches: np.ndarray, prior: ReturnPeriodModel = PRIOR) -> float:
    tail = ReturnPeriodModel.of(stretches, prior)
    return tail.high + TAIL_SPAN * tail.excess


@pytest.mark.parametrize("seconds", [20, 60, 600])
def test_the_false_alarm_rate_holds(seconds: int) -> None:
    held_out, hours = footage(20 * 3600, 1000), 20
    levels = [alarm_level(footage(seconds, seed)) for seed in range(30)]
    alarms = [np.count_nonzero(np.diff((held_out > level).astype(int)) == 1) for level in levels]
    assert np.mean(alarms) / hours < 1
    assert np.median(levels) < 1.5 * np.quantile(held_out, 1 - 1 / 3600)


def test_more_footage_lowers_the_threshold() -> None:
    levels = [np.mean([alarm_level(footage(seconds, seed)) for seed in range(20)]) for seconds in (20, 120, 1800)]
    assert levels[0] > levels[1] > levels[2]


@pytest.mark.parametrize(("seconds", "length"), [(60, 3), (300, 3), (300, 20)])
def test_one_outlier_does_not_deafen(seconds: int, length: int) -> None:
    cleans = [footage(seconds, seed) for seed in range(20)]
    ratios = [alarm_level(clean, np.full(length, 1000.0)) / alarm_level(clean) for clean in cleans]
    assert np.median(ratios) < 1.35
    assert max(ratios) < 2


def test_what_recurs_is_no_outlier() -> None:
    assert alarm_level(footage(300, 0), *[np.full(2, 20.0)] * 4) > 20


def test_a_silent_cue_keeps_its_prior_until_much_footage_is_silent() -> None:
    of_prior = PRIOR.high + TAIL_SPAN * PRIOR.excess
    assert alarm_level() == of_prior
    assert alarm_level(np.zeros(60)) > of_prior > alarm_level(np.zeros(36_000)) > PRIOR.high + 3 * PRIOR.excess


def test_a_strong_prior_resists_only_calm_footage() -> None:
    strong, calm, busy = ReturnPeriodModel(2.5, 0.5, 300.0), footage(60, 0) / 2, footage(60, 0) * 2
    assert alarm_level(calm, prior=strong) > 1.2 * alarm_level(calm)
    assert alarm_level(busy, prior=strong) >= alarm_level(busy)
