"""A small store with synthetic poses, tracks and labels."""

from collections.abc import Callable, Mapping, Sequence
from hashlib import sha256

import numpy as np
import pytest

from features.datasets.people import People, make_people
from features.models.base import Features
from features.store.store import Store
from tests.models.stgnf.closed_form import walking
from tests.support.stored_poses import write_labels, write_poses


@pytest.fixture
def video(store: Store) -> Callable[..., Features]:
    """`video("a", {1: range(30)})`: a video of 60 frames in which person 1 walks through the first 30."""

    def make(
        name: str, tracks: Mapping[int, Sequence[int]], abnormal: Sequence[int] = (), frames: int = 60
    ) -> Features:
        source = sha256(name.encode()).hexdigest()
        scene = 1 + int(source[:4], 16) % 50
        people = walkers(tracks, scene)
        write_poses(store, source, people, frames)
        write_labels(store, source, np.isin(people.ids, abnormal) * 12)
        return Features(source, frames, 480, 856, "train", lambda kind: store.open(kind, source))

    return make


def walkers(tracks: Mapping[int, Sequence[int]], scene: int) -> People:
    rows = [(frame, person) for person, frames in tracks.items() for frame in frames]
    frames, ids = np.array(rows, np.int64).reshape(-1, 2).T
    poses = [np.empty((0, 17, 3)), *(walking(p, np.asarray(list(f), np.int64), scene) for p, f in tracks.items())]
    return make_people(frames, ids, np.concatenate(poses))
