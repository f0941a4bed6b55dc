"""Helpers for JSON pose files: strict reading, atomic writing, and sniffing."""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from features.datasets.formats.base import (
    CONVERT_ADVICE,
    MAX_ID,
    box_present,
    describe_value,
    parse_index,
    person_scores,
    warn_box_scores_dropped,
    xyxy_to_xywh,
)
from features.datasets.people import NO_TRACK_ID, People
from features.errors import SourceError
from features.utils.files.atomic import atomic_write
from features.utils.readers.text_files import parse_json

# Bytes to sniff. The first pose of every known format fits in them.
SNIFF_BYTES = 65_536
# `image_00012.png` or `0.jpg`: prefix, number, suffix.
_NUMBERED = re.compile(r"(?P<before>.*?)(?P<number>[0-9]{1,18})(\.[A-Za-z][A-Za-z0-9]*)?", re.DOTALL)


def read_json(path: Path, nan: bool = False) -> Any:
    """Read a JSON file strictly.

    Raises SourceError if it is empty, truncated, not UTF-8 or nested too deeply, has a duplicate key, or contains a
    non-standard number (NaN) unless `nan` is set.
    """
    try:
        text = path.read_bytes().decode("utf-8-sig")
        if not text.strip():
            raise SourceError(f"{path} is empty; download it again (a video without people is {{}} or [])")
        return parse_json(text, nan)
    except UnicodeDecodeError as error:
        raise SourceError(f"{path} is not UTF-8 text (byte {error.start}); {CONVERT_ADVICE}") from None
    except RecursionError:
        raise SourceError(f"{path} is nested too deeply for a pose file; download it again") from None
    except ValueError as error:
        # Only an object or a list that breaks off looks like a failed download. JSON Lines and tables do not.
        is_cut = text.lstrip()[0] in "[{" and not str(error).startswith("Extra data")
        advice = "download it again" if is_cut else CONVERT_ADVICE
        raise SourceError(f"{path} is not valid JSON, or is truncated ({_truncate_message(error)}); {advice}") from None


def _truncate_message(error: Exception) -> str:
    text = str(error)
    return text if len(text) <= 120 else f"{text[:117]}..."


def write_json(path: Path, content: Any) -> None:
    """Write a JSON file atomically. Floats round-trip as float64."""
    with atomic_write(path) as partial:
        partial.write_text(json.dumps(content, allow_nan=False, separators=(",", ":")), encoding="utf-8")


def read_head(path: Path) -> str:
    """Read the start of a file as text, replacing invalid UTF-8; "" for a folder."""
    if not path.is_file():
        return ""
    with path.open("rb") as file:
        return file.read(SNIFF_BYTES).decode("utf-8-sig", "replace")


def first_entry(path: Path) -> dict[str, Any] | None:
    """Parse the first object of a JSON list from the start of a file; None if the file starts differently."""
    text = read_head(path).lstrip()
    if not text.startswith("["):
        return None
    inside = text[1:].lstrip()
    if inside.startswith("]"):
        return {}
    try:
        entry, _ = json.JSONDecoder().raw_decode(inside)
    except ValueError, RecursionError:
        return None
    return entry if isinstance(entry, dict) else None


def check_entries(path: Path, content: Any) -> list[dict[str, Any]]:
    """Return `content`, or raise SourceError if it is not a list of objects."""
    if not isinstance(content, list):
        raise SourceError(f"{path} contains {describe_value(content)}, expected a list of poses; is it another format?")
    for number, entry in enumerate(content):
        if not isinstance(entry, dict):
            raise SourceError(
                f"{path}: entry {number} is {describe_value(entry)}, expected an object; {CONVERT_ADVICE}"
            )
    return content


def to_entries(found: People, images: Sequence[Any], box: str, person: str, remarks: list[str]) -> list[dict[str, Any]]:
    """Convert poses to AlphaPose or COCO result entries. `box` and `person` are the keys of the box and track ID.

    images  the `image_id` of each row
    """
    warn_box_scores_dropped(found.boxes, remarks)
    has_box = box_present(found.boxes)
    listed = []
    for row, score in enumerate(person_scores(found, remarks)):
        entry: dict[str, Any] = {"image_id": images[row], "category_id": 1}
        entry |= {"keypoints": found.keypoints[row].ravel().tolist(), "score": score}
        if has_box[row]:
            entry[box] = xyxy_to_xywh(found.boxes[row])
        if found.ids[row] != NO_TRACK_ID:
            entry[person] = int(found.ids[row])
        listed.append(entry)
    return listed


def with_integer_keys(mapping: Mapping[Any, Any], where: str, what: str) -> dict[int, Any]:
    """Convert a mapping with decimal keys to one with sorted integer keys.

    Raises SourceError for a key that is not a non-negative integer, or for equal keys such as `1` and `01`.
    """
    result: dict[int, Any] = {}
    for key, value in mapping.items():
        text = str(key)
        if not re.fullmatch("[0-9]{1,18}", text) or int(text) > MAX_ID:
            raise SourceError(f"{where}: {what} {describe_value(key)} is not a whole number; rename it")
        if int(text) in result:
            raise SourceError(f"{where}: {what} {int(text)} appears twice; keep one of them")
        result[int(text)] = value
    return dict(sorted(result.items()))


def image_numbers(path: Path, names: Sequence[Any]) -> dict[str, int]:
    """Map each image name to its trailing number: `frame_00012.png` is 12.

    Raises SourceError for a name without a number, for different prefixes (images of two videos), or for two names with
    the same number.
    """
    numbers: dict[str, int] = {}
    names_by_number: dict[int, str] = {}
    prefixes: dict[str, str] = {}
    for name in dict.fromkeys(names):
        match = _NUMBERED.fullmatch(name) if isinstance(name, str) else None
        if match is None:
            raise SourceError(
                f"{path}: image {describe_value(name)} has no number at its end; name images by frame: 0001.jpg"
            )
        numbers[name] = int(match["number"])
        prefixes.setdefault(match["before"], name)
        if names_by_number.setdefault(numbers[name], name) != name:
            raise SourceError(
                f"{path}: images {names_by_number[numbers[name]]!r} and {name!r} are the same frame; keep one"
            )
    if len(prefixes) > 1:
        one, other = list(prefixes.values())[:2]
        raise SourceError(
            f"{path} names images of two videos, {describe_value(one)} and {describe_value(other)}; split it"
        )
    return numbers


def match_image_names(names: Sequence[str], images: Sequence[Any]) -> dict[str, int]:
    """Map each image name to its index in the video's frame `names`; empty if any image is not among them."""
    indices = {name: index for index, name in enumerate(names)}
    all_present = all(isinstance(image, str) and image in indices for image in images)
    return {image: indices[image] for image in images} if all_present else {}


def image_frames(path: Path, images: Sequence[Any], matched: Mapping[str, int]) -> list[int]:
    """Convert each `image_id` to a frame: a number as is, a name through `matched` or by its trailing number.

    Raises SourceError for anything else.
    """
    named = matched or image_numbers(path, [image for image in images if isinstance(image, str)])
    return [
        named[image] if isinstance(image, str) else parse_index(image, f"{path}: entry {number}", "image_id")
        for number, image in enumerate(images)
    ]
