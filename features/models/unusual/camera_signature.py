"""The signature that identifies a camera, and the matching of videos to cameras by their background."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

import cv2
import numpy as np

from features.models.base import Features

MIN_SIMILARITY = 0.5  # minimum background correlation for the same camera; different scenes reach at most 0.2
MAX_SHIFT_PIXELS = 6  # tolerated camera shift, in pixels of the background image


@dataclass(frozen=True)
class CameraSignature:
    """The signature that identifies a camera.

    name   identifier shared by the videos of one camera, or "" if the dataset provides none
    view   uint8 (height, width): the background image; None if the `motion` feature is not used
    shape  frame height and width; videos of different sizes never match
    """

    name: str = ""
    view: np.ndarray | None = None
    shape: tuple[int, int] = (0, 0)

    def alike(self, other: "CameraSignature") -> float:
        """Return the similarity of two cameras in -1..1, by name if either has one, else by background."""
        if self.shape != other.shape:
            return -1.0
        if self.name or other.name or self.view is None or other.view is None:
            return 1.0 if self.name == other.name else -1.0
        inner = _edge_map(self.view)[MAX_SHIFT_PIXELS:-MAX_SHIFT_PIXELS, MAX_SHIFT_PIXELS:-MAX_SHIFT_PIXELS]
        return float(cv2.matchTemplate(_edge_map(other.view), inner, cv2.TM_CCOEFF_NORMED).max())


def match_camera(
    camera: CameraSignature, known: Sequence[CameraSignature], least: float = MIN_SIMILARITY
) -> int | None:
    """Return the index of the most similar `known` camera, or None if its similarity is below `least`."""
    similarities = [camera.alike(other) for other in known]
    best = int(np.argmax(similarities)) if similarities else 0
    return best if similarities and similarities[best] >= least else None


def _edge_map(view: np.ndarray) -> np.ndarray:
    """Return a contrast-normalised high-pass image, which is robust to changes in lighting."""
    grey = view.astype(np.float32)
    detail = grey - cv2.GaussianBlur(grey, (0, 0), 4)
    strength = np.sqrt(cv2.GaussianBlur(detail**2, (0, 0), 6))
    return np.asarray(detail / (strength + 2))


def read_signature(video: Features, kinds: Collection[str]) -> CameraSignature:
    """Return the signature of a video's camera. It has a background image if `motion` is among the features `kinds`."""
    shape = (video.height, video.width)
    if "motion" not in kinds:
        return CameraSignature(video.camera, None, shape)
    with video.open("motion") as motion:
        return CameraSignature(video.camera, motion["view"][:], shape)
