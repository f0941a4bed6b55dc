"""UBnormal's instance masks, and its lists of abnormal objects."""

import re
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from PIL import Image

from features.datasets.annotations.labels import frame_images
from features.datasets.annotations.video_lists import whole_numbers
from features.errors import DatasetError
from features.utils.safe_read import reading
from features.utils.tables import read_sheet

_MASK_NAME = re.compile(r"(?!\.).*_(\d+)_gt\.png")
_NUMPY = b"\x93NUMPY"


@dataclass(frozen=True)
class AbnormalObject:
    """One object while it is abnormal: its pixels in the instance masks have the value `number`.

    first, last   frames from 0, the last one included
    """

    number: int
    first: int
    last: int


def is_frame_array(path: Path) -> bool:
    """Whether a file called `_tracks.txt` is a NumPy file of frame labels, as those of STG-NF's test clips are."""
    with reading(path, "file of labels", DatasetError), path.open("rb") as file:
        return file.read(len(_NUMPY)) == _NUMPY


def read_tracks(path: Path) -> list[AbnormalObject]:
    """The abnormal objects of a text file: lines `object_id,start,end`, whole numbers, also as `12.0`.

    Raises DatasetError naming the line that is wrong.
    """
    sheet, found = read_sheet(path), []
    for number, row in enumerate(sheet.rows):
        try:
            identity, first, last = whole_numbers(" ".join(row).split(), "")
        except (ValueError, DatasetError):
            raise DatasetError(
                f"{sheet.where(number)}: expected object_id,start,end, found {','.join(row)[:80]!r}"
            ) from None
        if not 0 <= first <= last:
            raise DatasetError(f"{sheet.where(number)}: object {identity} is abnormal from {first} to {last}")
        found.append(AbnormalObject(identity, first, last))
    return found


def instance_masks(folder: Path) -> list[Path]:
    """The instance masks of a video, one for each frame, in order; empty where there are none.

    Raises DatasetError for a gap in their numbers.
    """
    matches = [(_MASK_NAME.fullmatch(path.name), path) for path in folder.iterdir()] if folder.is_dir() else []
    return frame_images(folder, ((int(match[1]), path) for match, path in matches if match))


def read_instances(path: Path) -> np.ndarray:
    """uint8 (height, width): the number of the object that each pixel belongs to, 0 for none.

    Raises DatasetError where it is no picture.
    """
    with reading(path, "mask", DatasetError), Image.open(path) as image:
        return np.asarray(image.convert("L"))


def picture_size(path: Path) -> tuple[int, int]:
    """Height and width of a mask, from its header. Raises DatasetError where it is no picture."""
    with reading(path, "mask", DatasetError), Image.open(path) as image:
        return image.height, image.width


def abnormal_at(objects: list[AbnormalObject], frame: int, last_included: bool = True) -> list[int]:
    """Numbers of the objects that are abnormal in a frame; STG-NF leaves the last frame of each out."""
    return [found.number for found in objects if found.first <= frame < found.last + last_included]
