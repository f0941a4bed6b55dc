"""The `clips` backend `probe`, whose channel 0 is the planted signal. It is a plug-in, so that it can take crops."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar

import numpy as np

from features.extract.clips.networks.base import Embed, NetworkRecipe


class ProbeRecipe(NetworkRecipe):
    """Channel 0 follows the fraction of bright frames in a clip, with a little noise. The others are noise."""

    backend: ClassVar[str] = "probe"
    uses_gpu: ClassVar[bool] = False
    untrained: ClassVar[bool] = False

    dimensions: int = 64

    def _find_weights(self, *_: Any) -> dict:
        return {}

    def networks(self, device: str) -> Mapping[str, Embed]:
        return {"rgb": self._embed}

    def _embed(self, clips: np.ndarray) -> np.ndarray:
        brightness = clips.mean(axis=(1, 3, 4))
        seeds = np.abs(1e6 * brightness.sum(axis=1)).astype(int)
        rows = np.stack([np.random.default_rng(seed).random(self.dimensions) / 10 for seed in seeds])
        rows[:, 0] = 0.05 + 0.8 * (brightness > 0).mean(axis=1) + rows[:, 1] / 2
        return rows.astype(np.float32)


def register(folder: Path) -> None:
    """Make the backend known to programs that have `folder` on their import path."""
    (metadata := folder / "probe-0.dist-info").mkdir(parents=True, exist_ok=True)
    (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: probe\nVersion: 0\n")
    (metadata / "entry_points.txt").write_text(f"[features.clips]\nprobe = {__name__}:ProbeRecipe\n")
