"""The bound that spares `motion` from pooling most frames must never exceed what pooling finds."""

import numpy as np
import pytest

from features.extract.cells.grid import largest_mean_bound, pool_to_cells


@pytest.mark.parametrize("shape", [(360, 640), (128, 228), (33, 47), (32, 57), (20, 90), (20, 30)])
def test_bound_never_exceeds_the_largest_cell_mean(shape: tuple[int, int]) -> None:
    rng = np.random.default_rng(0)
    for density in (0.0, 0.001, 0.05, 0.5, 1.0):
        values = (rng.integers(1, 256, shape) * (rng.random(shape) < density)).astype(np.uint8)
        assert largest_mean_bound(values, (32, 57)) <= pool_to_cells(values, (32, 57)).max() * (1 + 1e-5)


def test_bound_is_exact_for_a_single_cell_of_whole_pixels() -> None:
    values = np.zeros((8, 12), np.uint8)
    values[4:, 8:] = 255
    assert largest_mean_bound(values, (2, 3)) == 255


def test_bound_finds_the_largest_cell_wherever_the_largest_pixel_is() -> None:
    values = np.zeros((8, 12), np.uint8)
    values[0, 0] = 100
    values[4:, 4:8] = 9
    assert largest_mean_bound(values, (2, 3)) == 9


def test_bound_holds_if_the_sum_of_all_pixels_exceeds_int32() -> None:
    assert largest_mean_bound(np.full((2304, 4096), 255, np.uint8), (32, 64)) == 255
