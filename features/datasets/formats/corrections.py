"""Detection of pose files that released versions misread or rejected, so that only their artifacts get new keys.

This runs during planning, so it reads only the start of each file, and searches COCO files without parsing their poses.
"""

import json
import re
from pathlib import Path

from features.datasets.file_facts import FileFacts
from features.datasets.formats.coco_categories import PERSON, person_categories
from features.datasets.formats.json_files import read_head
from features.datasets.formats.skeletons import EXTENDED_SKELETONS, JointOrder
from features.errors import Transient
from features.utils.files.system_errors import is_failed_read

_COCO_SECTION = re.compile(r'"(?:info|licenses|images|annotations|categories)"\s*:')
_CATEGORIES = re.compile(r'"categories"\s*:\s*(?=\[\s*\{)')
_CATEGORY_ID = re.compile(r'"category_id"\s*:\s*([-\d.]+)')
_CVAT_TRACK = re.compile(r'"attributes"\s*:\s*\{[^{}]*"track_id"')
_KEYPOINTS = re.compile(r'"keypoints"\s*:\s*\[\s*([-\d][^\]]*)\]')


def was_misread_cached(path: Path, facts: FileFacts) -> bool:
    """Return whether earlier versions misread a pose file. `facts` keeps the answer; a failed read is Transient."""
    try:
        return facts.get([path], lambda: _inspect(path))
    except OSError as error:
        if is_failed_read(error):  # a guess could select the key of a misread artifact
            raise Transient(f"{path}: cannot be read ({error.strerror}); check its disk, and run again") from error
        return False  # the reader reports it


def _inspect(path: Path) -> bool:
    """Return whether a pose file has extra joints, another joint order or person category, or CVAT track IDs.

    Raises OSError if the file cannot be read.
    """
    try:
        start = read_head(path)
        if not start.lstrip().startswith(("{", "[")):
            return False
        if _has_extra_joints(start):
            return True
        category = _CATEGORY_ID.search(start)
        if _COCO_SECTION.search(start) or (category and float(category[1]) == 0):
            return _is_unusual_coco(path.read_text("utf-8-sig"))
    except ValueError, TypeError, AttributeError, RecursionError:
        pass  # the reader reports damaged files
    return False


def _has_extra_joints(text: str) -> bool:
    """Return whether the first keypoint list in the JSON text is a known skeleton with over 17 joints."""
    first = _KEYPOINTS.search(text)
    return first is not None and (first[1].count(",") + 1) / 3 in EXTENDED_SKELETONS


def _is_unusual_coco(text: str) -> bool:
    """Return whether COCO JSON text has CVAT tracks, extra joints or non-standard person categories."""
    if _CVAT_TRACK.search(text) or _has_extra_joints(text):
        return True
    if section := _CATEGORIES.search(text):
        categories, _ = json.JSONDecoder().raw_decode(text, section.end())
        return person_categories(categories) not in ({PERSON: JointOrder()}, {PERSON: None})
    return {float(number) for number in _CATEGORY_ID.findall(text)} == {0}
