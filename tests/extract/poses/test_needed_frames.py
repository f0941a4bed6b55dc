"""Top-down networks read only the frames that have people."""

from unittest.mock import Mock

import numpy as np

from features.extract.feature import VideoInput
from features.extract.poses.top_down import _needed_blocks


def test_blocks_keep_their_bounds_and_the_decoder_reaches_its_final_checks():
    events = []

    def decode(rows, positions):
        yield 10 * positions
        events.append("checked")

    video = Mock(VideoInput, _can_skip_frames=True, _selected_blocks=decode)
    blocks = _needed_blocks(video, 3, np.isin(np.arange(13), [0, 2, 3, 10]))
    found = [(numbers, frames.tolist()) for numbers, frames in blocks]
    assert found == [([0, 2], [0, 20]), ([3], [30]), ([10], [100])]
    assert events == ["checked"]
