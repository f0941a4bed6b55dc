"""The size of a feature's export, whose arrays are decoded and whose tables are text.

A few stored artifacts give their shapes. Until there are any, the recipe does.
"""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from math import prod

import numpy as np

from features.errors import FeaturesError
from features.extract.cells.grid import grid_shape
from features.extract.cells.recipe import COLUMNS as CELL_COLUMNS
from features.extract.cells.recipe import CellsRecipe
from features.extract.cubes.recipe import CubesRecipe
from features.extract.feature import FeatureRecipe
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.maps.recipe import TYPICAL_CHANNELS, MapsRecipe
from features.extract.motion.recipe import ASSUMED_FPS, MotionRecipe, motion_grid
from features.extract.motion.thumbnails import THUMBNAILS_PER_SECOND, thumbnail_shape
from features.pipeline.estimates.rows import SAMPLED_OTHER_VIDEOS, spread
from features.pipeline.estimates.sizes import expected_frames, feature_bytes, total_bytes
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.run import Run
from features.store.artifact import Artifact
from features.store.library import Library

_FLOAT_BYTES = 4
_RGB_BYTES = 3
_TEXT_BYTES = 9  # of a value in a table, such as "0.012345,"
_MAX_SAMPLED_FRAMES = 100_000  # a table is read whole


def exported_bytes(run: Run, name: str, videos: RunVideos, rows: Sequence[int]) -> int:
    """Estimate the size of a feature's export for these rows."""
    feature = run.stages.feature(name)
    if name not in run.export_corrections:
        run.export_corrections[name] = _measure_correction(run, name)

    correction = run.export_corrections[name]
    if correction is None and feature.kind == "clips":  # their files may tell
        return feature_bytes(feature, videos, np.array(rows), run.stages.sampling)
    declared = _declared_bytes(run, name, videos, rows)
    return declared if correction is None else round(declared * correction)


def _declared_bytes(run: Run, name: str, videos: RunVideos, rows: Sequence[int]) -> int:
    estimate = partial(_decoded_bytes, run.stages.feature(name))
    return total_bytes(estimate, videos, np.array(rows), run.stages.sampling)


def _decoded_bytes(feature: FeatureRecipe, frames: int, height: int, width: int) -> int:
    """Return the size of a feature's arrays. The kinds that are not listed are hardly compressed."""
    match feature:
        case FramesRecipe():
            return frames * height * width * _RGB_BYTES
        case FlowRecipe():
            return frames * prod(feature.stored_shape(height, width)) * 2 * _FLOAT_BYTES
        case MapsRecipe():
            cells = (height // feature.stride) * (width // feature.stride)
            return frames * cells * TYPICAL_CHANNELS * _FLOAT_BYTES
        case CellsRecipe():
            return frames * prod(grid_shape(height, width, feature.size)) * len(CELL_COLUMNS) * _FLOAT_BYTES
        case MotionRecipe():
            return _motion_bytes(feature, frames, height, width)
        case CubesRecipe():
            return int(frames * feature.typical_cubes_per_frame * _cube_bytes(feature))
    return feature.estimated_bytes(frames, height, width)


def _motion_bytes(motion: MotionRecipe, frames: int, height: int, width: int) -> int:
    velocities = frames * prod(motion_grid(height, width)) * 2 * _FLOAT_BYTES
    if not motion.thumbnails:
        return velocities
    count = min(frames, frames * THUMBNAILS_PER_SECOND / motion.frames.sampling.nominal_rate(ASSUMED_FPS))
    return velocities + int(count * prod(thumbnail_shape(height, width, motion.thumbnails)) * _RGB_BYTES)


def _cube_bytes(cubes: CubesRecipe) -> int:
    flow_bytes = 2 * _FLOAT_BYTES if cubes.flow else 0
    return cubes.length * cubes.patch**2 * (_RGB_BYTES + flow_bytes)


def _measure_correction(run: Run, name: str) -> float | None:
    """Return the ratio of a few stored videos' exports to their declared size; None if none can be read."""
    library = Library(run.store)
    kind = run.stages.feature(name).kind
    frames = expected_frames(run.videos, run.stages.sampling)
    sizes: dict[int, int] = {}
    for row in spread(run.present[name], SAMPLED_OTHER_VIDEOS):
        # The job reports or repairs an unreadable file.
        with suppress(FeaturesError, OSError, KeyError), run.store.open(kind, run.keys[name][row]) as artifact:
            sizes[row] = _content_bytes(library, artifact)
        if frames[list(sizes)].sum() > _MAX_SAMPLED_FRAMES:
            break

    if not sizes:
        return None
    return sum(sizes.values()) / max(1, _declared_bytes(run, name, run.videos, list(sizes)))


def _content_bytes(library: Library, artifact: Artifact) -> int:
    from features.exchange.export.contents import read_contents  # lazy: it imports the exports

    contents = read_contents(library, artifact)
    arrays = sum(prod(array.shape) * array.dtype.itemsize for array in contents.arrays.values())
    return arrays + _TEXT_BYTES * sum(map(len, contents.table.values()))
