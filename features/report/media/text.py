"""Text and labels on images, with sizes scaled to the image."""

from dataclasses import dataclass

import cv2
import numpy as np

from features.report.colours import Colour

FONT = cv2.FONT_HERSHEY_SIMPLEX
WHITE: Colour = (255, 255, 255)
BLACK: Colour = (20, 20, 20)
# OpenCV font scales. Smaller text is illegible, and larger text hides the image.
MIN_FONT_SCALE, MAX_FONT_SCALE = 0.3, 1.2


@dataclass(frozen=True)
class Pen:
    """Stroke and font sizes for one image, in pixels.

    line    line width
    dot     keypoint radius
    edge    width of a halo or margin
    font    OpenCV font scale
    weight  stroke width of text
    """

    line: int
    dot: int
    edge: int
    font: float
    weight: int

    @classmethod
    def of(cls, picture: np.ndarray) -> Pen:
        """Return a pen scaled to the shorter side of an image (h, w, 3)."""
        side = min(picture.shape[:2])
        font = min(MAX_FONT_SCALE, max(MIN_FONT_SCALE, side / 900))
        return cls(max(1, round(side / 240)), max(1, round(side / 180)), max(1, side // 400), font, 1 + (font > 0.7))

    @property
    def height(self) -> int:
        """The height of a digit in pixels."""
        return int(cv2.getTextSize("0", FONT, self.font, self.weight)[0][1])

    def width_of(self, text: str) -> int:
        """Return the width of a text in pixels."""
        return int(cv2.getTextSize(text, FONT, self.font, self.weight)[0][0])

    def write(self, picture: np.ndarray, text: str, at: tuple[int, int], colour: Colour = WHITE) -> None:
        """Draw text in place, with its lower left corner at `at` (x, y)."""
        cv2.putText(picture, text, at, FONT, self.font, colour, self.weight, cv2.LINE_AA)


def draw_label(picture: np.ndarray, text: str, at: tuple[int, int], colour: Colour, pen: Pen) -> None:
    """Draw text on a filled background, with its lower left corner at `at` (x, y), shifted to fit in the image."""
    width, height = pen.width_of(text) + 2 * pen.edge + 1, pen.height + 2 * pen.edge + 1
    x = max(0, min(at[0], picture.shape[1] - width))
    y = max(height, min(at[1], picture.shape[0]))
    cv2.rectangle(picture, (x, y - height), (x + width - 1, y - 1), colour, cv2.FILLED)
    pen.write(picture, text, (x + pen.edge, y - pen.edge - 1), contrast_colour(colour))


def contrast_colour(colour: Colour) -> Colour:
    """Return black or white, whichever has more contrast on `colour` (WCAG 2 relative luminance)."""
    linear = [value / 255 / 12.92 if value <= 10 else ((value / 255 + 0.055) / 1.055) ** 2.4 for value in colour]
    luminance = 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]
    return BLACK if luminance > 0.18 else WHITE
