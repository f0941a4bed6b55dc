"""Pose networks of Hugging Face's hub, which see one person at a time: ViTPose and its kin, by `transformers`."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.datasets.people import COCO17
from features.errors import WeightsError
from features.extract.adapters import huggingface as hub_models
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine, VideoInput
from features.extract.poses.backend import FramePoses, PoseBackend, PoseBackendRecipe
from features.extract.poses.onnx import CROPS_PER_FRAME, Origins, boxes_of, in_boxes, require_origins
from features.extract.runtime.devices import inference
from features.recipe import Context, Weights

SIDES = {"l": "left", "r": "right"}
LEAST = 4  # rows of a picture


class TransformersRecipe(hub_models.HubRecipe, PoseBackendRecipe):
    """A network for one person at a time, which is shown `boxes`.

    origins    which boxes are used: those of a `detector` (persons alone), of `motion`, `imported` ones
    min_score  least score of a person's box; boxes of motion and imported ones have none
    """

    task: ClassVar[str] = "PoseEstimation"
    reads: ClassVar[tuple[str, ...]] = ("boxes",)
    worker: ClassVar[str] = "features.extract.poses.transformers:TopDown"

    boxes: BoxesRecipe
    origins: Origins = ("detector",)
    min_score: float = Field(0.3, ge=0, le=1)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe, with the model by name and the config's boxes."""
        recipe = super().configured({**parameters, "boxes": boxes_of(context)}, context)
        require_origins(recipe.origins, recipe.boxes, cls.backend)
        return recipe


class TopDown(PoseBackend):
    """Poses in the boxes of each frame. Where there is no box, there is nobody.

    The library cuts the boxes out, and reads the joints from the heat maps.
    """

    recipe: TransformersRecipe

    def __init__(self, recipe: TransformersRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.network = recipe.built().to(machine.device)
        require_joints(recipe.model, self.network.config.num_labels)
        self.reader = hub_models.picture_reader(recipe.model)
        # ViTPose+ has a part for each data set that it was trained on. The first one is for COCO.
        experts = getattr(getattr(self.network.config, "backbone_config", None), "num_experts", 1)
        self.several = experts > 1

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Persons in the order of their boxes; a block of frames in memory at a time."""
        return in_boxes(self.recipe, video, self.machine.batch, self.persons)

    def persons(self, frames: np.ndarray | Sequence[np.ndarray], boxes: Sequence[np.ndarray]) -> list[np.ndarray]:
        """float32 (k, 17, 3) for each frame (h, w, 3) RGB and its boxes (k, 4 or more), in pixels of the frame.

        Boxes of all frames share the batches.
        """
        pairs = [(frame, box[:4]) for frame, rows in zip(frames, boxes, strict=True) for box in rows]
        found = np.empty((len(pairs), len(COCO17), 3), np.float32)
        size = CROPS_PER_FRAME * self.machine.batch
        for start in range(0, len(pairs), size):
            found[start : start + size] = self._joints(pairs[start : start + size])
        return np.split(found, np.cumsum([len(rows) for rows in boxes])[:-1])

    def _joints(self, pairs: Sequence[tuple[np.ndarray, np.ndarray]]) -> list[np.ndarray]:
        """(17, 3) for each picture with one box."""
        import torch

        places = [[[x1, y1, x2 - x1, y2 - y1]] for x1, y1, x2, y2 in (box.tolist() for _, box in pairs)]
        pictures = [_tall(frame) for frame, _ in pairs]
        given = self.reader(pictures, boxes=places, input_data_format="channels_last", return_tensors="pt")
        given = given.to(self.machine.device)
        if self.several:
            given["dataset_index"] = torch.zeros(len(pairs), dtype=torch.long, device=self.machine.device)
        with inference(self.machine.device):
            results = self.network(**given)
            people = self.reader.post_process_pose_estimation(results, boxes=places)
        return [np.column_stack([one["keypoints"].numpy(), one["scores"].numpy()]) for (one,) in people]


def require_joints(model: Weights, count: int) -> None:
    """Raise WeightsError unless a model's joints are COCO's. It may call them `L_Eye`, or not name them."""
    names = [name.lower().split("_") for name in hub_models.classes(model).values()]
    joints = tuple("_".join([SIDES.get(first, first), *rest]) for first, *rest in names)
    if joints not in ((), COCO17) or count != len(COCO17):
        said = f": {', '.join(joints[:5])}, ..." if joints else ""
        raise WeightsError(f"{model.name} gives {count} joints{said}; name a network for COCO's 17")


def _tall(frame: np.ndarray) -> np.ndarray:
    """The frame with black rows below, if it has so few rows that the library takes them for colours."""
    missing = max(0, LEAST - len(frame))
    return np.pad(frame, ((0, missing), (0, 0), (0, 0))) if missing else frame
