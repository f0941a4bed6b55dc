"""Frames with many boxes: non-maximum suppression in linear memory, and the check of the default `limit`."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from itertools import takewhile

import numpy as np

from features.errors import SourceError
from features.extract.feature import VideoInput
from features.recipe import Weights
from features.utils.iou import box_iou

DEFAULT_LIMIT = 100
# Earlier decoders saw only the best 1,000 candidates, which seldom matters up to a network's default `limit`. So only
# recipes with a higher one get this revision, and with it a new key.
UNCAPPED_DECODER = 3
FORMER_MAX_CANDIDATES = 1000

BoxFilter = Callable[[np.ndarray], np.ndarray]
# A detector knows what its limit drops, but only its caller knows what is wanted. Several threads share a detector.
_IS_REQUIRED: ContextVar[Callable[[np.ndarray, Iterable[np.ndarray]], bool] | None] = ContextVar("crowd", default=None)


def max_candidates(decoder: int, limit: int) -> int | None:
    """Return the cap of an earlier decoder with a raised `limit`, which only a stored recipe has; otherwise None."""
    return FORMER_MAX_CANDIDATES if decoder < UNCAPPED_DECODER and limit > DEFAULT_LIMIT else None


def unsuppressed_rows(boxes: np.ndarray, threshold: float, candidates: int | None = None) -> Iterator[int]:
    """Yield the rows of boxes (k, 6 or more) that greedy per-class non-maximum suppression keeps, best first."""
    remaining = np.argsort(-boxes[:, 4], kind="stable")[:candidates]
    while remaining.size:
        best = remaining[0]
        yield int(best)

        others = boxes[remaining[1:], :6]
        suppressed = (box_iou(boxes[best, None], others)[0] > threshold) & (others[:, 5] == boxes[best, 5])
        remaining = remaining[1:][~suppressed]


def check_dropped(backend: str, weights: Weights, kept: np.ndarray, dropped: Iterable[np.ndarray]) -> None:
    """Raise SourceError if a network's default `limit` drops a box that the caller requires.

    Takes an image's boxes (limit, 6), and each one (1, 6) beyond the limit, best first. A network with any other
    `limit` does not call this, because its user has asked for the best boxes only.
    """
    if (is_required := _IS_REQUIRED.get()) and is_required(kept, dropped):
        raise SourceError(
            f"a frame has more detections than the default limit of {len(kept)}; raise it by writing the network as "
            f"{{backend: {backend}, weights: {weights.name}, limit: 1000}}, and train any model on it again"
        )


@contextmanager
def requiring_boxes(video: VideoInput, min_score: float = 0, choose: BoxFilter = np.asarray) -> Iterator[None]:
    """Require each box that has `min_score` and that `choose` keeps, of the networks that this thread calls.

    A live stream requires none, since its alarms must not end when a crowd arrives.
    """
    is_live = video.index.reader == "none"
    token = _IS_REQUIRED.set(None if is_live else partial(_is_any_wanted, min_score, choose))
    try:
        yield
    finally:
        _IS_REQUIRED.reset(token)


def _is_any_wanted(min_score: float, choose: BoxFilter, kept: np.ndarray, dropped: Iterable[np.ndarray]) -> bool:
    confident = takewhile(lambda box: box[0, 4] >= min_score, dropped)
    return any(_passes_filter(box, kept, choose) for box in confident)


def _passes_filter(box: np.ndarray, others: np.ndarray, choose: BoxFilter) -> bool:
    """Return whether a box (1, 6) passes a filter, both alone and beside the others, which may cover it."""
    if not len(choose(box)):
        return False

    with_box = choose(np.concatenate([others, box]))
    return not {*map(bytes, with_box)} <= {*map(bytes, choose(others))}
