"""The `poses` recipe, which combines the frames with a pose estimation backend."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

import numpy as np

from features.errors import ConfigError
from features.extract.costs import POSE_SECONDS, weights_megabytes
from features.extract.cuts import Cuts
from features.extract.feature import Machine, VideoInput, frames_per_block
from features.extract.frames.recipe import FrameBasedRecipe, input_frames_recipe
from features.extract.parameters import parse_entry
from features.extract.poses.backend import PoseBackendRecipe, PoseStatistics
from features.extract.poses.presets import PRESETS
from features.extract.poses.table import BOX, COLUMNS, POSES
from features.extract.pretrained.export_advice import reject_checkpoint_entry
from features.extract.row_sizes import RowArray, RowPerObject
from features.recipe import Context
from features.registry import find, names
from features.store.arrays.invariants import NO_INFINITY, Invariant, probability_invariant
from features.store.artifact import Artifact, ArtifactWriter
from features.validation import require_known

TYPICAL_PEOPLE_PER_FRAME = 6
_SAMPLED_BOXES = 65_536  # a plan reads no more of one video


class PosesRecipe(FrameBasedRecipe, RowPerObject):
    """The keypoints of the people in each frame.

    `estimator` is the backend's recipe.
    """

    kind: ClassVar[str] = "poses"
    backend: ClassVar[str] = "persons"
    image_arrays: ClassVar[tuple[str, ...]] = ()
    memory: ClassVar[int] = 3000

    estimator: PoseBackendRecipe

    @classmethod
    def _expand_name(cls, name: str) -> dict[str, Any]:
        return {"backend": "onnx", "weights": name} if name.endswith(".onnx") else parse_entry("poses", name, PRESETS)

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> PosesRecipe:
        """Build the recipe from a preset, a backend, an ONNX file, or a mapping with a preset or backend."""
        if isinstance(choice, str) and choice.endswith(".onnx"):
            choice = cls._expand_name(choice)
        reject_checkpoint_entry("poses", choice)
        parameters = _apply_preset(parse_entry("poses", choice, PRESETS))
        if "backend" not in parameters:
            raise ConfigError(
                f"the feature 'poses' has no backend; "
                f"set preset: rtmpose, or a backend: {', '.join(sorted(names('poses')))}"
            )
        backend: type[PoseBackendRecipe] = find("poses", str(parameters.pop("backend")))
        return cls(frames=input_frames_recipe(context), estimator=backend.configured(parameters, context))

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Estimated boxes must be near the frame, with scores in 0..1.

        Keypoint scores are not checked, because heatmaps and SimCC can exceed 1. Other programs have their own ranges,
        and a top-down network copies its boxes from `boxes`, which has the ranges of its own backends.
        """
        if not self.checks_values:
            return ()
        if self.estimator.third_party or "boxes" in self.estimator.reads:
            return (NO_INFINITY,)
        corners = Invariant(POSES, BOX[:4], allow_nan=True, near_frame=not self.untrained)
        return NO_INFINITY, corners, probability_invariant(POSES, "box_score")

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame, for a typical number of people."""
        per_person = max(0.008, POSE_SECONDS * weights_megabytes(self.estimator))
        return self.estimator._frame_seconds or TYPICAL_PEOPLE_PER_FRAME * per_person

    @property
    def _row_arrays(self) -> list[RowArray]:
        return [RowArray(POSES, len(COLUMNS) * np.dtype(self.estimator.dtype).itemsize, 0.8)]

    @property
    def _row_source(self) -> str | None:
        return "boxes" if "boxes" in self.estimator.reads else None

    def _count_rows(self, source: Artifact) -> float:
        """Count the boxes that a top-down network selects, in the middle of a long table."""
        boxes = source["boxes"]
        start = max(0, (len(boxes) - _SAMPLED_BOXES) // 2)
        sample = boxes[start : start + _SAMPLED_BOXES]
        return self.estimator._count_people(sample) / max(1, len(sample)) * len(boxes)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Estimate the size as half a dozen rows of 57 values per frame, plus offsets."""
        return frames * (TYPICAL_PEOPLE_PER_FRAME * len(COLUMNS) * np.dtype(self.estimator.dtype).itemsize + 8)

    def load(self, machine: Machine) -> Any:
        """Load the backend and its network."""
        return self.estimator.load(machine)

    @property
    def segmentable(self) -> bool:
        """Whether the backend can work on segments."""
        return self.estimator.segmentable

    def cuts(self, video: VideoInput, machine: Machine) -> Cuts:
        """Cut between blocks, within which people are batched across frames."""
        return Cuts(multiple=frames_per_block(video.height, video.width, machine.batch))

    def finish_join(self, video: VideoInput, segments: Sequence[Artifact], out: ArtifactWriter) -> None:
        """Count the poses of all segments frame by frame, as the extractor does, so that sums round identically."""
        stats = PoseStatistics()
        for table in (segment.table(POSES) for segment in segments):
            for frame in range(table.frames):
                stats.add(table.frame(frame))
        out.note(**stats.notes())


def _apply_preset(entry: dict[str, Any]) -> dict[str, Any]:
    """Merge the entry into its preset's parameters. A different backend replaces them all."""
    name = entry.pop("preset", None)
    if name is None:
        return entry
    require_known("poses", [name], PRESETS, "preset")
    preset = PRESETS[name]
    return preset | entry if entry.get("backend", preset["backend"]) == preset["backend"] else entry
