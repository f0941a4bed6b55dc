"""Pose baselines on worked examples and on real ShanghaiTech Campus skeletons."""

from collections.abc import Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any, ClassVar

import numpy as np
import pytest

from features.datasets.people import People, make_people
from features.errors import DatasetError
from features.evaluate.baselines.catalogue import BASELINES, available_baselines, baseline_scores
from features.evaluate.protocols import find_protocols
from features.extract.poses.table import COLUMNS, people_to_rows
from features.store.arrays.table import Table
from tests.evaluate.truths import evaluate_one

SPEED, PERSONS = BASELINES["speed of the body's centre"], BASELINES["number of persons"]
JOINTS = BASELINES["largest joint speed in body heights"]
CAMERAS = ("01", "02", "04", "07", "08")


class Stored(dict[str, np.ndarray]):
    """A mock artifact with named arrays and a pose table. Its tracks refer to these poses."""

    key = "0" * 64
    meta: ClassVar[dict[str, Any]] = {"inputs": {"poses": key}}

    def table(self, name: str) -> Table:
        return Table(self[name], COLUMNS, self["frame_offsets"])

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(self)


def artifacts(found: People, frames: int) -> dict[str, Any]:
    offsets = np.searchsorted(found.frames, np.arange(frames + 1))
    return {
        "poses": Stored(poses=people_to_rows(found), frame_offsets=offsets),
        "tracks": Stored(ids=found.ids, frame_offsets=offsets),
    }


def person(*joints: tuple[float, float]) -> np.ndarray:
    """Return a pose with these joints and all others missing."""
    there = [(x, y, 1.0) for x, y in joints]
    return np.array(there + [(0.0, 0.0, 0.0)] * (17 - len(there)))


def walk(*seen: tuple[int, int, np.ndarray]) -> People:
    frames, ids, bodies = zip(*seen, strict=True)
    return make_people(np.array(frames), np.array(ids), np.stack(bodies))


HERE, THERE, FAR = person((0, 0), (2, 0)), person((4, 4)), person((100, 0))


@pytest.mark.parametrize(
    ("seen", "speeds"),
    [
        pytest.param([(0, 1, HERE), (1, 1, THERE)], [0, 5, 0, 0], id="centre of the joints that are there"),
        pytest.param([(0, 1, HERE), (2, 1, FAR)], [0, 0, 0, 0], id="frames that do not follow each other"),
        pytest.param([(0, 1, HERE), (1, 2, FAR)], [0, 0, 0, 0], id="another person"),
        pytest.param([(0, -1, HERE), (1, -1, FAR)], [0, 0, 0, 0], id="untracked"),
        pytest.param([(0, 1, HERE), (1, 1, person()), (2, 1, FAR)], [0, 0, 0, 0], id="no joint in between"),
        pytest.param([(2, 1, HERE), (2, 7, HERE), (3, 7, FAR), (3, 1, THERE)], [0, 0, 0, 99], id="the fastest"),
    ],
)
def test_the_speed_of_a_bodys_centre(seen: list[tuple[int, int, np.ndarray]], speeds: list[float]) -> None:
    assert SPEED.compute(artifacts(walk(*seen), 4), 4).tolist() == speeds


def test_joint_speed_is_in_body_heights() -> None:
    """One of two joints 20 px apart moves 4 px: 2 px on average, or 0.1 heights. Lost tracks do not count."""
    standing, waving = person((10, 10), (10, 30)), person((10, 10), (14, 30))
    people = walk((0, 1, standing), (0, 2, HERE), (1, 1, waving), (3, 2, FAR))
    assert JOINTS.compute(artifacts(people, 4), 4).tolist() == pytest.approx([0.1, 0.1, 0, 0])


def test_persons_without_any_joint_are_not_counted() -> None:
    people = walk((0, 1, HERE), (0, 2, person()), (2, -1, FAR), (2, 5, HERE))
    assert PERSONS.compute(artifacts(people, 4), 4).tolist() == [1, 0, 2, 0]


@pytest.mark.parametrize("baseline", [SPEED, JOINTS, PERSONS], ids=lambda baseline: baseline.name)
def test_all_frames_score_zero_without_persons(baseline: Any) -> None:
    assert baseline.compute(artifacts(People.nobody(), 3), 3).tolist() == [0, 0, 0]


@pytest.mark.parametrize(
    ("kinds", "there"),
    [
        (["poses"], [PERSONS]),
        (["tracks"], []),
        (["frames", "poses", "tracks"], [SPEED, JOINTS, PERSONS]),
    ],
)
def test_baselines_are_available_if_all_their_features_are(kinds: list[str], there: list[Any]) -> None:
    assert [baseline for baseline in available_baselines(kinds) if baseline.reads] == there


@pytest.mark.parametrize("short", ["poses", "tracks"])
def test_an_artifact_of_another_length_is_named(short: str) -> None:
    full, other = artifacts(walk((0, 1, HERE)), 4), artifacts(walk((0, 1, HERE)), 3)
    read = SimpleNamespace(of=lambda video, kind: (other if kind == short else full)[kind])
    with pytest.raises(
        DatasetError, match=f"video 'v' has 4 frames, but the stored feature '{short}' covers 3; recompute its {short}"
    ):
        baseline_scores(SPEED, {"v": 4}, read.of)


@pytest.mark.integration
@pytest.mark.shared
def test_reference_baselines_on_shanghaitech_skeletons(shared: Path) -> None:
    """Five cameras of HR-ShanghaiTech (Morais et al., CVPR 2019), 63 test clips, without any training."""
    stored, labels = skeletons(shared / "data/hr_shanghaitech_skeletons")
    assert (len(labels), sum(map(len, labels.values()))) == (63, 23_611)
    assert sum(int(values.sum()) for values in labels.values()) == 9_704
    figures = {(SPEED, "raw"): 0.7183, (SPEED, "stgnf-per-video"): 0.7566}
    figures |= {(JOINTS, "raw"): 0.7561, (JOINTS, "stgnf-per-video"): 0.8030}
    figures |= {(PERSONS, "raw"): 0.6610, (PERSONS, "stgnf-per-video"): 0.6645}
    frames = {video: len(values) for video, values in labels.items()}
    for (baseline, protocol), expected in figures.items():
        scores = baseline_scores(baseline, frames, lambda video, kind: stored[video][kind])
        result = evaluate_one(scores, labels, find_protocols([protocol]), role="baseline")
        assert result.row("model", protocol).metrics["micro_auc"].value == pytest.approx(expected, abs=1e-3)


def skeletons(folder: Path) -> tuple[Mapping[str, dict[str, Any]], dict[str, np.ndarray]]:
    """Return artifacts and labels by clip. Joints at (0, 0) are missing; persons without joints are dropped."""
    stored, labels = {}, {}
    for camera in CAMERAS:
        arrays = np.load(folder / f"testing_{camera}.npz")
        joints = arrays["xy"].T.reshape(-1, 17, 2)
        there = (joints != 0).any(axis=2)
        bodies = np.concatenate([joints, there[..., None]], axis=2)
        for clip in np.unique(arrays["video"]).tolist():
            rows = (arrays["video"] == clip) & there.any(axis=1)
            name = f"{camera}_{clip:04d}"
            labels[name] = np.load(folder / "test_frame_mask" / f"{name}.npy")
            people = make_people(arrays["frame"][rows], arrays["person"][rows], bodies[rows])
            stored[name] = artifacts(people, len(labels[name]))
    return stored, labels
