"""Validating precomputed poses against their video."""

import numpy as np
import pytest

from features.datasets.people import NO_TRACK_ID, People, make_people, to_zero_based, validate_poses
from features.errors import SourceError
from tests.datasets.formats.crowds import crowd


def people_at(frames: list[int], ids: list[int] | None = None) -> People:
    count = len(frames)
    return make_people(np.array(frames), np.array(ids or [1] * count), np.full((count, 17, 3), 5.0))


def check(people: People, frames: int = 10) -> tuple[str, ...]:
    return validate_poses(people, frames, 480, 856, "1.json")


def test_poses_within_the_video_are_fine() -> None:
    assert check(people_at([0, 9])) == ()


def test_one_based_file_is_detected() -> None:
    with pytest.raises(
        SourceError, match=r"1.json .* frames 1 to 10, .* so the file counts from 1; set first_frame: 1"
    ):
        check(people_at([1, 5, 10]))
    assert check(to_zero_based(people_at([1, 5, 10]), 1, "1.json")) == ()


@pytest.mark.parametrize("frames", [[0, 10], [3, 12], [1, 344], [2**31 - 1]])
def test_poses_past_the_end_are_rejected(frames: list[int]) -> None:
    with pytest.raises(SourceError, match=rf"up to frame {frames[-1]}, .*0 to 9 .1 pose out of .* this exact video"):
        check(people_at(frames))


def test_frame_zero_in_one_based_file_is_rejected() -> None:
    with pytest.raises(SourceError, match="has poses in frame 0, so it does not count from 1; set first_frame: 0"):
        to_zero_based(people_at([0, 3]), 1, "1.json")


def test_duplicate_person_in_a_frame_is_rejected() -> None:
    with pytest.raises(SourceError, match="person 4, frame 7 appears twice"):
        check(people_at([6, 7, 7], [4, 4, 4]))


def test_untracked_poses_may_share_a_frame() -> None:
    assert check(people_at([7, 7], [NO_TRACK_ID, NO_TRACK_ID])) == ()


def test_video_without_people_gives_a_remark() -> None:
    assert check(People.nobody()) == ("1.json has no poses in any of the 10 frames",)


@pytest.mark.parametrize(("x", "remarked"), [(-40.0, False), (900.0, False), (-900.0, True), (1e9, True)])
def test_coordinates_far_outside_the_frame_give_a_remark(x: float, remarked: bool) -> None:
    people = crowd()
    people.keypoints[3, 4, 0] = x
    remarks = check(people)
    assert bool(remarks) == remarked
    assert all("1 of 170 joints are far outside the frame of 856 x 480 pixels" in remark for remark in remarks)


def test_missing_joints_are_not_range_checked() -> None:
    people = crowd()
    people.keypoints[3, 4] = (-1e9, 0, 0)
    assert check(people) == ()
