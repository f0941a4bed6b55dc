"""The `transformers` backend: ViTPose and related top-down pose networks from the Hugging Face Hub."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.datasets.keypoints import COCO17
from features.errors import WeightsError
from features.extract.adapters import huggingface
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine, VideoInput
from features.extract.poses.backend import FramePoses, PoseBackend, PoseBackendRecipe
from features.extract.poses.top_down import (
    CROPS_PER_FRAME,
    Origins,
    estimate_in_boxes,
    is_person_box,
    require_boxes,
    require_origins,
)
from features.extract.runtime.devices import inference
from features.recipe import Context, Weights

SIDES = {"l": "left", "r": "right"}
MIN_IMAGE_HEIGHT = 4  # minimum image height in pixels


class TransformersPoseRecipe(huggingface.HubRecipe, PoseBackendRecipe):
    """A Hugging Face top-down pose network, which runs on `boxes`.

    origins    which boxes to use: `detector` (people only), `motion` or `imported`
    min_score  minimum score of a detected person; no effect below the `score` of `boxes`
    """

    task: ClassVar[str] = "PoseEstimation"
    reads: ClassVar[tuple[str, ...]] = ("boxes",)
    worker: ClassVar[str] = "features.extract.poses.transformers:TransformersTopDown"
    segmentable: ClassVar[bool] = True

    boxes: BoxesRecipe
    origins: Origins = ("detector",)
    min_score: float = Field(0.3, ge=0, le=1)

    def _count_people(self, boxes: np.ndarray) -> int:
        return int(is_person_box(self, boxes).sum())

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, looking up the model and using the config's boxes."""
        recipe = super().configured({**parameters, "boxes": require_boxes(context)}, context)
        require_origins(recipe.origins, recipe.boxes, cls.backend)
        return recipe


class TransformersTopDown(PoseBackend):
    """Estimates one pose per box. transformers crops the boxes and decodes the heatmaps."""

    recipe: TransformersPoseRecipe

    def __init__(self, recipe: TransformersPoseRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.network = recipe.built().to(machine.device)
        require_coco_joints(recipe.model, self.network.config.num_labels)
        self.reader = huggingface.load_image_processor(recipe.model)
        # ViTPose+ has one expert per training dataset; the first is COCO's.
        experts = getattr(getattr(self.network.config, "backbone_config", None), "num_experts", 1)
        self.several = experts > 1

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Yield each frame's poses in the order of its boxes, keeping one block of frames in memory."""
        return estimate_in_boxes(self.recipe, video, self.machine.batch, self.persons)

    def persons(self, frames: np.ndarray | Sequence[np.ndarray], boxes: Sequence[np.ndarray]) -> list[np.ndarray]:
        """Return float32 keypoints (k, 17, 3) in frame pixels for each RGB frame and its boxes (k, 4 or more).

        Boxes are batched across frames.
        """
        pairs = [(frame, box[:4]) for frame, rows in zip(frames, boxes, strict=True) for box in rows]
        keypoints = np.empty((len(pairs), len(COCO17), 3), np.float32)
        size = CROPS_PER_FRAME * self.machine.batch
        for start in range(0, len(pairs), size):
            keypoints[start : start + size] = self._joints(pairs[start : start + size])
        return np.split(keypoints, np.cumsum([len(rows) for rows in boxes])[:-1])

    def _joints(self, pairs: Sequence[tuple[np.ndarray, np.ndarray]]) -> list[np.ndarray]:
        """Return keypoints (17, 3) for each (frame, box) pair."""
        import torch

        boxes = [[[x1, y1, x2 - x1, y2 - y1]] for x1, y1, x2, y2 in (box.tolist() for _, box in pairs)]
        images = [_pad_height(frame) for frame, _ in pairs]
        inputs = self.reader(images, boxes=boxes, input_data_format="channels_last", return_tensors="pt")
        inputs = inputs.to(self.machine.device)
        if self.several:
            inputs["dataset_index"] = torch.zeros(len(pairs), dtype=torch.long, device=self.machine.device)
        with inference(self.machine.device, self.recipe.precision):
            results = self.network(**inputs)
            people = self.reader.post_process_pose_estimation(results, boxes=boxes)
        return [np.column_stack([person["keypoints"].numpy(), person["scores"].numpy()]) for (person,) in people]


def require_coco_joints(model: Weights, count: int) -> None:
    """Raise WeightsError unless the model has the COCO keypoints. They may be unnamed or spelled like `L_Eye`."""
    names = [name.lower().split("_") for name in huggingface.read_class_names(model).values()]
    joints = tuple("_".join([SIDES.get(first, first), *rest]) for first, *rest in names)
    if joints not in ((), COCO17) or count != len(COCO17):
        examples = f": {', '.join(joints[:5])}, ..." if joints else ""
        raise WeightsError(f"{model.name} has {count} joints{examples}; use a network for COCO's 17")


def _pad_height(frame: np.ndarray) -> np.ndarray:
    """Pad a frame with black rows if it is so short that transformers would mistake its rows for channels."""
    missing = max(0, MIN_IMAGE_HEIGHT - len(frame))
    return np.pad(frame, ((0, missing), (0, 0), (0, 0))) if missing else frame
