"""A zero-shot detector: it compares clip embeddings with two prompts, and has no `fit`."""

from pathlib import Path

import numpy as np

from features.extract.clips.text import embed_text
from features.plugin import Features


class Prompts:
    """Scores a clip by its cosine similarity to the abnormal prompt, minus that to the normal one."""

    reads = ("clips",)

    def __init__(self, weights: Path, abnormal: str, normal: str) -> None:
        self.text = embed_text([abnormal, normal], weights)

    def score(self, video: Features) -> np.ndarray:
        """Return one score per clip."""
        clips = video.open("clips")["features"][:].mean(1)
        return np.asarray(clips @ (self.text[0] - self.text[1]) / np.linalg.norm(clips, axis=1))
