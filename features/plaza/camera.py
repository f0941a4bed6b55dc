"""The plaza's cameras: a pinhole camera on a mast that looks down at the square, and a drone.

World coordinates are in meters: x to the right, y away from the camera, z up. The ground is z = 0 and the camera is at
x = y = 0. Image coordinates are in pixels: x to the right, y down, and (0, 0) is the center of the first pixel.

Drone footage is a crop that moves over the image of a static camera in whole pixels. Nothing is interpolated, so the
ground truth stays exact.
"""

from dataclasses import dataclass

import numpy as np

MAST_METRES = 4.0
PITCH = np.deg2rad(16.0)
# Focal length as a multiple of the image height. People are 32 to 90 pixels tall in a 240-pixel image.
FOCAL = 380 / 240


@dataclass(frozen=True)
class Camera:
    """A pinhole camera with frames of `width` x `height` pixels."""

    width: int
    height: int

    @property
    def focal(self) -> float:
        """Focal length in pixels."""
        return FOCAL * self.height

    def project(self, points: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Project world points (..., 3) to image points (..., 2) and depths (...) along the optical axis, in meters."""
        x, y, z = points[..., 0], points[..., 1], points[..., 2] - MAST_METRES
        depth = y * np.cos(PITCH) - z * np.sin(PITCH)
        up = y * np.sin(PITCH) + z * np.cos(PITCH)
        scale = self.focal / np.maximum(depth, 0.1)
        image = np.stack([x * scale + (self.width - 1) / 2, (self.height - 1) / 2 - up * scale], axis=-1)
        return image, depth

    def rays(self, oversampling: int) -> np.ndarray:
        """Return ray directions (h * k, w * k, 3), with k x k rays per pixel for k = `oversampling`."""
        step = 1 / oversampling
        columns = (np.arange(self.width * oversampling) + 0.5) * step - self.width / 2
        rows = (np.arange(self.height * oversampling) + 0.5) * step - self.height / 2
        right, down = np.meshgrid(columns / self.focal, rows / self.focal)
        ahead = np.cos(PITCH) - down * np.sin(PITCH)
        up = -np.sin(PITCH) - down * np.cos(PITCH)
        return np.stack([right, ahead, up], axis=-1)

    def half_width(self, y: float) -> float:
        """Return half the width of the visible ground at distance `y`, in meters."""
        depth = y * np.cos(PITCH) + MAST_METRES * np.sin(PITCH)
        return float(self.width / 2 / self.focal * depth)


# Size of the camera image relative to the drone's crop. People appear larger by this factor.
DRONE_IMAGE_SCALE = 1.25
# Slow drift and fast shake of the drone: amplitude as a fraction of the margin, and range of periods.
DRIFT, DRIFT_SECONDS = 0.65, (2.0, 3.0)
SHAKE, SHAKE_SECONDS = 0.35, (0.4, 0.6)


@dataclass(frozen=True)
class CropWindow:
    """The crop of the camera image that a frame shows, starting at column `left` and row `top`."""

    left: int
    top: int
    width: int
    height: int

    def of(self, picture: np.ndarray) -> np.ndarray:
        """Crop an image (h, w, ...) to this window."""
        crop = picture[self.top : self.top + self.height, self.left : self.left + self.width]
        return np.ascontiguousarray(crop)


def drone_camera(width: int, height: int) -> Camera:
    """Return the larger static camera from which drone frames of this size are cropped."""
    return Camera(round(width * DRONE_IMAGE_SCALE), round(height * DRONE_IMAGE_SCALE))


def drone_window(camera: Camera, size: tuple[int, int], seconds: float, rng: np.random.Generator) -> CropWindow:
    """Return the drone's crop at time `seconds`. Equally seeded generators give the same flight path."""
    margin = np.array([camera.width, camera.height]) - size
    drift = _oscillation(seconds, DRIFT_SECONDS, rng)
    shake = _oscillation(seconds, SHAKE_SECONDS, rng)
    left, top = np.rint(margin * (1 + DRIFT * drift + SHAKE * shake) / 2).astype(int).tolist()
    return CropWindow(left, top, *size)


def _oscillation(seconds: float, periods: tuple[float, float], rng: np.random.Generator) -> np.ndarray:
    """Return an x and a y offset in [-1, 1], each a sine with a random period and phase."""
    period, phase = rng.uniform(*periods, 2), rng.uniform(0, 2 * np.pi, 2)
    return np.asarray(np.sin(2 * np.pi * seconds / period + phase))
