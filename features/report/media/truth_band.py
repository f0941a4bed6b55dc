"""The ground truth of a whole video, as a band along the lower edge of a rendered frame."""

import numpy as np

from features.report.annotate import PANEL_COLOUR
from features.report.colours import GREY
from features.report.media.text import WHITE, Pen, draw_label
from features.report.view import FrameLayer

ABNORMAL_COLOUR = (250, 200, 170)


def truth_layer(labels: np.ndarray, below: bool) -> FrameLayer:
    """Return a layer that draws labels (frames,) on the time axis of the score curve, and names an abnormal frame.

    With `below`, the band is appended to the image, so that it hides no part of a curve.
    """

    def draw(picture: np.ndarray, number: int) -> np.ndarray:
        thickness = max(2, len(picture) // 60)
        width = picture.shape[1]
        image = np.pad(picture, ((0, thickness if below else 0), (0, 0), (0, 0)))
        band = image[-thickness:]
        band[:] = PANEL_COLOUR
        first_frames = np.arange(width) * len(labels) // width
        for label, colour in ((-1, GREY), (1, ABNORMAL_COLOUR)):  # pooled, so that a short anomaly stays visible
            band[:, np.logical_or.reduceat(labels == label, first_frames)] = colour
        cursor = round((number + 0.5) / len(labels) * width)
        band[:, cursor : cursor + max(1, width // 480)] = WHITE
        if labels[number] == 1:
            draw_label(image, "labelled abnormal", (0, 0), ABNORMAL_COLOUR, Pen.of(image))
        return image

    return draw
