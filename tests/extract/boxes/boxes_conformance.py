"""Conformance tests for `boxes` backends. `test_backends.py` runs them on every registered backend.

A backend that needs a weights file has its own test class, which inherits from `BoxesConformance`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import pytest

from features.extract.boxes.backend import BoxBackend, blocks_with_neighbours
from features.extract.feature import Machine
from features.video.index import VideoIndex

_TABLES: dict[tuple[type, str], list[np.ndarray]] = {}


@dataclass
class ArrayVideo:
    """An in-memory video backed by an array."""

    pixels: np.ndarray
    names: Sequence[str] = ("test/Test001",)
    upstream: Mapping[str, Any] = field(default_factory=dict)
    source_scale: int = 1

    def __post_init__(self):
        self.frames, self.height, self.width = self.pixels.shape[:3]
        seconds = tuple(np.arange(self.frames) / 25)
        size = (self.height * self.source_scale, self.width * self.source_scale)
        self.index = VideoIndex("0" * 64, "pyav", self.frames, *size, 0, seconds, (0,))
        self.digest = self.index.digest
        self.numbers, self.segment = np.arange(self.frames), None

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        for start in range(0, self.frames, rows):
            yield self.pixels[start : start + rows]


class MockFlow:
    """A mock flow artifact backed by one array (rows, 2, h, w)."""

    def __init__(self, rows: np.ndarray):
        self.rows = rows

    def __getitem__(self, name: str) -> np.ndarray:
        assert name == "flow"
        return self.rows


def walkers(frames: int = 7, height: int = 96, width: int = 128) -> np.ndarray:
    """Return frames of two bright squares that cross a dark textured background."""
    pixels = np.random.default_rng(0).integers(20, 30, (1, height, width, 3), np.uint8).repeat(frames, axis=0)
    for number, frame in enumerate(pixels):
        frame[20:44, 5 + 6 * number : 21 + 6 * number] = (200, 120, 60)
        frame[50:80, 100 - 5 * number : 120 - 5 * number] = (60, 200, 220)
    return pixels


class BoxesConformance:
    """Base class: `backend` loads the backend, and `video` supplies the frames and upstream artifacts."""

    def backend(self, machine: Machine) -> BoxBackend:
        raise NotImplementedError

    def video(self, pixels: np.ndarray) -> ArrayVideo:
        """Return a video with flow in which every bright pixel moves by 6 pixels."""
        rows = np.zeros((len(pixels), 2, *pixels.shape[1:3]), np.float32)
        rows[:, 0] = np.where(pixels.max(axis=3) > 100, 6, 0) if pixels.shape[1] == 96 else 0
        return ArrayVideo(pixels, upstream={"flow": MockFlow(rows)})

    def tables(self, pixels: np.ndarray, rows: int = 4, batch: int = 2) -> list[np.ndarray]:
        backend, video = self.backend(Machine(batch=batch)), self.video(pixels)
        tables = []
        for block in blocks_with_neighbours(video, rows):
            tables += backend.boxes(block, [np.empty((0, 7), np.float32)] * len(block.numbers))
        return tables

    @pytest.fixture
    def tables_of_walkers(self, request) -> list[np.ndarray]:
        """The boxes with the usual settings, computed once for each class and its parameters."""
        key = type(self), request.node.name.partition("[")[2]
        if key not in _TABLES:
            _TABLES[key] = self.tables(walkers())
        return _TABLES[key]

    def test_returns_one_six_column_table_per_frame(self, tables_of_walkers):
        assert len(tables_of_walkers) == 7
        assert all(table.dtype == np.float32 and table.shape[1:] == (6,) for table in tables_of_walkers)

    def test_corners_are_in_order_and_near_the_frame(self, tables_of_walkers):
        for table in tables_of_walkers:
            assert (table[:, 2:4] >= table[:, :2]).all()
            assert (table[:, :4] >= -16).all() and (table[:, :4] <= [144, 112, 144, 112]).all()

    def test_blank_frames_have_no_boxes(self):
        assert all(len(table) == 0 for table in self.tables(np.zeros((3, 96, 128, 3), np.uint8)))

    def test_is_deterministic(self, tables_of_walkers):
        for one, other in zip(tables_of_walkers, self.tables(walkers()), strict=True):
            np.testing.assert_array_equal(one, other)

    def test_block_and_batch_size_do_not_affect_boxes(self, tables_of_walkers):
        for rows, batch in ((1, 1), (2, 3), (7, 7), (100, 2)):
            for one, other in zip(tables_of_walkers, self.tables(walkers(), rows, batch), strict=True):
                np.testing.assert_allclose(one[:, :4], other[:, :4], atol=0.5, err_msg=f"{rows} rows, {batch} at once")
                np.testing.assert_allclose(one[:, 4], other[:, 4], atol=1e-3, err_msg=f"{rows} rows, {batch} at once")

    @pytest.mark.parametrize(("height", "width"), [(37, 53), (1, 1), (200, 17)])
    def test_accepts_any_frame_size(self, height, width):
        pixels = np.random.default_rng(1).integers(0, 256, (3, height, width, 3), np.uint8)
        assert len(self.tables(pixels)) == 3

    def test_single_frame_video(self):
        assert len(self.tables(walkers(1))) == 1
