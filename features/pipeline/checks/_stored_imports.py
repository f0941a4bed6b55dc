"""Stored boxes, poses and flow from files that 0.17.0 imported with a warning, and that an import now rejects.

A new key would be simpler, but it would also compute and train all that reads the correct ones again.
"""

from contextlib import suppress

import numpy as np

from features.datasets.formats.chad import reject_misplaced_poses
from features.datasets.keypoints import bounding_boxes
from features.errors import DatasetError, SourceError, StoreError, Transient
from features.extract.boxes.backend import IMPORTED
from features.extract.flow.imported import _DOUBT
from features.extract.frames.alignment import require_pixel_corners
from features.extract.poses.table import JOINTS, POSES
from features.pipeline._state.run import Run
from features.store.artifact import Artifact

CHECKED_VIDEOS, CHECKED_ROWS = 8, 1000  # every run repeats the check, and a tool writes all its files alike


def require_valid_imports(run: Run) -> None:
    """Raise DatasetError if one of a few stored artifacts of an import would not be imported today."""
    for name, recipe in run.stages.features.items():
        is_import = any(each.backend == "import" for each in (recipe, *recipe.backends))
        if not is_import or recipe.kind not in ("boxes", POSES, "flow"):
            continue
        for row in sample_stored_rows(run, name, CHECKED_VIDEOS):
            try:
                with suppress(StoreError, Transient), run.store.open(recipe.kind, run.keys[name][row]) as artifact:
                    _check(run, row, artifact)
            except SourceError as error:
                raise DatasetError(f"the stored {name} are wrong: {error}") from None


def sample_stored_rows(run: Run, name: str, count: int) -> list[int]:
    """Return the rows of up to `count` evenly spaced videos whose feature is stored."""
    rows: list[int] = np.flatnonzero(run.present[name]).tolist()
    return rows[:: -(-len(rows) // count) or 1]


def _check(run: Run, row: int, artifact: Artifact) -> None:
    video = run.videos[row]
    if artifact.kind == "flow":
        if doubt := artifact.meta["statistics"].get(_DOUBT):
            raise SourceError(f"the files of {video.id} {doubt}; correct that")
        return

    index, table = run.index(row), artifact[artifact.kind]
    scale = np.tile(np.divide(index.unstretched_size, run.size(row))[::-1], 2)
    rows = table[np.sort(np.random.default_rng(0).permutation(len(table))[:CHECKED_ROWS])]
    if artifact.kind != POSES:
        require_pixel_corners(rows[rows[:, -1] == IMPORTED, :4] * scale, index, video.id)
        return
    joints = rows[:, JOINTS].reshape(-1, 17, 3)
    if (file := video.files.get(POSES)) and file.suffix == ".pkl":
        reject_misplaced_poses(joints, rows[:, :4], file)
    for corners in (bounding_boxes(joints[..., :2], joints[..., 2] > 0), rows[:, :4]):
        require_pixel_corners(corners * scale, index, video.id)
