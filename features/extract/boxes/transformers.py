"""The `transformers` backend: DETR, RT-DETR, YOLOS and related detectors from the Hugging Face Hub."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.errors import ConfigError
from features.extract.adapters import huggingface
from features.extract.boxes.backend import DETECTOR, BoxBackend, BoxBackendRecipe, FrameBlock
from features.extract.boxes.classes import chosen_labels, keep_labels
from features.extract.feature import Machine
from features.extract.pretrained.weights import is_placeholder
from features.extract.runtime.devices import inference
from features.recipe import Context
from features.validation import require_known

# The default detector when classes matter. At this size it finds the same vehicles as at its native size, in a third of
# the time.
DETR = {"backend": "transformers", "model": "facebook/detr-resnet-50", "side": 480}
MAX_SIDE = 4096


class TransformersDetectorRecipe(huggingface.HubRecipe, BoxBackendRecipe):
    """A Hugging Face detector. Labels are the model's class indices.

    side   the input's shorter side in pixels (both sides for RT-DETR), to trade accuracy for speed; None uses the
           model's setting
    floor  score threshold; boxes at or below it are dropped
    only   class names to keep, e.g. `[person, bicycle]`; all by default
    """

    task: ClassVar[str] = "ObjectDetection"
    origin: ClassVar[int] = DETECTOR
    worker: ClassVar[str] = "features.extract.boxes.transformers:TransformersDetector"
    segmentable: ClassVar[bool] = True

    side: int | None = Field(None, ge=32, le=MAX_SIDE)
    floor: float = Field(0.05, ge=0, lt=1)
    only: tuple[str, ...] = ()

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe and look up the model. Raises ConfigError if `only` names a class that the model lacks."""
        recipe = super().configured(parameters, context)
        if not is_placeholder(recipe.model):
            require_known(recipe.model.name, recipe.only, sorted({*recipe.classes.values()}), "class")
            require_valid_side(recipe.model.name, huggingface.read_model_config(recipe.model), recipe.side)
        return recipe

    @property
    def classes(self) -> Mapping[int, str]:
        """Class names by label; person is 1 in DETR and 0 elsewhere. A missing model is planned with COCO's classes."""
        return super().classes if is_placeholder(self.model) else huggingface.read_class_names(self.model)


class TransformersDetector(BoxBackend):
    """Runs a Hugging Face detector."""

    def __init__(self, recipe: TransformersDetectorRecipe, machine: Machine) -> None:
        self.floor, self.batch, self.device = recipe.floor, machine.batch, machine.device
        self.network, self.precision = recipe.built().to(machine.device), recipe.precision
        self.reader = huggingface.load_image_processor(recipe.model)
        self.size = processor_size(self.reader.size, recipe.side)
        # The detector applies `only` itself, because `things` and the labels of events also load it.
        self.kept = chosen_labels(recipe, recipe.only)

    def boxes(self, block: FrameBlock, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        """Return one table per frame, sorted by descending score."""
        return self.detect(list(block.frames))

    def detect(self, frames: Sequence[np.ndarray]) -> list[np.ndarray]:
        """Detect objects in RGB frames (h, w, 3).

        Returns float32 (k, 6) per frame: corners in frame pixels, score and label, sorted by descending score. All
        frames must have the same size, because padding an image changes its boxes.
        """
        detections: list[np.ndarray] = []
        for start in range(0, len(frames), self.batch):
            batch = list(frames[start : start + self.batch])
            inputs = self.reader(images=batch, size=self.size, input_data_format="channels_last", return_tensors="pt")
            with inference(self.device, self.precision):
                results = self.network(**inputs.to(self.device))
                sizes = [frame.shape[:2] for frame in batch]
                tables = self.reader.post_process_object_detection(results, threshold=self.floor, target_sizes=sizes)
            detections += map(_to_rows, tables)
        return [keep_labels(rows, self.kept) for rows in detections]


def require_valid_side(model: str, config: Mapping[str, Any], side: int | None) -> None:
    """Raise ConfigError if RT-DETR or a related network cannot take a square input of this size.

    Each feature pyramid level must be exactly twice as large as the next. The network also selects its queries from the
    cells of all levels, so there must be enough cells.
    """
    strides = sorted(config.get("feat_strides") or ())
    if side is None or not strides:
        return

    def fits(length: int) -> bool:
        """Return whether a side length gives exactly halving feature levels and enough cells for all queries."""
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


def processor_size(stated: Mapping[str, Any], side: int | None) -> dict[str, int]:
    """Return the image processor's `size` with the shorter side set to `side` and the longer side's limit scaled."""
    size = {name: int(value) for name, value in dict(stated).items() if value is not None}
    if side is None:
        return size
    if "shortest_edge" not in size:
        return {"height": side, "width": side}
    limit = size.get("longest_edge", 0) * side // size["shortest_edge"]
    return {"shortest_edge": side} | ({"longest_edge": limit} if limit else {})


def _to_rows(table: Mapping[str, Any]) -> np.ndarray:
    """Convert detections to rows of (x1, y1, x2, y2, score, label), by descending score."""
    columns = [table[name].float().cpu().numpy() for name in ("boxes", "scores", "labels")]
    rows = np.column_stack(columns).astype(np.float32)
    return rows[np.argsort(-rows[:, 4], kind="stable")]
