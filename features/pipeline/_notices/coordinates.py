"""The warning that imported boxes or poses do not fit the frame. It covers reused artifacts too."""

from collections import Counter
from collections.abc import Iterator

import numpy as np

from features.datasets.keypoints import bounding_boxes
from features.extract.boxes.backend import IMPORTED
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import FeatureRecipe
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import JOINTS, POSES
from features.pipeline._state.run import Run
from features.utils.formatting import format_count

MAX_SUSPECT = 0.1  # fraction of a video's rows
MAX_FRACTION = 1.5  # fractions exceed 1 where a person crosses the border
MAX_NAMED_VIDEOS = 5
SAMPLED_POSES = 1000  # per video, since every report repeats the check
OUTSIDE = "Their centres are outside the frame; if they are from another resolution, scale them to the video's"
TRANSPOSED = "They fit with x and y swapped; the option axes of poses, xy or yx, says which comes first"
# In the order of the tests: fractions may be reversed too, and reversed corners may be outside.
CAUSES = (
    "They look like fractions of the frame; convert them to pixels, and boxes to x1, y1, x2, y2",
    "Their corners are reversed, as with x, y, width, height; convert them to x1, y1, x2, y2",
    OUTSIDE,
)


def is_imported(recipe: FeatureRecipe) -> bool:
    """Return whether a feature's boxes or poses are read from files."""
    if isinstance(recipe, BoxesRecipe):
        return recipe.detector is not None and recipe.detector.origin == IMPORTED
    return isinstance(recipe, PosesRecipe) and bool(recipe.roles)


def coordinate_warnings(run: Run) -> Iterator[str]:
    """Yield a line for each imported feature and likely cause, with the videos in which many rows are suspect."""
    for name in (name for name, recipe in run.stages.features.items() if is_imported(recipe)):
        by_cause: dict[str, list[str]] = {}
        for row in np.flatnonzero(run.present[name]).tolist():
            height, width = run.index(row).unstretched_size
            if cause := _cause_in_video(run, name, row):
                by_cause.setdefault(cause, []).append(f"{run.videos[row].id} ({width} x {height})")
        for cause, videos in by_cause.items():
            more = len(videos) - MAX_NAMED_VIDEOS
            rest = f" and {format_count(more, 'more video')}" if more > 0 else ""
            yield f"Imported {name} do not fit the frames of {', '.join(videos[:MAX_NAMED_VIDEOS])}{rest}. {cause}."


def _cause_in_video(run: Run, name: str, row: int) -> str:
    height, width = run.index(row).unstretched_size
    first, *others = _read_corners(run, name, row)
    if cause := likely_cause(first, height, width):
        # If no joint leaves the transposed frame, the axes are a likelier cause than the resolution.
        inside = (first >= 0) & (first <= (height, width, height, width))
        fits_transposed = inside[np.isfinite(first)].all()  # a pose may have no detected joint
        return TRANSPOSED if run.stages.features[name].kind == POSES and cause == OUTSIDE and fits_transposed else cause
    return next(filter(None, (likely_cause(corners, height, width) for corners in others)), "")


def likely_cause(corners: np.ndarray, height: int, width: int) -> str:
    """Return the most frequent of the `CAUSES` among boxes (n, 4), or "" if few are suspect."""
    corners = corners[np.isfinite(corners).all(axis=1) & corners.any(axis=1)]  # the others stand for no box
    low, high = corners[:, :2], corners[:, 2:]
    centres = (low + high) / 2
    tests = [
        (np.abs(corners) <= MAX_FRACTION).all(axis=1),
        (high < low).any(axis=1),
        ((centres < 0) | (centres > (width, height))).any(axis=1),
    ]
    suspects = Counter(np.argmax(tests, axis=0)[np.any(tests, axis=0)].tolist())
    return CAUSES[int(suspects.most_common(1)[0][0])] if suspects.total() > MAX_SUSPECT * len(corners) else ""


def _read_corners(run: Run, name: str, row: int) -> list[np.ndarray]:
    """Return the imported boxes (n, 4) in the source's pixels; for poses, first those around the detected joints."""
    kind = run.stages.features[name].kind
    scale = np.tile(np.divide(run.index(row).unstretched_size, run.size(row))[::-1], 2)
    with run.store.open(kind, run.keys[name][row]) as artifact:
        if kind != POSES:
            table = artifact.table(kind)
            return [table.values[table.column("origin") == IMPORTED, :4] * scale]

        poses = artifact[POSES]  # too large to read whole
        sample = np.random.default_rng(0).permutation(len(poses))[:SAMPLED_POSES]  # a stride may always hit one person
        joints = poses[sample, JOINTS].reshape(-1, 17, 3)
        return [bounding_boxes(joints[..., :2], joints[..., 2] > 0) * scale, poses[:, :4] * scale]
