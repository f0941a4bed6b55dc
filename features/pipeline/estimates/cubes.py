"""The size of a stored cube, from a few that are cropped and compressed for the purpose.

No constant will do: with flow, a pixel takes from 1 byte in a still or grey scene to over 3 in a moving crowd.
"""

import zlib
from collections.abc import Iterable, Sequence
from contextlib import ExitStack, suppress

import numpy as np

from features.errors import FeaturesError
from features.extract.cubes.crop import crop_cubes, is_nonempty, window_indices
from features.extract.cubes.recipe import CHUNK_ROWS, CubesRecipe
from features.extract.feature import VideoInput
from features.pipeline.state.run import Run
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import OFFSETS
from features.store.formats.codecs import codecs_for, make_encoder

SAMPLED_CHUNKS = 6
# Until flow is stored, its cubes count as this fraction of the image cubes: 0.16 to 0.74 with DIS on ten real clips.
FLOW_FRACTION = 0.35
HDF5_GZIP_LEVEL = 4


def sampled_cube_bytes(run: Run, name: str, rows: Sequence[int]) -> float | None:
    """Return the mean size of a cube in those of these videos whose boxes are stored. None if none can be cropped."""
    recipe = run.stages.feature(name)
    reads = run.stages.reads(name)
    if not isinstance(recipe, CubesRecipe):
        return None
    with_boxes = [row for row in rows if run.present[reads["boxes"]][row]]
    sizes = []
    for row, first in _chunk_starts(run, reads["boxes"], with_boxes):
        with suppress(FeaturesError, OSError, KeyError), ExitStack() as stack:  # the job reports an unreadable video
            if video := _open_video(run, name, row, stack):
                sizes.append(_measure_chunk(recipe, video, first, run.store.format))
    cubes = sum(count for count, _ in sizes)
    return sum(size for _, size in sizes) / cubes if cubes else None


def _chunk_starts(run: Run, boxes: str, rows: Sequence[int]) -> list[tuple[int, int]]:
    """Return (video's row, first box) of chunks that are evenly spaced among all boxes of these videos."""
    counts = np.zeros(len(rows), np.int64)
    for position, row in enumerate(rows):
        with suppress(FeaturesError, OSError, KeyError), run.store.open("boxes", run.keys[boxes][row]) as artifact:
            counts[position] = len(artifact["boxes"])
    if not counts.any():
        return []
    ends = np.cumsum(counts)
    sampled = ((np.arange(SAMPLED_CHUNKS) + 0.5) / SAMPLED_CHUNKS * ends[-1]).astype(np.int64)
    positions = np.searchsorted(ends, sampled, side="right")
    firsts = (sampled - (ends - counts)[positions]) // CHUNK_ROWS * CHUNK_ROWS
    return sorted({(rows[position], int(first)) for position, first in zip(positions, firsts, strict=True)})


def _open_video(run: Run, name: str, row: int, stack: ExitStack) -> VideoInput | None:
    """Open a video with those inputs of a feature that are stored. None if the scan cache lacks its index."""
    index = run.scans.index_by_digest(run.videos.digests[row])  # `run.index` might write to the store
    if index is None:
        return None
    stored = {
        kind: stack.enter_context(run.store.open(kind, run.keys[read][row]))
        for kind, read in {"frames": "frames", **run.stages.reads(name)}.items()
        if read in run.present and run.present[read][row]
    }
    return VideoInput(run.videos[row], index, run.stages.sampling, stored, stored.get("frames"))


def _measure_chunk(recipe: CubesRecipe, video: VideoInput, first: int, file_format: str) -> tuple[int, float]:
    """Return the number of cubes in the chunk that starts at the box `first`, and their compressed size."""
    table = video.upstream["boxes"]
    boxes = table["boxes"][first : first + CHUNK_ROWS]
    frames = np.searchsorted(table[OFFSETS][:], first + np.arange(len(boxes)), side="right") - 1
    kept = is_nonempty(boxes, video.height, video.width)
    if not kept.any():
        return 0, 0.0
    boxes = boxes[kept]
    windows = np.stack([window_indices(frame, video.frames, recipe.context, recipe.border) for frame in frames[kept]])
    positions = np.unique(windows)
    images = (block[0] for block in video._selected_blocks(1, positions))
    size = _compressed_bytes(_crop(images, boxes, windows, recipe.patch), recipe.arrays()[0], file_format)
    if recipe.flow is None:
        return len(boxes), size
    if "flow" not in video.upstream or video.frames < 2:
        return len(boxes), size * (1 + FLOW_FRACTION)
    flow = video.upstream["flow"]["flow"]
    fields = (np.moveaxis(flow[min(position, len(flow) - 1)], 0, -1) for position in positions.tolist())
    steps = np.nan_to_num(_crop(fields, boxes, windows, recipe.patch)) * recipe.flow.steps_per_pixel
    flow_cubes = np.moveaxis(steps.round().astype(np.int16), -1, 2)
    return len(boxes), size + _compressed_bytes(flow_cubes, recipe.arrays()[1], file_format)


def _crop(images: Iterable[np.ndarray], boxes: np.ndarray, windows: np.ndarray, patch: int) -> np.ndarray:
    """Crop each box from the frames in its row of `windows` (boxes, length): (boxes, length, patch, patch, channels).

    `images` are the distinct frames of `windows` in order. Only one is in memory at a time.
    """
    positions = np.unique(windows)
    crops = np.stack([crop_cubes([image], boxes, patch)[:, 0] for image in images], axis=1)
    return np.asarray(crops[np.arange(len(boxes))[:, None], np.searchsorted(positions, windows)])


def _compressed_bytes(cubes: np.ndarray, spec: ArraySpec, file_format: str) -> int:
    starts = range(0, len(cubes), spec.chunk_rows)
    return sum(_compressed_chunk_bytes(cubes[start : start + spec.chunk_rows], spec, file_format) for start in starts)


def _compressed_chunk_bytes(chunk: np.ndarray, spec: ArraySpec, file_format: str) -> int:
    """Compress a chunk like the store: with the array's codec, or in HDF5 with gzip after a byte shuffle."""
    chunk = np.ascontiguousarray(chunk)
    if file_format != "hdf5":
        return len(make_encoder(codecs_for(spec))(chunk))
    shuffled = chunk.view(np.uint8).reshape(-1, chunk.itemsize).T
    return len(zlib.compress(shuffled.tobytes(), HDF5_GZIP_LEVEL))
