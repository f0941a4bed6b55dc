"""The boxes of several images in one table, so that each call of NumPy serves a block of frames."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby
from typing import Self

import numpy as np

# A pairwise comparison pads all images of a batch to the most crowded one. This bounds its memory.
_MAX_PADDED_BOXES = 8192


@dataclass(frozen=True)
class BoxBatch:
    """The boxes of consecutive images.

    boxes   (k, columns): x1, y1, x2, y2, score, label, and any others
    images  int64 (k,), the image of each box, in ascending order
    count   number of images, including those without boxes
    """

    boxes: np.ndarray
    images: np.ndarray
    count: int

    @classmethod
    def join(cls, tables: Sequence[np.ndarray]) -> Self:
        """Copy one table (k, columns) per image into a batch."""
        images = np.repeat(np.arange(len(tables)), [len(table) for table in tables])
        return cls(np.concatenate(tables), images, len(tables))

    def split(self, values: np.ndarray | None = None) -> list[np.ndarray]:
        """Return each image's boxes, or its part of other `values` (k, ...)."""
        return np.split(self.boxes if values is None else values, np.searchsorted(self.images, range(1, self.count)))

    @cached_property
    def ranks(self) -> np.ndarray:
        """The position of each box among those of its image, (k,)."""
        return np.arange(len(self.images)) - np.searchsorted(self.images, self.images)

    def select(self, rows: np.ndarray) -> BoxBatch:
        """Return a copy of the boxes that a mask or indices select. Indices must keep the order of the images."""
        return BoxBatch(self.boxes[rows], self.images[rows], self.count)

    def best_first(self) -> BoxBatch:
        """Sort each image's boxes by descending score. Ties keep their order."""
        return self.select(np.lexsort((-self.boxes[:, 4], self.images)))

    def head(self, limit: int | None) -> BoxBatch:
        """Keep the first `limit` boxes of each image, or all."""
        return self if limit is None else self.select(self.ranks < limit)

    def padded(self) -> np.ndarray:
        """Return the first six columns as (6, images, most boxes), padded with NaN, which fails every threshold."""
        values = self.boxes[:, :6].T
        shape = len(values), self.count, self.ranks.max(initial=-1) + 1
        columns = np.full(shape, np.nan, np.result_type(values, np.float32))
        columns[:, self.images, self.ranks] = values
        return columns

    def drop(self, marked: np.ndarray) -> BoxBatch:
        """Remove the boxes that are marked in a mask (images, most boxes) with the layout of `padded`."""
        return self.select(~marked[self.images, self.ranks])


def group_tables(tables: Sequence[np.ndarray]) -> Iterator[BoxBatch]:
    """Yield the tables of consecutive images in few batches. Each table keeps its dtype, and so its rounding."""
    for _, group in groupby(tables, key=lambda table: table.dtype):
        alike = list(group)
        step = max(1, _MAX_PADDED_BOXES // max(1, *map(len, alike)))
        for start in range(0, len(alike), step):
            yield BoxBatch.join(alike[start : start + step])


def padded_iou(boxes: np.ndarray, others: np.ndarray) -> np.ndarray:
    """Compute `box_iou` within each image, (images, n, m), for padded columns (6, images, n) and (6, images, m)."""
    first = boxes[..., :, None]
    second = others[..., None, :]
    sides = np.minimum(first[2:4], second[2:4])
    sides -= np.maximum(first[:2], second[:2])
    width, height = np.maximum(sides, 0, out=sides)

    intersection = np.multiply(width, height, out=width)
    union = np.add(_areas(first), _areas(second), out=height)
    union -= intersection
    return np.asarray(intersection / np.maximum(union, np.finfo(np.float32).tiny, out=union))


def _areas(columns: np.ndarray) -> np.ndarray:
    width, height = columns[2:4] - columns[:2]
    return np.asarray(width * height)
