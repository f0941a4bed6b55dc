"""Synthetic poses, tracks and labels in a store."""

from functools import partial

import numpy as np

from features.datasets.people import NO_TRACK_ID, People, make_people
from features.extract.poses.table import PosesWriter, people_to_rows, write_tracks
from features.models.base import Features
from features.recipe import Recipe
from features.store.arrays.specs import ArraySpec
from features.store.store import Store
from tests.support.skeletons import skeletons

CROWD_FRAMES = 60
RUNNER = 5


class SyntheticRecipe(Recipe):
    kind = "poses"
    backend = "made"


def write_poses(store: Store, source: str, found: People, frames: int) -> None:
    counts = np.bincount(found.frames, minlength=frames)
    ends = np.cumsum(counts)[:-1]
    with store.create("poses", source, recipe=SyntheticRecipe(), inputs={"source": source}) as out:
        poses = PosesWriter(out)
        for rows in np.split(people_to_rows(found), ends):
            poses.frame(rows)
        poses.close()
    with store.create("tracks", source, recipe=SyntheticRecipe(), inputs={"source": source, "poses": source}) as out:
        write_tracks(out, found.ids, np.cumsum([0, *counts]))


def write_labels(store: Store, source: str, counts: np.ndarray) -> None:
    with store.create("person_labels", source, recipe=SyntheticRecipe(), inputs={"source": source}) as out:
        out.add(ArraySpec("abnormal_joints", "int16", (), 65536))
        out.append("abnormal_joints", counts.astype(np.int16))


def crowd(running: float = 20.0) -> People:
    """Return walkers who come and go, and `RUNNER`, who moves by `running` pixels per frame.

    One walker is untracked, and one is seen only once. The frames 0, 30 and 59 are empty.
    """
    stays = {9: (1, 41), NO_TRACK_ID: (4, 50), 2: (12, 59), RUNNER: (20, 55), 3: (17, 18), 7: (2, 24)}
    rows = [(frame, person) for person, stay in stays.items() for frame in range(*stay) if frame != 30]
    frames, ids = np.array(rows).T

    speeds = np.where(ids == RUNNER, running, 4 + ids / 4)
    keypoints = skeletons(60 + speeds * frames + 1j * (100 + 30 * ids), heights=80 + ids)
    keypoints[..., :2] += np.random.default_rng(0).normal(0, 0.7, (len(rows), 17, 2))
    return make_people(frames, ids, keypoints)


def stored_crowd(store: Store, people: People, split: str = "train", source: str = "c" * 64) -> Features:
    """Store the poses and tracks of a `crowd`, as a video of 10 frames per second."""
    write_poses(store, source, people, CROWD_FRAMES)
    clock = partial(np.divide, np.arange(CROWD_FRAMES), 10)
    return Features(source, CROWD_FRAMES, 480, 1280, split, partial(store.open, key=source), clock=clock)
