"""Self-paced weights against the reference code."""

from pathlib import Path

import numpy as np
import pytest
import torch
from hypothesis import given
from hypothesis import strategies as st

from features.models.lbrspr.self_paced import WEIGHT_FUNCTIONS, self_paced_thresholds, self_paced_weights

GOLDEN = np.load(Path(__file__).parents[2] / "golden/lbrspr/self_paced.npz")
SCORES = torch.from_numpy(GOLDEN["scores"])


@pytest.mark.parametrize("step", [0, 200, 400, 600, 100000])
@pytest.mark.parametrize("mode", ["hard", "linear", "huber", "mixture"])
def test_weights_match_the_reference(mode: str, step: int) -> None:
    weights = self_paced_weights(SCORES, step, 0.005, mode).numpy()
    np.testing.assert_allclose(weights, GOLDEN[f"{mode}_t{step}_weights"], rtol=1e-4, atol=1e-5)


@pytest.mark.parametrize("step", [0, 200, 400, 600, 100000])
def test_thresholds_match_the_reference(step: int) -> None:
    low, high = self_paced_thresholds(SCORES, step, 0.005)
    np.testing.assert_allclose([low, high], GOLDEN[f"mixture_t{step}_lambda"], rtol=1e-5)


@pytest.mark.parametrize("mode", WEIGHT_FUNCTIONS)
def test_a_batch_of_one_cube_has_weight_one(mode: str) -> None:
    assert self_paced_weights(torch.tensor([7.0]), 3, 0.005, mode).tolist() == [1.0]


def test_two_cubes_are_enough_for_thresholds() -> None:
    deviation = np.std([3, 8], ddof=1)
    thresholds = self_paced_thresholds(torch.tensor([3.0, 8.0]), 100, 0.005)
    np.testing.assert_allclose(thresholds, [5.5 + deviation, 5.5 + 3.5 * deviation], rtol=1e-6)


@pytest.mark.integration
@pytest.mark.parametrize("mode", WEIGHT_FUNCTIONS)
@given(st.lists(st.floats(0.5, 1e4, width=32), min_size=2, max_size=40), st.integers(0, 2000))
def test_weights_are_between_0_and_1_and_non_increasing_in_the_error(mode: str, values: list[float], step: int) -> None:
    weights = self_paced_weights(torch.tensor(sorted(values)), step, 0.005, mode)
    assert ((weights >= 0) & (weights <= 1)).all()
    assert (weights.diff() <= 1e-5).all()


def test_upper_threshold_wins_when_both_are_equal() -> None:
    low = high = torch.tensor(2.0)
    assert WEIGHT_FUNCTIONS["mixture"](torch.tensor([1.0, 2.0, 3.0]), low, high).tolist() == [1.0, 0.0, 0.0]
