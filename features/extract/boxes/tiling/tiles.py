"""Detection on overlapping tiles, merged with the detections of the whole frame.

A detector shrinks a frame to its input size, where distant people are only a few pixels tall. Tiles keep them large.
"""

import math
from dataclasses import dataclass

import numpy as np

from features.extract.boxes.backend import DETECTOR, BoxBackend, BoxBackendRecipe, FrameBlock
from features.extract.boxes.decode import non_max_suppression
from features.utils.boxes import corner_areas, intersection_areas

MIN_TILE = 32  # pixels
# Below this score, most boxes that only a tile finds are bins, posts and shadows.
DEFAULT_TILE_SCORE = 0.35
OVERLAP = 0.2  # minimum overlap of neighbouring tiles, as a fraction of a tile's side
NMS_IOU = 0.45
# A tile shows too little context for a box with a longer side above this fraction of its own: walls and curtains
# become people. The whole frame finds the real objects of that size.
MAX_BOX_SIDE = 0.75
INSIDE = 0.6  # a box is inside another if this fraction of its area is, as for the filter `cover`
WEAK_SCORE = 0.5  # below this, a box of the whole frame gives way to a better one inside it
COVERED = 0.5  # a box is redundant if others fill this fraction of it


def supports_tiles(detector: BoxBackendRecipe | None) -> bool:
    """Return whether a backend is a detector that needs nothing but pixels."""
    if detector is None or detector.origin != DETECTOR:
        return False
    return detector.decodes and not detector.reads and not detector.roles


@dataclass(frozen=True)
class Tiling:
    """Square tiles with a `side` in pixels, whose boxes must score above `score`."""

    side: int
    score: float

    def windows(self, height: int, width: int) -> np.ndarray:
        """Return the corners of evenly spread, equally large tiles, int64 (n, 4). A frame that fits into one has none.

        >>> Tiling(100, 0.5).windows(60, 250).tolist()
        [[0, 0, 100, 60], [75, 0, 175, 60], [150, 0, 250, 60]]
        """
        if self.side >= max(height, width):
            return np.empty((0, 4), np.int64)
        corners = np.array([(x, y) for y in self._starts(height) for x in self._starts(width)], np.int64)
        return np.hstack([corners, np.minimum(corners + self.side, [width, height])])

    def _starts(self, length: int) -> list[int]:
        spare = max(0, length - self.side)
        steps = math.ceil(spare / math.floor(self.side * (1 - OVERLAP)))
        return [step * spare // max(1, steps) for step in range(steps + 1)]

    def detect(self, detector: BoxBackend, block: FrameBlock, row: int, whole: np.ndarray) -> np.ndarray:
        """Detect on the tiles of one frame of a block, and merge the result with the `whole` frame's boxes (k, 6).

        The detector gets all tiles in one call, so that it can batch them. Its `limit` applies to each tile.
        Returns float32 (k, 6).
        """
        frame = block.frames[row]
        windows = self.windows(*frame.shape[:2])
        if not len(windows):
            return whole
        tiles = np.stack([frame[y1:y2, x1:x2] for x1, y1, x2, y2 in (windows[0], *windows, windows[-1])])
        nothing = [np.empty((0, 7), np.float32)] * len(windows)
        tables = detector.boxes(FrameBlock(block.video, block.first + row, tiles), nothing)
        boxes = np.concatenate(tables, dtype=np.float32)
        origins = np.repeat(windows, [len(table) for table in tables], axis=0)
        boxes[:, :4] += np.tile(origins[:, :2], 2)
        confident = boxes[:, 4] > self.score
        cut = self._is_cut(boxes, origins, windows[-1, 2:])
        return self._merge(boxes[confident & ~cut], _join_fragments(boxes[confident & cut]), whole)

    def _is_cut(self, boxes: np.ndarray, windows: np.ndarray, frame_size: np.ndarray) -> np.ndarray:
        """Return which boxes (k, 6) reach an edge of their tile (k, 4) that is not an edge of the frame."""
        distances = (boxes[:, :4] - windows) * [1, 1, -1, -1]
        inner = windows != [0, 0, *frame_size]
        return np.asarray(((distances < max(2, self.side / 100)) & inner).any(axis=1))

    def _merge(self, intact: np.ndarray, joined: np.ndarray, whole: np.ndarray) -> np.ndarray:
        """Combine the boxes that are `intact` in a tile, those of the `whole` frame, and those `joined` across tiles.

        A plain union would keep the single box that the whole frame gives a group of people, and the filter `cover`
        would then prefer it to theirs.
        """
        intact, joined = (boxes[_longer_sides(boxes) < MAX_BOX_SIDE * self.side] for boxes in (intact, joined))
        intact = _suppress(intact)
        shared = _shared_areas(whole, intact)
        inside = shared > INSIDE * corner_areas(intact)
        # An object that fits into the overlap is intact in some tile, so the tiles' boxes are the better ones.
        small = _longer_sides(whole) <= OVERLAP * self.side
        redundant = np.where(
            small, shared.sum(axis=1) > 0, (shared * inside).sum(axis=1) >= COVERED * corner_areas(whole)
        )
        redundant |= (whole[:, 4] < WEAK_SCORE) & (inside & (intact[:, 4] > whole[:, 4:5])).any(axis=1)
        merged = _suppress(np.concatenate([intact, whole[~redundant]]))
        return np.concatenate(
            [merged, joined[_shared_areas(joined, merged).sum(axis=1) < COVERED * corner_areas(joined)]]
        )


def _join_fragments(fragments: np.ndarray) -> np.ndarray:
    """Return the enclosing box of each group of overlapping fragments (k, 6), with their highest score.

    An object that is larger than the overlap can be cut in every tile, and still be too small for the whole frame.
    """
    if len(fragments) < 2:
        return fragments[:0]
    from scipy.sparse.csgraph import connected_components

    areas = corner_areas(fragments)
    count, groups = connected_components(_shared_areas(fragments, fragments) > np.minimum.outer(areas, areas) / 3)
    members = (fragments[groups == group] for group in range(count))
    joined = [(*each[:, :2].min(axis=0), *each[:, 2:].max(axis=0)) for each in members if len(each) > 1]
    return np.array(joined, np.float32).reshape(-1, 6)


def _suppress(boxes: np.ndarray) -> np.ndarray:
    return non_max_suppression(boxes, NMS_IOU, limit=len(boxes))


def _longer_sides(boxes: np.ndarray) -> np.ndarray:
    return np.asarray((boxes[:, 2:4] - boxes[:, :2]).max(axis=1))


def _shared_areas(boxes: np.ndarray, others: np.ndarray) -> np.ndarray:
    """Return the intersection areas (n, m) of boxes (n, 6) and others (m, 6); 0 for different classes."""
    return np.asarray(intersection_areas(boxes, others) * (boxes[:, None, 5] == others[:, 5]))
