"""Concurrent processing of a batch's videos and of their segments, with one retry after a transient failure."""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial
from threading import Event, Semaphore

from features.errors import Damaged, FeaturesError, NotStored, SourceError, Transient, UserCodeError
from features.extract.runtime.devices import Stopwatch
from features.pipeline.jobs.job import cancel_event, raise_if_cancelled
from features.pipeline.jobs.job_logging import LOGGER
from features.user_code.failures import FailedInUserCode, original_traceback, plugin_error
from features.utils.process.interrupts import unless_interrupted
from features.utils.text.layout import and_more

# Processes one video, given its row and whether this is the last attempt. Returns False to defer a video that another
# job holds; the last attempt waits instead.
VideoWork = Callable[[int, bool], bool]
RejectCallback = Callable[[int, SourceError], None]
_CHECK_SECONDS = 0.1  # between checks for cancellation, while a thread waits for a slot


class WorkerPool:
    """A thread pool that processes `at_once` videos concurrently.

    Whole videos and segments share its `slots`, by default one per video. So a long video uses those that the others
    leave, and the job needs no more memory than for that many videos.
    """

    def __init__(self, at_once: int = 1, slots: int | None = None) -> None:
        self.at_once = at_once
        self.slots = slots or at_once
        self._free_slots = Semaphore(self.slots)
        self.occupied = Stopwatch()

    def each(self, work: Callable[[int], bool], rows: Sequence[int]) -> list[bool]:
        """Run `work` on all rows and return the results. An error or a signal cancels all threads.

        They stop at their next call of `features.pipeline.jobs.job.raise_if_cancelled`.
        """
        return map_in_threads(work, rows, self.at_once, cancel_event)

    @contextmanager
    def slot(self, check: Callable[[], None] = raise_if_cancelled) -> Iterator[None]:
        """Hold a slot during the block. `check` is called while none is free, and may raise to cancel."""
        while not self._free_slots.acquire(timeout=_CHECK_SECONDS):
            check()
        try:
            with self.occupied.running():
                yield
        finally:
            self._free_slots.release()


def map_in_threads[Result](
    work: Callable[[int], Result], rows: Sequence[int], threads: int, stop: Event
) -> list[Result]:
    """Return the result of `work` for each row. An error or a signal sets `stop`, and is raised once all have ended."""
    if threads == 1 or len(rows) < 2:
        return [work(row) for row in rows]
    with ThreadPoolExecutor(min(threads, len(rows))) as pool:
        stop.clear()
        futures, finished = [], None
        try:
            futures = [pool.submit(work, row) for row in rows]
            for finished in wait(futures, return_when=FIRST_EXCEPTION).done:
                finished.result()
            return [future.result() for future in futures]
        except BaseException:
            pool.shutdown(wait=False, cancel_futures=True)  # first, or a freed thread starts another row
            stop.set()
            # They form a cycle with the traceback, which would keep the failed attempt's GPU memory during a retry.
            del futures, finished
            raise


def process_videos(
    names: Sequence[str], work: VideoWork, refuse: RejectCallback, workers: WorkerPool | None = None
) -> None:
    """Run `work` on each video, and call `refuse` for those that are unusable.

    An error in one video does not stop the others. After a transient failure, the video is retried once at the end.
    A failure in the user's own code is not recorded in the store, so the next run tries again.
    Only errors that affect all videos, such as a full disk or a missing package, stop the batch immediately.

    Raises FeaturesError at the end if something failed that is not a video's fault.
    """
    faults: list[str] = []
    work = partial(_naming_user_failures, work, set())

    def done(last: bool, row: int) -> bool:
        """Return whether this video needs no further attempt."""
        try:
            return _try_video(row, names[row], last, work, refuse)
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
        results = (workers or WorkerPool()).each(partial(done, last), rows)
        rows = [row for row, finished in zip(rows, results, strict=True) if not finished]
    if faults:
        others = and_more(faults, 1)
        raise FeaturesError(f"{faults[0]}{others} failed (see the error above); the rest of this batch is done")


def _naming_user_failures(work: VideoWork, traced: set[str], row: int, last: bool) -> bool:
    """Call `work`, and raise FailedInUserCode if the user's code fails. Each distinct traceback is logged once."""
    try:
        with unless_interrupted():  # a plug-in must not turn the signal into a fault of the video
            return work(row, last)
    except Exception as error:
        failure = error if isinstance(error, FeaturesError) else plugin_error(error)
        if not isinstance(failure, UserCodeError):
            raise
    if str(failure) not in traced and (trace := original_traceback(failure)):
        LOGGER.info("%s", trace)
    traced.add(str(failure))
    raise FailedInUserCode(str(failure))


def _try_video(row: int, name: str, last: bool, work: VideoWork, refuse: RejectCallback) -> bool:
    """Process one video and return whether it is done. A transient error defers it, unless this is the last attempt."""
    try:
        return work(row, last)
    except Transient as error:
        last = last or isinstance(error, FailedInUserCode)  # another attempt would fail in the same way
        if last:
            refuse(row, error)
        else:
            LOGGER.warning("%s: %s; retrying after the other videos", name, error)
        return last
    except SourceError as error:
        refuse(row, error)
        return True
