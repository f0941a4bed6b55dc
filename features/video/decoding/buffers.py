"""Reuse of large buffers. Touching fresh memory costs as much as copying a frame into it."""

import mmap
import os
import sys
import weakref
from math import prod

import numpy as np

# A caller usually holds one block while the next is filled.
MAX_POOLED_BLOCKS = 2
# glibc adapts its thresholds only to blocks of up to 32 MiB.
_THRESHOLD_BYTES = 16 << 20

_forks = 0


def _count_fork() -> None:
    global _forks
    _forks += 1


os.register_at_fork(before=_count_fork)


def keep_freed_memory() -> None:
    """Stop glibc from returning a few megabytes to the system after each frame, only to have them cleared again.

    It keeps up to twice the largest block that was freed; see `M_MMAP_THRESHOLD` in mallopt(3). So this frees a large
    one, without touching it. Setting the threshold instead would stop it from growing further.
    """
    np.empty(_THRESHOLD_BYTES, np.uint8)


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


class LentSlots:
    """The slots of a ring buffer that a caller holds as blocks. They must not be overwritten until it drops them."""

    def __init__(self) -> None:
        self._lent: dict[int, tuple[weakref.ref[np.ndarray], int]] = {}

    def __len__(self) -> int:
        return len(self._lent)

    def lend(self, slot: int, frames: np.ndarray) -> np.ndarray:
        """Return a view of a slot's frames whose lifetime is tracked."""
        # NumPy makes every view of `owner` refer to it, because it is not itself a view of an array.
        owner = np.frombuffer(frames.data, np.uint8)
        self._lent[slot] = weakref.ref(owner), _forks
        return owner.reshape(frames.shape)

    def take_back(self) -> list[int]:
        """Return the slots that are free again. One that a forked process may have inherited never is."""
        free = [slot for slot, (owner, forks) in self._lent.items() if owner() is None and forks == _forks]
        for slot in free:
            del self._lent[slot]
        return free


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
