"""Labels of several videos, and noisy scores that follow them."""

import numpy as np


def labelled(videos, frames=30):
    return {f"v{number}": (np.arange(frames) >= 20).astype(np.int8) * (number % 2) for number in range(videos)}


def scored(labels, gain, seed):
    rng = np.random.default_rng(seed)
    return {video: gain * row + rng.normal() + rng.normal(0, 0.3, len(row)) for video, row in labels.items()}
