"""The rules by which a feature lets a long video be cut into segments, and the segments that follow from them."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise

import numpy as np

# The statistic in which a stateful extractor reports its states; see `Cuts.stateful`.
STATES = "states"
FIRST_CHECKPOINT = 64  # frames after the start of a segment


@dataclass(frozen=True)
class Segment:
    """A range of a video's sampled frames, and the neighbouring frames that are needed to compute it.

    start, stop  the segment's own frames
    lead         increasing indices of the frames that the extractor receives before its own frames
    end          the frames from `stop` to `end` - 1 follow its own frames
    """

    start: int
    stop: int
    lead: tuple[int, ...]
    end: int

    @property
    def frames(self) -> np.ndarray:
        """The indices of all frames that the extractor receives, int64 (frames,)."""
        return np.concatenate([np.array(self.lead, np.int64), np.arange(self.start, self.end)])

    @property
    def runs(self) -> list[range]:
        """`frames` as ranges of consecutive frames."""
        frames = self.frames
        runs = np.split(frames, np.flatnonzero(np.diff(frames) > 1) + 1)
        return [range(int(run[0]), int(run[-1]) + 1) for run in runs]

    def position(self, frame: int) -> int:
        """Return the position within `frames` of a frame from `start` on."""
        return len(self.lead) + frame - self.start

    @property
    def checkpoints(self) -> list[int]:
        """The frames before which a stateful extractor reports its state, at doubling distances from `start`."""
        doublings = ((self.stop - self.start - 1) // FIRST_CHECKPOINT).bit_length()
        return [self.start, *(self.start + (FIRST_CHECKPOINT << power) for power in range(doublings)), self.stop]


@dataclass(frozen=True, eq=False)
class Cuts:
    """A feature's declaration of how a video can be cut without changing any result.

    The extractor receives each segment, with its overlap, as if it were a whole video. The rows of the overlap are
    dropped when the segments are joined. Every array must have one row per frame or belong to the artifact's ragged
    table, unless it is listed in `untrimmed`.

    Attributes:
        before: Number of earlier frames on which the result for a frame depends.
        after: Number of later frames on which it depends.
        multiple: Cuts and overlaps are multiples of this many frames. Set it to the extractor's block size if it runs
            a network, since the last bits of a network's output depend on the composition of its batch.
        starts: Increasing indices of the only frames at which a segment may start; overrides `multiple` for cuts.
        untrimmed: Arrays to which the extractor writes rows only for the segment's own frames.
        frame_indices: Arrays whose values are frame indices. They are shifted to refer to the whole video.
        temporary: Arrays that only serve `FeatureRecipe.finish_join`, and are not part of the artifact.
        stateful: Whether results can depend on frames arbitrarily far back, so that `before` is only a first guess. The
            extractor then notes `states`: for each of the segment's `checkpoints`, the indices of the few frames that
            reproduce its state. If a segment does not continue the state of its predecessor, it is recomputed from
            those frames up to the first checkpoint at which the states agree. The extractor gets no upstream artifacts.
    """

    before: int = 0
    after: int = 0
    multiple: int = 1
    starts: np.ndarray | None = field(default=None, repr=False)
    untrimmed: tuple[str, ...] = ()
    frame_indices: tuple[str, ...] = ()
    temporary: tuple[str, ...] = ()
    stateful: bool = False


def split_into_segments(cuts: Cuts, frames: int, count: int) -> list[Segment]:
    """Split `frames` sampled frames into at most `count` segments of about equal length.

    >>> [(each.start, each.stop, each.end) for each in split_into_segments(Cuts(after=1, multiple=4), 30, 3)]
    [(0, 8, 12), (8, 20, 24), (20, 30, 30)]
    """
    allowed = np.arange(0, frames, cuts.multiple) if cuts.starts is None else cuts.starts
    # The last segment needs two frames, or it would have no row of forward flow.
    allowed = np.union1d(0, allowed[allowed < frames - 1])
    chosen = allowed[np.searchsorted(allowed, np.arange(count) * frames // count, side="right") - 1]
    edges: Sequence[int] = [*np.unique(chosen).tolist(), frames]
    before, after = (-(-overlap // cuts.multiple) * cuts.multiple for overlap in (cuts.before, cuts.after))
    return [
        Segment(start, stop, tuple(range(max(0, start - before), start)), min(frames, stop + after))
        for start, stop in pairwise(edges)
    ]
