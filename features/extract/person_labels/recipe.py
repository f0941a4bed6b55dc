"""The `person_labels` recipe and extractor, which count each pose's keypoints on anomalous objects."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Literal

import numpy as np

from features.datasets.annotations.object_masks import (
    abnormal_object_ids,
    list_instance_masks,
    read_instances,
    read_mask_size,
    read_tracks,
)
from features.datasets.keypoints import to_openpose18
from features.errors import DatasetError, SourceError
from features.extract.feature import Extractor, FeatureRecipe, PlainRecipe, Progress, VideoInput
from features.extract.parameters import option_names, validate_options
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import JOINTS, POSES
from features.extract.row_sizes import RowArray, RowPerObject
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import Table
from features.store.artifact import ArtifactWriter
from features.store.chunks.tables import with_small_chunks
from features.validation import FeatureMissing, require_known

ABNORMAL_JOINTS = "abnormal_joints"
# A checksum covers a multiple of this many rows, if they fit in 16 MiB. Content digests depend on it.
_BLOCK_UNIT_ROWS = 65_536


def mask_paths(video: VideoInput) -> list[Path]:
    """Return the paths of a video's instance masks, one per source frame.

    Raises SourceError if the masks or the object list are missing, or the mask count differs from the frame count.
    """
    name = video.names[0]
    for role, problem in (
        ("masks", "a list of abnormal objects but no instance masks"),
        ("tracks", "masks but no list"),
    ):
        if role not in video.files:
            raise SourceError(f"{name} has {problem}; provide both masks and tracks files, or neither")
    paths = list_instance_masks(video.files["masks"])
    if len(paths) != video.index.frames:
        raise SourceError(
            f"{name} has {video.index.frames} frames, but {video.files['masks']} has {len(paths)} masks; "
            "provide the masks of this exact video"
        )
    return paths


def count_abnormal_joints(keypoints: np.ndarray, instances: np.ndarray, abnormal: Sequence[int]) -> np.ndarray:
    """Count how many of each person's 18 OpenPose keypoints (with the neck) are on anomalous objects, as int16.

    keypoints  (persons, 17, 2 or more): x, y in mask pixels, rounded down and clamped to the mask
    instances  uint8 (height, width): the instance ID of each pixel
    abnormal   IDs of the anomalous instances
    """
    height, width = instances.shape
    points = np.floor(to_openpose18(keypoints)[..., :2]).clip(0, (width - 1, height - 1)).astype(np.intp)
    joints: np.ndarray = np.isin(instances[points[..., 1], points[..., 0]], abnormal).sum(axis=-1)
    return joints.astype(np.int16)


TYPICAL_PEOPLE_PER_FRAME = 8


class PersonLabelsRecipe(PlainRecipe, FeatureRecipe, Extractor, RowPerObject):
    """The number of each person's 18 keypoints that fall on objects labelled as anomalous.

    A video without `masks` and `tracks` files is normal, and all its counts are 0.

    rule  the frames in which an object is anomalous: `inclusive` covers its first to its last frame, as in the
          dataset's own labels; `published` excludes the last frame (orhir/STG-NF @edb5f32, utils/pose_utils.py)
    """

    kind: ClassVar[str] = "person_labels"
    backend: ClassVar[str] = "masks"
    image_arrays: ClassVar[tuple[str, ...]] = ()
    reads: ClassVar[tuple[str, ...]] = ("poses",)
    roles: ClassVar[tuple[str, ...]] = ("masks", "tracks")
    decodes: ClassVar[bool] = False

    poses: PosesRecipe
    rule: Literal["inclusive", "published"] = "inclusive"

    @classmethod
    def _expand_name(cls, name: str) -> dict[str, Any]:
        return {"rule": name}

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> PersonLabelsRecipe:
        """Build the recipe from `inclusive`, `published`, or a mapping with `rule`."""
        entry = cls._expand_name(choice) if isinstance(choice, str) else dict(choice)
        if "poses" not in context.recipes:
            raise FeatureMissing("the feature 'person_labels' needs 'poses'")
        require_known("person_labels", entry, option_names(cls))
        return validate_options(cls, "person_labels", {"poses": context.recipes["poses"], **entry})

    @property
    def _row_arrays(self) -> list[RowArray]:
        return [RowArray(ABNORMAL_JOINTS, 2, 0.02)]

    @property
    def _row_source(self) -> str:
        return "poses"

    @property
    def _has_frame_offsets(self) -> bool:
        return False

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Estimate the size as one byte per person."""
        return frames * TYPICAL_PEOPLE_PER_FRAME

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write one count per pose. Masks are read only for frames with both people and anomalous objects."""
        out.add(with_small_chunks(ArraySpec(ABNORMAL_JOINTS, "int16", (), _BLOCK_UNIT_ROWS, ("row",))))
        poses = video.upstream["poses"].table(POSES)
        counts = np.zeros(len(poses), np.int16)
        if set(self.roles) & set(video.files):
            try:
                counts = self._counts(video, poses, progress)
            except DatasetError as error:
                raise SourceError(str(error)) from None
        out.append(ABNORMAL_JOINTS, counts)
        out.note(poses=len(counts), on_abnormal_objects=int((counts > 0).sum()))
        progress(video.frames)

    def _counts(self, video: VideoInput, poses: Table, progress: Progress) -> np.ndarray:
        """Return the int16 (rows,) count of anomalous keypoints of each pose."""
        masks = mask_paths(video)
        objects = read_tracks(video.files["tracks"])
        # Masks are cropped to their smallest height and width, as in orhir/STG-NF @edb5f32, utils/pose_utils.py.
        height, width = np.min([read_mask_size(mask) for mask in masks], axis=0)
        scale = np.divide(video.index.unstretched_size[::-1], [video.width, video.height])
        counts = np.zeros(len(poses), np.int16)
        for frame, source_frame in enumerate(video.numbers.tolist()):
            abnormal = abnormal_object_ids(objects, source_frame, last_included=self.rule == "inclusive")
            rows = slice(*poses.frame_offsets[frame : frame + 2])
            if abnormal and rows.stop > rows.start:
                keypoints = poses.values[rows, JOINTS].astype(np.float64).reshape(-1, 17, 3)[..., :2] * scale
                instances = read_instances(masks[source_frame])[:height, :width]
                counts[rows] = count_abnormal_joints(keypoints, instances, abnormal)
            progress(frame + 1)
        return counts
