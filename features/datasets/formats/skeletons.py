"""Mapping of other skeletons to the 17 COCO joints, by joint names or by joint count."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from features.datasets.keypoints import COCO17

# Number of joints -> the skeleton of that size whose first 17 joints are COCO's.
EXTENDED_SKELETONS = {23: "COCO with feet", 26: "Halpe", 68: "Halpe without face", 133: "COCO-WholeBody", 136: "Halpe"}
_BODY_PARTS = "eye|ear|shoulder|elbow|wrist|hip|knee|ankle"
_SIDED = re.compile(rf"(left|right|l|r|)({_BODY_PARTS})(left|right|l|r|)")


@dataclass(frozen=True)
class JointOrder:
    """The positions of the COCO joints in a file's skeleton.

    joints   number of joints per pose in the file
    sources  for each COCO joint, its index in the file; None if the file lacks it
    """

    joints: int = len(COCO17)
    sources: tuple[int | None, ...] = tuple(range(len(COCO17)))

    @classmethod
    def from_names(cls, names: Sequence[Any]) -> JointOrder | None:
        """Infer the order from joint names; None if no name is a COCO joint, or a joint is repeated."""
        mapped = [(coco_name(str(name)), index) for index, name in enumerate(names)]
        indices = {name: index for name, index in mapped if name}
        if not indices or len(indices) < sum(bool(name) for name, _ in mapped):
            return None
        if len(names) == len(COCO17) and all(COCO17[index] == name for name, index in indices.items()):
            return cls()  # the unknown names are misspelt, or synonyms
        return cls(len(names), tuple(indices.get(name) for name in COCO17))

    @property
    def missing(self) -> list[str]:
        """The names of COCO's joints that the file lacks."""
        return [name for name, source in zip(COCO17, self.sources, strict=True) if source is None]

    def to_coco(self, keypoints: Sequence[Any]) -> list[Any]:
        """Reorder flat (x, y, score) triples into COCO order. A missing joint is 0, 0, 0."""
        triples = ((0, 0, 0) if source is None else keypoints[3 * source : 3 * source + 3] for source in self.sources)
        return [value for triple in triples for value in triple]


def coco_name(name: str) -> str:
    """Return COCO's name for a joint, or "" if COCO has no such joint.

    >>> coco_name("LShoulder"), coco_name("knee (right)"), coco_name("neck")
    ('left_shoulder', 'right_knee', '')
    """
    letters = re.sub("[^a-z]", "", name[:80].lower())
    if letters == "nose":
        return letters
    match = _SIDED.fullmatch(letters)
    if not match or bool(match[1]) == bool(match[3]):
        return ""
    return f"{'left' if (match[1] or match[3])[0] == 'l' else 'right'}_{match[2]}"
