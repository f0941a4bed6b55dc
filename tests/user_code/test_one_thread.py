"""The user's function in a GPU job with four threads gives the results of one thread. The GPU is a mock."""

import threading
import weakref
from contextlib import contextmanager, nullcontext
from itertools import count
from pathlib import Path

import numpy as np
import pytest
import torch

import features
from features.errors import NoSpace
from features.extract.clips.function import FunctionBackend
from features.extract.feature import Machine
from features.extract.runtime.own_code import own_code_on
from features.extract.user_code import UserCode
from features.pipeline.steps.extraction import video as extract_video
from tests.support.lab import Lab, write_video
from tests.support.threaded_jobs import last_job, run
from tests.user_code.test_functions import ENTRIES

VIDEOS = [f"test/{number}" for number in range(4)]
TIMEOUT = 60
# Each returns `value`, from 0 to 1, in a buffer that its next call fills again.
FUNCTIONS = """
import numpy as np
BUFFER = np.zeros(10**6, np.float32)

def filled(value, *shape):
    BUFFER[:] = value
    return BUFFER[: np.prod(shape)].reshape(shape)

def clips(a, device):
    return filled(value(a), len(a), 2)

objects = clips

def flow(a, b, device):
    return filled(value(a), len(a), 2, *a.shape[1:3])

motion = flow

def boxes(a, device):
    rows = filled(0, 1, 6)
    rows[:] = 0, 0, 30, 30 + value(a), 0.9, 0
    return [rows[: 1 - number % 2] for number in range(len(a))]
"""
PIXELS = "def value(a):\n    return a.mean() / 255\n"
STATEFUL = """
import itertools, threading
IMPORTER, CALLS = threading.get_ident(), itertools.count()

def value(a):
    assert threading.get_ident() == IMPORTER
    return (a.mean() + next(CALLS)) % 7 / 7
"""


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(extract_video, "configure_machine", lambda *_: Machine("cuda:0", 2, required=False))
    monkeypatch.setattr(torch.cuda, "device", nullcontext)
    for seed, name in enumerate(VIDEOS):
        write_video(tmp_path / "videos" / f"{name}.mp4", frames=24, seed=seed)
    return Lab(tmp_path)


def job_of(lab, kind, code, threads=4, **settings):
    Path("own.py").write_text(FUNCTIONS + code)
    chosen = ENTRIES[kind]({"backend": f"own.py:{kind}"})
    return last_job(lab, chosen, threads, **{"segment": 0, "store": f"store-{threads}", **settings})


def stored_values(job):
    arrays = []
    for key in job.run.keys["clips"]:
        with job.work.store.open("clips", key) as artifact:
            arrays.append(artifact["features"][:][:, 0, 0])
    return np.array(arrays)


@pytest.mark.integration
@pytest.mark.parametrize("kind", ENTRIES)
def test_calls_come_in_order_from_the_importing_thread(lab, kind):
    job = job_of(lab, kind, STATEFUL)
    stored = run(job)
    assert job.receipt.computed == VIDEOS and stored == run(job_of(lab, kind, STATEFUL, threads=1))


@pytest.mark.integration
@pytest.mark.parametrize("kind", ENTRIES)
def test_a_result_is_copied_before_the_next_call_can_start(lab, kind, monkeypatch):
    """The buffer is overwritten at the first instant at which another call could do so."""
    Path("own.py").write_text(FUNCTIONS + PIXELS)
    running, array = UserCode.running, {"clips": "features", "objects": "look"}.get(kind, kind)

    def compute(store):
        chosen = ENTRIES[kind]({"backend": f"own.py:{kind}"})
        return features.compute("videos/test/0.mp4", store=store, **chosen)[kind][array][:]

    @contextmanager
    def overwriting(code):
        with running(code) as function:
            yield function
        function.__globals__["BUFFER"][:] = 0

    expected = compute("plain")
    monkeypatch.setattr(UserCode, "running", overwriting)
    assert expected.any()
    np.testing.assert_array_equal(compute("overwritten"), expected)


@pytest.mark.integration
@pytest.mark.parametrize("around", [nullcontext, own_code_on], ids=["alone", "beside a plug-in"])
@pytest.mark.parametrize(
    "setting",
    [
        "torch.backends.cuda.matmul.allow_tf32 = True",
        "torch.backends.cudnn.conv.fp32_precision = 'tf32'",
        "torch.set_float32_matmul_precision('medium')",
        "torch.backends.cudnn.benchmark = True",
    ],
)
def test_every_call_starts_in_full_float32(lab, setting, around):
    code = f"""
import torch
{setting}

def value(a):
    precisions = torch.backends.cuda.matmul.fp32_precision, torch.backends.cudnn.conv.fp32_precision
    is_exact = precisions == ("ieee", "ieee") and not torch.backends.cudnn.benchmark
    {setting}
    return is_exact
"""
    job = job_of(lab, "clips", code)
    with around("cuda:0"):
        run(job)
    assert stored_values(job).tolist() == [[1] * 6] * 4


