"""The base of the cues that score tracked people: it learns a memory bank, and streams their kinematics."""

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from features.datasets.people import People
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Measurements, Statistics
from features.models.unusual.measurements.kinematics import HEIGHT_SMOOTHING_SECONDS, Kinematics, measure_kinematics
from features.models.unusual.measurements.person_bank import (
    HISTORY_SECONDS,
    MAX_BANK_SIZE,
    SMOOTHING_SECONDS,
    PersonBank,
)
from features.models.unusual.measurements.track_linking import TrackLinker, join_people, max_gap_frames

BANK_RATE = 6.0  # poses per second of a track in the bank, so that a neighbourhood means the same at any frame rate
# A pose's score depends on its track for this long before and after it.
PAST_SECONDS = HISTORY_SECONDS + HEIGHT_SMOOTHING_SECONDS
FUTURE_SECONDS = SMOOTHING_SECONDS + HEIGHT_SMOOTHING_SECONDS / 2


class PoseCue(Cue):
    """Holds the last seconds of tracked poses, and scores each pose once its track is known far enough ahead."""

    evidence_words = "people in view"

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        self._linker, self._people, self._seconds = TrackLinker(), People.nobody(), np.zeros(0)
        self._first = self._next = 0  # on the timeline: the first frame held, and the next one to score
        self._shape = (0, 0)

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Sample the poses into a memory bank."""
        linker = TrackLinker()
        people = join_people([linker.link(block) for block in blocks])
        persons = _measure(people, np.concatenate([block.seconds for block in blocks]), blocks[0].first)
        step = max(1, round(blocks[0].fps / BANK_RATE))
        return PersonBank.of([persons.only(persons.frames % step == 0)], normal).arrays()

    @classmethod
    def merge(cls, one: Statistics, other: Statistics) -> Statistics:
        """Join two memory banks."""
        return PersonBank.from_arrays(one).joined(PersonBank.from_arrays(other)).arrays()

    @classmethod
    def evidence(cls, statistics: Statistics, traffic: float) -> float:
        """Return the seconds of all tracks in the bank. A full bank stands for any amount."""
        poses = len(statistics["heights"])
        return poses / BANK_RATE if poses < MAX_BANK_SIZE else np.inf

    def measure(self, block: Block) -> Measurements:
        """Score the poses whose tracks are known far enough ahead."""
        if not len(self._seconds):
            self._first, self._next, self._shape = block.first, block.first, block.shape
        self._people = join_people([self._people, self._linker.link(block)])
        self._seconds = np.concatenate([self._seconds, block.seconds])
        gap = max_gap_frames(block.fps)  # only then is it known that a track has ended
        measured = self._advance(block.first + block.frames - round(FUTURE_SECONDS * block.fps) - gap - 1)
        first = max(self._first, self._next - round(PAST_SECONDS * block.fps) - gap - 1)
        self._people = self._people.only(self._people.frames >= first)
        self._first, self._seconds = first, self._seconds[first - self._first :]
        return measured

    def finish(self) -> Measurements:
        """Score the last poses."""
        return self._advance(self._first + len(self._seconds))

    @abstractmethod
    def score_poses(self, persons: Kinematics, frames: range, shape: tuple[int, int]) -> Measurements:
        """Return the results for a range of the timeline's frames. `persons` also holds the poses around them."""

    def _advance(self, stop: int) -> Measurements:
        if stop <= self._next:
            return super().finish()
        frames, self._next = range(self._next, stop), stop
        return self.score_poses(_measure(self._people, self._seconds, self._first), frames, self._shape)


def _measure(people: People, seconds: np.ndarray, first: int) -> Kinematics:
    """Measure poses whose frames are counted on the timeline. `seconds` begins at the frame `first`."""
    return replace(measure_kinematics(replace(people, frames=people.frames - first), seconds), frames=people.frames)
