"""The person and location cues as streams: track linking, independence of cuts, and what they find."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest

from features.datasets.people import People, make_people
from features.models.unusual.blocks import Block
from features.models.unusual.cue import CueContext, Statistics
from features.models.unusual.cues.location_cue import LocationCue
from features.models.unusual.cues.person_cue import PersonCue
from features.models.unusual.cues.pose_cue import PoseCue
from features.models.unusual.measurements.person_bank import PersonBankV2
from features.models.unusual.measurements.track_linking import TrackLinker
from tests.models.unusual.measurements.test_persons import measure, merge_tracks, track

RATE = 10


def person(number: int, begin: float = 0, **options: object) -> People:
    people = track(number, rate=RATE, **options)
    return replace(people, frames=people.frames + round(begin * RATE))


def block_of(people: People, seconds: float) -> Block:
    return Block(0, np.arange(round(seconds * RATE)) / RATE, RATE, (480, 856), follows_cut=True, people=people)


def chunks_of(block: Block, frames: int, cuts: bool) -> list[Block]:
    """Split a block. After each cut, the tracker numbers the people differently."""
    parts = [block.part(start, start + frames) for start in range(0, block.frames, frames)]
    return [
        replace(part, follows_cut=True, people=replace(part.people, ids=(part.people.ids + n) % 5)) if cuts else part
        for n, part in enumerate(parts)
    ]


def stream(cue: PoseCue, blocks: Sequence[Block]) -> np.ndarray:
    return np.concatenate([*(cue.measure(block).amounts for block in blocks), cue.finish().amounts])


@pytest.fixture(scope="module")
def footpath() -> Statistics:
    """Sixty people who walk along one path."""
    random = np.random.default_rng(0)
    walkers = [
        person(number, number, speed=random.uniform(0.5, 0.9), start=(random.uniform(0, 500), random.normal(200, 8)))
        for number in range(60)
    ]
    return PersonCue.learn([block_of(merge_tracks(*walkers), 64)], normal=True)


@pytest.mark.parametrize("cue", [PersonCue, LocationCue])
@pytest.mark.parametrize(("frames", "cuts"), [(20, True), (7, True), (3, False), (33, False)])
def test_scores_do_not_depend_on_blocks_or_cuts(footpath: Statistics, cue: type, frames: int, cuts: bool) -> None:
    people = merge_tracks(
        person(0, 0, seconds=11, start=(50, 200)),
        person(1, 1.3, seconds=11, start=(150, 420), speed=0.5),
        person(2, 5.9, seconds=3, start=(0, 300), speed=2.5),
    )
    noise = np.random.default_rng(1)
    people.keypoints[..., :2] += noise.normal(0, 1.5, (len(people), 17, 2))
    whole = block_of(people.only(noise.random(len(people)) > 0.15), 13)
    expected = stream(cue(footpath, CueContext(600)), [whole])
    assert len(expected) == whole.frames
    assert expected.max() > 0.3
    found = stream(cue(footpath, CueContext(600)), chunks_of(whole, frames, cuts))
    np.testing.assert_allclose(found, expected, atol=1e-5)


def test_an_identity_switch_is_not_speed(footpath: Statistics) -> None:
    switched = merge_tracks(person(0, 0, seconds=3, start=(50, 200)), person(0, 3, seconds=3, start=(420, 200)))
    assert len(set(TrackLinker().link(block_of(switched, 6)).ids)) == 2
    assert stream(PersonCue(footpath, CueContext(64)), [block_of(switched, 6)]).max() < PersonCue.prior.high


def test_a_cut_links_neither_distant_people_nor_after_a_long_gap() -> None:
    before = [person(0, seconds=2, start=(50, 200)), person(1, seconds=1, start=(600, 400))]
    after = [person(0, 2, seconds=2, start=(400, 200)), person(1, 2, seconds=2, start=(670, 400))]
    linker, parts = TrackLinker(), chunks_of(block_of(merge_tracks(*before, *after), 4), 20, cuts=True)
    assert len({number for part in parts for number in linker.link(part).ids}) == 4


def test_fragments_and_untracked_poses_are_dropped() -> None:
    torso, untracked = person(0), person(-1)
    torso.keypoints[:, [0, 1, 2, 3, 4, 13, 14, 15, 16]] = 0
    assert len(TrackLinker().link(block_of(merge_tracks(torso, untracked, person(1)), 4))) == 4 * RATE


def test_a_stored_model_of_version_2_keeps_its_scale(footpath: Statistics) -> None:
    runner = person(0, speed=2.5, start=(0, 200))
    found = stream(PersonCue(footpath, CueContext(64, version=2)), [block_of(runner, 4)])
    expected = np.linalg.norm(PersonBankV2.from_arrays(footpath).rarity(measure(runner, RATE)), axis=1)
    np.testing.assert_allclose(found, expected, rtol=1e-5)
    assert abs(found.max() - stream(PersonCue(footpath, CueContext(64)), [block_of(runner, 4)]).max()) > 0.5


def location_peak(statistics: Statistics, people: People, normal_seconds: float = 3600) -> float:
    return float(stream(LocationCue(statistics, CueContext(normal_seconds)), [block_of(people, 4)]).max())


def test_walking_off_the_path_is_unusual(footpath: Statistics) -> None:
    assert location_peak(footpath, person(0, start=(200, 200))) == 0
    walking = location_peak(footpath, person(0, start=(200, 420)))
    assert walking > 3 * LocationCue.prior.high
    assert 0 < location_peak(footpath, person(0, start=(200, 420), speed=0, swing=0)) < walking / 3
    assert location_peak(footpath, person(0, start=(200, 420)), normal_seconds=60) < walking / 2


def test_anyone_is_unusual_where_nobody_was_seen() -> None:
    nobody = make_people(np.zeros(0), np.zeros(0), np.zeros((0, 17, 3)))
    empty = LocationCue.learn([block_of(nobody, 10)], normal=True)
    assert location_peak(empty, person(0)) > 3 * LocationCue.prior.high
    assert location_peak(empty, nobody) == 0
    assert location_peak(empty, person(0), normal_seconds=0) == 0
