"""A run warns once if its cubes or objects read a moving camera's unstabilised flow."""

import cv2
import numpy as np
import pytest

from features.extract.flow.backend import GrayBackend
from tests.support.lab import Lab

pytestmark = pytest.mark.integration
READERS = {"boxes": "motion", "cubes": "lbrspr", "objects": {"look": "off"}}


def write_pan(folder, offsets):
    ground = cv2.resize(np.random.default_rng(0).integers(0, 256, (8, 16), np.uint8), (128, 64))
    folder.mkdir(parents=True)
    for frame, left in enumerate(offsets):
        cv2.imwrite(str(folder / f"{frame:03}.png"), ground[:, left : left + 80])


def warnings_of(lab, **features):
    lab.run(features=features, models=[], report="table")
    return [line for line in (lab.folder / "work/summary.txt").read_text().splitlines() if "Moving camera" in line]


def test_the_warning_names_a_flight_and_its_advice_ends_it(tmp_path):
    lab = Lab(tmp_path)
    write_pan(lab.videos / "bumped", [0, 0, 0, 2, 4, 4])
    write_pan(lab.videos / "flight", range(0, 12, 2))
    assert not warnings_of(lab, flow="dis")
    (warning,) = warnings_of(lab, flow="dis", **READERS)
    assert "1 of 2 videos, such as flight, the flow in cubes and objects" in warning
    assert "stabilise: true" in warning
    assert not warnings_of(lab, flow={"backend": "dis", "stabilise": True}, **READERS)


@pytest.mark.parametrize(("pixels", "moves"), [(0.12, False), (0.4, True)])
def test_the_limit_counts_pixels_of_a_small_working_size(tmp_path, monkeypatch, pixels, moves):
    def biased(self, first, second):
        return np.full((len(first), 2, *first[0].shape), pixels / np.sqrt(2), np.float32)

    monkeypatch.setattr(GrayBackend, "match", biased)
    lab = Lab(tmp_path)
    write_pan(lab.videos / "still", [0] * 6)
    assert bool(warnings_of(lab, flow={"backend": "dis", "size": 32}, **READERS)) == moves
