"""Reuse of large buffers. Touching fresh memory costs as much as copying a frame into it."""

import mmap
import sys
from math import prod

import numpy as np

# A caller usually holds one block while the next is filled.
MAX_POOLED_BLOCKS = 2


class SharedMemory:
    """A mapping of a shared file that is kept between requests."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._bytes = np.empty(0, np.uint8)

    def view(self, shape: tuple[int, ...]) -> np.ndarray:
        """Return the file's content as uint8 of this shape. The file must have exactly that size."""
        if self._bytes.size != prod(shape):
            self._bytes = np.frombuffer(mmap.mmap(self._descriptor, prod(shape)), np.uint8)
        return self._bytes.reshape(shape)


class BlockPool:
    """An allocator of uint8 arrays that hands out an earlier one again once nothing refers to it or a view of it."""

    def __init__(self) -> None:
        self._blocks: list[np.ndarray] = []
        self._unused_count = self._references([np.empty(0)], 0)

    def take(self, shape: tuple[int, ...]) -> np.ndarray:
        """Return an uninitialised uint8 array, reusing a pooled block that is not referenced elsewhere."""
        for number in range(len(self._blocks)):
            if self._references(self._blocks, number) == self._unused_count and self._blocks[number].shape == shape:
                return self._blocks[number].view()
        self._blocks = [np.empty(shape, np.uint8), *self._blocks][:MAX_POOLED_BLOCKS]
        return self._blocks[0].view()

    @staticmethod
    def _references(blocks: list[np.ndarray], number: int) -> int:
        return sys.getrefcount(blocks[number])
