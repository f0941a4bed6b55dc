"""Splitting poses into tracks, and filling missing joints and frames."""

import numpy as np
import pytest

from features.datasets.people import make_people
from features.errors import SourceError
from features.models.stgnf.tracks import fill_missing_joints, interpolate_track, keypoint_boxes, split_into_tracks
from tests.models.stgnf.closed_form import walking


def keypoints(frames: list[int], missing: dict[int, list[int]] | None = None) -> np.ndarray:
    """Place joint j of frame f at (10 j + f, 100 + f). `missing` maps a frame to its missing joints."""
    j, f = np.arange(17), np.array(frames)[:, None]
    joints = np.stack([10.0 * j + f, 100.0 + f + 0 * j, 1.0 + 0 * (j + f)], axis=-1)
    for row, frame in enumerate(frames):
        joints[row, (missing or {}).get(frame, [])] = 0
    return joints


def test_tracks_are_sorted_by_id_and_time_and_untracked_poses_are_dropped() -> None:
    frames, ids = np.array([0, 0, 0, 1, 2]), np.array([7, -1, 3, 7, 3])
    first, second = split_into_tracks(make_people(frames, ids, walking(1, frames)))
    assert (first.id, first.frames.tolist(), first.rows.tolist()) == (3, [0, 2], [2, 4])
    assert (second.id, second.frames.tolist(), second.rows.tolist()) == (7, [0, 1], [0, 3])


def test_empty_video_has_no_tracks() -> None:
    assert split_into_tracks(make_people(np.empty(0), np.empty(0), np.empty((0, 17, 3)))) == []


def test_duplicate_person_in_a_frame_is_rejected() -> None:
    frames = np.array([4, 4])
    with pytest.raises(SourceError, match="person 2 occurs twice in frame 4"):
        split_into_tracks(make_people(frames, np.array([2, 2]), walking(1, frames)))


def test_missing_box_encloses_the_visible_joints() -> None:
    poses = keypoints([0, 1], {1: [0, 16]})
    boxes = np.array([[1, 2, 3, 4, 0.5], [np.nan] * 5])
    (person,) = split_into_tracks(make_people(np.array([0, 1]), np.array([1, 1]), poses, boxes=boxes))
    assert person.boxes.tolist() == [[1, 2, 3, 4], [11, 101, 151, 101]]


def test_pose_without_joints_has_an_empty_box() -> None:
    assert keypoint_boxes(np.zeros((1, 17, 3))).tolist() == [[0, 0, 0, 0]]


def test_boxes_are_interpolated_linearly() -> None:
    (person,) = split_into_tracks(make_people(np.array([0, 4]), np.array([1, 1]), keypoints([0, 4])))
    assert person.boxes_at(np.array([1])).tolist() == [[1, 101, 161, 101]]


def test_missing_joints_are_filled_in_time_and_held_at_the_ends() -> None:
    poses = keypoints([0, 1, 2, 6], {0: [2], 2: [1, 2]})
    (person,) = split_into_tracks(make_people(np.array([0, 1, 2, 6]), np.ones(4, int), poses))
    joints = fill_missing_joints(person).joints
    assert joints[2, 1, :2].tolist() == [12, 102]
    assert joints[:, 2, 0].tolist() == [21, 21, 22, 26]


def test_joint_that_is_never_visible_is_the_mean_of_the_others() -> None:
    poses = keypoints([0, 1], {0: [5], 1: [5, 16]})
    (person,) = split_into_tracks(make_people(np.array([0, 1]), np.ones(2, int), poses))
    seen = [j for j in range(16) if j != 5]
    assert fill_missing_joints(person).joints[1, 5, :2].tolist() == pytest.approx([10 * np.mean(seen) + 1, 101])


def test_a_frame_without_any_joint_counts_as_missing() -> None:
    poses = keypoints([0, 1, 2], {1: list(range(17))})
    (person,) = split_into_tracks(make_people(np.arange(3), np.ones(3, int), poses))
    assert fill_missing_joints(person).frames.tolist() == [0, 2]


def test_missing_frames_are_interpolated() -> None:
    (person,) = split_into_tracks(make_people(np.array([3, 6]), np.ones(2, int), keypoints([3, 6])))
    frames, joints, observed = interpolate_track(person)
    assert frames.tolist() == [3, 4, 5, 6]
    assert observed.tolist() == [True, False, False, True]
    assert joints[1, 2] == pytest.approx([24, 104])
