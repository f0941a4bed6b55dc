"""Arrays that are stored at one image size and read at another, such as flow that was computed on smaller frames."""

from dataclasses import replace
from functools import cached_property
from typing import Any

import numpy as np

from features.errors import PackageMissing
from features.store.arrays.lazy import LazyArray, expand_index
from features.store.arrays.specs import Array, ArraySpec


class ResizedArray(LazyArray):
    """A lazy float32 array whose last two axes are resized bilinearly to the stored spec's `read_size` when it is read.

    Values are interpolated but not rescaled. `spec` and `shape` describe the resized array.
    """

    def __init__(self, stored: LazyArray) -> None:
        super().__init__(stored._artifact, stored.name, raw=False)
        assert stored.spec.read_size is not None
        self._stored, self._size = stored, stored.spec.read_size

    def __reduce__(self) -> Any:
        return type(self), (self._stored,)

    @cached_property
    def spec(self) -> ArraySpec:
        """The stored spec, with the row shape that indexing returns."""
        return replace(self._stored.spec, row_shape=self.shape[1:], read_size=None)

    @cached_property
    def shape(self) -> tuple[int, ...]:
        """The shape after resizing."""
        return (*self._stored.shape[:-2], *self._size)

    def _select(self, entries: tuple[Any, ...]) -> Array:
        *leading, y, x = expand_index(entries, self.shape)
        if not all(isinstance(entry, int | slice) for entry in (y, x)):
            raise IndexError(f"invalid index {entries!r}; lists are only supported on the first axis")
        window = np.broadcast_to(0, self._size)[y, x].shape
        planes = self._stored[tuple(leading)]
        values = np.empty((*planes.shape[:-2], *window), np.float32)
        whole = y == x == slice(None)
        for position in np.ndindex(planes.shape[:-2]):
            if whole:
                _resize(planes[position], self._size, values[position])
            else:
                values[position] = _resize(planes[position], self._size)[y, x]
        return values


def _resize(plane: Array, size: tuple[int, int], out: Array | None = None) -> Array:
    """Resize a float32 image to (height, width). Raises PackageMissing without OpenCV."""
    try:
        import cv2
    except ImportError as error:
        raise PackageMissing(
            f"an array that is resized on reading needs OpenCV ({error}); pip install opencv-python-headless"
        ) from error
    return np.asarray(cv2.resize(plane, size[::-1], out, interpolation=cv2.INTER_LINEAR))
