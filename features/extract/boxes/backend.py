"""What a backend of `boxes` is: it gets consecutive frames, and returns a table of boxes for each."""

import math
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

import numpy as np
from pydantic import Field

from features.extract.feature import BackendRecipe, VideoInput
from features.store.invariants import NO_INFINITY, Invariant, probability

COLUMNS = ("x1", "y1", "x2", "y2", "score", "label", "origin")
USUAL_BOXES = 12  # in a frame, for estimates of size
DETECTOR, MOTION, IMPORTED = 0, 1, 2  # values of the column `origin`
# Labels of most detectors: the classes of COCO that its pictures have.
COCO80 = (
    *("person", "bicycle", "car", "motorcycle", "airplane", "bus", "train", "truck", "boat", "traffic light"),
    *("fire hydrant", "stop sign", "parking meter", "bench", "bird", "cat", "dog", "horse", "sheep", "cow"),
    *("elephant", "bear", "zebra", "giraffe", "backpack", "umbrella", "handbag", "tie", "suitcase", "frisbee"),
    *("skis", "snowboard", "sports ball", "kite", "baseball bat", "baseball glove", "skateboard", "surfboard"),
    *("tennis racket", "bottle", "wine glass", "cup", "fork", "knife", "spoon", "bowl", "banana", "apple"),
    *("sandwich", "orange", "broccoli", "carrot", "hot dog", "pizza", "donut", "cake", "chair", "couch"),
    *("potted plant", "bed", "dining table", "toilet", "tv", "laptop", "mouse", "remote", "keyboard", "cell phone"),
    *("microwave", "oven", "toaster", "sink", "refrigerator", "book", "clock", "vase", "scissors", "teddy bear"),
    *("hair drier", "toothbrush"),
)


class BoxBackendRecipe(BackendRecipe):
    """The recipe of one way to find boxes.

    origin  where its boxes come from: DETECTOR, MOTION or IMPORTED
    """

    kind: ClassVar[str] = "boxes"
    origin: ClassVar[int]

    @property
    def classes(self) -> Mapping[int, str]:
        """Label -> name of what it can find."""
        return dict(enumerate(COCO80))

    @property
    def person(self) -> int | None:
        """The label of persons; None: it finds none."""
        return next((label for label, name in self.classes.items() if name.lower() == "person"), None)


class NamedClassesRecipe(BoxBackendRecipe):
    """The recipe of a detector that may be trained on other classes than COCO's.

    names  class names in the order of their labels; by default those of the file's metadata or the config, else COCO's
    """

    names: tuple[str, ...] = Field((), exclude_if=lambda names: not names)

    @property
    def classes(self) -> Mapping[int, str]:
        """Label -> name."""
        return dict(enumerate(self.names or COCO80))


def differs_from_coco(names: Sequence[str]) -> bool:
    """Whether any of these class names is not COCO's name for the same label."""
    return tuple(names) != COCO80[: len(names)]


def box_invariants(table: str, detector: BoxBackendRecipe | None) -> tuple[Invariant, ...]:
    """The invariants of a table that begins with the columns of boxes. Imported boxes are taken as they are."""
    if detector is not None and detector.origin == IMPORTED:
        return (NO_INFINITY,)
    # Without names of its own, a network may know more classes than COCO.
    labels = len(detector.names) if isinstance(detector, NamedClassesRecipe) and detector.names else math.inf
    return (
        Invariant(table, COLUMNS[:4], near_frame=detector is None or not detector.untrained),
        probability(table, "score"),
        Invariant(table, ("label",), low=-1, high=labels - 1, integer=True),
    )


@dataclass(frozen=True)
class Block:
    """Consecutive frames of one video, with one more frame before and after them.

    first    number of the first frame
    padded   uint8 (n + 2, height, width, 3) RGB: the frame before, the n frames, the frame after. At the ends of the
             video its first or last frame is repeated (the `hard` border of LBR-SPR)
    """

    video: VideoInput
    first: int
    padded: np.ndarray

    @property
    def frames(self) -> np.ndarray:
        """uint8 (n, height, width, 3) RGB."""
        return self.padded[1:-1]

    @property
    def numbers(self) -> range:
        """The frames' numbers."""
        return range(self.first, self.first + len(self.padded) - 2)


class BoxBackend(ABC):
    """Finds boxes in frames. Each backend has a file of its own, with its recipe."""

    @abstractmethod
    def boxes(self, block: Block, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        """One table float32 (k, 6) for each frame: x1, y1, x2, y2 in pixels, score (or NaN), label (or -1).

        `found` has the boxes (k, 4 or more) that earlier backends found in each frame. Motion leaves these places out.
        """


def blocks_with_neighbours(video: VideoInput, rows: int) -> Iterator[Block]:
    """The video in blocks of `rows` frames; the last may be shorter. Two blocks are in memory."""
    blocks = video.blocks(rows)
    frames = next(blocks, None)
    first, before = 0, None
    while frames is not None:
        following = next(blocks, None)
        before = frames[:1] if before is None else before
        after = frames[-1:] if following is None else following[:1]
        yield Block(video, first, np.concatenate([before, frames, after]))
        first, before, frames = first + len(frames), frames[-1:].copy(), following


def plain_rows(corners: np.ndarray) -> np.ndarray:
    """float32 (k, 6) from corners (k, 4): no score (NaN), no label (-1)."""
    rows = np.full((len(corners), 6), -1, np.float32)
    rows[:, :4] = corners
    rows[:, 4] = np.nan
    return rows
