"""Pose networks of OpenMMLab's mmpose, by the name of a config and a checkpoint: top-down and one-stage ones."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.datasets.people import COCO17
from features.errors import ConfigError, WeightsError
from features.extract.adapters.openmmlab import OpenMMLabRecipe, config_path, model_type
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine, VideoInput, block_rows
from features.extract.poses.backend import FramePoses, PoseBackend, PoseBackendRecipe, estimated_rows
from features.extract.poses.onnx import CROPS_PER_FRAME, Origins, boxes_of, in_boxes, require_origins
from features.recipe import Context

TOP_DOWN, ONE_STAGE = "TopdownPoseEstimator", "BottomupPoseEstimator"


class MmposeRecipe(OpenMMLabRecipe, PoseBackendRecipe):
    """A pose network. Joints are read as its config says.

    A top-down network is shown `boxes`, a one-stage network whole frames.

    origins    which boxes are used: those of a `detector` (persons alone), of `motion`, `imported` ones
    min_score  least score of a person's box; boxes of motion and imported ones have none
    """

    backend: ClassVar[str] = "mmpose"

    boxes: BoxesRecipe | None = None
    origins: Origins = ("detector",)
    min_score: float = Field(0.3, ge=0, le=1)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe, with `config` and `weights` by name. The boxes of a top-down network are those of the config."""
        recipe = super().configured({**parameters, "boxes": None}, context)
        kind = model_type(config_path(recipe.config))
        if kind == ONE_STAGE:
            return recipe
        if kind != TOP_DOWN:
            raise ConfigError(f"config {recipe.config.name} is of a {kind}; name one of a {TOP_DOWN} or {ONE_STAGE}")
        boxes = boxes_of(context)
        require_origins(recipe.origins, boxes, cls.backend)
        return recipe.model_copy(update={"boxes": boxes})

    @property
    def reads(self) -> tuple[str, ...]:
        """Boxes, for a top-down network."""
        return () if self.boxes is None else ("boxes",)

    def load(self, machine: Machine) -> PoseBackend:
        """The network with its weights."""
        return OneStage(self, machine) if self.boxes is None else TopDown(self, machine)


class _Mmpose(PoseBackend):
    """What both kinds share: pictures with what is known of them in, instances out."""

    recipe: MmposeRecipe

    def __init__(self, recipe: MmposeRecipe, machine: Machine) -> None:
        from features.extract.adapters.openmmlab_network import OpenMMLabNetwork

        super().__init__(recipe, machine)
        self.network = OpenMMLabNetwork("mmpose", recipe.config, recipe.weights, recipe.seed, machine.device)
        self.joints = self.network.joints()
        if tuple(self.joints["keypoint_id2name"].values()) != COCO17:
            names = ", ".join(self.joints["keypoint_id2name"].values())
            raise WeightsError(f"{recipe.config.name} gives the joints {names}; name a network for COCO's 17")
        self.prepare = self.network.preparation("LoadImage")

    def instances(self, pictures: Sequence[Mapping[str, Any]]) -> list[dict[str, np.ndarray]]:
        """What the network finds in pictures (`img`, BGR) with what else its preparation needs."""
        return self.network.run([self.prepare({**picture, **self.joints}) for picture in pictures])


class TopDown(_Mmpose):
    """Poses in the boxes of each frame. Where there is no box, there is nobody."""

    def __init__(self, recipe: MmposeRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.persons([np.zeros((64, 64, 3), np.uint8)], [np.array([[0, 0, 64, 64]])])

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Persons in the order of their boxes; a block of frames in memory at a time."""
        return in_boxes(self.recipe, video, self.machine.batch, self.persons)

    def persons(self, frames: np.ndarray | Sequence[np.ndarray], boxes: Sequence[np.ndarray]) -> list[np.ndarray]:
        """float32 (k, 17, 3) for each frame (h, w, 3) RGB and its boxes (k, 4 or more), in pixels of the frame.

        Boxes of all frames share the batches.
        """
        pictures = [
            {"img": bgr, "bbox": np.float32(box[None, :4]), "bbox_score": np.ones(1, np.float32)}
            for bgr, rows in zip(map(_bgr, frames), boxes, strict=True)
            for box in rows
        ]
        found = np.empty((len(pictures), len(COCO17), 3), np.float32)
        size = CROPS_PER_FRAME * self.machine.batch
        for start in range(0, len(pictures), size):
            part = slice(start, start + size)
            found[part] = [_joints(instances)[0] for instances in self.instances(pictures[part])]
        return np.split(found, np.cumsum([len(rows) for rows in boxes])[:-1])


class OneStage(_Mmpose):
    """Poses of whole frames, with the boxes that the network gives."""

    def __init__(self, recipe: MmposeRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.persons([np.zeros((64, 64, 3), np.uint8)])

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Persons by falling score of their boxes; a block of frames in memory at a time."""
        for frames in video.blocks(block_rows(video.height, video.width, self.machine.batch)):
            for start in range(0, len(frames), self.machine.batch):
                for boxes, joints in self.persons(list(frames[start : start + self.machine.batch])):
                    yield estimated_rows(boxes, joints), None

    def persons(self, frames: Sequence[np.ndarray]) -> list[tuple[np.ndarray, np.ndarray]]:
        """Boxes (k, 5) and joints (k, 17, 3) in pixels of each frame (h, w, 3) RGB."""
        return [self._sure(instances) for instances in self.instances([{"img": _bgr(frame)} for frame in frames])]

    def _sure(self, instances: Mapping[str, np.ndarray]) -> tuple[np.ndarray, np.ndarray]:
        if "bboxes" not in instances or "bbox_scores" not in instances:
            raise WeightsError(f"{self.recipe.config.name} gives no boxes of persons; name a top-down network, or RTMO")
        boxes = np.column_stack([instances["bboxes"], instances["bbox_scores"]])
        order = np.argsort(-boxes[:, 4], kind="stable")
        order = order[boxes[order, 4] >= self.recipe.min_score]
        return boxes[order], _joints(instances)[order]


def _joints(instances: Mapping[str, np.ndarray]) -> np.ndarray:
    """(k, 17, 3): x, y and score."""
    return np.concatenate([instances["keypoints"], instances["keypoint_scores"][..., None]], axis=2)


def _bgr(frame: np.ndarray) -> np.ndarray:
    return np.ascontiguousarray(frame[..., ::-1])
