"""NJUST-Anomaly's pose JSON: a list with one object per person and frame.

No sample is public, so the fields are those that the authors' scripts read (sharling-lz/mp-gcn). It is not documented
whether `image_id` is 0-based or 1-based; their AUC script compares it with 0-based positions.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.formats.base import (
    PersonRows,
    PoseFile,
    PoseFormat,
    fill_missing_boxes,
    parse_index,
    parse_numbers,
    person_scores,
    warn_box_scores_dropped,
)
from features.datasets.formats.json_files import check_entries, first_entry, read_json, write_json
from features.datasets.people import People

# Extra fields that MP-GCN reads: the point that is subtracted from all joints, and the area for OKS.
MPGCN_FIELDS = ("center", "point_x", "s_area")


class NjustFormat(PoseFormat):
    """`<n>.json`. The box is given by `center`, `w` and `h`; `point_x`, `point_y` and `s_area` derive from it."""

    name = "njust"
    suffixes = (".json",)

    def fits(self, path: Path) -> bool:
        """Return whether the first entry has a track ID and a field specific to MP-GCN."""
        entry = first_entry(path)
        return entry is not None and "track_id" in entry and has_mpgcn_fields(entry)

    def parse(self, path: Path, names: Sequence[str]) -> PoseFile:
        """Read all poses, with `image_id` as the frame number.

        Raises SourceError for an entry without an integer `image_id` and `track_id`.
        """
        rows = PersonRows(path)
        for number, entry in enumerate(check_entries(path, read_json(path, nan=True))):
            where = f"{path}: entry {number}"
            frame = parse_index(entry.get("image_id"), where, "image_id")
            person = parse_index(entry.get("track_id"), where, "track_id")
            rows.add(frame, person, entry.get("keypoints"), entry.get("score"), _parse_box(entry, where))
        return PoseFile(rows.people(), rows.remarks)

    def put(self, found: People, path: Path, names: Sequence[str], remarks: list[str]) -> None:
        """Write all tracked poses. A missing box is fitted to the joints, with a warning."""
        boxes = fill_missing_boxes(found, remarks)
        warn_box_scores_dropped(found.boxes, remarks)
        content = []
        for row, score in enumerate(person_scores(found, remarks)):
            entry: dict[str, Any] = {"image_id": int(found.frames[row]), "track_id": int(found.ids[row])}
            entry |= {"category_id": 1, "keypoints": found.keypoints[row].ravel().tolist(), "score": score}
            content.append(entry | _box_to_reference_fields(boxes[row]))
        write_json(path, content)


def has_mpgcn_fields(entry: Mapping[str, Any]) -> bool:
    """Return whether an entry has a field specific to MP-GCN."""
    return any(field in entry for field in MPGCN_FIELDS)


def _box_to_reference_fields(box: np.ndarray) -> dict[str, Any]:
    """Convert an (x1, y1, x2, y2) box to the centre, size and area fields of NJUST's pose files."""
    x1, y1, x2, y2 = box.tolist()
    center, width, height = [(x1 + x2) / 2, (y1 + y2) / 2], x2 - x1, y2 - y1
    point = {"point_x": center[0], "point_y": center[1]}
    return {"center": center, "w": width, "h": height, "s_area": width * height, **point}


def _parse_box(entry: Mapping[str, Any], where: str) -> np.ndarray | None:
    """Convert an entry's centre and size to (x1, y1, x2, y2, NaN score), or None if it has no box."""
    if not {"center", "w", "h"} <= entry.keys():
        return None
    x, y = parse_numbers(entry["center"], 2, where, "center").tolist()
    width, height = parse_numbers([entry["w"], entry["h"]], 2, where, "w, h").tolist()
    return np.array([x - width / 2, y - height / 2, x + width / 2, y + height / 2, np.nan])
