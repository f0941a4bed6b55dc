"""Example feature: the speed of the fastest motion in each frame, derived from `flow`."""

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
    """A percentile of the flow magnitude. It needs no video or network, so the recipe is its own extractor.

    percentile  percentile of each frame's flow magnitudes; 99 ignores the fastest 1% of the pixels
    """

    kind: ClassVar[str] = "speed"
    backend: ClassVar[str] = "percentile"
    reads: ClassVar[tuple[str, ...]] = ("flow",)
    decodes: ClassVar[bool] = False
    image_arrays: ClassVar[tuple[str, ...]] = ()

    percentile: float = Field(99, ge=0, le=100)

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> SpeedRecipe:
        """Build the recipe for `speed: percentile` or `speed: {percentile: 95}`."""
        if isinstance(choice, str):
            require_known("speed", [choice], ["percentile"], "preset")
            choice = {}
        return validate_options(cls, "speed", choice)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Return the size of one float32 per frame."""
        return 4 * frames

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write `speed`, float32 (flow fields,) in pixels per frame, reading one flow field at a time."""
        out.add(ArraySpec("speed", "float32", (), 4096, ("frame",), "px"))
        flow = video.upstream["flow"]["flow"]
        for row in range(len(flow)):
            lengths = np.hypot(*flow[row])
            out.append("speed", np.array([np.percentile(lengths, self.percentile)], np.float32))
            progress(row + 1)
