"""A failed read of a dataset's file is not taken for damage, or for a video without a start time."""

import io
from contextlib import suppress
from errno import EIO
from pathlib import Path

import h5py
import numpy as np
import pytest

from features.datasets.clip_formats import mist
from features.datasets.discovery import start_time
from features.errors import Transient
from features.utils.readers.safe_read import reading
from tests.support.faults import Fault, each_fault
from tests.support.finished_project import run_in_process, write_project
from tests.support.mp4_boxes import SINCE_1904, mp4


def test_start_time(tmp_path):
    path = mp4(tmp_path / "clip.mp4", SINCE_1904, 60)
    expected = start_time.read_start_time(path)
    assert expected
    for fault in each_fault(EIO):
        with fault.below(tmp_path), suppress(Transient):
            assert start_time.read_start_time(path) == expected


@pytest.mark.slow
def test_a_video_whose_start_time_cannot_be_read_fails_alone_and_for_one_run(tmp_path, monkeypatch):
    def read_header(path):
        if path.name == "slow.mp4":
            Fault(0, EIO).check(str(path))

    def report():
        run_in_process()
        return Path("work/summary.txt").read_text()

    monkeypatch.chdir(tmp_path)
    write_project(features={"flow": "dis", "motion": {}}, models="unusual", report="table")
    for _ in ("new", "already indexed"):
        with monkeypatch.context() as patch:
            patch.setattr(start_time, "_read_header_time", read_header)
            assert "slow.mp4: cannot be read" in report()
        assert "slow.mp4: cannot be read" not in report()


def test_npz(tmp_path):
    np.savez(path := tmp_path / "a.npz", values=[1, 2])
    for fault in each_fault(EIO):
        with suppress(Transient), reading(path, "npz file"), io.BufferedReader(fault.file_class()(path)) as file:
            assert np.load(file)["values"].tolist() == [1, 2]


@pytest.mark.parametrize("kind", [KeyError, RuntimeError])
def test_hdf5(tmp_path, monkeypatch, kind):
    def fail(*_, **__):
        raise kind("Unable to open object (file read failed: errno = 5, error message = 'Input/output error')")

    h5py.File(path := tmp_path / "features.h5", "w").close()
    monkeypatch.setattr(h5py.Group, "get", fail)
    monkeypatch.setattr(mist, "read_in_subprocess", lambda read, *arguments: read(*arguments))
    with pytest.raises(Transient, match="Input/output error"):
        mist.MistFormat().load([path], "video")
