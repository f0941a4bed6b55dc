"""Training-free baselines that are evaluated alongside every model. A useful model must beat them."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from features.errors import DatasetError
from features.evaluate.baselines.flow import BOX_FLOW, MEAN_FLOW, largest_per_frame, measure_flow, scored_boxes
from features.evaluate.baselines.pixels import CLIP_FRAMES, FRAME_DIFFERENCE, PIXELS, clip_differences
from features.extract.objects.motion import pose_velocities
from features.extract.poses.reader import PoseReader
from features.extract.poses.table import person_boxes
from features.store.arrays.table import OFFSETS

MOTION_CHUNK_FRAMES = 500
NOMINAL_FPS = 10  # assumed if the frame rate is unknown
CONSTANT_BASELINE = "everything abnormal"
BY_PLACE_BASELINE = "mean flow in a window, by place"

Artifacts = Mapping[str, Any]


@dataclass(frozen=True)
class Baseline:
    """A training-free frame score, computed from a video's features or from its length alone.

    reads        the features that it needs
    description  one line for the report, including the score of a frame with nothing to measure
    compute      maps (feature -> artifact, number of frames) to float64 (frames,)
    objects      maps (feature -> artifact) to float64 (n, 6): frame, x1, y1, x2, y2, score; None if it scores only
                 frames
    uses_length  whether its scores grow or shrink with the number of frames, which must then be exact
    """

    name: str
    version: int
    reads: tuple[str, ...]
    description: str
    compute: Callable[[Artifacts, int], np.ndarray]
    objects: Callable[[Artifacts], np.ndarray] | None = None
    uses_length: bool = False


def widest_box(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by the width of its widest box in pixels, or 0 without boxes."""
    return largest_per_frame(box_widths(artifacts), frames)


def box_widths(artifacts: Artifacts) -> np.ndarray:
    """Score each box by its width in pixels. Returns float64 (n, 6): frame, x1, y1, x2, y2, width."""
    table = artifacts["boxes"].table("boxes")
    x1, y1, x2, y2 = (np.asarray(table.column(name), np.float64) for name in ("x1", "y1", "x2", "y2"))
    return np.column_stack([table.frame_numbers(), x1, y1, x2, y2, x2 - x1])


