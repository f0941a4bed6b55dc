"""Selected frames, as a preview reads them, are the right ones in blocks of any size."""

import numpy as np
import pytest

from features.video.reading import make_index, read_frames_at
from tests.video.numbered import HEIGHT, WIDTH, number_of, write_video


@pytest.mark.parametrize("rows", [1, 3, 100])
def test_selected_frames(tmp_path, monkeypatch, rows):
    monkeypatch.setattr("features.video.reading.SELECTED_BLOCK_ROWS", rows)
    path = write_video(tmp_path / "video.mp4", 50)
    numbers = [0, 1, 4, 4, 9, 10, 11, 12, 13, 14, 15, 31, 48, 49]

    # Every frame is held until the end, so a reused buffer would show.
    frames = list(read_frames_at(path, make_index(path), np.array(numbers), (HEIGHT, WIDTH), quick=True))
    assert [number_of(frame) for frame in frames] == numbers
