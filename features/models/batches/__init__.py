"""Reading training batches from memory-mapped files that may not fit in the job's memory.

A page fault waits for the disk, and makes the kernel read up to megabytes around it, which a random batch never uses.
"""

import mmap
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import numpy as np

# Linux shortens a request to the disk's readahead, which by default is this long.
REQUEST_BYTES = 128 * 1024


def request_rows(array: np.ndarray | None, rows: np.ndarray) -> None:
    """Have the kernel start reading exactly these rows of a mapped file. Do nothing for any other array."""
    if array is None or not isinstance(mapping := getattr(array, "base", None), mmap.mmap) or not len(rows):
        return
    rows = np.unique(rows)
    size = array.strides[0]
    gaps = np.diff(rows) > 1
    starts, stops = rows[np.append(True, gaps)] * size, (rows[np.append(gaps, True)] + 1) * size
    with suppress(OSError):  # only a hint, which a file system may reject
        for start, stop in zip(starts.tolist(), stops.tolist(), strict=True):
            for first in range(start - start % mmap.PAGESIZE, stop, REQUEST_BYTES):
                mapping.madvise(mmap.MADV_WILLNEED, first, min(REQUEST_BYTES, stop - first))


def read_ahead[BatchT](read: Callable[[np.ndarray], BatchT], steps: Iterable[np.ndarray]) -> Iterator[BatchT]:
    """Yield `read(rows)` for each step in order, while a thread reads the next one."""
    with ThreadPoolExecutor(1) as pool:
        reading = (pool.submit(read, rows) for rows in steps)
        current = next(reading, None)
        while current:
            following = next(reading, None)
            yield current.result()
            current = following
