"""A released function of the model LAD."""

from collections.abc import Sequence

import numpy as np

from features.extract.clips.table import Clips
from features.models.lad.model import _classify_and_score
from features.models.lad.network import LadNetwork
from features.models.lad.recipe import LadRecipe


def score_frames(
    networks: Sequence[LadNetwork], clips: Clips, frames: int, recipe: LadRecipe
) -> tuple[int, np.ndarray]:
    """Return the last network's predicted class index, and the frame scores, float64 (networks, frames).

    A frame gets the maximum score over all windows that contain it.
    """
    probabilities, scores = _classify_and_score(networks, clips, frames, recipe)
    return int(probabilities.mean(axis=0).argmax()), scores
