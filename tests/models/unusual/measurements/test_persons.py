"""The person cues on synthetic tracks with known anomalies."""

from dataclasses import fields

import numpy as np
import pytest

from features.datasets.people import NO_TRACK_ID, People, make_people
from features.models.unusual.measurements import person_bank
from features.models.unusual.measurements.kinematics import Kinematics, measure_kinematics
from features.models.unusual.measurements.person_bank import PersonBank, max_person_score

RATE = 25
# A body of height 1 standing at (0, 0): x and y of the joints in COCO order.
HEAD = [(0, -0.97), (0.02, -1), (-0.02, -1), (0.04, -0.98), (-0.04, -0.98)]
TRUNK = [(0.1, -0.82), (-0.1, -0.82), (0.14, -0.65), (-0.14, -0.65), (0.15, -0.48), (-0.15, -0.48)]
LEGS = [(0.07, -0.5), (-0.07, -0.5), (0.07, -0.25), (-0.07, -0.25), (0.07, 0), (-0.07, 0)]
BODY = np.array(HEAD + TRUNK + LEGS)
# Swing amplitude of each joint while walking, in body heights.
SWING = np.array([0, 0, 0, 0, 0, 0.01, 0.01, 0.03, 0.03, 0.06, 0.06, 0, 0, 0.05, 0.05, 0.09, 0.09])
SIDE = np.array([1, *[1, -1] * 8])
FAST, MOVEMENT, POSTURE = range(3)


def track(
    number: int = 0,
    *,
    speed: float = 0.7,
    height: float = 100,
    start: tuple[float, float] = (100, 300),
    seconds: float = 4,
    rate: float = RATE,
    pose: np.ndarray = BODY,
    swing: float = 1,
) -> People:
    """Create a person walking right at `speed` body heights per second."""
    frames = np.arange(round(seconds * rate))
    time = frames / rate
    step = np.sin(2 * np.pi * time + number)[:, None] * SWING * SIDE * swing
    x = start[0] / height + speed * time[:, None] + pose[:, 0] + step
    y = np.broadcast_to(start[1] / height + pose[:, 1], x.shape)
    joints = np.stack([x * height, y * height, np.ones(x.shape)], axis=2)
    return make_people(frames, np.full(len(frames), number), joints)


def merge_tracks(*tracks: People) -> People:
    columns = (np.concatenate([getattr(each, name) for each in tracks]) for name in ("frames", "ids", "keypoints"))
    return make_people(*columns)


def measure(found: People, rate: float = RATE) -> Kinematics:
    frames = int(found.frames.max()) + 1 if len(found) else 10
    return measure_kinematics(found, np.arange(frames) / rate)


def walkers(count: int = 12, seed: int = 0) -> Kinematics:
    """Create similar walkers at many locations. Those higher in the frame are further away and smaller."""
    random = np.random.default_rng(seed)
    tracks = []
    for number in range(count):
        feet = random.uniform(150, 400)
        speed, swing = random.uniform(0.5, 0.9), random.uniform(0.8, 1.2)
        tracks.append(track(number, speed=speed, height=feet / 3, start=(random.uniform(0, 500), feet), swing=swing))
    return measure(merge_tracks(*tracks))


@pytest.fixture(scope="module")
def usual() -> PersonBank:
    return PersonBank.of(walkers(seed=seed) for seed in range(10))


def max_rarity(usual: PersonBank, found: People) -> np.ndarray:
    return usual.rarity(measure(found)).max(axis=0)


def test_typical_walker_is_usual(usual: PersonBank) -> None:
    assert max_rarity(usual, track(seconds=4)).max() < 2


