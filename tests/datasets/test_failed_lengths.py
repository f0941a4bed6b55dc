"""A precomputed file whose length cannot be read fails for one run. It never gets a placeholder's length."""

import errno
from pathlib import Path

import pytest

from features.datasets.benchmarks.poselift import PoseLift
from features.datasets.file_facts import FileFacts
from features.datasets.formats.corrections import was_misread_cached
from features.errors import Transient
from tests.datasets import posed_layouts
from tests.datasets.benchmarks.test_xd_violence import open_dataset, tree  # noqa: F401


def fail_reads(monkeypatch, name):
    get = FileFacts.get

    def failing(facts, paths, *arguments, **options):
        if name in paths[0].name:
            raise OSError(errno.EIO, "Input/output error", str(paths[0]))
        return get(facts, paths, *arguments, **options)

    monkeypatch.setattr(FileFacts, "get", failing)


def test_poses(tmp_path, monkeypatch):
    posed_layouts.tracked(tmp_path / "pose/train", {"02_91": [0, 5], "02_92": [0, 7]})
    fail_reads(monkeypatch, "02_92")
    first, second = PoseLift(tmp_path, tmp_path / "work").videos()
    assert not first._read_error and "02_92" in second._read_error
    with pytest.raises(Transient, match="02_92"):
        was_misread_cached(second.path, FileFacts(None))


def test_clip_features(tree, monkeypatch):  # noqa: F811
    *others, last = open_dataset(tree).videos()
    fail_reads(monkeypatch, Path(last.id).name)
    assert [bool(video._read_error) for video in open_dataset(tree).videos()] == [False] * len(others) + [True]
