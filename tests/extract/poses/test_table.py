"""Writing poses with their track IDs."""

import numpy as np

from features.extract.poses.table import COLUMNS, IDS, PosesWriter
from features.store.store import Store
from tests.extract.poses.samples import FRAMES


def test_poses_of_a_frame_without_ids_are_untracked(tmp_path):
    store = Store(tmp_path, create=True)
    with store.create("poses", "a" * 64, recipe=FRAMES, inputs={}) as out:
        writer = PosesWriter(out, identified=True)
        writer.frame(np.ones((2, len(COLUMNS))))
        writer.frame(np.ones((1, len(COLUMNS))), np.array([7]))
        writer.close()
    with store.open("poses", "a" * 64) as artifact:
        assert artifact[IDS][:].tolist() == [-1, -1, 7]
