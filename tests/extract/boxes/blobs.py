"""A detector that, like a network, shrinks each image to a fixed size and then overlooks what is too small."""

from typing import ClassVar

import cv2
import numpy as np

from features.plugin import DETECTOR, BoxBackend, BoxBackendRecipe

INPUT_SIDE, MIN_HEIGHT = 100, 8


class BlobRecipe(BoxBackendRecipe):
    backend: ClassVar[str] = "blobs"
    origin: ClassVar[int] = DETECTOR
    segmentable: ClassVar[bool] = True

    def load(self, machine):
        return Blobs()


class Blobs(BoxBackend):
    """Every bright region is a person, with its brightness as the score."""

    def __init__(self):
        self.calls = []

    def boxes(self, block, found):
        self.calls.append(block.frames.shape[:3])
        return [self.find(frame[..., 0]) for frame in block.frames]

    def find(self, grey):
        regions = cv2.connectedComponentsWithStats((grey > 40).astype(np.uint8))[2][1:]
        rows = [(x, y, x + w, y + h, grey[y + h // 2, x + w // 2] / 255, 0) for x, y, w, h, _ in regions]
        rows = np.float32(rows).reshape(-1, 6)
        return rows[(rows[:, 3] - rows[:, 1]) * INPUT_SIDE / max(grey.shape) >= MIN_HEIGHT]


def draw(boxes, height=240, width=400, level=230):
    frame = np.zeros((height, width, 3), np.uint8)
    for x1, y1, x2, y2 in boxes:
        frame[y1:y2, x1:x2] = level
    return frame


def crowd(people, tall, shift=0):
    """Return the boxes of a row of people. At 400 pixels, the detector sees those who are at least 32 tall."""
    return [(10 + 30 * number + shift, 50, 18 + 30 * number + shift, 50 + tall) for number in range(people)]
