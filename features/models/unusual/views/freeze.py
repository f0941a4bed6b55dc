"""Detection of a frozen image.

Identical frames prove nothing: encoders also produce them for a quiet scene. A freeze is therefore recognised by how it
begins. Either something stops in mid-motion, or the sensor noise of a quiet scene stops.
"""

from collections import deque
from itertools import islice
from typing import NamedTuple

import numpy as np

from features.models.unusual.views.registration import tile_means

# Differences between consecutive thumbnails, in grey levels.
MAX_STILL_CHANGE = 8.0  # a keyframe changes a frozen image by less than this
MIN_MOVER_CHANGE = 16.0
MAX_IDENTICAL_NOISE, MIN_LIVE_NOISE = 0.02, 0.2
# Numbers of thumbnails, of which there are two per second.
SETTLING = 3  # an encoder keeps refining a frozen image for this long
MOTION_HISTORY, NOISE_HISTORY = 4, 20
MIN_PACE = 0.6  # of the recent maximum; below it, things were coming to rest
MIN_MOVER_PIXELS, MAX_MOVER_FRACTION = 8, 0.5  # a larger change is one of lighting


class Change(NamedTuple):
    """The difference between two images: its maximum, its level in the median tile, and the number of moving pixels."""

    peak: float
    noise: float
    moving: int


class FreezeDetector:
    """Tells from a stream of images whether the latest belongs to a suspected freeze."""

    def __init__(self) -> None:
        self._images: deque[np.ndarray] = deque(maxlen=MOTION_HISTORY + 3)
        self._changes: deque[Change] = deque(maxlen=NOISE_HISTORY + SETTLING)
        self._age, self._identical = 0, False  # of the suspected freeze

    def push(self, image: np.ndarray) -> bool:
        """Process the next image, a result of `grey_view`."""
        self._images.append(image)
        if len(self._images) < 2:
            return False
        difference = np.abs(image - self._images[-2])
        moving = np.count_nonzero(difference > MIN_MOVER_CHANGE)
        change = Change(float(difference.max()), float(np.median(tile_means(difference))), int(moving))
        self._changes.append(change)
        self._identical = (self._identical and self._age > 0) or change.noise < MAX_IDENTICAL_NOISE
        suspected = change.peak < MAX_STILL_CHANGE and (
            self._continues() if self._age else self._stopped_in_motion() or self._noise_stopped()
        )
        self._age = self._age + 1 if suspected else 0
        return suspected

    def _continues(self) -> bool:
        alive = all(change.noise >= MIN_LIVE_NOISE for change in islice(reversed(self._changes), SETTLING))
        return not alive and (self._identical or self._age <= 2 * SETTLING)

    def _stopped_in_motion(self) -> bool:
        """Return whether something moved at an undiminished pace until the image stopped, and is still in it."""
        if len(self._images) < MOTION_HISTORY + 3 or self._changes[-2].peak < MAX_STILL_CHANGE:
            return False
        # The image stopped at some time within the interval before the latest, so that one is not compared.
        *moving, _, _ = [change.moving for change in self._changes][-MOTION_HISTORY - 2 :]
        *earlier, _, _, still = self._images
        steady = min(moving) >= MIN_MOVER_PIXELS and moving[-1] >= MIN_PACE * max(moving)
        # Where something has left, the image shows what it showed before.
        arrived = np.count_nonzero(np.abs(np.array(earlier) - still).min(axis=0) > MIN_MOVER_CHANGE)
        return bool(steady and max(MIN_MOVER_PIXELS, moving[-1] / 8) <= arrived <= MAX_MOVER_FRACTION * still.size)

    def _noise_stopped(self) -> bool:
        """Return whether the images are identical, although they differed all the time while nothing moved."""
        before = list(self._changes)[:-SETTLING]
        noisy = all(change.noise >= MIN_LIVE_NOISE for change in before) and len(before) == NOISE_HISTORY
        quiet = all(change.moving < MIN_MOVER_PIXELS for change in self._changes)
        return noisy and quiet and self._changes[-1].noise < MAX_IDENTICAL_NOISE
