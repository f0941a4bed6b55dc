"""A range of frame numbers is rejected if it can mean two sets of a folder's images."""

import json

import cv2
import numpy as np
import pytest

from features.datasets.annotations.folder_annotations import abnormal_runs
from features.datasets.folder.dataset import Folder
from features.errors import DatasetError

FROM_10 = [f"{number:04}.jpg" for number in range(10, 40)]
EVERY_THIRD = [f"{number:04}.jpg" for number in range(0, 90, 3)]
TABLE = "Video,Start frame,End frame\nlawn,15,21"


def abnormal(root, names, text, file="anomalies.csv"):
    (root / "videos/test/lawn").mkdir(parents=True)
    for seed, name in enumerate(names):
        pixels = np.random.default_rng(seed).integers(0, 255, (8, 8, 3), np.uint8)
        cv2.imwrite(str(root / "videos/test/lawn" / name), pixels)
    (root / "videos/labels").mkdir()
    (root / "videos/labels" / file).write_text(text)
    return abnormal_runs(Folder(root / "videos", root / "work").labels("test/lawn"))


@pytest.mark.parametrize(("names", "message"), [
    (FROM_10, r'0015.jpg to 0021.jpg by their names, or 0025.jpg to 0031.jpg by .* "first_frame": 10 for the names'),
    (EVERY_THIRD, r"0015.jpg to 0021.jpg by their names, or 0045.jpg to 0063.jpg by .* named images are \[5, 7\]"),
    ([f"cam2_2026-12-24_{name}" for name in FROM_10], "may mean the images cam2_2026-12-24_0015.jpg"),
    ([f"{number}.jpg" for number in range(1, 150, 5)], "16.jpg to 21.jpg by their names"),
])  # fmt: skip
@pytest.mark.parametrize(("file", "text"), [("anomalies.csv", TABLE), ("lawn.csv", "start,end,frames\n15,21,30")])
def test_a_range_that_fits_names_and_positions_is_rejected(tmp_path, names, message, file, text):
    with pytest.raises(DatasetError, match=f"{file}.*15 to 21.*{message}"):
        abnormal(tmp_path, names, text, file)


@pytest.mark.parametrize(("names", "first_frame", "interval", "expected"), [
    (FROM_10, 10, [15, 21], (5, 12)), (FROM_10, 0, [15, 21], (15, 22)), (EVERY_THIRD, 0, [5, 7], (5, 8)),
])  # fmt: skip
def test_the_remedy_states_either_reading(tmp_path, names, first_frame, interval, expected):
    videos = {"lawn": {"first_frame": first_frame, "abnormal": [interval]}}
    text = json.dumps({"first_frame": 0, "last_included": True, "videos": videos})
    assert abnormal(tmp_path, names, text, "intervals.json") == (expected,)


@pytest.mark.parametrize("names", [
    [f"{number}.jpg" for number in range(30)],
    [f"img_{number:03}.png" for number in range(1, 31)],
    [f"{number}.jpg" for number in range(1, 31) if number not in (2, 17)],
    [f"{number}.jpg" for number in range(16, 46)],
    [f"2026-12-24_08-53-{second}.jpg" for second in range(10, 40)],
    [f"202612240853{second}.jpg" for second in range(10, 40)],
    [f"{second}.50.jpg" for second in range(10, 40)],
    [f"{time}ms.jpg" for time in range(0, 1200, 40)],
], ids=["from 0", "from 1", "gaps", "only positions fit", "clock", "date", "seconds", "milliseconds"])  # fmt: skip
def test_other_folders_keep_their_labels(tmp_path, names):
    assert abnormal(tmp_path, names, TABLE) == ((15, 22),)


def test_rows_for_all_frames_show_that_they_are_positions(tmp_path):
    assert abnormal(tmp_path, FROM_10, "start,end,label\n0,14,0\n15,21,1\n22,29,0", "lawn.csv") == ((15, 22),)
