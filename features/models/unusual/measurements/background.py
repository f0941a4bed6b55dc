"""A per-pixel background model that finds foreground which has stopped changing.

Each pixel has a background colour and a candidate colour, as in dual-background methods for abandoned objects. Colours
are logarithms, so that a change of exposure is an offset, and a difference is a contrast.
"""

import cv2
import numpy as np

# The offset keeps sensor noise in dark areas from becoming contrast.
LOG_COLOURS = np.log(np.arange(256) + 30).astype(np.float32)
FOREGROUND_CONTRAST = 0.2  # a pixel that differs more from the background is foreground
STEADY_CONTRAST = 0.15  # foreground that differs less from its candidate is at rest
BACKGROUND_SECONDS, CANDIDATE_SECONDS = 5.0, 2.5  # time constants of the running means
MAX_OCCLUSION_SECONDS = 3.0  # people may pass in front of an object for this long
ABSORB_SECONDS = 120.0  # foreground that lasts longer becomes background
# If more of the frame is foreground, the light has been switched, the lens is covered or the view has changed. The
# lower limit applies once there is reason to suspect that.
MAX_FOREGROUND, MAX_SUSPECT_FOREGROUND = 0.45, 0.15
RESTART_SECONDS = 2.0  # a shorter disturbance, such as someone passing the lens, only pauses the model
KERNEL = np.ones((3, 3), np.uint8)


class BackgroundModel:
    """The background of one view, and the foreground at rest in front of it.

    background  float32 (height, width, 3): log colours of the empty scene
    candidate   float32 (height, width, 3): log colours of the foreground
    age         float32 (height, width): seconds for which a pixel has shown its candidate
    foreground  bool (height, width): the pixels of the last image that differ from the background
    steady      bool (height, width): those of them that show their candidate
    """

    def __init__(self, image: np.ndarray) -> None:
        self._restart(_log_colours(image))

    def _restart(self, colours: np.ndarray) -> None:
        self.background, self.candidate = colours, colours.copy()
        self.age, self._occluded, self._covered = np.zeros((3, *colours.shape[:2]), np.float32)
        self.foreground, self.steady = np.zeros((2, *colours.shape[:2]), bool)
        self._disturbed = 0.0

    def update(
        self, image: np.ndarray, elapsed: float, camera_moves: bool, monitored: np.ndarray | None = None
    ) -> bool:
        """Process the next RGB image, `elapsed` seconds after the last. Return whether it could be compared.

        monitored  bool (height, width): the pixels to compare; None for all
        """
        colours = _log_colours(image)
        if colours.shape != self.background.shape:
            self._restart(colours)
            return False
        monitored = np.ones(colours.shape[:2], bool) if monitored is None else monitored
        exposure = _exposure_change(colours, self.background, monitored)
        matched = cv2.subtract(colours, exposure)
        foreground = (_contrast(matched, self.background) > FOREGROUND_CONTRAST) & monitored
        limit = MAX_SUSPECT_FOREGROUND if camera_moves or self._disturbed else MAX_FOREGROUND
        if np.count_nonzero(foreground & (self.age == 0)) > limit * np.count_nonzero(monitored):
            self._disturbed += elapsed
            if self._disturbed >= RESTART_SECONDS:
                self._restart(colours)
            return False
        self._disturbed, self.foreground = 0.0, foreground
        # The model follows the light, so that it does not depend on the exposure at which it started.
        self.background, self.candidate = cv2.add(self.background, exposure), cv2.add(self.candidate, exposure)
        self._update_candidates(colours, elapsed)
        self._update_background(colours, elapsed)
        return True

    def absorb(self, window: tuple[slice, slice], mask: np.ndarray) -> None:
        """Make the candidates background where `mask`, which covers `window`, is true."""
        self.background[window][mask] = self.candidate[window][mask]
        self.age[window][mask] = 0

    def _update_candidates(self, colours: np.ndarray, elapsed: float) -> None:
        self.steady = self.foreground & (_contrast(colours, self.candidate) < STEADY_CONTRAST)
        self._occluded = (self._occluded + elapsed) * ~self.steady
        kept = self.foreground & (self._occluded <= np.minimum(self.age, MAX_OCCLUSION_SECONDS))
        self.age = (self.age + np.float32(elapsed) * self.steady) * kept
        self._occluded *= kept
        cv2.accumulateWeighted(colours, self.candidate, min(1, elapsed / CANDIDATE_SECONDS), _bytes(self.steady))
        cv2.copyTo(colours, _bytes(~kept), self.candidate)

    def _update_background(self, colours: np.ndarray, elapsed: float) -> None:
        near = cv2.dilate(_bytes(self.foreground), KERNEL) > 0
        cv2.accumulateWeighted(colours, self.background, min(1, elapsed / BACKGROUND_SECONDS), _bytes(~near))
        self._covered = (self._covered + elapsed) * near
        if (expired := self._covered > ABSORB_SECONDS).any():
            cv2.copyTo(colours, _bytes(expired), self.background)
            self.age[expired] = self._covered[expired] = 0


def _log_colours(image: np.ndarray) -> np.ndarray:
    return np.asarray(cv2.LUT(cv2.GaussianBlur(image, (3, 3), 0), LOG_COLOURS))


def _exposure_change(colours: np.ndarray, background: np.ndarray, monitored: np.ndarray) -> tuple[float, ...]:
    """Return the median difference of each channel in the monitored pixels, as an OpenCV scalar."""
    differences = (colours[::5, ::5] - background[::5, ::5])[monitored[::5, ::5]]
    if not len(differences):
        return (0.0,) * 4
    middle = len(differences) // 2
    return (*np.partition(differences, middle, axis=0)[middle].tolist(), 0.0)


def _contrast(one: np.ndarray, other: np.ndarray) -> np.ndarray:
    """Return the largest difference of the three channels in each pixel."""
    red, green, blue = cv2.split(cv2.absdiff(one, other))
    return np.asarray(cv2.max(cv2.max(red, green), blue))


def _bytes(mask: np.ndarray) -> np.ndarray:
    return mask.view(np.uint8)
