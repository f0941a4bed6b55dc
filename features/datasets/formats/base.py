"""What every format of pose files shares: persons are collected and checked one by one; boxes in two forms."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import numpy as np

from features.datasets.formats.skeletons import EXTENDED_SKELETONS
from features.datasets.people import COCO17, NOBODY, People, box_around, people, spot
from features.errors import SourceError
from features.utils.safe_read import reading

KEYPOINTS = 3 * len(COCO17)
# A larger number of an image or a person is damage.
LARGEST = 2**31 - 1
# A larger number of a frame is damage, too: ten million frames are more than four days at 25 frames per second.
LONGEST = 10_000_000
# Larger coordinates and scores are damage, also below 0: no picture is so large. So trackers and networks can compute
# with squares and areas.
FARTHEST = 1e6
# The score of a person without one, in formats whose readers need it.
NO_DOUBT = 1.0


@dataclass(frozen=True)
class PoseFile:
    """The content of a file.

    remarks   what a user should know of it, a line each
    permuted  what the published loader would mix up; "" where it reads the file as we do
    matched   whether the file names the video's images, so that frames count from 0
    """

    people: People
    remarks: tuple[str, ...] = ()
    permuted: str = ""
    matched: bool = False


class PoseFormat(ABC):
    """One format of pose files. It stands in the registry's group `format`.

    name        as in the registry
    suffixes    endings of file names after the clip's name, the usual one first; "" where a clip is a folder
    keyed       whether it only holds persons with an id
    holds_many  whether one file holds many videos; no format of poses does
    """

    name: ClassVar[str]
    suffixes: ClassVar[tuple[str, ...]]
    keyed: ClassVar[bool] = True
    holds_many: ClassVar[bool] = False

    @abstractmethod
    def fits(self, path: Path) -> bool:
        """Whether a file looks like one of this format; only its beginning is read."""

    def load(self, path: Path, names: Sequence[str] = ()) -> PoseFile:
        """All persons of a file, frames numbered as the file numbers them.

        `names` are the file names of the video's frames, for formats that name them: where the file names no others,
        a frame is the place of its name.

        Raises SourceError saying what is wrong, and where: person and frame.
        """
        with reading(path, f"file of poses in the format {self.name}"):
            return self.parse(path, names)

    @abstractmethod
    def parse(self, path: Path, names: Sequence[str]) -> PoseFile:
        """What `load` returns. Any error says that the file is damaged; a SourceError is shown as it is."""

    def read(self, path: Path) -> People:
        """All persons of a file, without the remarks."""
        return self.load(path).people

    def write(self, found: People, path: Path, names: Sequence[str] = ()) -> tuple[str, ...]:
        """Write people to a file; what it could not hold, as remarks. A `keyed` format leaves out those without an id.

        `names` are the file names of the video's frames, for formats that name them.
        """
        remarks: list[str] = []
        self.put(with_ids(found, remarks) if self.keyed else found, path, names, remarks)
        return tuple(remarks)

    @abstractmethod
    def put(self, found: People, path: Path, names: Sequence[str], remarks: list[str]) -> None:
        """What `write` does; `remarks` takes a line for each thing that the format cannot hold."""

    def file_name(self, clip: str) -> str:
        """The usual name of a clip's file."""
        return f"{clip}{self.suffixes[0]}"


