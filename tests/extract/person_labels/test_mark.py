"""Counting the joints that fall on abnormal objects."""

import numpy as np
import pytest

from features.extract.person_labels.recipe import count_abnormal_joints

LEFT_SHOULDER, RIGHT_SHOULDER = 5, 6


def person(x: float, y: float) -> np.ndarray:
    """Return (1, 17, 3) joints, all at one point."""
    return np.tile([x, y, 1.0], (1, 17, 1))


@pytest.fixture
def instances() -> np.ndarray:
    """10 x 20 pixels: object 1 in columns 4 to 7, object 2 in the last column."""
    mask = np.zeros((10, 20), np.uint8)
    mask[:, 4:8] = 1
    mask[:, 19] = 2
    return mask


@pytest.mark.parametrize("x, y, abnormal, joints", [
    (4.0, 5.0, [1], 18),     # the first pixel of the object
    (7.99, 5.0, [1], 18),    # floored, so still inside
    (8.0, 5.0, [1], 0),      # the pixel after it
    (3.99, 5.0, [1], 0),
    (5.0, 5.0, [2], 0),      # another object is abnormal
    (5.0, 5.0, [2, 1], 18),
    (5.0, 5.0, [], 0),
    (99.0, 5.0, [2], 18),    # outside the frame: the nearest pixel is used
    (5.0, -7.0, [1], 18),
    (5.0, 99.0, [1], 18),
])  # fmt: skip
def test_joint_is_counted_by_its_pixel(
    instances: np.ndarray, x: float, y: float, abnormal: list[int], joints: int
) -> None:
    assert count_abnormal_joints(person(x, y), instances, abnormal).tolist() == [joints]


def test_neck_counts_as_an_extra_joint(instances: np.ndarray) -> None:
    joints = person(0, 5)
    joints[0, LEFT_SHOULDER, 0], joints[0, RIGHT_SHOULDER, 0] = 2, 9
    assert count_abnormal_joints(joints, instances, [1]).tolist() == [1]


def test_persons_are_counted_separately(instances: np.ndarray) -> None:
    assert count_abnormal_joints(np.concatenate([person(5, 5), person(0, 0)]), instances, [1]).tolist() == [18, 0]
    assert count_abnormal_joints(np.empty((0, 17, 3)), instances, [1]).tolist() == []