def test_a_runner_among_walkers(usual: PersonBank) -> None:
    kinematics = measure(merge_tracks(track(1), track(2, speed=2.5), track(3, start=(300, 250), height=83)))
    rarity = usual.rarity(kinematics)
    runner = kinematics.tracks == 2
    assert rarity[runner, FAST].min() > 5 * max(rarity[~runner].max(), 1)
    assert (rarity[runner].argmax(axis=1) == FAST).all()
    frames = max_person_score(rarity, kinematics.frames, 110)
    assert frames[:100].min() > 5
    assert not frames[100:].any()


def test_a_fallen_body_has_an_unusual_posture(usual: PersonBank) -> None:
    lying = BODY[:, ::-1] * (1, 0.5)
    assert max_rarity(usual, track(pose=lying, speed=0, swing=0)).argmax() == POSTURE


def test_waving_both_arms_is_unusual_movement(usual: PersonBank) -> None:
    people = track(speed=0)
    people.keypoints[:, 7:11, 1] += 35 * np.sin(2 * np.pi * people.frames / RATE)[:, None]
    rarity = max_rarity(usual, people)
    assert rarity.argmax() == MOVEMENT
    assert rarity[MOVEMENT] > 3


def test_speed_is_relative_to_body_size(usual: PersonBank) -> None:
    """The same speed in pixels is walking for a near person and running for a distant one."""
    near = max_rarity(usual, track(height=130, start=(100, 390), speed=0.7))
    far = max_rarity(usual, track(height=52, start=(100, 156), speed=0.7))
    running = max_rarity(usual, track(height=52, start=(100, 156), speed=0.7 * 130 / 52))
    assert max(near[FAST], far[FAST]) < 2
    assert running[FAST] > 5


def test_person_cut_off_by_the_edge_is_not_too_fast(usual: PersonBank) -> None:
    """Head and shoulders are a fifth of the body height. The legs are missing or have low confidence."""
    whole = track(height=130, start=(100, 480))
    for score in (0, 0.1):
        keypoints = whole.keypoints.copy()
        keypoints[:, 7:] = (*keypoints[0, 5, :2], score) if score else 0
        cut = make_people(whole.frames, whole.ids, keypoints)
        assert max_rarity(usual, cut)[FAST] < 2


def test_joints_may_be_missing(usual: PersonBank) -> None:
    """Each joint is missing in a third of the frames, and the whole body for half a second."""
    people = track()
    keypoints = people.keypoints.copy()
    keypoints[np.random.default_rng(0).random(keypoints.shape[:2]) < 1 / 3] = 0
    keypoints[40:52] = 0
    rarity = usual.rarity(measure(make_people(people.frames, people.ids, keypoints)))
    assert np.isfinite(rarity).all()
    assert rarity[:, FAST].max() < 2


@pytest.mark.parametrize("rate", [5, 12.5, 50])
def test_speeds_are_per_second(usual: PersonBank, rate: float) -> None:
    sizes = measure(track(rate=rate), rate).sizes
    np.testing.assert_allclose(np.median(sizes[:, 0]), 70, rtol=0.1)
    assert usual.rarity(measure(track(rate=rate), rate)).max() < 2
    assert usual.rarity(measure(track(rate=rate, speed=2.5), rate))[:, FAST].min() > 5


def test_dropped_frames_do_not_inflate_speed(usual: PersonBank) -> None:
    """Half of the frames are dropped at random; the rest keep their true timestamps."""
    whole = track()
    kept = np.flatnonzero(np.random.default_rng(0).random(len(whole)) < 0.5)
    people = make_people(np.arange(len(kept)), whole.ids[kept], whole.keypoints[kept])
    assert usual.rarity(measure_kinematics(people, kept / RATE))[:, FAST].max() < 2


def test_untracked_persons_are_not_scored(usual: PersonBank) -> None:
    """Detectors produce false positives that last a frame or two."""
    runner = track(speed=2.5)
    assert not max_rarity(usual, make_people(runner.frames, np.full(len(runner), NO_TRACK_ID), runner.keypoints)).any()
    assert max_rarity(usual, runner.only(runner.frames < 2)).max() < 1
    lost = make_people(runner.frames, np.full(len(runner), NO_TRACK_ID), runner.keypoints)
    assert not len(PersonBank.of([measure(lost)]).places)


