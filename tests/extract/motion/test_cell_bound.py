"""The bound that spares `motion` from pooling most frames must never exceed what pooling finds."""

import numpy as np
import pytest

from features.extract.cells.grid import largest_mean_bound, pool_to_cells


@pytest.mark.parametrize("shape", [(360, 640), (128, 228), (33, 47), (32, 57), (20, 90)])
def test_bound_never_exceeds_the_largest_cell_mean(shape: tuple[int, int]) -> None:
    rng = np.random.default_rng(0)
    for density in (0.0, 0.001, 0.05, 0.5, 1.0):
        values = (rng.integers(1, 256, shape) * (rng.random(shape) < density)).astype(np.uint8)
        assert largest_mean_bound(values, (32, 57)) <= pool_to_cells(values, (32, 57)).max() * (1 + 1e-5)


def test_bound_is_exact_for_a_single_cell_of_whole_pixels() -> None:
    values = np.zeros((8, 12), np.uint8)
    values[4:, 8:] = 255
    assert largest_mean_bound(values, (2, 3)) == 255
