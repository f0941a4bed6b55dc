"""Continuous tracks on a timeline: split where the tracker jumped to someone else, and linked across cuts."""

from collections.abc import Sequence
from dataclasses import fields, replace

import numpy as np

from features.datasets.people import NO_TRACK_ID, People
from features.models.unusual.blocks import Block
from features.models.unusual.measurements.kinematics import (
    MIN_JOINT_CONFIDENCE,
    MIN_JOINTS,
    joint_extents,
    median_over_joints,
    visible_joints,
)

# Two poses show the same person if their joints moved by no more than this jitter, in body sizes, plus this speed, in
# body sizes per second, which is about a sprinter's.
MAX_JITTER, MAX_SPEED = 0.15, 4.0
MAX_GAP_SECONDS, MAX_GAP_FRAMES = 0.5, 2  # a track ends after the longer of these
BODY_LEVELS = ([0, 1, 2, 3, 4], [5, 6], [11, 12], [13, 14], [15, 16])  # head, shoulders, hips, knees, ankles
MIN_LEVELS = 3  # a skeleton that spans fewer is a fragment, whose height says nothing about the body's


def max_gap_frames(fps: float) -> int:
    """Return the largest step, in frames, between two consecutive poses of a track."""
    return max(MAX_GAP_FRAMES, round(MAX_GAP_SECONDS * round(fps, 2)))


class TrackLinker:
    """Gives the poses of consecutive blocks new track IDs, which do not depend on where a block or file ends."""

    def __init__(self) -> None:
        self._ends = People.nobody()  # the last pose of each track that may still continue
        self._origins = np.zeros(0, np.int64)  # the tracker's ID of each; `NO_TRACK_ID` if a cut has voided it
        self._count = 0

    def link(self, block: Block) -> People:
        """Return the block's tracked poses, without fragments. Their frames are counted on the timeline."""
        assert block.people is not None
        people = block.people.only((block.people.ids != NO_TRACK_ID) & _is_body(block.people))
        if block.follows_cut:
            self._origins = np.full(len(self._ends), NO_TRACK_ID)
        known = len(self._ends)
        origins = np.concatenate([self._origins, people.ids])
        poses = join_people([self._ends, replace(people, frames=people.frames + block.first)])
        previous = _previous_poses(poses, origins, block.fps)
        _link_across_cut(poses, previous, known, np.flatnonzero(origins == NO_TRACK_ID), block.fps)
        previous[:known] = -1
        poses = replace(poses, ids=self._number_tracks(previous))
        open_ended = poses.frames + max_gap_frames(block.fps) >= block.first + block.frames
        open_ended[previous[previous >= 0]] = False
        self._ends, self._origins = poses.only(open_ended), origins[open_ended]
        return poses.only(np.arange(known, len(poses)))

    def _number_tracks(self, previous: np.ndarray) -> np.ndarray:
        """Return each pose's track ID, given the row of its predecessor. The first rows are those of `_ends`."""
        first = np.where(previous < 0, np.arange(len(previous)), previous)
        while (first[first] != first).any():
            first = first[first]
        starts = previous[len(self._ends) :] < 0
        ids = np.concatenate([self._ends.ids, self._count + np.cumsum(starts) - 1])
        self._count += int(starts.sum())
        return np.asarray(ids[first])


def join_people(parts: Sequence[People]) -> People:
    """Concatenate pose tables."""
    return People(*(np.concatenate([getattr(part, column.name) for part in parts]) for column in fields(People)))


def _is_body(people: People) -> np.ndarray:
    """Return which poses show enough of a body to be measured."""
    visible = people.keypoints[..., 2] >= MIN_JOINT_CONFIDENCE
    levels = np.column_stack([visible[:, joints].any(axis=1) for joints in BODY_LEVELS])
    span = len(BODY_LEVELS) - levels.argmax(axis=1) - levels[:, ::-1].argmax(axis=1)
    return np.asarray((visible.sum(axis=1) >= MIN_JOINTS) & (span >= MIN_LEVELS))


def _previous_poses(poses: People, origins: np.ndarray, fps: float) -> np.ndarray:
    """Return the row of each pose's predecessor in the tracker's track, or -1 if it has none or jumped from there."""
    order = np.argsort(origins, kind="stable")
    earlier, later = order[:-1], order[1:]
    continues = (origins[earlier] == origins[later]) & (origins[later] != NO_TRACK_ID)
    continues &= _relative_steps(poses, earlier, later, fps) <= 1
    previous = np.full(len(poses), -1)
    previous[later[continues]] = earlier[continues]
    return previous


def _link_across_cut(poses: People, previous: np.ndarray, known: int, orphans: np.ndarray, fps: float) -> None:
    """Continue the tracks that a cut ended, at the rows `orphans`, with the earliest and then nearest new tracks."""
    if not len(orphans):
        return
    starts = known + np.flatnonzero(previous[known:] < 0)
    earlier, later = (rows.ravel() for rows in np.meshgrid(orphans, starts))
    steps = _relative_steps(poses, earlier, later, fps)
    linked = set()
    for pair in np.lexsort((steps, poses.frames[later])):
        if steps[pair] <= 1 and earlier[pair] not in linked and previous[later[pair]] < 0:
            previous[later[pair]] = earlier[pair]
            linked.add(earlier[pair])


def _relative_steps(poses: People, earlier: np.ndarray, later: np.ndarray, fps: float) -> np.ndarray:
    """Return the distance between pairs of poses as a fraction of what one person can cover; infinite if unknown."""
    joints = visible_joints(poses.keypoints)
    sizes = np.maximum(*joint_extents(joints).T)
    frames = poses.frames[later] - poses.frames[earlier]
    reach = np.maximum(np.maximum(sizes[earlier], sizes[later]), 1) * (MAX_JITTER + MAX_SPEED * np.abs(frames) / fps)
    steps = np.linalg.norm(median_over_joints(joints[later] - joints[earlier]), axis=1) / reach
    return np.where(np.isfinite(steps) & (frames > 0) & (frames <= max_gap_frames(fps)), steps, np.inf)
