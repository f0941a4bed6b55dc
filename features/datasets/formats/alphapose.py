"""AlphaPose's results JSON (MVIG-SJTU/AlphaPose @c60106d): a flat list of poses, keyed by image name."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from features.datasets.formats.base import (
    CONVERT_ADVICE,
    PersonRows,
    PoseFile,
    PoseFormat,
    describe_value,
    parse_index,
    xywh_to_xyxy,
)
from features.datasets.formats.json_files import (
    check_entries,
    first_entry,
    image_frames,
    match_image_names,
    read_head,
    read_json,
    to_entries,
    write_json,
)
from features.datasets.people import NO_TRACK_ID, People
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
            return _OPENPOSE.match(read_head(path)) is not None
        return not entry or (
            "image_id" in entry and (isinstance(entry["image_id"], str) or bool({"box", "idx"} & entry.keys()))
        )

    def parse(self, path: Path, names: Sequence[str]) -> PoseFile:
        """Read all poses. Untracked poses get no ID, with a warning.

        Raises SourceError if the images cannot be ordered, or for the 18 joints of `--format cmu` or `open`.
        """
        content = read_json(path, nan=True)
        if isinstance(content, dict) and _OPENPOSE.match(read_head(path)):
            raise SourceError(f"{path} has OpenPose's 18 joints; run AlphaPose without --format cmu or open")
        listed = check_entries(path, content)
        images = [entry.get("image_id") for entry in listed]
        matched = match_image_names(names, images)
        frames = image_frames(path, images, matched)
        rows = PersonRows(path)
        untracked = 0
        for frame, entry in zip(frames, listed, strict=True):
            where = f"{path}: frame {frame}"
            person = _track_id(entry.get("idx"), where)
            untracked += person == NO_TRACK_ID
            rows.add(frame, person, entry.get("keypoints"), entry.get("score"), xywh_to_xyxy(entry.get("box"), where))
        remark = (
            f"{untracked} of {len(listed)} poses belong to no track; run AlphaPose with --pose_track, or add tracks"
        )
        return PoseFile(rows.people(), rows.remarks + ((remark,) if untracked else ()), matched=bool(matched))

    def put(self, found: People, path: Path, names: Sequence[str], remarks: list[str]) -> None:
        """Write all poses in frame order. Images are named `0.jpg`, `1.jpg`, ... unless `names` is given."""
        images = [names[frame] if names else f"{frame}.jpg" for frame in found.frames.tolist()]
        write_json(path, to_entries(found, images, "box", "idx", remarks))


def _track_id(idx: Any, where: str) -> int:
    """Parse the track ID; `NO_TRACK_ID` if it is missing or a list, which AlphaPose writes without tracking."""
    if idx is None or isinstance(idx, list):
        return NO_TRACK_ID
    if isinstance(idx, dict | str):
        raise SourceError(f"{where}: 'idx' is {describe_value(idx)}, expected a track ID; {CONVERT_ADVICE}")
    return parse_index(idx, where, "idx")
