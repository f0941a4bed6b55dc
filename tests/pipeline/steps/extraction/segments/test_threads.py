"""The threads that feed a GPU from one video change no value, and none outlives a failure. The GPU is a mock."""

import gc
import multiprocessing
import os
import queue
import signal
import subprocess
import threading
import weakref
from contextlib import suppress
from functools import partial
from itertools import count

import numpy as np
import pytest

from features.errors import NoSpace, SourceError
from features.extract.boxes.recipe import BoxExtractor
from features.extract.checked_writer import CheckedWriter
from features.extract.feature import Machine
from features.extract.flow.backend import FlowGeometry, GrayBackend
from features.pipeline.jobs.job import _handle_sigterm, cancel_event
from features.pipeline.steps.extraction import video as extract_video
from features.pipeline.steps.extraction.segments import SegmentedExtraction
from features.pipeline.steps.extraction.worker_pool import process_videos
from features.video.decoder import Decoder
from tests.extract.poses.nets import heatmap_net
from tests.support.lab import Lab, write_video
from tests.support.segments import contents, segment_files
from tests.support.threaded_jobs import FRAMES, SEGMENT, last_job, run

pytestmark = pytest.mark.integration

TIMEOUT = 60
# With stored frames, no thread has to start a decoder.
FLOW = {"frames": "jpeg", "flow": {"backend": "dis", "quality": "ultrafast", "size": 32}}
BOXES = {"frames": "jpeg", "boxes": "motion"}
POSES = {"backend": "onnx", "weights": "net.onnx", "origins": "motion", "mean": (0, 0, 0), "std": (1, 1, 1)}
STAGES = {"reading": (FlowGeometry, "frames"), "network": (GrayBackend, "match"), "storing": (CheckedWriter, "append")}


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(extract_video, "configure_machine", lambda *_: Machine("cuda:0", 4, required=False))
    write_video(tmp_path / "videos" / "test" / "long.mp4", frames=FRAMES)
    before = signal.signal(signal.SIGTERM, _handle_sigterm)
    yield Lab(tmp_path)
    signal.signal(signal.SIGTERM, before)
    cancel_event.clear()


def single_pass(lab, features, **settings):
    return run(last_job(lab, features, threads=1, segment=0, store="single", **settings))


def before_call(monkeypatch, owner, name, action):
    """Call `action` with the number of each call of a method, from 0, before the method runs."""
    method, calls = getattr(owner, name), count()
    monkeypatch.setattr(owner, name, lambda *arguments: (action(next(calls)), method(*arguments))[1])


@pytest.mark.parametrize(
    ("features", "settings"),
    [
        (FLOW, {}),
        (FLOW, {"format": "hdf5"}),
        ({"boxes": "motion"}, {"index": "packets"}),
        (BOXES | {"poses": POSES}, {}),
    ],
)
def test_one_and_four_threads_give_equal_digests(lab, features, settings):
    heatmap_net(lab.folder / "net.onnx", size=(16, 12))
    stored = run(last_job(lab, features, **settings))
    assert len(stored) == len(features) and stored == single_pass(lab, features, **settings)


def test_segments_overlap_and_their_progress_is_summed(lab, monkeypatch):
    job, all_four, reported = last_job(lab, BOXES), threading.Barrier(4, timeout=TIMEOUT), []
    before_call(monkeypatch, BoxExtractor, "extract", lambda call: call < 4 and all_four.wait())
    monkeypatch.setattr(job.progress, "count", lambda video, frames, done: reported.append(done))
    run(job)
    assert reported == sorted(reported) and set(reported) >= set(range(SEGMENT, FRAMES + 1, SEGMENT))
    assert job.receipt.frames == reported[-1] == FRAMES


def test_videos_and_segments_share_the_slots(lab, monkeypatch):
    write_video(lab.videos / "test" / "long too.mp4", frames=FRAMES, seed=1)
    write_video(lab.videos / "test" / "short.mp4")
    job, extract, slots = last_job(lab, BOXES, threads=3), BoxExtractor.extract, threading.Semaphore(3)

    def counted(*arguments):
        assert slots.acquire(blocking=False)
        threading.Event().wait(0.02)  # lets the others start
        extract(*arguments)
        slots.release()

    monkeypatch.setattr(BoxExtractor, "extract", counted)
    run(job)
    assert len(job.receipt.computed) == 3


@pytest.mark.parametrize("segment", [0, SEGMENT])
@pytest.mark.parametrize("stage", STAGES)
def test_an_error_in_any_thread_ends_all(lab, monkeypatch, stage, segment):
    def fail(call):
        if call == 2:
            raise NoSpace("full")

    job = last_job(lab, FLOW, segment=segment)
    before_call(monkeypatch, *STAGES[stage], fail)
    with pytest.raises(NoSpace):
        run(job)
    assert [each.kind for each in job.work.store.artifacts()] == ["frames"]


