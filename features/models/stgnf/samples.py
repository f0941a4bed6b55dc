"""The STG-NF training set: pose windows of many videos, cut, augmented and normalised once."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace

import numpy as np

from features.datasets.people import NO_TRACK_ID
from features.errors import DatasetError, SourceError
from features.extract.poses.reader import PoseReader
from features.models.base import Features
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.tracks import PoseTrack, split_into_tracks
from features.models.stgnf.windows import PoseWindowRule, PoseWindows, PublishedRule, SoundRule, empty_windows

# Gradients grow with the square of a window's values, and their squared norm with the fourth power. Above this limit
# that overflows float32.
MAX_WINDOW_VALUE = 1e9


@dataclass(frozen=True)
class PoseSamples:
    """The training windows, with all their augmented variants.

    windows  float32 (n, 2, seg_len, 18), normalised
    labels   float32 (n,): 1 normal, -1 anomalous
    """

    windows: np.ndarray
    labels: np.ndarray

    def __len__(self) -> int:
        return len(self.labels)


def window_rule(recipe: StgnfRecipe) -> PoseWindowRule:
    """Return the window rule that a recipe selects."""
    if recipe.windows == "sound":
        return SoundRule(recipe.min_body_size, recipe.follow_body, recipe.max_missing)
    return PublishedRule(recipe.fill, recipe.frame_order, recipe.follow_body)


@contextmanager
def errors_for_video(video: Features) -> Iterator[None]:
    """Add the video's name to any SourceError raised in the context."""
    try:
        yield
    except SourceError as error:
        raise SourceError(f"stgnf: video {video.name}: {error}") from None


def read_pose_tracks(video: Features) -> list[PoseTrack]:
    """Read the pose tracks of one video.

    Raises SourceError if a pose is beyond the last frame, or if an ID occurs twice in one frame.
    """
    return list(iter_pose_tracks(video))


def iter_pose_tracks(video: Features) -> Iterator[PoseTrack]:
    """Like `read_pose_tracks`, but only a few tracks are in memory at a time."""
    with video.open("poses") as poses, video.open("tracks") as tracks:
        reader = PoseReader(poses, tracks)
        last = reader.frames_of(np.flatnonzero(reader.ids != NO_TRACK_ID)[-1:]).max(initial=-1)
        if last >= video.frames:
            raise SourceError(
                f"poses reach frame {last}, but there are only {video.frames} frames; recompute the poses"
            )
        for rows, people in reader.by_track():
            for track in split_into_tracks(people):
                yield replace(track, rows=rows[track.rows])


def read_abnormal_joints(video: Features) -> np.ndarray:
    """Read how many joints of each pose are on anomalous objects, int64 (rows of the poses table,)."""
    with video.open("person_labels") as labels:
        return np.asarray(labels["abnormal_joints"][:], np.int64)


def cut_tracks(found: Sequence[PoseTrack], rule: PoseWindowRule, seg_len: int, stride: int) -> PoseWindows:
    """Cut several tracks into windows and concatenate them."""
    parts = [empty_windows(seg_len), *(rule.cut(person, seg_len, stride) for person in found)]
    return PoseWindows(
        np.concatenate([part.joints for part in parts]),
        np.concatenate([part.starts for part in parts]),
        np.concatenate([part.rows for part in parts]),
    )


def label_windows(windows: PoseWindows, joints: np.ndarray, more_than: int) -> np.ndarray:
    """Label each window -1 if its first pose has more than `more_than` anomalous joints, else 1; float32 (n,).

    Follows get_ab_labels in orhir/STG-NF @edb5f32, utils/pose_utils.py, without its bug: that code takes a frame's
    people from rows of other videos, and so misses some anomalous ones.
    """
    return np.where(joints[windows.rows] > more_than, -1, 1).astype(np.float32)


def load_samples(videos: Sequence[Features], recipe: StgnfRecipe) -> PoseSamples:
    """Load the normalised training windows of all videos, ordered by augmentation, then by video.

    Raises SourceError, naming the video, if its tracks are unusable, and DatasetError if windows are not finite.
    """
    rule = window_rule(recipe)
    windows: list[list[np.ndarray]] = [[] for _ in range(recipe.num_transform)]
    labels = []
    for video in videos:
        with errors_for_video(video), np.errstate(over="ignore", invalid="ignore"):  # _check_windows reports the error
            cut = cut_tracks(read_pose_tracks(video), rule, recipe.seg_len, recipe.seg_stride)
            for transform, parts in enumerate(windows):
                augmented = rule.augmented(cut.joints, transform)
                normalised = rule.normalised(augmented, video.height)
                _check_windows(normalised, video)
                parts.append(normalised)
        labels.append(_window_labels(video, cut, recipe))

    return PoseSamples(
        windows=np.concatenate([part for parts in windows for part in parts]),
        labels=np.tile(np.concatenate(labels), recipe.num_transform),
    )


def _check_windows(windows: np.ndarray, video: Features) -> None:
    """Raise DatasetError if pose windows have non-finite or implausibly large values."""
    if not (np.abs(windows) <= MAX_WINDOW_VALUE).all():
        raise DatasetError(
            f"stgnf: video {video.name} has windows with values that are not finite or exceed {MAX_WINDOW_VALUE:g}; "
            "check the keypoints of its poses"
        )


def _window_labels(video: Features, windows: PoseWindows, recipe: StgnfRecipe) -> np.ndarray:
    """Return each pose window's training label; without supervision all are 1 (normal)."""
    if not recipe.supervised:
        return np.ones(len(windows), np.float32)
    return label_windows(windows, read_abnormal_joints(video), recipe.abnormal_joints)
