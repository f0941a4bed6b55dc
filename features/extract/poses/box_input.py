"""What the recipes share whose network is either top-down or one-stage."""

from typing import TYPE_CHECKING, Self

import numpy as np

from features.extract.boxes.recipe import BoxesRecipe
from features.extract.poses.backend import PoseBackendRecipe
from features.extract.poses.top_down import Origins, is_person_box, require_boxes, require_origins
from features.recipe import Context


class OptionalBoxesRecipe(PoseBackendRecipe):
    """A pose network that runs on the config's boxes if it is top-down, and else has `boxes: None`."""

    if TYPE_CHECKING:  # subclasses declare the fields, each with its own default and position
        boxes: BoxesRecipe | None
        origins: Origins
        min_score: float

    @property
    def reads(self) -> tuple[str, ...]:
        """The upstream features: boxes, for a top-down network."""
        return () if self.boxes is None else ("boxes",)

    def _count_people(self, boxes: np.ndarray) -> int:
        return int(is_person_box(self, boxes).sum())

    def _with_boxes(self, context: Context) -> Self:
        """Return the top-down recipe. Raises ConfigError if the config has no boxes of the `origins`."""
        boxes = require_boxes(context)
        require_origins(self.origins, boxes, self.backend)
        return self.model_copy(update={"boxes": boxes})
