import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.pipeline.planning.planner import MAX_GROUPS, split_into_groups

seconds = st.lists(st.floats(0, 5000), min_size=1, max_size=200).map(np.array)


@given(seconds, st.integers(1, 16))
def test_groups_hold_every_row_once_and_in_order(work: np.ndarray, cores: int) -> None:
    rows = np.arange(len(work))
    assert np.concatenate(split_into_groups(rows, work, None, cores)).tolist() == rows.tolist()


@given(seconds, st.integers(1, 50))
def test_a_batch_size_in_the_config_is_kept(work: np.ndarray, size: int) -> None:
    groups = split_into_groups(np.arange(len(work)), work, size, 2)
    assert {len(group) for group in groups[:-1]} <= {size}
    assert len(groups[-1]) <= size


@pytest.mark.parametrize(
    ("work", "cores", "sizes"),
    [
        ([0] * 12, 4, [3, 3, 3, 3]),
        ([1, 1, 10], 64, [2, 1]),
        ([59.95] * 10, 1, [10]),
        ([60.05] * 10, 1, [5, 5]),
        ([10, 9, 11], 2, [2, 1]),
        ([11, 9, 10], 2, [1, 2]),
        ([1, 5000, 5000], 1, [1, 1, 1]),
    ],
)
def test_groups_fill_the_cores_with_equal_work_of_up_to_ten_minutes(work, cores, sizes) -> None:
    rows = np.arange(len(work)) + 1  # the first video is stored
    assert [len(group) for group in split_into_groups(rows, np.array([9999, *work]), None, cores)] == sizes


def test_a_million_videos_stay_below_five_hundred_groups() -> None:
    assert len(split_into_groups(np.arange(1_000_000), np.full(1_000_000, 60.0), None, 2)) == MAX_GROUPS == 500


def test_no_rows_give_no_groups() -> None:
    assert split_into_groups(np.arange(0), np.zeros(0), None, 2) == []
