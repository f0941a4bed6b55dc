"""A released scorer of streams."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from features.live.chunks import Chunk
from features.live.scorer import LiveScorer
from features.live.stream_scorer import Result, ViewStatus
from features.video.ignore_regions import fill_ignored


@dataclass
class IndependentChunks:
    """Scores each chunk as a video of its own. `stream_scorer` also gives a model its context."""

    scorer: LiveScorer
    threshold: float
    ignored: np.ndarray | None = None
    sensitivity: Sequence[str] = ()

    def push(self, piece: Chunk, shown: np.ndarray) -> Iterator[Result]:
        """Score the next chunk."""
        yield ViewStatus("ok", float(piece.times[0]))
        masked = replace(piece, pictures=fill_ignored(piece.pictures, self.ignored))
        yield replace(piece, pictures=shown), self.scorer.judge(masked, self.threshold)

    def finish(self) -> Iterator[Result]:
        """Yield nothing, since no frame is held back."""
        yield from ()
