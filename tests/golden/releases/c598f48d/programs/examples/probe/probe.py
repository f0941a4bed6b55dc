"""A linear probe on clip features: a cheap reference that a weakly supervised model should beat.

It needs only video-level labels to train. But its settings (the mined half, C and the smoothing) were chosen by
five-fold validation on ShanghaiTech's training videos, with their frame labels. It holds all training clips in memory.
"""

import numpy as np
from scipy.ndimage import gaussian_filter1d
from sklearn.linear_model import LogisticRegression

from features.plugin import Features


def read_clips(video: Features) -> np.ndarray:
    """Return a video's clip features (clips, channels), averaged over crops and of unit length."""
    clips = video.open("clips")["features"][:].mean(1, dtype=np.float32)
    return np.asarray(clips / np.maximum(np.linalg.norm(clips, axis=1, keepdims=True), 1e-12))


def mine_positives(bag: np.ndarray, normal: np.ndarray) -> np.ndarray:
    """Return the half of an abnormal video's clips that is least similar to any normal clip."""
    return bag[np.argsort((bag @ normal.T).max(axis=1))[: (len(bag) + 1) // 2]]


class Probe:
    """Logistic regression with negative mining, smoothed over a sixteenth of the video."""

    reads = ("clips",)
    supervision = "videos"

    def fit(self, videos: list[Features]) -> dict[str, np.ndarray]:
        """Separate the mined clips from those of the normal videos."""
        bags = [(read_clips(video), video.annotation.abnormal) for video in videos if video.annotation]
        normal = np.concatenate([bag for bag, abnormal in bags if not abnormal])
        clips = np.concatenate([normal, *(mine_positives(bag, normal) for bag, abnormal in bags if abnormal)])
        model = LogisticRegression(C=10, class_weight="balanced", max_iter=200)
        return {"weights": model.fit(clips - clips.mean(0), np.arange(len(clips)) >= len(normal)).coef_[0]}

    def score(self, state: dict[str, np.ndarray], video: Features) -> np.ndarray:
        """Return one score per clip."""
        scores = read_clips(video) @ state["weights"]
        return np.asarray(gaussian_filter1d(scores, len(scores) / 16))
