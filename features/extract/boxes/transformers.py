"""Detectors of Hugging Face's hub: DETR, RT-DETR, YOLOS and their kin, by `transformers`."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.errors import ConfigError
from features.extract.adapters import huggingface as hub_models
from features.extract.boxes.backend import DETECTOR, Block, BoxBackend, BoxBackendRecipe
from features.extract.feature import Machine
from features.extract.pretrained.weights import is_placeholder
from features.extract.runtime.devices import inference
from features.recipe import Context
from features.validation import only_known

# The usual detector where classes matter. With this side it finds the same vehicles as with its own, in a third of the
# time.
DETR = {"backend": "transformers", "model": "facebook/detr-resnet-50", "side": 480}
MAX_SIDE = 4096


class TransformersRecipe(hub_models.HubRecipe, BoxBackendRecipe):
    """A detector. Labels are the numbers of its classes.

    side   length of the picture's shorter side in pixels, for more speed; None: as the model's files say
    floor  boxes with this score or a lower one are dropped
    only   names of the classes that are kept, e.g. `[person, bicycle]`; without it, all
    """

    task: ClassVar[str] = "ObjectDetection"
    origin: ClassVar[int] = DETECTOR
    worker: ClassVar[str] = "features.extract.boxes.transformers:Transformers"

    side: int | None = Field(None, ge=32, le=MAX_SIDE)
    floor: float = Field(0.05, ge=0, lt=1)
    only: tuple[str, ...] = ()

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe, with the model by name. Raises ConfigError also for a class that the model does not know."""
        recipe = super().configured(parameters, context)
        if not is_placeholder(recipe.model):
            only_known(recipe.model.name, recipe.only, sorted({*recipe.classes.values()}), "class")
            require_valid_side(recipe.model.name, hub_models.stated(recipe.model), recipe.side)
        return recipe

    @property
    def classes(self) -> Mapping[int, str]:
        """Label -> name. Persons are 1 in DETR, and 0 in others. A model that is missing is planned with COCO's."""
        return super().classes if is_placeholder(self.model) else hub_models.classes(self.model)


class Transformers(BoxBackend):
    """Detections of a network of the hub."""

    def __init__(self, recipe: TransformersRecipe, machine: Machine) -> None:
        self.floor, self.batch, self.device = recipe.floor, machine.batch, machine.device
        self.network = recipe.built().to(machine.device)
        self.reader = hub_models.picture_reader(recipe.model)
        self.size = seen_size(self.reader.size, recipe.side)
        wanted = [label for label, name in recipe.classes.items() if name in recipe.only]
        self.kept = wanted if recipe.only else None

    def boxes(self, block: Block, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        """One table for each frame, best score first."""
        return self.detect(list(block.frames))

    def detect(self, frames: Sequence[np.ndarray]) -> list[np.ndarray]:
        """float32 (k, 6) for each frame (h, w, 3) RGB: corners in the frame, score, label; best score first.

        The frames have one size: a picture that is padded to the size of another gets other boxes.
        """
        found: list[np.ndarray] = []
        for start in range(0, len(frames), self.batch):
            some = list(frames[start : start + self.batch])
            given = self.reader(images=some, size=self.size, input_data_format="channels_last", return_tensors="pt")
            with inference(self.device):
                results = self.network(**given.to(self.device))
                sizes = [frame.shape[:2] for frame in some]
                tables = self.reader.post_process_object_detection(results, threshold=self.floor, target_sizes=sizes)
            found += map(_rows, tables)
        return found if self.kept is None else [rows[np.isin(rows[:, 5], self.kept)] for rows in found]


def require_valid_side(model: str, config: Mapping[str, Any], side: int | None) -> None:
    """Raise ConfigError if RT-DETR or a related network cannot take a square input of this side.

    Each level of its feature pyramid must be exactly twice as large as the next. It also selects its queries among the
    cells of all levels, so there must be enough cells.
    """
    strides = sorted(config.get("feat_strides") or ())
    if side is None or not strides:
        return

    def fits(length: int) -> bool:
        levels = [-(-length // stride) for stride in strides]
        doubling = all(fine == 2 * coarse for fine, coarse in pairwise(levels))
        return doubling and sum(level**2 for level in levels) >= int(config.get("num_queries", 0))

    step = strides[-1]
    valid = [length for length in range(step, MAX_SIDE + 1, step) if fits(length)]
    if valid and not fits(side):
        raise ConfigError(
            f"boxes: {model} needs a side that is a multiple of {step} and at least {valid[0]}, not {side}; "
            f"set side: {min(valid, key=lambda length: abs(length - side))}"
        )


def seen_size(stated: Mapping[str, Any], side: int | None) -> dict[str, int]:
    """The size that a reader is told, with another shorter side. The limit of the longer side changes with it."""
    size = {name: int(value) for name, value in dict(stated).items() if value is not None}
    if side is None:
        return size
    if "shortest_edge" not in size:
        return {"height": side, "width": side}
    limit = size.get("longest_edge", 0) * side // size["shortest_edge"]
    return {"shortest_edge": side} | ({"longest_edge": limit} if limit else {})


def _rows(table: Mapping[str, Any]) -> np.ndarray:
    columns = [table[name].float().cpu().numpy() for name in ("boxes", "scores", "labels")]
    rows = np.column_stack(columns).astype(np.float32)
    return rows[np.argsort(-rows[:, 4], kind="stable")]
