"""Stored boxes, poses and flow from files that an import rejects. A store of 0.17.0 may hold them.

A new key would be simpler, but it would also compute and train all that reads the correct ones again.
"""

from contextlib import suppress

import numpy as np

from features.datasets.formats.chad import reject_misplaced_poses
from features.datasets.keypoints import bounding_boxes
from features.errors import DatasetError, SourceError, StoreError, Transient
from features.extract.boxes.backend import IMPORTED
from features.extract.flow.arrays import check_names, list_arrays
from features.extract.flow.imported import ImportedFlowRecipe
from features.extract.frames.alignment import require_pixel_corners
from features.extract.poses.table import JOINTS, POSES
from features.pipeline.state.run import Run

CHECKED_VIDEOS, CHECKED_ROWS = 8, 1000  # every run repeats the check, and a tool writes all its files alike


def require_valid_imports(run: Run) -> None:
    """Raise DatasetError if one of a few stored artifacts of an import comes from files that an import rejects."""
    for name, recipe in run.stages.features.items():
        is_import = any(each.backend == "import" for each in (recipe, *recipe.backends))
        if not is_import or recipe.kind not in _CHECKS:
            continue
        for row in sample_stored_rows(run, name, CHECKED_VIDEOS):
            try:
                with suppress(StoreError, Transient):  # a job that needs it reports that
                    _CHECKS[recipe.kind](run, name, row)
            except SourceError as error:
                raise DatasetError(f"the stored import of {name} is wrong: {error}") from None


def sample_stored_rows(run: Run, name: str, count: int) -> list[int]:
    """Return the rows of up to `count` evenly spaced videos whose feature is stored."""
    rows: list[int] = np.flatnonzero(run.present[name]).tolist()
    return rows[:: -(-len(rows) // count) or 1]


def _check_flow(run: Run, name: str, row: int) -> None:
    """Check the files' present names. Renaming them may keep the key."""
    recipe = run.stages.features[name]
    folder = run.videos[row].files.get("flow")
    if not isinstance(recipe, ImportedFlowRecipe) or not recipe._reads_arrays:
        return
    if folder and (paths := list_arrays(folder)):
        check_names(paths, recipe.pairing)


def _check_boxes(run: Run, name: str, row: int) -> None:
    boxes = _sample_table(run, name, row)
    _check_corners(run, row, boxes[boxes[:, -1] == IMPORTED, :4])


def _check_poses(run: Run, name: str, row: int) -> None:
    poses = _sample_table(run, name, row)
    joints = poses[:, JOINTS].reshape(-1, 17, 3)
    if (file := run.videos[row].files.get(POSES)) and file.suffix == ".pkl":
        reject_misplaced_poses(joints, poses[:, :4], file)
    _check_corners(run, row, bounding_boxes(joints[..., :2], joints[..., 2] > 0))
    _check_corners(run, row, poses[:, :4])


def _sample_table(run: Run, name: str, row: int) -> np.ndarray:
    kind = run.stages.features[name].kind
    with run.store.open(kind, run.keys[name][row]) as artifact:
        table = artifact[kind]
        return table[np.sort(np.random.default_rng(0).permutation(len(table))[:CHECKED_ROWS])]


def _check_corners(run: Run, row: int, corners: np.ndarray) -> None:
    """Check stored boxes (n, 4) in the pixels of the video, as they were imported."""
    index = run.index(row)
    scale = np.tile(np.divide(index.unstretched_size, run.size(row))[::-1], 2)
    require_pixel_corners(corners * scale, index, run.videos[row].id)


_CHECKS = {"flow": _check_flow, "boxes": _check_boxes, POSES: _check_poses}
