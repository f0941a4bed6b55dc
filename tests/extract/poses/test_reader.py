"""Poses that are read part by part equal the whole table."""

from dataclasses import astuple

import numpy as np
import pytest

from features.datasets.people import make_people
from features.extract.poses import reader as _reader
from features.extract.poses.table import read_people
from features.store.store import Store
from tests.support.stored_poses import write_poses

KEY, FRAMES = "a" * 64, 40


@pytest.fixture(params=[0, 90])
def stored(request, tmp_path, monkeypatch):
    """The reader and the whole table of random poses, with empty frames and untracked people."""
    monkeypatch.setattr(_reader, "BATCH_ROWS", 16)
    draw, count = np.random.default_rng(0), request.param
    people = make_people(draw.integers(3, FRAMES - 2, count), draw.integers(-1, 12, count), draw.random((count, 17, 3)))
    store = Store(tmp_path, create=True)
    write_poses(store, KEY, people, FRAMES)
    with store.open("poses", KEY) as poses, store.open("tracks", KEY) as tracks:
        yield _reader.PoseReader(poses, tracks), read_people(poses, tracks)


@pytest.mark.parametrize(("start", "stop"), [(0, 2), (5, 6), (7, 30), (35, 500), (500, 1000)])
def test_a_range_of_frames(stored, start, stop):
    reader, whole = stored
    expected = whole.only((whole.frames >= start) & (whole.frames < stop))
    np.testing.assert_equal(astuple(reader.between(start, stop)), astuple(expected))


def test_batches_have_every_row_once(stored):
    reader, whole = stored
    assert [frame for batch in reader.batches() for frame in batch.frames] == whole.frames.tolist()


def test_each_track_is_in_one_batch(stored):
    reader, whole = stored
    ids = []
    for rows, people in reader.by_track():
        assert rows.tolist() == np.flatnonzero(np.isin(whole.ids, people.ids)).tolist() and len(rows) < 32
        np.testing.assert_equal(astuple(people), astuple(whole.only(rows)))
        ids += np.unique(people.ids).tolist()
    assert ids == sorted(set(whole.ids.tolist()) - {-1})