class PersonRows:
    """Collects the persons of a file and checks each of them."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._extended: set[int] = set()
        self._seen: set[tuple[int, int]] = set()
        self._frames: list[int] = []
        self._ids: list[int] = []
        self._keypoints: list[np.ndarray] = []
        self._scores: list[float] = []
        self._boxes: list[np.ndarray] = []

    def add(
        self,
        frame: int,
        person: int,
        keypoints: Any,
        score: Any = None,
        box: np.ndarray | None = None,
    ) -> None:
        """One person in one frame: 51 numbers, a score or None, x1, y1, x2, y2 and the detector's score.

        Of a skeleton that extends COCO's, the first 17 joints are kept.

        Raises SourceError for anything else, and for a person who is twice in a frame.
        """
        where = f"{self.path}: {spot(person, frame)}"
        if frame >= LONGEST:
            raise SourceError(f"{where} is beyond {LONGEST} frames, which no video has; get the file again")
        if person != NOBODY and (person, frame) in self._seen:
            raise SourceError(f"{where} is there twice; keep one of them")
        self._seen.add((person, frame))
        self._frames.append(frame)
        self._ids.append(person)
        self._keypoints.append(self._coco_joints(keypoints, where))
        self._scores.append(np.nan if score is None else float(numbers([score], 1, where, "score")[0]))
        self._boxes.append(np.full(5, np.nan) if box is None else box)

    def _coco_joints(self, keypoints: Any, where: str) -> np.ndarray:
        if isinstance(keypoints, list) and len(keypoints) != KEYPOINTS and len(keypoints) % 3 == 0 and keypoints:
            joints = len(keypoints) // 3
            if joints not in EXTENDED_SKELETONS:
                raise SourceError(
                    f"{where}: keypoints has {len(keypoints)} numbers, expected {KEYPOINTS}; a skeleton of {joints} "
                    "joints is unknown, so export COCO's 17, or COCO annotations that name the joints"
                )
            self._extended.add(joints)
            keypoints = keypoints[:KEYPOINTS]
        return numbers(keypoints, KEYPOINTS, where, "keypoints (x, y, score of 17 joints)")

    @property
    def remarks(self) -> tuple[str, ...]:
        """Which joints were dropped."""
        return tuple(
            f"poses have {joints} joints ({EXTENDED_SKELETONS[joints]}); the first 17, which are COCO's, were kept"
            for joints in sorted(self._extended)
        )

    def people(self) -> People:
        """All persons, by frame."""
        if not self._frames:
            return People.nobody()
        stacked = np.stack(self._keypoints), np.array(self._scores), np.stack(self._boxes)
        return people(np.array(self._frames), np.array(self._ids), *stacked)


def numbers(value: Any, count: int, where: str, what: str) -> np.ndarray:
    """float64 (count,) from a list of plain numbers.

    Raises SourceError for another length, for anything that is not a finite number (true, null, text, NaN), and for
    numbers beyond `FARTHEST`.
    """
    if not isinstance(value, list | tuple):
        raise SourceError(f"{where}: {what} is {kind_of(value)}, expected {count} numbers; get the file again")
    if len(value) != count:
        raise SourceError(f"{where}: {what} has {len(value)} numbers, expected {count}; get the file again")
    if strange := [entry for entry in value if type(entry) not in (int, float)]:
        raise SourceError(f"{where}: {what} holds {kind_of(strange[0])}, expected numbers; get the file again")
    try:
        found = np.array(value, np.float64)
    except OverflowError:
        found = np.array([np.inf])
    if not np.isfinite(found).all():
        raise SourceError(f"{where}: {what} holds a number that is not finite; get the file again")
    refuse_far(found, f"{where}: {what}")
    return found


def refuse_far(found: np.ndarray, where: str) -> None:
    """Raise SourceError where one of many numbers is too large for a coordinate or a score."""
    far = found[np.abs(found) > FARTHEST]
    if len(far):
        raise SourceError(f"{where} holds {far[0]:g}, damage: numbers reach {FARTHEST:.0f} at most; get the file again")


def whole(value: Any, where: str, what: str) -> int:
    """A number of a frame or a person, 0 to 2^31 - 1; 3.0 is 3. Raises SourceError for anything else."""
    if type(value) is float and value.is_integer():
        value = int(value)
    if type(value) is not int or not 0 <= value <= LARGEST:
        raise SourceError(f"{where}: {what} is {kind_of(value)}, expected a whole number from 0; get the file again")
    return value


def kind_of(value: Any) -> str:
    """A value in few words: `None`, `'abc'`, `a list of 3`, `a huge number`."""
    if isinstance(value, list | tuple):
        return f"a list of {len(value)}"
    if isinstance(value, dict):
        return "an object"
    if isinstance(value, int) and abs(value) > 10**18:
        return "a huge number"
    text = repr(value)
    return text if len(text) <= 40 else f"{text[:37]}..."


def person_scores(found: People, remarks: list[str]) -> list[float]:
    """The persons' scores for a format whose readers need them. A missing one is 1, and a remark says so."""
    missing = int(np.isnan(found.scores).sum())
    if missing:
        remarks.append(f"{missing} of {len(found)} poses have no score of the person and were given {NO_DOUBT:g}")
    return [float(score) for score in np.where(np.isnan(found.scores), NO_DOUBT, found.scores)]


def with_ids(found: People, remarks: list[str]) -> People:
    """The persons with an id, for a format that needs it; a remark says how many were left out."""
    known = found.ids != NOBODY
    if not known.all():
        remarks.append(f"{int((~known).sum())} of {len(found)} poses belong to no track and were left out")
    return found.only(known)


def without_boxes(found: People, remarks: list[str]) -> None:
    """Remark that a format does not hold boxes, where there are any."""
    if np.isfinite(found.boxes).any():
        remarks.append("boxes and their scores were left out, the format has none")


def corners(box: Any, where: str) -> np.ndarray | None:
    """x1, y1, x2, y2 and no score, from x, y, width, height; None for None. Raises SourceError for anything else."""
    if box is None:
        return None
    x, y, width, height = numbers(box, 4, where, "box (x, y, width, height)").tolist()
    return np.array([x, y, x + width, y + height, np.nan])


def xywh(box: np.ndarray) -> list[float]:
    """x, y, width, height of a row x1, y1, x2, y2, ..."""
    x1, y1, x2, y2 = box[:4].tolist()
    return [x1, y1, x2 - x1, y2 - y1]


def around(keypoints: np.ndarray) -> np.ndarray:
    """float64 (n, 4): x1, y1, x2, y2 around the joints (n, 17, 3) that are there; zeros where none is."""
    found = box_around(keypoints[..., :2], keypoints[..., 2] > 0)
    return np.where(np.isfinite(found), found, 0.0)


def boxed(boxes: np.ndarray) -> np.ndarray:
    """bool (n,): which rows of boxes (n, 5) hold one."""
    found: np.ndarray = np.isfinite(boxes[:, :4]).all(axis=1)
    return found


def all_boxed(found: People, remarks: list[str]) -> np.ndarray:
    """float64 (n, 4): the box of each person. Without one it is the box around the joints, and a remark says so."""
    has_box = boxed(found.boxes)
    if not has_box.all():
        remarks.append(f"{int((~has_box).sum())} of {len(found)} poses have no box and were given that of their joints")
    return np.where(has_box[:, None], found.boxes[:, :4], around(found.keypoints))


def without_box_scores(boxes: np.ndarray, remarks: list[str]) -> None:
    """Remark that a format does not hold the detector's scores, where there are any."""
    if np.isfinite(boxes[:, 4]).any():
        remarks.append("the detector's scores of the boxes were left out, the format has none")
