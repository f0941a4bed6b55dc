"""The extraction step of every feature: load its network once, then compute and store the videos of a batch.

Several videos feed a GPU at once, so the network works on one while another is decoded or compressed. A video is
retried once after a transient failure.

This module handles locks, failures and progress. `features.pipeline.steps.extract_video` computes one video.
"""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from dataclasses import replace
from functools import partial
from threading import Lock

from features.config.schema import open_store
from features.datasets.base import Video
from features.errors import Damaged, FeaturesError, NotStored, SourceError, Transient
from features.extract.runtime.devices import NETWORKS, Usage
from features.pipeline.artifact_wait import artifact_lock, await_late
from features.pipeline.job import LOGGER, Job, Progress, look_up, stopped
from features.pipeline.out_of_memory import explain, is_out_of_memory, on_gpu
from features.pipeline.receipts import Receipt
from features.pipeline.run_loader import batch_run_of
from features.pipeline.sources import file_digests, index_of, make_index_of, scans_for
from features.pipeline.steps.extract_video import Extraction, with_repairs
from features.pipeline.videos import Found, write_found
from features.utils.formatting import count
from features.video.index import interruptions, shortfall

# Processes one video, given its row and whether this is the last attempt. Returns False to defer a video that another
# job holds; the last attempt waits instead.
Work = Callable[[int, bool], bool]
Refuse = Callable[[int, SourceError], None]


class Workers:
    """A thread pool that processes `at_once` videos concurrently."""

    def __init__(self, at_once: int = 1) -> None:
        self.at_once = at_once

    def each(self, work: Callable[[int], bool], rows: Sequence[int]) -> list[bool]:
        """Run `work` on all rows and return the results. An error or a signal cancels all threads.

        They stop at their next call of `features.pipeline.job.look_up`.
        """
        if self.at_once == 1 or len(rows) < 2:
            return [work(row) for row in rows]
        with ThreadPoolExecutor(min(self.at_once, len(rows))) as pool:
            stopped.clear()
            try:
                futures = [pool.submit(work, row) for row in rows]
                for finished in wait(futures, return_when=FIRST_EXCEPTION).done:
                    finished.result()
                return [future.result() for future in futures]
            except BaseException:
                pool.shutdown(wait=False, cancel_futures=True)  # first, or a freed thread starts another row
                stopped.set()
                raise


def work_through(names: Sequence[str], work: Work, refuse: Refuse, workers: Workers | None = None) -> None:
    """Run `work` on each video, and call `refuse` for those that are unusable.

    An error in one video does not stop the others. After a transient failure, the video is retried once at the end.
    Only errors that affect all videos, such as a full disk or a missing package, stop the batch immediately.

    Raises FeaturesError at the end if something failed that is not a video's fault.
    """
    faults: list[str] = []

    def done(last: bool, row: int) -> bool:
        """Return whether this video needs no further attempt."""
        try:
            return _attempt(row, names[row], last, work, refuse)
        except (Damaged, NotStored) as error:
            LOGGER.error("%s: %s", names[row], error)
        except FeaturesError:
            raise
        except Exception:
            LOGGER.exception("%s: internal error, not caused by your data", names[row])
        faults.append(names[row])
        return True

    rows: Sequence[int] = range(len(names))
    for last in (False, True):
        results = (workers or Workers()).each(partial(done, last), rows)
        rows = [row for row, finished in zip(rows, results, strict=True) if not finished]
    if faults:
        others = f" and {len(faults) - 1} more" if len(faults) > 1 else ""
        raise FeaturesError(f"{faults[0]}{others}: failed, see the error above; the rest of this batch is done")


def _attempt(row: int, name: str, last: bool, work: Work, refuse: Refuse) -> bool:
    try:
        return work(row, last)
    except Transient as error:
        if last:
            refuse(row, error)
        else:
            LOGGER.warning("%s: %s; retrying after the other videos", name, error)
        return last
    except SourceError as error:
        refuse(row, error)
        return True


