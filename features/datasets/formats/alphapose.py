"""AlphaPose's results JSON (MVIG-SJTU/AlphaPose @c60106d): a flat list of poses, keyed by image name."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from features.datasets.formats.base import PersonRows, PoseFile, PoseFormat, corners, kind_of, whole
from features.datasets.formats.json_files import (
    as_entries,
    entries,
    first_entry,
    head,
    image_frames,
    places,
    read_json,
    write_json,
)
from features.datasets.people import NOBODY, People
from features.errors import SourceError

# `--format cmu` and `--format open`: image -> {"version": ..., "bodies" | "people": [18 joints in OpenPose's order]}.
_OPENPOSE = re.compile(r'\s*\{\s*"[^"]*"\s*:\s*\{\s*"version"\s*:')


class AlphaPoseResults(PoseFormat):
    """`alphapose-results.json` of any version, with or without boxes and tracks, from a video or an image folder.

    For an image folder, a frame is the image's index in the folder. For a video, or if the folder is unknown, it is the
    number at the end of the image's name.
    """

    name = "alphapose"
    suffixes = ("_alphapose-results.json", ".json")
    keyed = False

    def fits(self, path: Path) -> bool:
        """Return whether the first entry has an image name, or AlphaPose's `box` or `idx`. `[]` also matches."""
        entry = first_entry(path)
        if entry is None:
            return _OPENPOSE.match(head(path)) is not None
        return not entry or (
            "image_id" in entry and (isinstance(entry["image_id"], str) or bool({"box", "idx"} & entry.keys()))
        )

    def parse(self, path: Path, names: Sequence[str]) -> PoseFile:
        """Read all poses. Untracked poses get no ID, with a warning.

        Raises SourceError if the images cannot be ordered, or for the 18 joints of `--format cmu` or `open`.
        """
        content = read_json(path)
        if isinstance(content, dict) and _OPENPOSE.match(head(path)):
            raise SourceError(f"{path} has OpenPose's 18 joints; run AlphaPose without --format cmu or open")
        listed = entries(path, content)
        images = [entry.get("image_id") for entry in listed]
        matched = places(names, images)
        frames = image_frames(path, images, matched)
        rows, untracked = PersonRows(path), 0
        for frame, entry in zip(frames, listed, strict=True):
            where = f"{path}: frame {frame}"
            person = _track_id(entry.get("idx"), where)
            untracked += person == NOBODY
            rows.add(frame, person, entry.get("keypoints"), entry.get("score"), corners(entry.get("box"), where))
        remark = (
            f"{untracked} of {len(listed)} poses belong to no track; run AlphaPose with --pose_track, or add tracks"
        )
        return PoseFile(rows.people(), rows.remarks + ((remark,) if untracked else ()), matched=bool(matched))

    def put(self, found: People, path: Path, names: Sequence[str], remarks: list[str]) -> None:
        """Write all poses in frame order. Images are named `0.jpg`, `1.jpg`, ... unless `names` is given."""
        images = [names[frame] if names else f"{frame}.jpg" for frame in found.frames.tolist()]
        write_json(path, as_entries(found, images, "box", "idx", remarks))


def _track_id(idx: Any, where: str) -> int:
    """Parse the track ID; `NOBODY` if it is missing or a list, which AlphaPose writes without tracking."""
    if idx is None or isinstance(idx, list):
        return NOBODY
    if isinstance(idx, dict | str):
        raise SourceError(f"{where}: idx is {kind_of(idx)}, expected a track ID; download the file again")
    return whole(idx, where, "idx")
