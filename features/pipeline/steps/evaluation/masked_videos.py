"""The videos on which localisation is evaluated, and the caveat if those are not all."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from functools import partial
from itertools import islice, repeat

import numpy as np

from features.evaluate.caveats import part_with_masks
from features.evaluate.evaluation import Evaluation, LocalisationResult
from features.evaluate.metrics import object_regions
from features.evaluate.metrics.frame_level import UNKNOWN_LABEL
from features.evaluate.metrics.localisation import LOCALISATION_NOTE, MaskedVideo
from features.pipeline.state.dataset.ground_truth import frame_masks, object_masks
from features.pipeline.state.run import Run


def masked_videos(run: Run, rows: Mapping[str, int], labels: Mapping[str, np.ndarray]) -> dict[str, MaskedVideo]:
    """Return the videos with masks. If there are any, a video without an abnormal frame has empty ones.

    `rows` and `labels` are by video ID.
    """
    masked, normal = {}, {}
    for video, row in rows.items():
        known = labels[video] != UNKNOWN_LABEL if video in labels else None
        if known is not None and not known.any():
            continue
        if masks := frame_masks(run, row):
            masked[video] = MaskedVideo(masks, *run.size(row), known, _objects=object_masks(run, row))
        elif known is not None and not labels[video][known].any():
            normal[video] = known
    if not masked or not normal:
        return masked
    shapes = _mask_shapes(masked.values())
    for video, known in normal.items():
        index = run.index(rows[video])
        size = run.size(rows[video])
        shape = shapes.get(size, (index.height, index.width))
        masked[video] = MaskedVideo(partial(_empty_masks, shape, len(known)), *size, known)
    return masked


def _empty_masks(shape: tuple[int, ...], frames: int) -> Iterator[np.ndarray]:
    return repeat(np.zeros(shape, bool), frames)


def _mask_shapes(videos: Collection[MaskedVideo]) -> dict[tuple[int, int], tuple[int, ...]]:
    """Return the largest mask shape for each frame size. It sets the number of cells, and so a frame's weight."""
    pairs = (((video.height, video.width), mask.shape) for video in videos for mask in islice(video.masks(), 1))
    return dict(sorted(pairs))


def with_localisation(
    evaluation: Evaluation, results: tuple[LocalisationResult, ...], videos: Collection[MaskedVideo]
) -> Evaluation:
    """Add the results on these videos. Their systems get a caveat if the other metrics count more."""
    caveats = {result.system: part_with_masks(len(videos), len(evaluation.videos)) for result in results}
    rows = tuple(replace(row, caveats=(*row.caveats, *caveats.get(row.system, ()))) for row in evaluation.rows)
    note = object_regions.NOTE if any(video._objects for video in videos) else LOCALISATION_NOTE
    return replace(evaluation, rows=rows, places=results, places_note=note if results else "")
