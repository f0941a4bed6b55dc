"""`iou_buffer` keeps the track of someone whose box hardly overlaps the one before."""

import pytest

from features.config.schema import read_config_keys
from features.installation import find_config_file
from tests.extract.tracks.scenes import UndecodableVideo, ids_of, table, tracker

WIDE_VIEW = read_config_keys(find_config_file("wide-view"))["features"]["tracks"] | {"camera": "still"}


@pytest.mark.parametrize("entry", [WIDE_VIEW, {"backend": "bytetrack", "iou_buffer": 0.5}])
def test_a_runner_and_a_walker_keep_their_own_tracks(entry):
    frames = [[[34 * k, 0, 34 * k + 35, 85, 0.8], [100 + 7 * k, 120, 135 + 7 * k, 205, 0.8]] for k in range(30)]
    rows, video, plain = table([[], *frames]), UndecodableVideo(31), tracker(entry | {"iou_buffer": 0})
    assert ids_of(tracker(entry), video, rows).tolist() == [0, 1] * 30
    assert ids_of(plain, video, rows).tolist() == [-1, 0] * 30
    assert "iou_buffer" not in plain.content()["parameters"]