def test_a_failed_segment_stops_the_others_but_no_other_video(lab, monkeypatch):
    write_video(lab.videos / "test" / "other.mp4", frames=FRAMES, seed=1)
    job, extract, calls, both = last_job(lab, BOXES), BoxExtractor.extract, count(), threading.Barrier(2)
    unstopped = []

    def failing(self, video, out, progress):
        if video.video.id == "test/other":
            return extract(self, video, out, progress)
        if next(calls) < 2 and both.wait(TIMEOUT):
            raise SourceError("unusable")
        for _ in range(100 * TIMEOUT):
            progress(0)
            threading.Event().wait(0.01)
        return unstopped.append(video.segment)

    monkeypatch.setattr(BoxExtractor, "extract", failing)
    run(job)
    assert (job.receipt.failed, job.receipt.computed, unstopped) == ({"test/long": "unusable"}, ["test/other"], [])


@pytest.mark.parametrize("segment", [0, SEGMENT])
def test_a_retry_starts_without_the_threads_and_tensors_of_the_failed_attempt(lab, monkeypatch, segment):
    expected, job = single_pass(lab, FLOW), last_job(lab, FLOW, segment=segment)
    tensors, attempts = [], []

    def allocate(call):
        if call == 2:
            tensors.append(weakref.ref(_activations := np.zeros(1)))
            raise RuntimeError("CUDA out of memory")

    def note_attempt():
        attempts.append((set(threading.enumerate()), any(each() is not None for each in tensors)))

    before_call(monkeypatch, *STAGES["network"], allocate)
    monkeypatch.setattr(job, "_write", lambda *a, write=job._write, **k: note_attempt() or write(*a, **k))
    gc.disable()
    try:
        assert run(job) == expected
    finally:
        gc.enable()
    first, second = attempts
    assert job.work.machine.batch == 2 and first == second


@pytest.mark.parametrize(("segment", "videos"), [(0, 1), (SEGMENT, 1), (SEGMENT, 2)])
def test_sigterm_ends_all_threads_and_the_next_job_resumes(lab, monkeypatch, segment, videos):
    for seed in range(1, videos):
        write_video(lab.videos / "test" / f"{seed}.mp4", frames=FRAMES, seed=seed)
    job, main = last_job(lab, FLOW, segment=segment), threading.get_ident()
    # The fifth segment starts when another is stored.
    stage = (SegmentedExtraction, "_compute") if segment else STAGES["storing"]
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt, match="terminated"):
        before_call(patch, *stage, lambda call: call == 4 and signal.pthread_kill(main, signal.SIGTERM))
        run(job)
    cancel_event.clear()
    kept = len(segment_files(lab.folder / "store"))
    assert bool(kept) == bool(segment)
    assert run(resumed := last_job(lab, FLOW, segment=segment)) == single_pass(lab, FLOW)
    assert resumed.receipt.frames == videos * FRAMES - kept * SEGMENT


@pytest.mark.parametrize("videos", [1, 2])
def test_sigterm_does_not_wait_for_a_stalled_decoder(lab, monkeypatch, request, videos):
    for seed in range(1, videos):
        write_video(lab.videos / "test" / f"{seed}.mp4", frames=FRAMES, seed=seed)
    job, main = last_job(lab, {"flow": FLOW["flow"]}, segment=0), threading.get_ident()
    receive, calls, ended = Decoder._receive, count(), queue.SimpleQueue()

    def stalling(decoder, path):
        if threading.get_ident() == main or next(calls) != 2:
            return receive(decoder, path)
        decoder._process.send_signal(signal.SIGSTOP)
        signal.pthread_kill(main, signal.SIGTERM)
        for _ in range(10 * TIMEOUT):
            with suppress(subprocess.TimeoutExpired):
                ended.put(decoder._process.wait(0.1))
                break
            # Python defers a signal that arrives just before a thread waits for a lock, until that wait ends.
            signal.pthread_kill(main, signal.SIGURG)
        return receive(decoder, path)

    monkeypatch.setattr(Decoder, "_receive", stalling)
    request.addfinalizer(partial(signal.signal, signal.SIGURG, signal.signal(signal.SIGURG, lambda *_: None)))
    with pytest.raises(KeyboardInterrupt, match="terminated"):
        run(job)
    # A thread that the signal catches while it is being started is not joined, so it may report later.
    assert ended.get(timeout=TIMEOUT) == -signal.SIGKILL and not job.receipt.failed


def run_until_killed(folder):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(extract_video, "configure_machine", lambda *_: Machine("cuda:0", 4))
        job = last_job(Lab(folder), FLOW)
        before_call(
            patch, SegmentedExtraction, "_compute", lambda call: call == 4 and os.kill(os.getpid(), signal.SIGKILL)
        )
        run(job)


@pytest.mark.slow
def test_a_killed_job_resumes_to_the_same_arrays(lab):
    process = multiprocessing.get_context("spawn").Process(target=run_until_killed, args=(lab.folder,))
    process.start()
    process.join()
    kept = len(segment_files(lab.folder / "store"))
    assert process.exitcode == -signal.SIGKILL and kept
    job = last_job(lab, FLOW)
    process_videos(["test/long"], job.work_on, job.reject, job.workers)
    assert contents(job.work.store) == single_pass(lab, FLOW)
    assert job.receipt.frames == FRAMES - kept * SEGMENT
