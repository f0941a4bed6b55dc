"""How the videos of a feature that runs on a GPU are divided among jobs."""

import math

import numpy as np

# To start a job, import its framework and load its network.
STARTUP_SECONDS = 5.0
# The GPU idles during start-up, which may be a tenth of a job.
MIN_SECONDS = 10 * STARTUP_SECONDS


def split_for_gpus(
    rows: np.ndarray, seconds: np.ndarray, jobs: int, gpus: int, feeding: int, longest: float
) -> list[np.ndarray]:
    """Split rows into consecutive batches of about equal work. `seconds` is the estimate for each of the rows.

    Aims at `jobs` batches. These rules change that, and an earlier one overrides a later one:

    1. A batch of several videos fits the time limit, which allows an estimate of `longest` seconds.
    2. A batch is worth its start-up.
    3. Each of the `gpus` gets the same number of batches.
    4. A batch has a video for each of its `feeding` cores.
    """
    work = np.concatenate([[0.0], np.cumsum(seconds)])
    count = max(1, min(math.ceil(jobs / gpus), len(rows) // feeding // gpus)) * gpus
    count = max(1, min(count, int(work[-1] / MIN_SECONDS)), math.ceil(work[-1] / longest))
    count = min(count, len(rows))
    videos = min(feeding, len(rows) // count)
    midpoints = work[1:] - seconds / 2
    edges = [0]
    while (start := edges[-1]) < len(rows):
        later = max(0, count - len(edges))
        even = int(np.searchsorted(midpoints, work[start] + (work[-1] - work[start]) / (later + 1)))
        worthwhile = int(np.searchsorted(work, work[start] + MIN_SECONDS))
        stop = max(min(even, len(rows) - later * videos), start + videos, worthwhile)
        if stop > len(rows) - videos or work[-1] - work[stop] < MIN_SECONDS:
            stop = len(rows)
        fitting = int(np.searchsorted(work, work[start] + longest, "right")) - 1
        edges.append(max(start + 1, min(stop, fitting)))
    return np.split(rows, edges[1:-1])
