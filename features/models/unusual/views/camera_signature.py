"""The signature that identifies a camera, and the matching of videos to cameras by their background."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from features.models.base import Features
from features.models.unusual.views.registration import (
    MIN_SIMILARITY,
    detail_fraction,
    edge_map,
    grey_view,
    register,
    rough_similarity,
)

MAX_REGISTRATIONS = 5
FAINT_DETAIL, CLEAR_DETAIL = 0.4, 1.0  # grey levels
MIN_DETAIL_FRACTION, MAX_OVERLAY_FRACTION = 0.1, 0.3  # of the image


@dataclass(frozen=True)
class CameraSignature:
    """The signature that identifies a camera.

    name   identifier shared by the videos of one camera, or "" if the dataset provides none
    view   uint8 (height, width): the background image; None if the `motion` feature is not used
    shape  frame height and width
    """

    name: str = ""
    view: np.ndarray | None = None
    shape: tuple[int, int] = (0, 0)

    @cached_property
    def edges(self) -> np.ndarray:
        """The edge map of the background image."""
        assert self.view is not None
        return edge_map(grey_view(self.view))

    @cached_property
    def is_featureless(self) -> bool:
        """Whether the background image has too little detail to be recognised by."""
        return self.view is not None and detail_fraction(grey_view(self.view), FAINT_DETAIL) < MIN_DETAIL_FRACTION

    @cached_property
    def is_blank(self) -> bool:
        """Whether the image could be that of a covered lens: it is plain, apart from noise and overlaid text."""
        return self.view is not None and detail_fraction(grey_view(self.view), CLEAR_DETAIL) < MAX_OVERLAY_FRACTION

    @property
    def aspect(self) -> float:
        """Width / height of the frames."""
        return max(self.shape[1], 1) / max(self.shape[0], 1)

    def is_identified_by_name(self, other: CameraSignature) -> bool:
        """Return whether names decide if two cameras are the same, because both have one or one has no image."""
        return bool(self.name and other.name) or self.view is None or other.view is None

    def alike(self, other: CameraSignature) -> float:
        """Return the similarity of two cameras in -1..1, by name if both have one, else by background."""
        if self.is_identified_by_name(other):
            # Without an image, only an equal size suggests that positions are comparable.
            comparable = self.shape == other.shape or (self.view is not None and other.view is not None)
            return 1.0 if self.name == other.name and comparable else -1.0
        if self.is_featureless or other.is_featureless:
            return MIN_SIMILARITY if other.is_featureless and self.is_blank else -1.0
        return self.registered(other)[1]

    def registered(self, other: CameraSignature) -> tuple[np.ndarray, float]:
        """Return the warp from the background of `other` to this one, and their similarity; see `register`."""
        if other.edges.tobytes() not in self._registrations:
            self._registrations[other.edges.tobytes()] = register(self.edges, self.aspect, other.edges, other.aspect)
        return self._registrations[other.edges.tobytes()]

    @cached_property
    def _registrations(self) -> dict[bytes, tuple[np.ndarray, float]]:
        return {}


def match_camera(
    camera: CameraSignature, known: Sequence[CameraSignature], least: float = MIN_SIMILARITY
) -> int | None:
    """Return the index of the most similar `known` camera, or None if its similarity is below `least`."""
    similarities = {index: camera.alike(known[index]) for index in _candidates(camera, known)}
    best = max(similarities, key=similarities.__getitem__, default=None)
    return best if best is not None and similarities[best] >= least else None


def _candidates(camera: CameraSignature, known: Sequence[CameraSignature]) -> list[int]:
    """Return the indices of the cameras to compare. Of those that need registration, only the likeliest are kept."""
    costly = [
        index for index, other in enumerate(known) if not (camera.is_identified_by_name(other) or other.is_featureless)
    ]
    if len(costly) > MAX_REGISTRATIONS:
        costly.sort(key=lambda at: -rough_similarity(camera.edges, camera.aspect, known[at].edges, known[at].aspect))
    return sorted(set(range(len(known))) - set(costly[MAX_REGISTRATIONS:]))


def read_signature(video: Features, kinds: Collection[str]) -> CameraSignature:
    """Return the signature of a video's camera. It has a background image if `motion` is among the features `kinds`."""
    shape = (video.height, video.width)
    if "motion" not in kinds:
        return CameraSignature(video.camera, None, shape)
    with video.open("motion") as motion:
        return CameraSignature(video.camera, motion["view"][:], shape)
