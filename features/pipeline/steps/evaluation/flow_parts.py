"""The stored results of the baselines on `flow`. If any is missing, one pass over the video's flow gives them all."""

import threading
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError, ThreadPoolExecutor, as_completed
from contextlib import ExitStack

import numpy as np

from features.evaluate.baselines.catalogue import BASELINES, check_frames
from features.evaluate.baselines.flow import BOX_FLOW, MEAN_FLOW, largest_per_frame, measure_flow, scored_boxes
from features.evaluate.recipe import BaselineRecipe
from features.pipeline.jobs.job import raise_if_cancelled
from features.pipeline.jobs.part_store import Part, PartStore
from features.pipeline.state.run import Run
from features.store.artifact import Artifact

# The part with one score per box, for localisation. The name is in its key.
EACH_BOX = "mean flow in each box"
# The videos that are measured at once stay within half of the job's memory. A thread holds one field, with the copies
# that decoding and averaging it take, or one chunk of small fields.
_MEMORY_BYTES = 2 * 10**9
_BYTES_PER_PIXEL = 40
_MIN_BYTES_PER_THREAD = 64 * 10**6


def read_flow_scores(run: Run, rows: Sequence[int], baseline: str, parts: PartStore, threads: int) -> list[np.ndarray]:
    """Return a baseline's scores for each row. The videos whose scores are not stored are measured side by side."""
    has_ended = threading.Event()

    def check() -> None:
        raise_if_cancelled()
        if has_ended.is_set():
            raise CancelledError

    stores = {row: PartStore(run.store) for row in rows}
    videos = {row: FlowParts(run, row, stores[row], check) for row in rows}
    longest_first = sorted(rows, key=lambda row: -run.videos.frames[row])  # so that the threads end together
    pool = ThreadPoolExecutor(_count_threads(run, rows, threads))
    try:
        futures = {row: pool.submit(videos[row].frame_scores, baseline) for row in longest_first}
        for future in as_completed(futures.values()):
            future.result()  # the first error stops the other videos
    finally:
        has_ended.set()
        pool.shutdown(cancel_futures=True)
        for store in stores.values():
            parts.add_uses(store)
    return [futures[row].result() for row in rows]


def _count_threads(run: Run, rows: Sequence[int], threads: int) -> int:
    """Return how many of the job's threads have the memory for the largest of these videos."""
    pixels = max((height * width for height, width in map(run.size, rows)), default=0)
    fitting = _MEMORY_BYTES // max(_BYTES_PER_PIXEL * pixels, _MIN_BYTES_PER_THREAD)
    return max(1, min(threads, fitting))


class FlowParts:
    """The parts of the video in one row of a run. `check` may raise an exception to stop a measurement."""

    def __init__(self, run: Run, row: int, store: PartStore, check: Callable[[], None] = raise_if_cancelled) -> None:
        self._run = run
        self._row = row
        self._store = store
        self._check = check
        self._frames = run.frames(row)  # here, since the run's indexes are loaded by one thread

    def frame_scores(self, baseline: str) -> np.ndarray:
        """Return a baseline's scores, float64 (frames,)."""
        if baseline == BOX_FLOW:  # a model that is added later may need the boxes' scores
            self._store.keep(self._part(EACH_BOX))
        return self._scores(baseline)

    def objects(self) -> np.ndarray:
        """Return the boxes with their mean flow, float64 (n, 6): frame, x1, y1, x2, y2, magnitude."""
        with self._open("boxes") as boxes:
            return scored_boxes(boxes.table("boxes"), self._scores(EACH_BOX))

    def _scores(self, name: str) -> np.ndarray:
        if stored := self._store.load(self._part(name)):
            return stored[0]["scores"]

        measured = self._measure()
        for each, scores in measured.items():
            part = self._part(each)
            if each == name or not self._store.load(part):
                self._store.save(part, {"scores": scores}, {})
        return measured[name]

    def _measure(self) -> dict[str, np.ndarray]:
        """Return part -> scores. The boxes' come first, so that a job killed while saving never omits only them."""
        frames = self._frames
        with ExitStack() as stack:
            fields = self._open_checked("flow", frames, stack)["flow"]
            if "boxes" not in self._run.keys:
                return {MEAN_FLOW: measure_flow(fields, frames, check=self._check).of_frames}

            boxes = self._open_checked("boxes", frames, stack).table("boxes")
            means = measure_flow(fields, frames, boxes, self._check)
            largest = largest_per_frame(scored_boxes(boxes, means.of_boxes), frames)
            return {EACH_BOX: means.of_boxes, BOX_FLOW: largest, MEAN_FLOW: means.of_frames}

    def _part(self, name: str) -> Part:
        baseline = BASELINES[BOX_FLOW if name == EACH_BOX else name]
        inputs = {kind: self._run.keys[kind][self._row] for kind in baseline.reads}
        if name == EACH_BOX:  # it is joined to the boxes by row, and recomputed boxes may differ under the same key
            with self._open("boxes") as boxes:
                inputs["rows"] = boxes.meta["digest"]
        return Part(BaselineRecipe(name=name, revision=baseline.version), inputs, self._run.videos[self._row].id)

    def _open(self, kind: str) -> Artifact:
        return self._run.store.open(kind, self._run.keys[kind][self._row])

    def _open_checked(self, kind: str, frames: int, stack: ExitStack) -> Artifact:
        artifact = stack.enter_context(self._open(kind))
        check_frames(artifact, kind, self._run.videos[self._row].id, frames)
        return artifact
