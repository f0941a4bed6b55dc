"""A feature: how fast the fastest part of each frame moves. It is made of the feature `flow`."""

from collections.abc import Mapping
from typing import Any, ClassVar

import numpy as np
from pydantic import Field

from features.plugin import (
    ArraySpec,
    ArtifactWriter,
    Context,
    Extractor,
    FeatureRecipe,
    PlainRecipe,
    Progress,
    VideoInput,
    require_known,
    validate_options,
)


class SpeedRecipe(PlainRecipe, FeatureRecipe, Extractor):
    """The flow says it all, so nothing is decoded. There is no network, so the recipe does the work itself.

    percentile  of the lengths of a frame's vectors: 99 leaves out the fastest hundredth of the pixels
    """

    kind: ClassVar[str] = "speed"
    backend: ClassVar[str] = "percentile"
    reads: ClassVar[tuple[str, ...]] = ("flow",)
    decodes: ClassVar[bool] = False

    percentile: float = Field(99, ge=0, le=100)

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "SpeedRecipe":
        """The recipe for `speed: percentile` or `speed: {percentile: 95}`."""
        if isinstance(choice, str):
            require_known("speed", [choice], ["percentile"], "preset")
            choice = {}
        return validate_options(cls, "speed", choice)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """One number for each frame."""
        return 4 * frames

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write `speed` float32 (rows of the flow,), in pixels per frame. One row of the flow is in memory."""
        out.add(ArraySpec("speed", "float32", (), 4096, ("frame",), "px"))
        flow = video.upstream["flow"]["flow"]
        for row in range(len(flow)):
            lengths = np.hypot(*flow[row])
            out.append("speed", np.array([np.percentile(lengths, self.percentile)], np.float32))
            progress(row + 1)
