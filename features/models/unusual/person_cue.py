"""The person cue: how unusual a person's speed, limb motion and pose are at their location."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from features.datasets.people import NO_TRACK_ID, People
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.kinematics import measure_kinematics
from features.models.unusual.person_bank import REASONS, PersonBank, max_person_score
from features.models.unusual.return_period import ReturnPeriodModel

MARGIN_SECONDS = 3.0  # a pose's score depends on its track for this long before and after it
TRACKS_PER_CUT = 2**32


class PersonCue(Cue):
    """Compares each tracked person with the nearest samples in a memory bank of normal poses."""

    reasons = REASONS
    prior = ReturnPeriodModel(2.5, 1.0, 0.0)
    share = 0.5
    mark_field = "persons"

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        self._bank = PersonBank.from_arrays(statistics)
        self._blocks: list[Block] = []
        self._cuts, self._next = 0, -1

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Sample the poses into a memory bank."""
        cuts = np.cumsum([block.follows_cut for block in blocks]).tolist()
        separate = [_with_own_tracks(block, cut) for block, cut in zip(blocks, cuts, strict=True)]
        return PersonBank.of([measure_kinematics(*_join_people(separate))], normal).arrays()

    @classmethod
    def merge(cls, one: Statistics, other: Statistics) -> Statistics:
        """Join two memory banks."""
        return PersonBank.from_arrays(one).joined(PersonBank.from_arrays(other)).arrays()

    def measure(self, block: Block) -> Measurements:
        """Score the poses whose tracks are known far enough ahead."""
        self._cuts += block.follows_cut
        self._next = self._next if self._blocks else block.first
        self._blocks.append(_with_own_tracks(block, self._cuts))
        margin = round(MARGIN_SECONDS * block.fps)
        measured = self._score(max(self._next, block.first + block.frames - margin))
        while self._blocks[0].first + self._blocks[0].frames <= self._next - margin:
            del self._blocks[0]
        return measured

    def finish(self) -> Measurements:
        """Score the last poses."""
        return self._score(self._blocks[-1].first + self._blocks[-1].frames) if self._blocks else super().finish()

    def _score(self, stop: int) -> Measurements:
        start, self._next = self._next, stop
        persons = measure_kinematics(*_join_people(self._blocks))
        frames, (height, width) = persons.frames + self._blocks[0].first, self._blocks[0].shape
        x1, _, x2, y2 = persons.boxes.astype(np.float64).T
        feet = np.nan_to_num(np.column_stack([(x1 + x2) / 2 / width, y2 / height]))
        rarity = self.context.feedback.rarity(self._bank.rarity(persons), feet)
        rows = np.flatnonzero(rarity.any(axis=1) & (frames >= start) & (frames < stop))
        objects = Detections.of(frames[rows], persons.boxes[rows], rarity[rows])
        evidence = np.column_stack([frames, feet, rarity])[rows[objects.amounts > self.context.mark_level]]
        return Measurements(max_person_score(rarity[rows], frames[rows] - start, stop - start), objects, evidence)


def _with_own_tracks(block: Block, cuts: int) -> Block:
    """Give the tracks of each video or chunk their own IDs."""
    assert block.people is not None
    ids = np.where(block.people.ids == NO_TRACK_ID, NO_TRACK_ID, block.people.ids + cuts * TRACKS_PER_CUT)
    return replace(block, people=replace(block.people, ids=ids))


def _join_people(blocks: Sequence[Block]) -> tuple[People, np.ndarray]:
    """Return the people of consecutive blocks, with frames counted from the first block, and the frames' times."""
    parts = [
        replace(b.people, frames=b.people.frames + b.first - blocks[0].first) for b in blocks if b.people is not None
    ]
    columns = zip(*((p.frames, p.ids, p.keypoints, p.scores, p.boxes) for p in parts), strict=True)
    return People(*map(np.concatenate, columns)), np.concatenate([block.seconds for block in blocks])
