"""Every signal waits while HDF5 writes. `sharing/test_converting.py` tests that for `features pull`."""

import itertools
import signal

import h5py
import numpy as np
import pytest

import features
from features.datasets.clip_formats.base import ClipFile
from features.datasets.clip_formats.mist import MistFormat
from features.store.formats.hdf5 import _SafeFile
from features.utils.process.interrupts import deferring_interrupts
from tests.support.lab import write_video

ROWS = np.arange(4 * 256, dtype=np.float32).reshape(4, 1, 256)
CLIPS = ClipFile("a", 4, 1, 256, lambda first, after: ROWS[first:after])


@pytest.fixture
def handle_signal():
    """Return a function that installs a handler of SIGUSR1. pytest's own time limit may use SIGALRM."""
    previous = signal.getsignal(signal.SIGUSR1)
    yield lambda handler: signal.signal(signal.SIGUSR1, handler)
    signal.signal(signal.SIGUSR1, previous)


def test_a_handler_runs_once_after_the_block_and_stays_installed(handle_signal):
    events = []

    def handler(number, frame):
        events.append((number, frame.f_lineno > 0))

    handle_signal(handler)
    with deferring_interrupts():
        with deferring_interrupts():
            signal.raise_signal(signal.SIGUSR1)
        events.append("end of the block")
    assert events == ["end of the block", (signal.SIGUSR1, True)]
    assert signal.getsignal(signal.SIGUSR1) is handler


def test_a_handler_that_was_not_restored_still_works(handle_signal):
    events = []
    handle_signal(lambda number, _: events.append(number))
    with deferring_interrupts():
        waiting = signal.getsignal(signal.SIGUSR1)
    waiting(signal.SIGUSR1, None)
    assert events == [signal.SIGUSR1]


def export_for_mist(folder):
    MistFormat().write(folder, [("a", CLIPS), ("b", CLIPS)])
    with h5py.File(folder / "features.h5") as file:
        assert np.array_equal(file["b.npy"], ROWS[:, 0])


def compute_flow(folder):
    write_video(video := folder.with_name("a.mp4"), frames=3)
    assert np.isfinite(features.compute(video, flow="dis", store=folder, format="hdf5")["flow"]["flow"][:]).all()


@pytest.mark.parametrize("write", [export_for_mist, pytest.param(compute_flow, marks=pytest.mark.integration)])
def test_a_time_limit_in_any_callback_reaches_the_caller(write, handle_signal, tmp_path, monkeypatch):
    def time_is_up(*_):
        raise TimeoutError

    def seek_with_signal(*args):
        if next(calls) == moment:
            signal.raise_signal(signal.SIGUSR1)
        return seek(*args)

    seek = _SafeFile.seek
    handle_signal(time_is_up)
    monkeypatch.setattr(_SafeFile, "seek", seek_with_signal)
    calls = itertools.count()
    moment = -1
    write(tmp_path / "whole")

    total = next(calls)
    assert total > 5
    for moment in range(total):
        calls = itertools.count()
        open_files = h5py.h5f.get_obj_count(types=h5py.h5f.OBJ_FILE)
        with pytest.raises(TimeoutError):
            write(tmp_path / "cut")
        assert not [*(tmp_path / "cut").rglob("*.h5*")], moment
        assert h5py.h5f.get_obj_count(types=h5py.h5f.OBJ_FILE) <= open_files, "a finalizer would drop the next signal"
