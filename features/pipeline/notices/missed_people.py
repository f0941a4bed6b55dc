"""The warning that a run's boxes lack many of the people in its videos."""

import logging
from collections.abc import Collection, Iterator
from typing import Any

import numpy as np

from features.extract.boxes.recipe import BoxesRecipe
from features.extract.boxes.tiling.missed_people import missed_people_warning
from features.extract.boxes.tiling.tiles import supports_tiles
from features.pipeline.state.run import Run

# Not the package's logger, whose warnings `features run` holds back until the summary.
LOGGER = logging.getLogger(__name__)
SAMPLED_VIDEOS = 200


def missed_people_warnings(run: Run, computed: Collection[str] = ()) -> Iterator[str]:
    """Yield a line for each feature whose stored boxes lack many people. Reads only metadata, of a spread of videos.

    `computed` names the features that were stored for all videos since the run was opened.
    """
    for name, recipe in run.stages.features.items():
        if isinstance(recipe, BoxesRecipe) and supports_tiles(recipe.detector):
            stored = np.flatnonzero(run.present[name] | (name in computed)).tolist()
            rows = stored[:: max(1, -(-len(stored) // SAMPLED_VIDEOS))]
            videos = {run.videos[row].id: _read_statistics(run, name, row) for row in rows}
            if warning := missed_people_warning(name, recipe.tile, videos):
                yield warning if rows == stored else f"{warning} ({len(rows)} of {len(stored):,} videos were checked.)"


def warn_of_missed_people(run: Run, computed: Collection[str] = ()) -> None:
    """Log the warnings, so that a user can stop a training on boxes that lack most people."""
    for warning in missed_people_warnings(run, computed):
        LOGGER.warning("%s", warning)


def _read_statistics(run: Run, name: str, row: int) -> Any:
    with run.store.open(run.stages.features[name].kind, run.keys[name][row]) as boxes:
        return boxes.meta["statistics"]
