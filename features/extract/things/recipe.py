"""The feature `things`: what `features find` searches.

`objects` describes the boxes of every frame. On a CPU, a network that also reads sentences takes half a second for each
box, and a good detector more than a second for a frame. So this feature looks at one frame a second, finds its objects
itself, and cuts them from the video's own pixels: `frames` are often smaller.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

import cv2
import numpy as np
from pydantic import Field, SerializeAsAny

from features.errors import ConfigError
from features.extract.boxes.backend import (
    COLUMNS,
    DETECTOR,
    USUAL_BOXES,
    BoxBackend,
    BoxBackendRecipe,
    blocks_with_neighbours,
    box_invariants,
)
from features.extract.boxes.decode import overlaps, suppressed
from features.extract.boxes.recipe import OFF, BoxesRecipe
from features.extract.boxes.transformers import DETR
from features.extract.clips.network import NetworkRecipe
from features.extract.clips.segments import unit_length
from features.extract.cubes.cut import corners, hold_pixels
from features.extract.feature import Extractor, Machine, Progress, VideoInput, block_rows
from features.extract.frames.recipe import OnFrames, pixels_of
from features.extract.frames.stored import encode_jpeg
from features.extract.objects.recipe import look_of, shown
from features.extract.parameters import checked
from features.recipe import Context
from features.store.arrays import ArraySpec
from features.store.artifact import ArtifactWriter
from features.store.invariants import Invariant
from features.store.table import TableWriter
from features.validation import only_known
from features.video.sampling import Sampling

THINGS, LOOK, PICTURE = "things", "look", "picture"
SIGLIP = {"backend": "transformers", "model": "google/siglip-base-patch16-224"}
# The classes of COCO that detectors get right: persons, vehicles and animals. Small things are found where there are
# none: a frisbee is the lid of a drain.
KINDS = (
    *("person", "bicycle", "car", "motorcycle", "airplane", "bus", "train", "truck", "boat"),
    *("bird", "cat", "dog", "horse", "sheep", "cow", "elephant", "bear", "zebra", "giraffe"),
)
PICTURE_SIDE, PICTURE_BYTES = 160, 8192
SAME = 0.6  # two squares show the same if their intersection has this share of their union
# So a thing is the same as before: that share, and the mean difference in grey levels, which persons who stand exceed.
STAYS, NOISE = 0.8, 3.0
_ROWS = 1024


class ThingsRecipe(OnFrames):
    """Persons, vehicles and animals, looked for at a constant rate.

    detector  finds them: a backend of `boxes`
    look      the network that describes the picture of each. It also reads sentences
    fps       frames a second in which they are looked for
    score     objects with a lower score are left out
    margin    what is seen on each side of an object, as a share of its longer side
    """

    kind: ClassVar[str] = THINGS
    backend: ClassVar[str] = "crops"
    memory: ClassVar[int] = 4000
    reads: ClassVar[tuple[str, ...]] = ()  # always the video itself, in its own size
    worker: ClassVar[str] = "features.extract.things.recipe:Things"

    detector: SerializeAsAny[BoxBackendRecipe]
    look: SerializeAsAny[NetworkRecipe]
    fps: float = Field(1.0, gt=0, le=100)
    score: float = Field(0.5, ge=0, lt=1)
    margin: float = Field(0.1, ge=0, le=2)

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "ThingsRecipe":
        """The recipe for a config entry: `siglip`, `clip`, or a mapping such as `{look: clip, fps: 0.5}`."""
        entry = {"look": choice} if isinstance(choice, str) else dict(choice)
        only_known("things", entry, [name for name in cls.model_fields if name != "frames"])
        frames = pixels_of(context)
        finder = entry.pop("detector", DETR)
        boxes = None if finder in OFF else BoxesRecipe.resolve({"detector": finder, "motion": "off"}, context)
        if boxes is None or boxes.detector is None or boxes.detector.origin != DETECTOR:
            raise ConfigError("things: detector must look at pictures; leave it out, or name a detector of boxes")
        wish = entry.pop("look", "siglip")
        look = look_of(SIGLIP if wish == "siglip" else wish, context, what="things", filter_="pil-bicubic")
        if look is None or not look.reads_text:
            raise ConfigError(f"things: look is {wish!r}, which reads no sentences; choose siglip or clip")
        return checked(cls, "things", {"frames": frames, "detector": boxes.detector, "look": look, **entry})

    @property
    def labels(self) -> dict[int, str]:
        """The classes that are kept: the detector's number -> name. All, if it knows none of ours."""
        named = dict(self.detector.classes)
        return {number: name for number, name in named.items() if name in KINDS} or named

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Those of boxes, and finite embeddings."""
        return (*box_invariants(THINGS, self.detector), Invariant(LOOK))

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """For a dozen objects a second, a vector of some hundred numbers and a small picture of 4 kB each."""
        seconds = frames / (self.frames.fps or 25)
        return int(seconds * self.fps * USUAL_BOXES * ((self.look.channels or 768) * 2 + 4096))


@dataclass(frozen=True)
class Seen:
    """A thing as the network has seen it: the square (4,) around it, its pixels (h, w, 3), and the vector."""

    square: np.ndarray
    pixels: np.ndarray
    vector: np.ndarray

    def still_there(self, frame: np.ndarray, square: np.ndarray) -> bool:
        """Whether a square of another frame of the video shows the same thing, which has not changed."""
        if overlaps(square[None], self.square[None])[0, 0] < STAYS:
            return False
        return float(cv2.absdiff(cut_out(frame, self.square), self.pixels).mean()) < NOISE


class Things(Extractor):
    """Finds and describes objects."""

    def __init__(self, recipe: ThingsRecipe, machine: Machine) -> None:
        # A CPU takes a sixth less time for pictures one by one.
        self.recipe, self.machine = recipe, replace(machine, batch=1) if machine.device == "cpu" else machine
        self.detector: BoxBackend = recipe.detector.load(self.machine)
        self.network = recipe.look.networks(machine.device)["rgb"]

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write a row for each object. Most frames have none, since only some are looked at.

        things   the table of the boxes, columns as in the feature `boxes`
        look     float16 (n, d): the network's vector, of length 1
        picture  uint8 (n, 8192): a small JPEG file of what the network saw, and zeros after its end
        """
        seen = replace(video, sampling=Sampling("fps", fps=self.recipe.fps), stored=None)
        # The frame of `frames` that is shown when an object is seen.
        places = np.maximum(0, np.searchsorted(video.numbers, seen.numbers, side="right") - 1).tolist()
        scale = np.array([video.width / seen.width, video.height / seen.height] * 2, np.float32)
        found = [np.empty((0, len(COLUMNS)), np.float32)] * video.frames
        things, there = 0, list[Seen]()
        for place, (frame, rows) in zip(places, self._detections(seen), strict=True):
            rows, cuts = self._kept(rows, seen.height, seen.width)
            there = self._described(frame, cuts, there)
            if len(rows):
                _write(there, out, first=not things)
                things += len(rows)
                rows = np.column_stack([rows[:, :4] * scale, rows[:, 4:6], np.full(len(rows), DETECTOR)])
                found[place] = np.concatenate([found[place], rows.astype(np.float32)])
            progress(place + 1)
        table = TableWriter(out, THINGS, COLUMNS)
        for rows in found:
            table.frame(rows)
        table.close()
        out.note(things=things, classes={str(number): name for number, name in self.recipe.labels.items()})
        progress(video.frames)

    def _detections(self, video: VideoInput) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Each frame with all that the detector finds there."""
        for block in blocks_with_neighbours(video, block_rows(video.height, video.width, self.machine.batch)):
            nothing = [np.empty((0, len(COLUMNS)), np.float32)] * len(block.numbers)
            yield from zip(block.frames, self.detector.boxes(block, nothing), strict=True)

    def _kept(self, rows: np.ndarray, height: int, width: int) -> tuple[np.ndarray, np.ndarray]:
        """The detections that are sure enough, and of a kind that detectors get right; and a square around each.

        Of several that show nearly the same, such as a rider and the bicycle, the surest is left.
        """
        wanted = np.isin(rows[:, 5], [*self.recipe.labels])
        rows = rows[(rows[:, 4] >= self.recipe.score) & wanted & hold_pixels(rows, height, width)]
        cuts = squares(rows, height, width, self.recipe.margin)
        numbered = np.column_stack([cuts, rows[:, 4], np.zeros(len(rows)), np.arange(len(rows))])
        left = suppressed(numbered, SAME, len(rows))[:, 6].astype(int)
        return rows[left], cuts[left]

    def _described(self, frame: np.ndarray, cuts: np.ndarray, before: Sequence[Seen]) -> list[Seen]:
        """What each square of a frame shows. The network does not look again at what has not changed: a parked car."""
        found = [next((seen for seen in before if seen.still_there(frame, cut)), None) for cut in cuts]
        new = [row for row, seen in enumerate(found) if seen is None]
        vectors = unit_length(self.network(shown(frame, cuts[new], self.recipe.look.view))) if new else ()
        for row, vector in zip(new, vectors, strict=True):
            found[row] = Seen(cuts[row], cut_out(frame, cuts[row]).copy(), vector)
        return [seen for seen in found if seen is not None]


def cut_out(frame: np.ndarray, square: np.ndarray) -> np.ndarray:
    """The pixels of a frame in a square (4,)."""
    [[x1, y1, x2, y2]] = corners(square[None], *frame.shape[:2]).tolist()
    return frame[y1:y2, x1:x2]


def _write(things: Sequence[Seen], out: ArtifactWriter, first: bool) -> None:
    vectors = np.stack([seen.vector for seen in things]).astype(np.float16)
    if first:
        out.add(ArraySpec(LOOK, "float16", vectors.shape[1:], _ROWS, ("thing", "channel")))
        out.add(ArraySpec(PICTURE, "uint8", (PICTURE_BYTES,), _ROWS // 16, ("thing", "byte")))
    out.append(LOOK, vectors)
    out.append(PICTURE, np.stack([small_jpeg(seen.pixels) for seen in things]))


def squares(boxes: np.ndarray, height: int, width: int, margin: float) -> np.ndarray:
    """float32 (n, 4): a square around each box (n, 4 or more). Networks squeeze what is no square.

    At the border of the frame the square moves inwards. A side that is longer than the frame is cut.
    """
    middle, sides = (boxes[:, :2] + boxes[:, 2:4]) / 2, boxes[:, 2:4] - boxes[:, :2]
    size = np.array([width, height], np.float32)
    side = np.minimum(sides.max(axis=1, keepdims=True) * (1 + 2 * margin), size)
    start = np.clip(middle - side / 2, 0, size - side)
    return np.column_stack([start, start + side]).astype(np.float32)


def small_jpeg(picture: np.ndarray) -> np.ndarray:
    """uint8 (8192,): a picture (h, w, 3) as a JPEG file of at most 160 pixels a side, with zeros after its end."""
    scale = PICTURE_SIDE / max(picture.shape[:2])
    if scale < 1:
        height, width = (max(1, round(side * scale)) for side in picture.shape[:2])
        picture = cv2.resize(picture, (width, height), interpolation=cv2.INTER_AREA)
    file = next(file for quality in (80, 60, 40, 20, 1) if len(file := encode_jpeg(picture, quality)) <= PICTURE_BYTES)
    return np.pad(file, (0, PICTURE_BYTES - len(file)))
