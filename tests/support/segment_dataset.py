"""A dataset of precomputed segments and a model for it, with which a whole run takes a fraction of a second."""

import json
from pathlib import Path

import numpy as np

CLIPS = {"clips": {"backend": "import", "provenance": "arnet-segments"}}
CHANNEL = """
import numpy as np

class Channel:
    reads = ("clips",)
    supervision = "videos"

    def __init__(self, channel=0, seed=0):
        self.channel, self.seed = channel, seed

    def fit(self, videos):
        return {"count": len(videos)}

    def score(self, state, video):
        values = video.open("clips")["features"][:].reshape(4, 3)[:, self.channel]
        return (10.0**self.channel * (values + np.sin(self.seed * np.arange(4)))).repeat(16)
"""


def write_segments(root: Path, videos: int = 12, seed: int = 0) -> None:
    """Write 4 test videos and then training videos, each of 4 segments and 3 channels."""
    rng, lists = np.random.default_rng(seed), {"train": [], "test": []}
    for folder in ("clips", "test_frame_mask"):
        (root / folder).mkdir(parents=True, exist_ok=True)
    for number in range(videos):
        abnormal, segments = number % 2, rng.normal(size=(4, 3)).astype(np.float32)
        name = f"01_{number:0{3 + abnormal}}"
        segments[2] += abnormal
        np.save(root / "clips" / f"{name}.npy", segments)
        lists["test" if number < 4 else "train"].append({"name": name, "frames": 64})
        if abnormal and number < 4:
            np.save(root / "test_frame_mask" / f"{name}.npy", np.repeat([0, 0, 1, 0], 16))
    (root / "weak_split.json").write_text(json.dumps(lists))
