"""COCO keypoints JSON (cocodataset/cocoapi): annotation files and flat result lists."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.formats.base import (
    PersonRows,
    PoseFile,
    PoseFormat,
    keypoint_boxes,
    parse_index,
    parse_joints,
    xywh_to_xyxy,
    xyxy_to_xywh,
)
from features.datasets.formats.coco_categories import PERSON, PersonCategories, person_categories, result_categories
from features.datasets.formats.json_files import (
    check_entries,
    first_entry,
    image_frames,
    image_numbers,
    match_image_names,
    read_head,
    read_json,
    to_entries,
    write_json,
)
from features.datasets.formats.njust import has_mpgcn_fields
from features.datasets.formats.skeletons import JointOrder
from features.datasets.keypoints import BONES, COCO17
from features.datasets.people import NO_TRACK_ID, People
from features.errors import SourceError

_ANNOTATIONS = re.compile(r'\s*\{\s*"(info|images|annotations|categories|licenses)"\s*:')


class Coco(PoseFormat):
    """COCO keypoints. A joint's third value is kept as is: visibility 0, 1, 2 in annotations, a score in results.

    If the file names the images of a frame folder, a frame is the image's index in that folder. Otherwise it is the
    number at the end of the image's file name. In results, and for images without file names, it is the image ID.
    `track_id`, also under `attributes`, identifies the person.

    `categories` gives the category IDs of people and the order of their joints.
    """

    name = "coco"
    suffixes = (".json",)
    keyed = False

    def fits(self, path: Path) -> bool:
        """Return whether the file starts like annotations, or like results with no field of another format."""
        entry = first_entry(path)
        if entry is None:
            return _ANNOTATIONS.match(read_head(path)) is not None
        numbered = isinstance(entry.get("image_id"), int) and "keypoints" in entry
        return numbered and not {"box", "idx"} & entry.keys() and not has_mpgcn_fields(entry)

    def parse(self, path: Path, names: Sequence[str]) -> PoseFile:
        """Read all poses. Crowds and other categories are skipped, with a warning.

        Raises SourceError for annotations of unlisted images, or of images whose names have no number.
        """
        content = read_json(path, nan=True)
        if isinstance(content, dict):
            return _parse_annotations(path, content, names)
        listed = check_entries(path, content)
        images = [entry.get("image_id") for entry in listed]
        matched = match_image_names(names, images)
        return _parse_entries(
            path, listed, image_frames(path, images, matched), bool(matched), result_categories(listed)
        )

    def put(self, found: People, path: Path, names: Sequence[str], remarks: list[str]) -> None:
        """Write results with frame numbers as image IDs, or an annotation file for all frames if `names` is given.

        Annotations store the joint scores in place of COCO's visibility flags.
        """
        persons = to_entries(found, found.frames.tolist(), "bbox", "track_id", remarks)
        write_json(path, _build_annotations(persons, names) if names else persons)


def _parse_annotations(path: Path, content: Mapping[str, Any], names: Sequence[str]) -> PoseFile:
    """Parse a COCO annotation file into poses, mapping its images to frame indices."""
    if "annotations" not in content:
        raise SourceError(f"{path} has no 'annotations'; is it another format?")
    images = {}
    for number, image in enumerate(check_entries(path, content.get("images", []))):
        images[parse_index(image.get("id"), f"{path}: image {number}", "id")] = image.get("file_name")
    matched = match_image_names(names, list(images.values()))
    by_name = matched or image_numbers(path, [name for name in images.values() if name is not None])
    frames = {image: image if name is None else by_name[name] for image, name in images.items()}
    listed = check_entries(path, content["annotations"])
    for number, entry in enumerate(listed):
        if parse_index(entry.get("image_id"), f"{path}: annotation {number}", "image_id") not in frames:
            raise SourceError(f"{path}: annotation {number} refers to image {entry['image_id']}, which is not listed")
    categories = content.get("categories")
    people = person_categories(categories) if categories else result_categories(listed)
    return _parse_entries(path, listed, [frames[int(entry["image_id"])] for entry in listed], bool(matched), people)


def _parse_entries(
    path: Path, listed: Sequence[Mapping[str, Any]], frames: Sequence[int], matched: bool, people: PersonCategories
) -> PoseFile:
    """Convert COCO keypoint entries to poses, skipping crowds and categories other than people."""
    rows = PersonRows(path)
    skipped = 0
    default = next(iter(people))
    for frame, entry in zip(frames, listed, strict=True):
        where = f"{path}: frame {frame}"
        category = entry.get("category_id", default)
        if category not in people or entry.get("iscrowd"):
            skipped += 1
            continue
        keypoints = _in_coco_order(entry.get("keypoints"), people[category], where)
        rows.add(frame, _track_id(entry, where), keypoints, entry.get("score"), xywh_to_xyxy(entry.get("bbox"), where))
    remarks = [*rows.remarks, *dict.fromkeys(filter(None, map(_joint_warning, people.values())))]
    if skipped:
        remarks.append(f"{skipped} of {len(listed)} entries are crowds or not people and were skipped")
    return PoseFile(rows.people(), tuple(remarks), matched=matched)


def _track_id(entry: Mapping[str, Any], where: str) -> int:
    """Read an annotation's `track_id`, also from `attributes`, where CVAT writes it."""
    if "track_id" in entry:
        return parse_index(entry["track_id"], where, "track_id")
    attributes = entry.get("attributes")
    track = attributes.get("track_id") if isinstance(attributes, dict) else None
    if track in (None, "", NO_TRACK_ID, str(NO_TRACK_ID)):
        return NO_TRACK_ID
    return parse_index(int(track) if isinstance(track, str) and track.isdecimal() else track, where, "track_id")


def _in_coco_order(keypoints: Any, order: JointOrder | None, where: str) -> Any:
    """Reorder a flat keypoint list from its category's joint order to COCO's."""
    if order is None or order == JointOrder():
        return keypoints
    what = f"keypoints (x, y, score of the {order.joints} joints that its category names)"
    return order.to_coco(parse_joints(keypoints, order.joints, where, what).tolist())


def _joint_warning(order: JointOrder | None) -> str:
    """Return a warning about unrecognised or missing joints, or "" if there are none."""
    if order is None:
        return "the joints do not have COCO's names and were assumed to be in its order; if not, name them as COCO does"
    return f"the file has no {', '.join(order.missing)}; these joints were given the score 0" if order.missing else ""


def _build_annotations(persons: Sequence[Mapping[str, Any]], names: Sequence[str]) -> dict[str, Any]:
    """Build an annotation file for the images `names`, with 1-based annotation IDs and all required fields."""
    images = [{"id": number, "file_name": name} for number, name in enumerate(names)]
    annotations = []
    for number, person in enumerate(persons, 1):
        keypoints = np.reshape(person["keypoints"], (-1, 3))
        box = person.get("bbox") or xyxy_to_xywh(keypoint_boxes(keypoints[None])[0])
        counted = {"num_keypoints": int((keypoints[:, 2] > 0).sum()), "area": box[2] * box[3], "iscrowd": 0}
        annotations.append({"id": number, **person, "bbox": box, **counted})
    skeleton = [[one + 1, other + 1] for one, other in BONES]
    category = {"id": PERSON, "name": "person", "keypoints": list(COCO17), "skeleton": skeleton}
    return {"images": images, "annotations": annotations, "categories": [category]}
