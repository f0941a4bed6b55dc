"""Recognition of a known camera in single images, and its tracking from one image to the next."""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np

from features.extract.motion.recipe import VIEW_SHAPE
from features.models.unusual.views.alignment import Alignment
from features.models.unusual.views.camera_signature import CameraSignature, match_camera
from features.models.unusual.views.registration import IDENTITY, MIN_SIMILARITY, similarity

# A view that was recognised holds at a lower similarity, as when a van hides half of it.
MIN_HELD_SIMILARITY = 0.2
# Dusk can change a scene beyond recognition, but only gradually, so a view also holds if it is like a recent image.
MIN_RECENT_SIMILARITY, RECENT_SECONDS = 0.5, 10.0
# Seconds between searches. A view that holds needs them only to correct its alignment.
SEARCH_SECONDS_HELD, MIN_SEARCH_SECONDS, MAX_SEARCH_SECONDS = 20.0, 0.5, 4.0
TIME_TOLERANCE = 0.01  # seconds; timestamps are rounded differently in files and in chunks

# From pixels of a squeezed image to fractions of the frame.
_TO_FRACTIONS = np.array([[1, 0, 0.5], [0, 1, 0.5], [0, 0, 1]]) / np.array([*VIEW_SHAPE[::-1], 1])[:, None]


@dataclass(frozen=True)
class View:
    """A known camera's index, and the map from a video's frames to that camera's."""

    camera: int
    alignment: Alignment


def recognise_camera(signature: CameraSignature, known: Sequence[CameraSignature]) -> View | None:
    """Return the known camera that a video shows, or None."""
    index = match_camera(signature, known)
    if index is None:
        return None
    camera = known[index]
    if signature.view is not None and camera.view is not None and not camera.is_featureless:
        warp, score = signature.registered(camera)
        if score >= MIN_SIMILARITY and not np.array_equal(warp, IDENTITY):
            matrix = _TO_FRACTIONS @ np.linalg.inv(np.vstack([warp, (0, 0, 1)])) @ np.linalg.inv(_TO_FRACTIONS)
            return View(index, Alignment(signature.shape, camera.shape, tuple(matrix[:2].ravel().round(4).tolist())))
    return View(index, Alignment(signature.shape, camera.shape))


def view_similarity(image: CameraSignature, view: View, known: Sequence[CameraSignature]) -> float:
    """Return how well an image agrees with a view. This is the quick check: it does not search for an alignment."""
    camera = known[view.camera]
    if camera.is_featureless:
        return float(image.is_blank)
    matrix = np.vstack([cv2.invertAffineTransform(np.reshape(view.alignment.matrix, (2, 3))), (0, 0, 1)])
    return similarity(image.edges, camera.edges, (np.linalg.inv(_TO_FRACTIONS) @ matrix @ _TO_FRACTIONS)[:2])


class ViewTracker:
    """Finds the view in each image of a stream of one frame size. It searches only if the quick check fails."""

    def __init__(self, known: Sequence[CameraSignature]) -> None:
        self._known = known
        self._found: View | None = None  # by the latest successful search
        self._recent: tuple[View, np.ndarray, float] | None = None  # a view, its edge map, and when that was seen
        self._searched, self._wait = -np.inf, 0.0

    def find(self, image: CameraSignature, seconds: float, current: View | None) -> View | None:
        """Return the view in an image, or None. The `current` view is preferred."""
        scores: dict[View, float] = {}
        for view in dict.fromkeys(view for view in (current, self._found) if view):
            scores[view] = view_similarity(image, view, self._known)
            if scores[view] >= MIN_SIMILARITY:
                return self._seen(view, image, seconds)
        held = next((view for view, score in scores.items() if self._holds(view, score, image)), None)
        if seconds - self._searched + TIME_TOLERANCE >= (SEARCH_SECONDS_HELD if held else self._wait):
            self._searched, self._wait = seconds, min(max(1.5 * self._wait, MIN_SEARCH_SECONDS), MAX_SEARCH_SECONDS)
            if found := recognise_camera(image, self._known):
                self._found = found
                return self._seen(found, image, seconds)
        return held and self._seen(held, image, seconds)

    def _holds(self, view: View, score: float, image: CameraSignature) -> bool:
        if score >= MIN_HELD_SIMILARITY:
            return True
        if not self._recent or self._recent[0] != view or image.is_blank:
            return False
        return similarity(image.edges, self._recent[1]) >= MIN_RECENT_SIMILARITY

    def _seen(self, view: View, image: CameraSignature, seconds: float) -> View:
        self._wait = 0.0
        if not self._recent or self._recent[0] != view or seconds - self._recent[2] + TIME_TOLERANCE >= RECENT_SECONDS:
            self._recent = view, image.edges, seconds
        return view