def test_video_without_persons(usual: PersonBank) -> None:
    nobody = measure(People.nobody())
    for scorer in (usual, PersonBank.of([]), PersonBank.of([nobody, nobody])):
        assert scorer.rarity(nobody).shape == (0, 3)
        assert scorer.rarity(nobody, 0).shape == (0, 3)
    assert max_person_score(usual.rarity(nobody), nobody.frames, 3).tolist() == [0, 0, 0]


def test_without_normal_videos_a_runner_is_still_rare() -> None:
    """An empty bank falls back on a generic prior for persons."""
    nothing = PersonBank.of([])
    assert max_rarity(nothing, track()).max() < 2
    assert max_rarity(nothing, track(speed=2.5))[FAST] > 4


def test_one_person_only() -> None:
    """A single person, compared with their own track, is usual while walking and rare while running."""
    walk, run = track(seconds=30), track(speed=2.5, seconds=4, start=(2200, 300))
    kinematics = measure(merge_tracks(walk, make_people(run.frames + 750, run.ids, run.keypoints)))
    rarity = PersonBank.of([kinematics], normal=False).rarity(kinematics, 0)
    assert rarity[:700].max() < 2
    assert rarity[775:, FAST].min() > 4


def test_video_is_excluded_from_its_own_reference() -> None:
    """Running is usual where everyone runs, but not if the only runners are in the scored video."""
    runners = measure(merge_tracks(*(track(number, speed=2.5, start=(10 * number, 300)) for number in range(40))))
    trained = PersonBank.of([walkers(seed=1), runners, walkers(seed=2)])
    assert trained.rarity(runners, 1)[:, FAST].min() > 2 * trained.rarity(runners)[:, FAST].max()


def test_incremental_fit_equals_a_single_fit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(person_bank, "MAX_BANK_SIZE", 1000)
    videos = [walkers(seed=seed) for seed in range(4)]
    at_once, later = PersonBank.of(iter(videos)), PersonBank.of(videos[:1]).with_more(videos[1:])
    for name, column in at_once.arrays().items():
        np.testing.assert_array_equal(column, later.arrays()[name])
    assert len(at_once.places) == 1000
    assert np.bincount(at_once.videos).min() > 200


def test_bank_round_trips_through_arrays(usual: PersonBank) -> None:
    arrays = usual.arrays()
    assert all(isinstance(column, np.ndarray) and column.dtype != object for column in arrays.values())
    back = PersonBank.from_arrays(arrays)
    kinematics = measure(track(speed=1.2))
    np.testing.assert_array_equal(back.rarity(kinematics), usual.rarity(kinematics))
    again = walkers(seed=99)
    np.testing.assert_array_equal(back.with_more([again]).places, usual.with_more([again]).places)


def test_rows_match_the_input_poses() -> None:
    """Rows are in frame order and have the documented dtypes."""
    people = merge_tracks(track(5, seconds=1), track(2, seconds=1))
    persons = measure(people)
    np.testing.assert_array_equal(persons.tracks, people.ids)
    types = {field.name: str(getattr(persons, field.name).dtype) for field in fields(persons)}
    assert types == {
        "frames": "int64",
        "seconds": "float64",
        "tracks": "int64",
        "boxes": "float32",
        "heights": "float32",
        "cut": "bool",
        "sizes": "float32",
    }


def test_long_videos_are_measured_in_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    from features.models.unusual.measurements import kinematics

    people = merge_tracks(*(track(number, seconds=2) for number in range(5)))
    whole = measure(people)
    monkeypatch.setattr(kinematics, "BATCH_SIZE", 60)
    np.testing.assert_allclose(measure(people).sizes, whole.sizes, rtol=1e-4)
