"""The source frame number on a still, which a user can pass to `--frames`."""

from collections.abc import Sequence

import numpy as np

from features.report.media.text import BLACK, Pen, draw_label
from features.report.view import FrameLayer


def frame_number_layer(source_numbers: Sequence[int]) -> FrameLayer:
    """Return a layer that writes each sampled frame's source number into its upper right corner."""

    def draw(frame: np.ndarray, number: int) -> np.ndarray:
        image = frame.copy()
        draw_label(image, f"frame {source_numbers[number]}", (image.shape[1], 0), BLACK, Pen.of(image))
        return image

    return draw
