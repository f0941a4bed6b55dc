"""The mapping from a video's frames to the frames that a camera's model was fitted on."""

from dataclasses import dataclass

import cv2
import numpy as np

IDENTITY = (1.0, 0.0, 0.0, 0.0, 1.0, 0.0)


@dataclass(frozen=True)
class Alignment:
    """An affine map from a video's frames to a camera model's.

    source, target  (height, width) of the video's frames and of the model's
    matrix          the two rows of the map, for (x, y) in fractions of the frame's width and height
    """

    source: tuple[int, int]
    target: tuple[int, int]
    matrix: tuple[float, ...] = IDENTITY

    @property
    def is_identity(self) -> bool:
        """Whether the map changes nothing."""
        return self.source == self.target and self.matrix == IDENTITY

    def inverse(self) -> Alignment:
        """Return the map from the model's frames to the video's."""
        inverted = cv2.invertAffineTransform(np.reshape(self.matrix, (2, 3)))
        return Alignment(self.target, self.source, tuple((inverted.ravel() + 0.0).tolist()))

    def points(self, points: np.ndarray) -> np.ndarray:
        """Map points (..., 2), x and y in pixels."""
        matrix = self._in_pixels(self.source, self.target)
        return np.asarray(points @ matrix[:, :2].T + matrix[:, 2])

    def boxes(self, boxes: np.ndarray) -> np.ndarray:
        """Map boxes (n, 4), x1, y1, x2, y2 in pixels. They stay upright, so a tilt only moves their centres."""
        if self.is_identity:
            return boxes
        centres = self.points((boxes[:, :2] + boxes[:, 2:]) / 2)
        scale = np.linalg.norm(self._in_pixels(self.source, self.target)[:, :2], axis=0)
        half = (boxes[:, 2:] - boxes[:, :2]) / 2 * scale
        return np.column_stack([centres - half, centres + half])

    def image(self, image: np.ndarray, shape: tuple[int, int]) -> np.ndarray:
        """Warp an image or grid of the whole frame, (height, width[, channels]), to the model's view and `shape`."""
        matrix = self._in_pixels((image.shape[0], image.shape[1]), shape)
        matrix[:, 2] += matrix[:, :2].sum(axis=1) / 2 - 0.5  # OpenCV's coordinates refer to pixel centres
        return np.asarray(cv2.warpAffine(image, matrix, shape[::-1], borderMode=cv2.BORDER_REPLICATE))

    def cells(self, grids: np.ndarray) -> np.ndarray:
        """Warp grids (n, rows, columns, ...) of the whole frame to the model's view, by taking the nearest cells."""
        shape = grids.shape[1], grids.shape[2]
        row, column = (np.rint(self.image(index, shape)).astype(np.intp) for index in np.indices(shape, np.float32))
        return np.asarray(grids[:, row, column])

    def velocities(self, motion: np.ndarray, grid: tuple[int, int]) -> np.ndarray:
        """Map the `motion` feature, float32 (n, 2, rows, columns), to the model's view and `grid`."""
        linear = self._in_pixels(self.source, self.target)[:, :2] * min(self.source) / min(self.target)
        fields = np.stack([self.image(field.transpose(1, 2, 0), grid) for field in motion])
        return np.ascontiguousarray((fields @ linear.T).transpose(0, 3, 1, 2), np.float32)

    def _in_pixels(self, source: tuple[int, int], target: tuple[int, int]) -> np.ndarray:
        """Return the map as a matrix (2, 3) between images of these shapes."""
        return np.asarray(np.reshape(self.matrix, (2, 3)) * np.array(target[::-1])[:, None] / (*source[::-1], 1))
