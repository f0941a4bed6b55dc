"""Detection of the person categories in a COCO file, and of their joint order."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from features.datasets.formats.skeletons import JointOrder, coco_name
from features.datasets.keypoints import COCO17

PERSON = 1  # COCO's own ID
_PERSON_NAME = re.compile(r"(?<![a-z])(persons?|people|humans?|pedestrians?)(?![a-z])", re.IGNORECASE)
_LIMB_JOINTS = frozenset(COCO17[5:])

# Category ID -> its joint order; None if the joint names do not determine it.
PersonCategories = dict[Any, JointOrder | None]


def person_categories(categories: Sequence[Mapping[str, Any]]) -> PersonCategories:
    """Return the person categories of an annotation file.

    A category qualifies by its name or by having human limb joints. Categories without joints are ignored if another
    one has joints. If none qualifies, the only category with joints is used, or else COCO's person ID.
    """
    with_joints = [category for category in categories if _joint_names(category)]
    people = [category for category in with_joints or categories if _is_person(category)]
    if not people:
        alone = len(with_joints) == 1 and not any(map(_is_person, categories))
        people = with_joints if alone else [each for each in categories if each.get("id") == PERSON]
    return {category.get("id", PERSON): _joint_order(category) for category in people} or {PERSON: JointOrder()}


def result_categories(entries: Sequence[Mapping[str, Any]]) -> PersonCategories:
    """Return the person category of a file without categories: COCO's ID, or 0 if all entries use that."""
    used = {entry.get("category_id", PERSON) for entry in entries}
    return {0 if used == {0} else PERSON: JointOrder()}


def _joint_names(category: Mapping[str, Any]) -> Sequence[Any]:
    names = category.get("keypoints")
    return names if isinstance(names, list) else ()


def _is_person(category: Mapping[str, Any]) -> bool:
    """Return whether a COCO category describes people, judging by its joints or its name."""
    has_limbs = {coco_name(str(name)) for name in _joint_names(category)} >= _LIMB_JOINTS
    return has_limbs or bool(_PERSON_NAME.search(str(category.get("name", ""))))


def _joint_order(category: Mapping[str, Any]) -> JointOrder | None:
    """Return the category's joint order: COCO's if it names no joints, None if they are unrecognised."""
    names = _joint_names(category)
    return JointOrder.from_names(names) if names else JointOrder()