@pytest.mark.integration
@pytest.mark.parametrize("kind", ["clips", "flow"])
@pytest.mark.parametrize("frames", ["none", "jpeg"])
def test_reading_ahead_finds_its_files_after_a_change_of_folder(lab, kind, frames):
    Path("other").mkdir()
    Path("labels.csv").write_text("Video,Start frame,End frame\n" + "".join(f"{name}.mp4,2,5\n" for name in VIDEOS))
    # The pause keeps the process in the other folder while the threads work.
    code = "import os, time\nos.chdir('other')\ndef value(a):\n    time.sleep(0.01)\n    return a.mean() / 255\n"
    Path("own.py").write_text(FUNCTIONS + code)
    chosen = ({"frames": frames} if frames != "none" else {}) | ENTRIES[kind]({"backend": f"own.py:{kind}"})
    job = last_job(
        lab, chosen, segment=0, root="videos", work="work", dataset={"name": "folder", "labels": "labels.csv"}
    )
    run(job)
    assert job.receipt.computed == VIDEOS and not list(Path("other").iterdir())


@pytest.mark.integration
class TestReadingAhead:
    def test_the_next_video_is_read_during_the_current_one(self, lab, monkeypatch):
        job, batches, embed = job_of(lab, "clips", PIXELS), FunctionBackend._batches, FunctionBackend.extract
        is_read, reads = {name: threading.Event() for name in VIDEOS}, []

        def noting(backend, cuts, video):
            reads.append(video.video.id)
            for batch in batches(backend, cuts, video):
                is_read[video.video.id].set()
                yield batch

        def waiting(backend, video, *arguments):
            following = VIDEOS[VIDEOS.index(video.video.id) + 1 :]
            assert not following or is_read[following[0]].wait(TIMEOUT)
            embed(backend, video, *arguments)

        monkeypatch.setattr(FunctionBackend, "_batches", noting)
        monkeypatch.setattr(FunctionBackend, "extract", waiting)
        run(job)
        assert sorted(reads) == job.receipt.computed == VIDEOS

    def test_values_are_those_of_single_videos(self, lab):
        code = "def clips(a, device):\n    return a.mean((1, 2, 3))\n"
        run(job := job_of(lab, "clips", code))
        for name, values in zip(VIDEOS, stored_values(job), strict=True):
            frames = features.compute(f"videos/{name}.mp4", frames="lossless")["frames"]["frames"][:]
            np.testing.assert_allclose(values, frames[..., 0].reshape(6, -1).mean(1), rtol=1e-6)

    def test_a_halved_batch_applies_to_the_next_video(self, lab):
        code = "def value(a):\n    assert len(a) < 4, 'CUDA out of memory'\n    return len(a)\n"
        run(job := job_of(lab, "clips", code))
        assert stored_values(job).tolist() == [[2] * 6] * 4

    def test_a_network_is_freed_before_it_is_loaded_again(self, lab, monkeypatch):
        monkeypatch.setattr(np, "networks", weakref.WeakSet(), raising=False)
        code = """
class Network: ...
NETWORK = Network()
np.networks.add(NETWORK)

def value(a):
    assert len(a) < 4, 'CUDA out of memory'
    return len(np.networks)
"""
        run(job := job_of(lab, "clips", code))
        assert stored_values(job).tolist() == [[1] * 6] * 4

    def test_a_missing_or_held_video_affects_no_other(self, lab):
        job = job_of(lab, "clips", PIXELS)
        Path("videos/test/1.mp4").unlink()
        with job.work.store.lease("clips", job.run.keys["clips"][3]):
            assert job.work_on(2, False) and not job.work_on(3, False)
        assert not job.work._opened_early
        run(job)
        assert sorted(job.receipt.computed) == ["test/0", "test/2", "test/3"] and [*job.receipt.failed] == ["test/1"]

    def test_an_error_that_ends_the_job_leaves_no_thread(self, lab, monkeypatch):
        job, extract, calls = job_of(lab, "clips", PIXELS), FunctionBackend.extract, count()

        def fail(*arguments):
            if next(calls):
                raise NoSpace("full")
            extract(*arguments)

        monkeypatch.setattr(FunctionBackend, "extract", fail)
        with pytest.raises(NoSpace):
            run(job)
