"""Conformance tests for `poses` backends. `test_pose_backends.py` runs them on every registered backend.

A backend that needs a weights file or an external program has its own test class, which inherits from
`PosesAccuracyConformance`.
"""

from collections.abc import Sequence

import numpy as np
import pytest

from features.extract.boxes.backend import COLUMNS as BOX_COLUMNS
from features.extract.feature import Machine
from features.extract.poses.backend import FramePoses, PoseBackend
from features.extract.poses.table import COLUMNS, JOINTS
from features.store.arrays.table import Table
from tests.extract.boxes.boxes_conformance import ArrayVideo

# Only detectors give boxes a score.
BOX_SCORE = COLUMNS.index("box_score")


class Boxes:
    """A mock `boxes` artifact built from one (k, 7) table per frame."""

    def __init__(self, frames: Sequence[np.ndarray]):
        rows = [np.asarray(table, np.float32).reshape(-1, len(BOX_COLUMNS)) for table in frames]
        self._table = Table(np.concatenate(rows), BOX_COLUMNS, np.cumsum([0, *map(len, rows)]))

    def table(self, name: str) -> Table:
        assert name == "boxes"
        return self._table


def spot_position(number: int) -> tuple[int, int]:
    """Return the spot's column and row in a frame."""
    return 20 + 7 * number, 30 + 2 * number


def spots(frames: int = 7, height: int = 96, width: int = 128) -> np.ndarray:
    """Return black frames with a moving bright 5 x 5 spot; uint8 (frames, height, width, 3)."""
    pixels = np.zeros((frames, height, width, 3), np.uint8)
    for number, frame in enumerate(pixels):
        x, y = spot_position(number)
        frame[max(0, y - 2) : y + 3, max(0, x - 2) : x + 3] = 200
        frame[y : y + 1, x : x + 1] = 255
    return pixels


def spot_box(number: int, score: float = 0.9) -> list[float]:
    """Return a person box (7,) that contains the frame's spot off-centre."""
    x, y = spot_position(number)
    return [x - 14, y - 24, x + 10, y + 28, score, 0, 0]


class PosesConformance:
    """Base class: `backend` loads the backend, and `video` supplies the frames and upstream artifacts."""

    persons: int | None = 1  # per frame with a spot; None for a trained network, which may detect nobody

    def backend(self, machine: Machine) -> PoseBackend:
        raise NotImplementedError

    def video(self, pixels: np.ndarray) -> ArrayVideo:
        return ArrayVideo(pixels)

    def poses(self, pixels: np.ndarray, batch: int = 2) -> list[FramePoses]:
        return list(self.backend(Machine(batch=batch)).poses(self.video(pixels)))

    def test_returns_one_57_column_table_per_frame(self):
        poses = self.poses(spots())
        assert len(poses) == 7
        for rows, ids in poses:
            assert rows.shape == (len(rows) if self.persons is None else self.persons, len(COLUMNS))
            assert np.isfinite(np.delete(rows, BOX_SCORE, axis=1)).all()
            assert ids is None or ids.shape == (len(rows),)

    def test_blank_frames_have_no_poses(self):
        assert [len(rows) for rows, _ in self.poses(np.zeros((3, 96, 128, 3), np.uint8))] == [0, 0, 0]

    def test_is_deterministic(self):
        for (one, _), (other, _) in zip(self.poses(spots()), self.poses(spots()), strict=True):
            np.testing.assert_array_equal(one, other)

    def test_block_and_batch_size_do_not_affect_poses(self, monkeypatch):
        expected = self.poses(spots())
        for block, batch in ((1, 1), (96 * 128 * 3 * 3, 2), (1 << 26, 7)):
            monkeypatch.setattr("features.extract.video_input.BLOCK_BYTES", block)
            for (one, _), (other, _) in zip(expected, self.poses(spots(), batch), strict=True):
                np.testing.assert_allclose(one, other, atol=1e-4, err_msg=f"{block} bytes, {batch} at once")

    @pytest.mark.parametrize(("height", "width"), [(37, 53), (1, 1), (200, 17)])
    def test_accepts_any_frame_size(self, height, width):
        pixels = np.random.default_rng(1).integers(0, 256, (3, height, width, 3), np.uint8)
        assert len(self.poses(pixels)) == 3

    def test_single_frame_video(self):
        assert len(self.poses(spots(1))) == 1


class PosesAccuracyConformance(PosesConformance):
    """Additional tests for backends that detect the spot as a person."""

    error = 1.5  # px between the spot and the nose

    def test_nose_is_at_the_spot(self):
        for number, (rows, _) in enumerate(self.poses(spots())):
            nose = rows[0, JOINTS][:3]
            np.testing.assert_allclose(nose[:2], spot_position(number), atol=self.error)
            assert nose[2] > 0
