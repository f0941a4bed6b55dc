"""The time and memory of `two_way` on a synthetic crowd. Part of `bench.tracks`."""

import re
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import numpy as np

from features.extract.tracks.backend import Detections
from tests.extract.tracks.scenes import BACKENDS, FAIR, UndecodableVideo, ids_of, tracker

PEOPLE = 10
FPS = 25
VISIT_FRAMES = 300  # after which somebody else takes a person's place
FRAME_SIZE = np.array([1280, 720])
BOX_SIZE = np.array([40, 100])
SHORT_MINUTES = 6
LONG_MINUTES = 60


def measure_costs() -> Iterator[dict[str, Any]]:
    """Yield each tracker's cost with and without `two_way`, and that of a long video. Each gets a new process."""
    with ProcessPoolExecutor(2, get_context("spawn"), max_tasks_per_child=1) as pool:
        for name in ("bytetrack", "ocsort", "botsort"):
            # Both start at once, to meet a similar load.
            one_way, two_way = pool.map(partial(measure_cost, name, SHORT_MINUTES), (False, True))
            ratio = round(two_way["cpu_seconds"] / one_way["cpu_seconds"], 2)
            yield {"tracker": name, "minutes": SHORT_MINUTES, "one_way": one_way, "two_way": two_way, "ratio": ratio}

        # All trackers share the code that `two_way` adds.
        two_way = pool.submit(measure_cost, "bytetrack", LONG_MINUTES, True).result()
        yield {"tracker": "bytetrack", "minutes": LONG_MINUTES, "two_way": two_way}


def measure_cost(name: str, minutes: int, two_way: bool) -> dict[str, Any]:
    """Track a crowd. The memory is the peak beyond the libraries and the detections, which needs Linux."""
    backend = tracker(BACKENDS[name] | {"two_way": two_way})
    ids_of(backend, UndecodableVideo(VISIT_FRAMES, FPS), simulate_crowd(VISIT_FRAMES))  # imports the libraries
    video = UndecodableVideo(60 * minutes * FPS, FPS)
    detections = simulate_crowd(video.frames)

    Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    before = peak_megabytes()
    start = time.process_time()
    ids = ids_of(backend, video, detections)
    seconds = time.process_time() - start
    megabytes = peak_megabytes() - before
    return {"boxes": len(ids), "tracks": int(ids.max()) + 1, "cpu_seconds": round(seconds, 1), "peak_mb": megabytes}


def peak_megabytes() -> int:
    (kibibytes,) = re.findall(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())
    return int(kibibytes) // 1024


def simulate_crowd(frames: int) -> Detections:
    """Return noisy boxes of people who walk in straight lines, and are replaced one after another."""
    rng = np.random.default_rng(0)
    people = np.arange(PEOPLE)
    visits, ages = np.divmod(np.arange(frames)[:, None] + people * VISIT_FRAMES // PEOPLE, VISIT_FRAMES)
    entries, exits = rng.random((2, visits.max() + 1, PEOPLE, 2))[:, visits, people] * (FRAME_SIZE - BOX_SIZE)
    corners = entries + (exits - entries) * ages[..., None] / VISIT_FRAMES

    boxes = np.concatenate([corners, corners + BOX_SIZE], axis=2)
    boxes += rng.normal(0, FAIR.jitter, boxes.shape) * np.tile(BOX_SIZE, 2)
    scores = np.clip(rng.normal(0.8, 0.1, (frames, PEOPLE)), 0.3, 1)
    detected = rng.random((frames, PEOPLE)) >= FAIR.missed
    return Detections(boxes[detected], scores[detected], np.append(0, np.cumsum(detected.sum(axis=1))))
