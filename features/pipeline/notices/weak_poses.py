"""Poses of weak boxes, which `config/falls.yaml` keeps only to extend tracks. Without a track, they are no people.

The tracker's own threshold cannot define them, or no warning would show that it is too high.
"""

import numpy as np

from features.config.stages import Stages
from features.datasets.people import NO_TRACK_ID
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import COLUMNS, IDS, POSES
from features.pipeline.state.run import Run

WEAK_SCORE = 0.25  # by default, no backend estimates the pose of a box below this


def untracked_weak_rows(run: Run, tracks: str, row: int) -> np.ndarray:
    """Return the indices of a video's weak poses without an ID in `tracks`. Reads nothing unless the config has any."""
    poses = run.stages.reads(tracks).get(POSES)
    if not (poses and keeps_weak_poses(run.stages, poses) and run.present[poses][row]):
        return np.zeros(0, np.int64)
    with run.store.open(POSES, run.keys[poses][row]) as table, run.store.open("tracks", run.keys[tracks][row]) as ids:
        box_scores = table[POSES][:, COLUMNS.index("box_score")]
        return np.flatnonzero((box_scores < WEAK_SCORE) & (ids[IDS][:] == NO_TRACK_ID))


def keeps_weak_poses(stages: Stages, name: str) -> bool:
    """Return whether a feature estimates the poses of weak boxes."""
    recipe = stages.feature(name)
    lowest = recipe.estimator._min_box_score if isinstance(recipe, PosesRecipe) else None
    return lowest is not None and lowest < WEAK_SCORE
