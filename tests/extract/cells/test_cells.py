"""The `cells` feature on known flow and foreground."""

import numpy as np
import pytest

from features.extract.cells.grid import grid_shape, pool_to_cells, upsample_cells
from features.extract.cells.recipe import COLUMNS, cell_statistics


@pytest.mark.parametrize(
    ("vector", "column"),
    [
        ((2, 0), "to_0"),
        ((2, 2), "to_45"),
        ((0, 2), "to_90"),
        ((-2, 0), "to_180"),
        ((0, -2), "to_270"),
        ((0, 0), "still"),
    ],
)
def test_cell_statistics_bin_the_flow_direction(vector: tuple[float, float], column: str) -> None:
    flow, foreground = np.zeros((20, 30, 2), np.float32), np.zeros((20, 30), bool)
    flow[:10, 10:15] = vector  # the left half of one cell
    foreground[:10, 10:13] = True
    actual = dict(zip(COLUMNS, cell_statistics(flow, foreground, 10, 0.1)[0, 1].tolist(), strict=True))
    expected = dict.fromkeys(COLUMNS, 0.0) | {"still": 0.5, "foreground": 0.3, "speed": np.hypot(*vector) / 2}
    expected[column] += 0.5
    assert actual == pytest.approx(expected)


def test_a_grid_divides_the_frame_evenly() -> None:
    assert grid_shape(158, 238, 10) == (16, 24)
    whole = np.random.default_rng(0).random((158, 238), np.float32)
    cells = pool_to_cells(whole, (16, 24))
    assert cells.mean() == pytest.approx(whole.mean(), abs=1e-4)
    several = pool_to_cells(np.repeat(whole[..., None], 11, axis=2), (16, 24))
    np.testing.assert_array_equal(several[..., 10], cells)
    assert pool_to_cells(upsample_cells(cells, 160, 240), (16, 24)) == pytest.approx(cells, abs=1e-5)
