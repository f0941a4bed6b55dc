"""Processing several videos concurrently: failures, cancellation and signals."""

import os
import signal
import time
from collections.abc import Iterator
from threading import Barrier

import pytest

from features.errors import NoSpace, SourceError, Transient
from features.pipeline.jobs.job import _handle_sigterm, raise_if_cancelled, sleep
from features.pipeline.steps.extraction.worker_pool import WorkerPool, process_videos

VIDEOS = [f"video {number}" for number in range(8)]


class SlowTask:
    """A one-minute task that records which videos were started, finished and released, as a lease would be.

    It proceeds once all parties have reached `begun_all`.
    """

    def __init__(self, begun_all: Barrier) -> None:
        self.begun_all = begun_all
        self.begun: list[int] = []
        self.finished: list[int] = []
        self.left: list[int] = []

    def work(self, row: int, last: bool) -> bool:
        self.begun.append(row)
        try:
            self.begun_all.wait()
            for _ in range(12_000):
                raise_if_cancelled()
                time.sleep(0.005)
            self.finished.append(row)
        finally:
            self.left.append(row)
        return True


@pytest.fixture
def three_and_a_signal(monkeypatch: pytest.MonkeyPatch) -> Iterator[Barrier]:
    """Send SIGTERM once three threads have reached the barrier and the main thread is waiting for them."""
    barrier = Barrier(4)

    def wait(*_: object, **__: object) -> None:
        barrier.wait()
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(60)

    monkeypatch.setattr(f"{WorkerPool.__module__}.wait", wait)
    before = signal.signal(signal.SIGTERM, _handle_sigterm)
    yield barrier
    signal.signal(signal.SIGTERM, before)


def test_signal_stops_all_threads_and_each_releases_its_video(three_and_a_signal: Barrier) -> None:
    task = SlowTask(three_and_a_signal)
    with pytest.raises(KeyboardInterrupt, match="cancelled"):
        process_videos(VIDEOS, task.work, lambda row, error: None, WorkerPool(3))
    assert sorted(task.left) == sorted(task.begun) == [0, 1, 2]
    assert task.finished == []


def test_signal_stops_threads_that_wait_for_other_jobs(three_and_a_signal: Barrier) -> None:
    waited = []

    def work(row: int, last: bool) -> bool:
        three_and_a_signal.wait()
        sleep(60)
        waited.append(row)
        return True

    with pytest.raises(KeyboardInterrupt, match="cancelled"):
        process_videos(VIDEOS, work, lambda row, error: None, WorkerPool(3))
    assert waited == []


def test_a_full_disk_stops_the_other_threads() -> None:
    task = SlowTask(Barrier(2))

    def work(row: int, last: bool) -> bool:
        if row == 1:
            task.begun_all.wait()
            raise NoSpace("full")
        return task.work(row, last)

    with pytest.raises(NoSpace):
        process_videos(VIDEOS[:2], work, lambda row, error: None, WorkerPool(2))
    assert task.left == task.begun == [0]
    assert task.finished == []


@pytest.mark.parametrize("at_once", [1, 3])
def test_one_video_does_not_stop_the_others(at_once: int) -> None:
    failed: dict[int, str] = {}
    attempts: list[int] = []

    def work(row: int, last: bool) -> bool:
        attempts.append(row)
        if row == 2:
            raise SourceError("no video")
        if row == 5:
            raise Transient("the decoder died")
        return row != 6 or last  # another job computes video 6

    process_videos(VIDEOS, work, lambda row, error: failed.update({row: str(error)}), WorkerPool(at_once))
    assert failed == {2: "no video", 5: "the decoder died"}
    assert sorted(attempts) == [0, 1, 2, 3, 4, 5, 5, 6, 6, 7]
