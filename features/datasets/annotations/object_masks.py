"""UBnormal's instance masks, and its lists of abnormal objects."""

import re
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from PIL import Image

from features.datasets.annotations.labels import sort_mask_images
from features.datasets.annotations.video_lists import parse_integers
from features.errors import DatasetError
from features.utils.readers.safe_read import reading
from features.utils.readers.tables import read_sheet

_MASK_NAME = re.compile(r"(?!\.).*_(\d+)_gt\.png")
_NUMPY = b"\x93NUMPY"


@dataclass(frozen=True)
class AbnormalObject:
    """The interval in which one object is abnormal. Its pixels in the instance masks have the value `number`.

    first, last   0-based frames, both inclusive
    """

    number: int
    first: int
    last: int


def is_frame_array(path: Path) -> bool:
    """Return whether a `_tracks.txt` file is really an npy file of frame labels, as in STG-NF's test set."""
    with reading(path, "file of labels", DatasetError), path.open("rb") as file:
        return file.read(len(_NUMPY)) == _NUMPY


def read_tracks(path: Path) -> list[AbnormalObject]:
    """Read abnormal objects from a text file with lines `object_id,start,end` (integers; `12.0` is accepted).

    Raises DatasetError naming the invalid line.
    """
    sheet = read_sheet(path)
    objects = []
    for number, row in enumerate(sheet.rows):
        try:
            identity, first, last = parse_integers(" ".join(row).split(), "")
        except ValueError, DatasetError:
            raise DatasetError(
                f"{sheet.where(number)}: expected object_id,start,end, found {','.join(row)[:80]!r}"
            ) from None
        if not 0 <= first <= last:
            raise DatasetError(
                f"{sheet.where(number)}: object {identity} has an invalid frame range, {first} to {last}"
            )
        objects.append(AbnormalObject(identity, first, last))
    return objects


def list_instance_masks(folder: Path) -> list[Path]:
    """List a video's instance mask files in frame order; empty if there are none.

    Raises DatasetError for a gap in their numbering.
    """
    matches = [(_MASK_NAME.fullmatch(path.name), path) for path in folder.iterdir()] if folder.is_dir() else []
    return sort_mask_images(folder, ((int(match[1]), path) for match, path in matches if match))


def read_instances(path: Path) -> np.ndarray:
    """Read an instance mask as uint8 (height, width): the object ID of each pixel, 0 for background.

    Raises DatasetError if the file is not an image.
    """
    with reading(path, "mask", DatasetError), Image.open(path) as image:
        return np.asarray(image.convert("L"))


def read_mask_size(path: Path) -> tuple[int, int]:
    """Read a mask's (height, width) from its header. Raises DatasetError if the file is not an image."""
    with reading(path, "mask", DatasetError), Image.open(path) as image:
        return image.height, image.width


def abnormal_object_ids(objects: list[AbnormalObject], frame: int, last_included: bool = True) -> list[int]:
    """Return the IDs of the objects that are abnormal in a frame. STG-NF excludes each object's last frame."""
    return [item.number for item in objects if item.first <= frame < item.last + last_included]
