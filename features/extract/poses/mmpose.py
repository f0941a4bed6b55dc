"""The `mmpose` backend: OpenMMLab top-down and one-stage pose networks, selected by config name and checkpoint."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.datasets.keypoints import COCO17
from features.errors import ConfigError, WeightsError
from features.extract.adapters.openmmlab import OpenMMLabRecipe, config_path, model_type
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine, VideoInput
from features.extract.poses.backend import FramePoses, PoseBackend, estimate_in_frames
from features.extract.poses.box_input import OptionalBoxesRecipe
from features.extract.poses.top_down import CROPS_PER_FRAME, Origins, estimate_in_boxes
from features.recipe import Context

TOP_DOWN, ONE_STAGE = "TopdownPoseEstimator", "BottomupPoseEstimator"


class MmposeRecipe(OpenMMLabRecipe, OptionalBoxesRecipe):
    """An mmpose network. Its config determines how keypoints are decoded.

    A top-down network runs on `boxes`, and a one-stage network on whole frames.

    origins    which boxes to use: `detector` (people only), `motion` or `imported`
    min_score  minimum score of a detected person; no effect below the `score` of `boxes`
    """

    backend: ClassVar[str] = "mmpose"
    segmentable: ClassVar[bool] = True

    boxes: BoxesRecipe | None = None
    origins: Origins = ("detector",)
    min_score: float = Field(0.3, ge=0, le=1)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, looking up `config` and `weights`. A top-down network uses the config's boxes."""
        recipe = super().configured({**parameters, "boxes": None}, context)
        kind = model_type(config_path(recipe.config))
        if kind == ONE_STAGE:
            return recipe
        if kind != TOP_DOWN:
            raise ConfigError(f"config {recipe.config.name} defines a {kind}; use a {TOP_DOWN} or {ONE_STAGE}")
        return recipe._with_boxes(context)

    def load(self, machine: Machine) -> PoseBackend:
        """Load the MMPose network: top-down if person boxes are configured, otherwise one-stage."""
        return MmposeOneStage(self, machine) if self.boxes is None else MmposeTopDown(self, machine)


class _Mmpose(PoseBackend):
    """Shared base of the top-down and one-stage estimators: images and metadata in, instances out."""

    recipe: MmposeRecipe

    def __init__(self, recipe: MmposeRecipe, machine: Machine) -> None:
        from features.extract.adapters.openmmlab_network import OpenMMLabNetwork

        super().__init__(recipe, machine)
        self.network = OpenMMLabNetwork(
            "mmpose", recipe.config, recipe.weights, recipe.seed, machine.device, recipe.precision
        )
        self.joints = self.network.joints()
        if tuple(self.joints["keypoint_id2name"].values()) != COCO17:
            names = ", ".join(self.joints["keypoint_id2name"].values())
            raise WeightsError(f"{recipe.config.name} has the joints {names}; use a network for COCO's 17")
        self.prepare = self.network.preparation("LoadImage")

    def instances(self, pictures: Sequence[Mapping[str, Any]]) -> list[dict[str, np.ndarray]]:
        """Run the network on inputs that each hold a BGR `img` and any other fields its pipeline needs."""
        return self.network.run([self.prepare({**sample, **self.joints}) for sample in pictures])


class MmposeTopDown(_Mmpose):
    """Estimates one pose per box with an mmpose network."""

    def __init__(self, recipe: MmposeRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.persons([np.zeros((64, 64, 3), np.uint8)], [np.array([[0, 0, 64, 64]])])

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Yield each frame's poses in the order of its boxes, keeping one block of frames in memory."""
        return estimate_in_boxes(self.recipe, video, self.machine.batch, self.persons)

    def persons(self, frames: np.ndarray | Sequence[np.ndarray], boxes: Sequence[np.ndarray]) -> list[np.ndarray]:
        """Return float32 keypoints (k, 17, 3) in frame pixels for each RGB frame and its boxes (k, 4 or more).

        Boxes are batched across frames.
        """
        samples = [
            {"img": bgr, "bbox": np.float32(box[None, :4]), "bbox_score": np.ones(1, np.float32)}
            for bgr, rows in zip(map(_rgb_to_bgr, frames), boxes, strict=True)
            for box in rows
        ]
        keypoints = np.empty((len(samples), len(COCO17), 3), np.float32)
        size = CROPS_PER_FRAME * self.machine.batch
        for start in range(0, len(samples), size):
            part = slice(start, start + size)
            keypoints[part] = [_joints(instances)[0] for instances in self.instances(samples[part])]
        return np.split(keypoints, np.cumsum([len(rows) for rows in boxes])[:-1])


class MmposeOneStage(_Mmpose):
    """Estimates poses and their boxes from whole frames."""

    def __init__(self, recipe: MmposeRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.persons([np.zeros((64, 64, 3), np.uint8)])

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Yield each frame's poses by descending box score, keeping one block of frames in memory."""
        return estimate_in_frames(video, self.machine, self.machine.batch, self.persons)

    def persons(self, frames: Sequence[np.ndarray]) -> list[tuple[np.ndarray, np.ndarray]]:
        """Return boxes (k, 5) and keypoints (k, 17, 3) in frame pixels for each RGB frame (h, w, 3)."""
        return [
            self._filter_by_score(instances)
            for instances in self.instances([{"img": _rgb_to_bgr(frame)} for frame in frames])
        ]

    def _filter_by_score(self, instances: Mapping[str, np.ndarray]) -> tuple[np.ndarray, np.ndarray]:
        """Return the boxes and joints of persons that reach `min_score`, by descending score."""
        if "bboxes" not in instances or "bbox_scores" not in instances:
            raise WeightsError(f"{self.recipe.config.name} outputs no person boxes; use a top-down network or RTMO")
        boxes = np.column_stack([instances["bboxes"], instances["bbox_scores"]])
        order = np.argsort(-boxes[:, 4], kind="stable")
        order = order[boxes[order, 4] >= self.recipe.min_score]
        return boxes[order], _joints(instances)[order]


def _joints(instances: Mapping[str, np.ndarray]) -> np.ndarray:
    """Return the keypoints as (k, 17, 3): x, y and score."""
    return np.concatenate([instances["keypoints"], instances["keypoint_scores"][..., None]], axis=2)


def _rgb_to_bgr(frame: np.ndarray) -> np.ndarray:
    return np.ascontiguousarray(frame[..., ::-1])
