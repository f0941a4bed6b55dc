"""Trajectory CSV: gaps, missing joints, float32."""

import shutil
from pathlib import Path

import numpy as np
import pytest

from features.datasets.formats.trajectories import TrajectoryFormat
from features.datasets.people import People
from tests.datasets.formats.crowds import same
from tests.support.paths import GOLDEN_DIR

GOLDEN = GOLDEN_DIR / "formats"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    shutil.copy(GOLDEN / "0001.csv", tmp_path)
    return tmp_path


def table(file: Path) -> np.ndarray:
    return np.loadtxt(file, delimiter=",", ndmin=2)


def test_zero_row_is_a_gap_and_zero_joint_is_missing(folder: Path) -> None:
    people = TrajectoryFormat().read(folder)
    raw = table(folder / "0001.csv")
    gap = ~raw[:, 1:].any(axis=1)
    assert gap.sum() == 1
    assert people.frames.tolist() == raw[~gap, 0].tolist()
    missing = ~raw[~gap, 1:].reshape(-1, 17, 2).any(axis=-1)
    assert missing.sum() > 0
    np.testing.assert_array_equal(people.keypoints[..., 2] == 0, missing)
    assert set(people.keypoints[..., 2].ravel()) == {0.0, 1.0}
    assert np.isnan(people.scores).all()


def test_file_round_trips_byte_for_byte(folder: Path, tmp_path: Path) -> None:
    assert TrajectoryFormat().write(TrajectoryFormat().read(folder), tmp_path / "again") == ()
    assert (tmp_path / "again" / "0001.csv").read_bytes() == (folder / "0001.csv").read_bytes()


def test_byte_order_mark_is_ignored(folder: Path) -> None:
    plain = TrajectoryFormat().read(folder)
    file = folder / "0001.csv"
    file.write_bytes(b"\xef\xbb\xbf" + file.read_bytes())
    same(TrajectoryFormat().read(folder), plain)


def test_hidden_and_other_files_are_ignored(folder: Path) -> None:
    for name in (".0002.csv", ".DS_Store", "readme.txt"):
        (folder / name).write_text("nothing")
    assert set(TrajectoryFormat().read(folder).ids) == {1}


def test_empty_folder_has_no_people_and_gives_a_remark(tmp_path: Path) -> None:
    file = TrajectoryFormat().load(tmp_path)
    assert len(file.people) == 0
    assert file.remarks


@pytest.mark.shared
def test_real_tracks_round_trip(shared: Path, tmp_path: Path) -> None:
    with np.load(shared / "data/hr_shanghaitech_skeletons/testing_07.npz") as archive:
        frame, xy, video, person = (archive[name] for name in ("frame", "xy", "video", "person"))
    rows = video == video[0]
    folder = tmp_path / "0001"
    folder.mkdir()
    for one in np.unique(person[rows]):
        chosen = rows & (person == one)
        track = np.concatenate([frame[chosen, None], xy[:, chosen].T], axis=1)
        np.savetxt(folder / f"{one:04d}.csv", track, fmt="%.18e", delimiter=",")
    people: People = TrajectoryFormat().read(folder)
    assert len(people) == int(xy[:, rows].any(axis=0).sum())
    assert TrajectoryFormat().write(people, tmp_path / "again") == ()
    for file in folder.iterdir():
        assert (tmp_path / "again" / file.name).read_bytes() == file.read_bytes()
