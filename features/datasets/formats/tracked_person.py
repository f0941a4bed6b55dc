"""Tracked-person JSON, as read by STG-NF and GEPC: one object of person -> frame -> keypoints and score."""

import re
from collections.abc import Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

from features.datasets.formats.base import (
    CONVERT_ADVICE,
    KEYPOINT_VALUES,
    PersonRows,
    PoseFile,
    PoseFormat,
    describe_value,
    person_scores,
    warn_boxes_dropped,
)
from features.datasets.formats.json_files import read_head, read_json, with_integer_keys, write_json
from features.datasets.people import People
from features.errors import SourceError

# A person is an object of objects, or a list of them. The top-level keys of COCO files are excluded.
_PERSONS = re.compile(
    r'\s*\{\s*(\}|"(?!(info|images|annotations|categories|licenses)")[^"]*"\s*:\s*'
    r'(\{\s*(\}|"[^"]*"\s*:\s*\{)|\[\s*(\]|\{\s*(\}|"[^"]*"\s*:\s*\{))))'
)
# Zero-padded width of frame keys (orhir/STG-NF @edb5f32, gen_data.py). Longer videos get more digits, so that
# lexicographic order stays chronological.
DIGITS = 4


class TrackedPerson(PoseFormat):
    """`<clip>_alphapose_tracked_person.json`. People and frames are read in numeric order; other fields are ignored."""

    name = "tracked-person"
    suffixes = ("_alphapose_tracked_person.json", "_tracked_person.json", ".json")

    def fits(self, path: Path) -> bool:
        """Return whether the file starts with an object of people. `{}` is a video without people."""
        return _PERSONS.match(read_head(path)) is not None

    def parse(self, path: Path, names: Sequence[str]) -> PoseFile:
        """Read all poses in time order. `permuted` reports if the reference code would order them differently.

        Raises SourceError for person or frame keys that are not integers, or are duplicated.
        """
        content = read_json(path, nan=True)
        if not isinstance(content, dict):
            raise SourceError(
                f"{path} contains {describe_value(content)}, expected an object of people; is it another format?"
            )
        rows = PersonRows(path)
        permuted = []
        for person, track in with_integer_keys(content, str(path), "person").items():
            keys = _frames(track, f"{path}: person {person}")
            if sorted(keys) != sorted(keys, key=int):
                permuted.append(keys)
            for frame, entry in with_integer_keys(keys, f"{path}: person {person}", "frame").items():
                if not isinstance(entry, dict) or "keypoints" not in entry:
                    raise SourceError(f"{path}: person {person}, frame {frame} has no keypoints; {CONVERT_ADVICE}")
                rows.add(frame, person, entry["keypoints"], entry.get("scores"))
        return PoseFile(rows.people(), rows.remarks, permuted=_describe_frame_misorder(permuted, len(content)))

    def put(self, found: People, path: Path, names: Sequence[str], remarks: list[str]) -> None:
        """Write all tracked poses, with zero-padded frame numbers."""
        warn_boxes_dropped(found, remarks)
        digits = max(DIGITS, len(str(found.frames.max(initial=0))))
        content: dict[str, dict[str, Any]] = {str(person): {} for person in sorted(set(found.ids.tolist()))}
        joints = found.keypoints.reshape(len(found), KEYPOINT_VALUES).tolist()
        rows = zip(found.frames.tolist(), found.ids.tolist(), joints, person_scores(found, remarks), strict=True)
        for frame, person, keypoints, score in rows:
            content[str(person)][f"{frame:0{digits}d}"] = {"keypoints": keypoints, "scores": score}
        write_json(path, content)


def _frames(track: Any, where: str) -> Mapping[str, Any]:
    """Return frame key -> entry of one person, from an object or a list of objects."""
    parts = [track] if isinstance(track, dict) else track
    if not isinstance(parts, list) or not all(isinstance(part, dict) for part in parts):
        raise SourceError(f"{where} is {describe_value(track)}, expected an object of frames, or a list of them")
    merged: dict[str, Any] = {}
    for part in parts:
        if duplicates := merged.keys() & part.keys():
            raise SourceError(f"{where}: frame {min(duplicates)} appears twice; keep one of them")
        merged |= part
    with_integer_keys(merged, where, "frame")
    return merged


def _describe_frame_misorder(permuted: Sequence[Mapping[str, Any]], persons: int) -> str:
    """Describe tracks whose frame keys sort differently as text than as numbers; "" if none do."""
    if not permuted:
        return ""
    keys = sorted(permuted[0])
    later, sooner = next((a, b) for a, b in pairwise(keys) if int(a) > int(b))
    return (
        f"{len(permuted)} of {persons} tracks have frame keys that sort differently as text ({later!r} before "
        f"{sooner!r}), so that STG-NF's own loader permutes their poses"
    )