class Batch:
    """One extraction job: one feature for the videos of one batch. Rows are numbered within the batch."""

    def __init__(self, job: Job, feature: str) -> None:
        self.run = batch_run_of(job)
        self.work = Extraction(job.config, self.run.stages, feature, job.threads)
        self.receipt = job.receipt(device=self.work.machine.device, recipe=self.work.recipe.digest)
        videos, frames = self.run.videos, self.run.videos.frames.tolist()
        self.progress = Progress(
            {video.id: count for video, count in zip(videos, frames, strict=True)}, file=job.progress
        )
        on_gpu = self.work.machine.device != "cpu"
        self.workers = Workers(min(job.threads, len(videos)) if on_gpu else 1)
        self.work.decoding = job.threads // max(1, self.workers.at_once)
        self._job, self._feature, self._kind = job, feature, self.work.recipe.kind
        self._retry = job.plan.config.retry == "failed"
        self._lock, self._start_time, self._spent = Lock(), 0.0, 0.0

    def work_on(self, row: int, last: bool) -> bool:
        """Reuse or compute one video's artifact. Return False if another job holds it; the `last` attempt waits."""
        store, key, video = self.work.store, self.run.keys[self._feature][row], self.run.videos[row]
        if reason := self._skip_reason(row):
            self.receipt.failed[video.id] = reason
            self.progress.end(video.id)
            return True
        if last:
            with artifact_lock(store, self._kind, key) as acquired:
                self._compute(row) if acquired else self._record_existing(row)
            return True
        with store.lease(self._kind, key) as acquired:
            if not acquired:
                LOGGER.info("%s: another job is computing it; checking again at the end of the batch", video.id)
            elif store.has(self._kind, key):
                self._record_existing(row)
            else:
                self._compute(row)
            return acquired

    def _skip_reason(self, row: int) -> str:
        """Return why a video is skipped (unreadable, missing an input, or failed before); "" if it must be tried."""
        failure = self.run.failed[self._feature].get(row)
        retry = failure is not None and self._retry and failure.kind == self._kind
        return self.run.videos.problems[row] or ("" if failure is None or retry else failure.reason)

    def refuse(self, row: int, error: SourceError) -> None:
        """Record that a video failed. The store keeps the failure only if the video's content caused it."""
        video = self.run.videos[row]
        LOGGER.warning("%s: %s", video.id, error)
        if not isinstance(error, Transient):
            key = self.run.keys[self._feature][row]
            self.work.store.fail(self._kind, key, str(error), name=video.id, where=str(video.path))
        self.receipt.failed[video.id] = str(error)
        self.progress.end(video.id)

    def _record_existing(self, row: int) -> None:
        """Record the artifact or failure that another job or an earlier run left for a video."""
        video, key = self.run.videos[row], self.run.keys[self._feature][row]
        failure = None if self.work.store.has(self._kind, key) else self.work.store.failure(self._kind, key)
        if failure:
            self.receipt.failed[video.id] = failure.reason
        else:
            self.receipt.reused.append(video.id)
        self.progress.end(video.id)

    def _compute(self, row: int) -> None:
        """Compute one video, first repairing any damaged feature that it reads."""
        video, key, start = self.run.videos[row], self.run.keys[self._feature][row], time.perf_counter()
        await_late(self.run, [(row, name) for name in self.run.stages.reads(self._feature).values()])
        index = self.run.index(row)
        self._start_time = self._start_time or start

        def progress(frames: int) -> None:
            look_up()
            self.progress.count(video.id, index.frames, frames)

        write = partial(self.work.write, video, index, self.work.store, progress)
        frames = self._retry_on_oom(
            lambda: with_repairs(write, lambda: self.run, self._job.threads, self.receipt.repaired)
        )
        if not self.work.store.has(self._kind, key):
            raise Transient(f"{video.id}: a precomputed file changed after indexing; run snakemake again")
        with self._lock:
            end = time.perf_counter()
            self._spent += end - start
            self.receipt.computed.append(video.id)
            self.receipt.frames += frames
            self.receipt.seconds = round(end - self._start_time, 3)
            self.receipt.bytes += self.work.store.size(self._kind, key)

    def _retry_on_oom(self, compute: Callable[[], int]) -> int:
        """Call `compute`, halving the batch size and retrying whenever the GPU runs out of memory.

        The batch size is not part of any key: features agree across batch sizes up to floating-point rounding.

        Raises Transient, naming the setting to change, if a single frame does not fit or host memory runs out.
        """
        while True:
            machine = self.work.machine
            try:
                return compute()
            except SourceError:  # the decoding process reports its own lack of memory
                raise
            except Exception as error:
                if not is_out_of_memory(error):
                    raise
                if not on_gpu(error) or machine.batch == 1:
                    raise Transient(explain(error, self._kind)) from None
            with self._lock:
                if self.work.machine is machine:  # otherwise another video's thread has halved it already
                    LOGGER.warning("out of GPU memory; continuing with a batch of %d", machine.batch // 2)
                    self.work.machine = replace(machine, batch=machine.batch // 2)
                    vars(self.work).pop("extractor", None)  # reloaded with the new batch size

    def tell(self, busy: float | None) -> None:
        """Log the time breakdown, and record the GPU utilisation `busy` (0 to 1) in the receipt."""
        if not self._spent:
            return
        network, storing = NETWORKS.seconds / self._spent, self.work.storing / self._spent
        LOGGER.info(
            "%d frames in %.1f s: %.0f %% networks, %.0f %% storing, %.0f %% other",
            self.receipt.frames,
            self.receipt.seconds,
            *(100 * fraction for fraction in (network, storing, 1 - network - storing)),
        )
        if self.run.stages.threaded(self._feature):
            self.receipt.threads = self._job.threads
        if busy is not None:
            LOGGER.info("the GPU was busy %.0f %% of the time, with %s", 100 * busy, count(self._job.threads, "core"))
            self.receipt.busy, self.receipt.threads = round(busy, 3), self._job.threads


def extract_batch(job: Job, feature: str) -> Receipt:
    """Compute one batch of the named feature.

    Raises FeaturesError if a video could not be computed for a reason that is not its fault.
    """
    batch = Batch(job, feature)
    usage = Usage(batch.work.machine.device)
    try:
        work_through([video.id for video in batch.run.videos], batch.work_on, batch.refuse, batch.workers)
    finally:
        batch.tell(usage.end())
    return batch.receipt


class Indexing:
    """One `index` job: a single pass over each video of a batch and over its precomputed files."""

    def __init__(self, job: Job) -> None:
        members = job.plan.members(job.rule, job.batch)
        self.rows, self.videos = list(members), list(members.values())
        self.scans = scans_for(job.plan.config, open_store(job.plan.config))
        self.receipt = job.receipt()
        self.progress = Progress(dict.fromkeys([video.id for video in self.videos], 0), file=job.progress)
        self.found: dict[int, Found] = {}

    def work_on(self, number: int, last: bool) -> bool:
        """Index one video."""
        video, start = self.videos[number], time.perf_counter()
        cached = index_of(self.scans, video)
        index = cached or make_index_of(self.scans, video)
        files = file_digests(self.scans, video, _roles(video))
        for remark in filter(None, (shortfall(index), interruptions(index))):
            LOGGER.warning("%s: %s", video.id, remark)
        if index.correction and not cached and self.scans.former(video.path):
            LOGGER.info("%s: in an earlier version %s; recomputing its features", video.id, index.correction)
        self.found[self.rows[number]] = Found(index.digest, index, files=files)
        (self.receipt.reused if cached else self.receipt.computed).append(video.id)
        if not cached:
            self.receipt.frames += index.frames
            self.receipt.seconds = round(self.receipt.seconds + time.perf_counter() - start, 3)
            self.progress.count(video.id, index.frames, index.frames)
        self.progress.end(video.id)
        return True

    def refuse(self, number: int, error: SourceError) -> None:
        """Record that a video is unusable in this run."""
        video = self.videos[number]
        LOGGER.warning("%s: %s", video.id, error)
        self.found[self.rows[number]] = Found(self.scans.digest(video.path), None, str(error))
        self.receipt.failed[video.id] = str(error)
        self.progress.end(video.id)


def _roles(video: Video) -> list[str]:
    """Return the roles of a video's precomputed files."""
    return list(dict.fromkeys(name.partition("/")[0] for name in video.files))


def index_batch(job: Job) -> Receipt:
    """Index every video of one batch, and save the results, or why decoding failed, for the rest of the run."""
    work = Indexing(job)
    work_through([video.id for video in work.videos], work.work_on, work.refuse)
    write_found(job.plan, job.batch, work.found)
    return work.receipt