def box_count(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by its number of boxes."""
    return np.asarray(np.diff(artifacts["boxes"].table("boxes").frame_offsets), np.float64)


def body_speed(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by the largest displacement of a body centre since the previous frame, in pixels.

    The score is 0 if no person is tracked in both frames.
    """
    fastest = np.zeros(frames)
    for _, people in PoseReader(artifacts["poses"], artifacts["tracks"]).by_track():
        centres = body_centres(people.keypoints)
        valid = np.flatnonzero(np.isfinite(centres[:, 0]))
        rows = valid[np.lexsort((people.frames[valid], people.ids[valid]))]
        frame_indices = people.frames[rows]
        consecutive = (np.diff(people.ids[rows]) == 0) & (np.diff(frame_indices) == 1)
        steps = np.hypot(*np.diff(centres[rows], axis=0).T)
        np.maximum.at(fastest, frame_indices[1:][consecutive], steps[consecutive])
    return fastest


def joint_speed(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by its fastest person: the mean L1 joint displacement per frame, in box heights.

    The box is the imported one, or else the bounding box of the detected joints. The score is 0 if no person is tracked
    in two consecutive frames.
    """
    fastest = np.zeros(frames)
    for _, people in PoseReader(artifacts["poses"], artifacts["tracks"]).by_track():
        boxes = person_boxes(people)
        speeds = pose_velocities(people).sum(axis=1) / np.maximum(boxes[:, 3] - boxes[:, 1], 1)
        valid = np.isfinite(speeds)
        np.maximum.at(fastest, people.frames[valid], speeds[valid])
    return fastest


def body_centres(keypoints: np.ndarray) -> np.ndarray:
    """Average the detected joints (confidence above 0) of keypoints (n, 17, 3). Returns float64 (n, 2), or NaN."""
    detected = keypoints[..., 2] > 0
    count = detected.sum(axis=1)
    total = np.where(detected[..., None], keypoints[..., :2], 0).sum(axis=1)
    return np.where(count[:, None] > 0, total / np.maximum(count, 1)[:, None], np.nan)


def person_count(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by the number of people with at least one detected joint."""
    counts = np.zeros(frames)
    for people in PoseReader(artifacts["poses"]).batches():
        detected = (people.keypoints[..., 2] > 0).any(axis=1)
        np.add.at(counts, people.frames[detected], 1)
    return counts


def mean_flow(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by its mean flow magnitude in pixels, ignoring NaN; 0 if all vectors are NaN.

    The last frame has no forward flow, and repeats the previous score.
    """
    return measure_flow(artifacts["flow"]["flow"], frames).of_frames


def box_flow(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by the largest mean flow magnitude in any box, in pixels, or 0 without boxes."""
    return largest_per_frame(box_flows(artifacts), frames)


def box_flows(artifacts: Artifacts) -> np.ndarray:
    """Score each box by its mean flow magnitude. Returns float64 (n, 6): frame, x1, y1, x2, y2, magnitude.

    NaN vectors and empty boxes count as 0.
    """
    table = artifacts["boxes"].table("boxes")
    return scored_boxes(table, measure_flow(artifacts["flow"]["flow"], table.frames, table).of_boxes)


def window_speed(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by its highest window-averaged speed, in shorter frame sides per second.

    The window's side is an eighth of the shorter frame side. Camera motion is removed.
    """
    from features.evaluate.baselines.by_location import (
        iter_window_speeds,
    )  # slow to import, and not needed for planning

    chunks = iter_window_speeds(artifacts["motion"]["motion"])
    return np.concatenate([np.zeros(0), *(speeds.max(axis=(1, 2)) for speeds in chunks)])


def relative_window_speed(artifacts: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by its highest window speed relative to that location's usual speed in the same video.

    An evaluation knows the frame rate and the training footage, and uses `by_location.PlaceBaseline` instead.
    """
    from features.evaluate.baselines.by_location import fit_usual_speeds, speed_ratios

    motion = artifacts["motion"]["motion"]
    return speed_ratios(motion, fit_usual_speeds([motion], NOMINAL_FPS))


def frame_number(nothing: Artifacts, frames: int) -> np.ndarray:
    """Score each frame by its index, so that late frames are more anomalous."""
    return np.arange(frames, dtype=np.float64)


def constant_score(nothing: Artifacts, frames: int) -> np.ndarray:
    """Score every frame 1."""
    return np.ones(frames)


def video_length(nothing: Artifacts, frames: int) -> np.ndarray:
    """Score every frame by the number of frames in the video."""
    return np.full(frames, frames, np.float64)


def minus_video_length(nothing: Artifacts, frames: int) -> np.ndarray:
    """Score every frame by minus the video length: untrimmed normal videos are often the longer ones."""
    return -video_length(nothing, frames)


def middle_of_video(nothing: Artifacts, frames: int) -> np.ndarray:
    """Score frame t of n as 1 - |t / n - 1/2|, so that the middle of the video is most anomalous."""
    return np.asarray(1 - np.abs(np.arange(frames) / max(frames, 1) - 0.5))


BASELINES: dict[str, Baseline] = {
    baseline.name: baseline
    for baseline in (
        Baseline("widest box", 1, ("boxes",), "width of the widest box, 0 without boxes", widest_box, box_widths),
        Baseline("number of boxes", 1, ("boxes",), "number of boxes", box_count),
        Baseline(
            "speed of the body's centre",
            1,
            ("poses", "tracks"),
            "largest displacement of a body centre since the previous frame, in pixels; 0 without people",
            body_speed,
        ),
        Baseline(
            "largest joint speed in body heights",
            1,
            ("poses", "tracks"),
            "mean joint displacement of the fastest person since the previous frame, in box heights; 0 without people",
            joint_speed,
        ),
        Baseline("number of persons", 1, ("poses",), "number of people with at least one detected joint", person_count),
        Baseline(MEAN_FLOW, 1, ("flow",), "mean flow magnitude, 0 without valid flow", mean_flow),
        Baseline(
            BOX_FLOW,
            1,
            ("boxes", "flow"),
            "largest mean flow magnitude in any box, 0 without boxes",
            box_flow,
            box_flows,
        ),
        Baseline(
            "mean flow in a window",
            1,
            ("motion",),
            "highest mean speed in any window whose side is an eighth of the shorter frame side",
            window_speed,
        ),
        Baseline(
            BY_PLACE_BASELINE,
            3,
            ("motion",),
            "highest ratio of a window's mean speed to the usual speed at that location in the training footage",
            relative_window_speed,
        ),
        Baseline(CONSTANT_BASELINE, 1, (), "the same score for all frames", constant_score),
        Baseline("frame number", 1, (), "index of the frame in its video", frame_number, uses_length=True),
        Baseline("video length", 1, (), "number of frames in the video", video_length, uses_length=True),
        Baseline(
            "minus video length",
            1,
            (),
            "minus the number of frames in the video",
            minus_video_length,
            uses_length=True,
        ),
        Baseline(
            "middle of the video",
            1,
            (),
            "1 in the middle of the video, 0.5 at its ends",
            middle_of_video,
        ),
        Baseline(
            FRAME_DIFFERENCE,
            1,
            (PIXELS,),
            f"mean absolute difference between consecutive frames, averaged over clips of {CLIP_FRAMES} frames",
            clip_differences,
        ),
    )
}


def available_baselines(kinds: Iterable[str]) -> tuple[Baseline, ...]:
    """Return the baselines that can be computed from the features `kinds`."""
    features = set(kinds)
    return tuple(baseline for baseline in BASELINES.values() if features.issuperset(baseline.reads))


def smoothed_name(baseline: str, smoothing: str) -> str:
    """Return the name of a baseline whose scores got a model's smoothing.

    >>> smoothed_name("widest box", "5-clip mean")
    'widest box (5-clip mean)'
    """
    return f"{baseline} ({smoothing})"


def baseline_scores(
    baseline: Baseline, frames: Mapping[str, int], read: Callable[[str, str], Any]
) -> dict[str, np.ndarray]:
    """Compute a baseline for several videos. Returns video ID -> scores (frames,).

    `frames` maps video IDs to frame counts, and `read(video ID, kind)` opens an artifact. Raises DatasetError if an
    artifact has a different number of frames.
    """
    scores = {}
    for video, count in frames.items():
        artifacts = {kind: read(video, kind) for kind in baseline.reads}
        for kind, artifact in artifacts.items():
            check_frames(artifact, kind, video, count)
        scores[video] = baseline.compute(artifacts, count)
    return scores


def check_frames(artifact: Any, kind: str, video: str, frames: int) -> None:
    """Raise DatasetError unless a stored feature covers the video's frames; flow may have one fewer."""
    stored = _frame_count(artifact, kind)
    if stored != frames and (kind != "flow" or stored != frames - 1):
        raise DatasetError(
            f"video {video!r} has {frames} frames, but the stored feature {kind!r} covers {stored}; "
            f"recompute its {kind}"
        )


def _frame_count(artifact: Any, kind: str) -> int:
    if kind in ("flow", "motion"):
        return int(artifact[kind].shape[0])
    if kind in ("poses", "tracks"):
        return int(artifact[OFFSETS].shape[0]) - 1
    return int(artifact.table(kind).frames)
