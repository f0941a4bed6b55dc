"""Detectors of OpenMMLab's mmdet, by the name of a config and a checkpoint."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.extract.adapters.openmmlab import OpenMMLabRecipe, config_path
from features.extract.adapters.openmmlab_config import declared_classes
from features.extract.boxes.backend import DETECTOR, Block, BoxBackend, NamedClassesRecipe, differs_from_coco
from features.extract.feature import Machine
from features.recipe import Context


class MmdetRecipe(OpenMMLabRecipe, NamedClassesRecipe):
    """A detector. Overlapping boxes are suppressed as its config says.

    floor  boxes with this score or a lower one are dropped
    """

    backend: ClassVar[str] = "mmdet"
    origin: ClassVar[int] = DETECTOR
    worker: ClassVar[str] = "features.extract.boxes.mmdet:Mmdet"

    floor: float = Field(0.05, ge=0, lt=1)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe, with the class names of the config's `metainfo` unless they are COCO's."""
        recipe = super().configured(parameters, context)
        names = recipe.names or declared_classes(config_path(recipe.config))
        return recipe.model_copy(update={"names": names}) if differs_from_coco(names) else recipe


class Mmdet(BoxBackend):
    """Detections of an mmdet network. A first pass finds out whether it can run here."""

    def __init__(self, recipe: MmdetRecipe, machine: Machine) -> None:
        from features.extract.adapters.openmmlab_network import OpenMMLabNetwork

        self.floor, self.batch = recipe.floor, machine.batch
        self.network = OpenMMLabNetwork("mmdet", recipe.config, recipe.weights, recipe.seed, machine.device)
        self.prepare = self.network.preparation("mmdet.LoadImageFromNDArray")
        self.detect([np.zeros((64, 64, 3), np.uint8)])

    def boxes(self, block: Block, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        """One table for each frame, best score first."""
        return self.detect(list(block.frames))

    def detect(self, frames: Sequence[np.ndarray]) -> list[np.ndarray]:
        """float32 (k, 6) for each frame (h, w, 3) RGB: corners in the frame, score, label; best score first."""
        found: list[np.ndarray] = []
        for start in range(0, len(frames), self.batch):
            bgr = [np.ascontiguousarray(frame[..., ::-1]) for frame in frames[start : start + self.batch]]
            prepared = [self.prepare({"img": frame, "img_id": 0}) for frame in bgr]
            found += [self._table(instances) for instances in self.network.run(prepared)]
        return found

    def _table(self, found: Mapping[str, np.ndarray]) -> np.ndarray:
        table = np.column_stack([found[name] for name in ("bboxes", "scores", "labels")]).astype(np.float32)
        table = table[table[:, 4] > self.floor]
        return table[np.argsort(-table[:, 4], kind="stable")]
