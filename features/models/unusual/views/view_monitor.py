"""The division of a timeline into stretches by the camera that they show, and by outages of its view."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Literal, NamedTuple

import numpy as np

from features.models.unusual.blocks import Block
from features.models.unusual.views.camera_signature import CameraSignature
from features.models.unusual.views.freeze import FreezeDetector
from features.models.unusual.views.registration import grey_view
from features.models.unusual.views.view_tracker import (
    MIN_HELD_SIMILARITY,
    TIME_TOLERANCE,
    View,
    ViewTracker,
    recognise_camera,
    view_similarity,
)

ViewState = Literal["ok", "covered", "frozen", "moved", "unknown"]
VIEW_STATES: tuple[ViewState, ...] = ("ok", "covered", "frozen", "moved", "unknown")

# No frame stays undecided for longer than this.
MAX_DELAY_SECONDS = 10.0
# A new state must last this long. It is then dated back to its beginning.
CONFIRMATION_SECONDS: dict[ViewState, float] = {
    "ok": 1.0,
    "covered": 5.0,
    "frozen": 5.0,
    "moved": MAX_DELAY_SECONDS,
    "unknown": MAX_DELAY_SECONDS,
}


@dataclass(frozen=True)
class Stretch:
    """The next `frames` frames of a timeline, which share a state.

    view  the camera that they show or, in an outage, last showed; None if none was recognised yet. The cues start
          afresh whenever it changes, so it must stay equal as long as the camera does not move
    """

    frames: int
    state: ViewState
    view: View | None


class Sighting(NamedTuple):
    """What one image shows: a state, and the view unless it cannot be seen."""

    state: ViewState
    view: View | None = None


class ViewMonitor:
    """Divides a timeline into stretches by camera and state. Its decisions may lag the blocks by a few seconds.

    known    the cameras of the model
    assumed  the camera, if the footage is part of the model's own. It is then never `moved` or `unknown`
    """

    def __init__(self, known: Sequence[CameraSignature], assumed: View | None = None) -> None:
        self._known, self._assumed, self._last_view = known, assumed, assumed
        self._stream: tuple[str, tuple[int, int]] | None = None
        self._sighting: Sighting | None = None
        self._restart()

    def push(self, block: Block) -> list[Stretch]:
        """Process the next block, which is not aligned. Return the stretches that are now decided."""
        stretches = []
        if self._stream != (block.camera, block.shape):
            stretches += self.finish()
            self._stream = block.camera, block.shape
            self._restart()
        images = dict(_images(block))
        for frame, seconds in enumerate(block.seconds.tolist()):
            if frame in images:
                self._sighting = self._check_view(
                    CameraSignature(block.camera, images[frame], block.shape), seconds, block
                )
            stretches += self._decide(seconds)
        return _joined(stretches)

    def finish(self) -> list[Stretch]:
        """Return the stretches of the frames that are still undecided when the timeline ends."""
        if not self._undecided:
            return []
        current, latest = self._current, self._undecided[-1][1]
        if current is None or (latest and latest.view and not current.view):
            return self._switch(latest or self._lost())
        return self._release(len(self._undecided))

    def _restart(self) -> None:
        """Forget the images of a stream that had another size or name."""
        self._tracker, self._freezes = ViewTracker(self._known), FreezeDetector()
        self._current: Sighting | None = Sighting("ok", self._assumed) if self._assumed else None
        self._sighting = self._current
        self._fixed = self._assumed  # the view, if it is not recognised from the images
        self._undecided: list[tuple[float, Sighting | None]] = []  # time and latest sighting of each frame

    def _check_view(self, image: CameraSignature, seconds: float, block: Block) -> Sighting:
        frozen = block.thumbnails is not None and image.view is not None and self._freezes.push(image.view)
        if not self._fixed and all(image.is_identified_by_name(camera) for camera in self._known):
            self._fixed = recognise_camera(replace(image, view=block.view), self._known)
            if not self._fixed:
                return self._lost()
        if self._fixed:
            hidden = image.is_blank and self._known[self._fixed.camera].view is not None
            hidden = hidden and view_similarity(image, self._fixed, self._known) < MIN_HELD_SIMILARITY
            view = None if hidden else self._fixed
        else:
            fits = self._last_view and self._last_view.alignment.source == image.shape
            view = self._tracker.find(image, seconds, self._last_view if fits else None)
        if view is None:
            return Sighting("covered") if image.is_blank else self._lost()
        return Sighting("frozen" if frozen else "ok", view)

    def _lost(self) -> Sighting:
        return Sighting("moved" if self._last_view else "unknown")

    def _decide(self, seconds: float) -> list[Stretch]:
        """Add a frame, and return the stretches that it decides."""
        sighting = self._sighting
        self._undecided.append((seconds, sighting))
        if sighting is None:
            return []
        if sighting == self._current:
            return self._release(len(self._undecided))
        # The first view needs no confirmation, and neither does the end of a freeze.
        at_once = sighting.view and (not self._current or sighting == ("ok", self._current.view))
        since = self._undecided[self._run_start()][0]
        now = seconds + TIME_TOLERANCE
        overdue = now - self._undecided[0][0] >= MAX_DELAY_SECONDS
        confirmed = now - since >= CONFIRMATION_SECONDS[sighting.state]
        return self._switch(sighting) if at_once or confirmed or overdue else []

    def _run_start(self) -> int:
        """Return the index of the first undecided frame from which on the sighting has not changed."""
        latest = self._undecided[-1][1]
        return next((at + 1 for at in reversed(range(len(self._undecided))) if self._undecided[at][1] != latest), 0)

    def _switch(self, sighting: Sighting) -> list[Stretch]:
        """Give the undecided frames a new state. An outage keeps those before the view came back."""
        recovers = sighting.view and self._current and not self._current.view
        stretches = self._release(self._run_start()) if recovers else []
        self._current, self._last_view = sighting, sighting.view or self._last_view
        return stretches + self._release(len(self._undecided))

    def _release(self, frames: int) -> list[Stretch]:
        assert self._current
        del self._undecided[:frames]
        return [Stretch(frames, self._current.state, self._last_view)] if frames else []


def _images(block: Block) -> Iterator[tuple[int, np.ndarray | None]]:
    """Yield the frames at which to look, with their images. Without thumbnails, a video has only its background."""
    if block.thumbnails is not None:
        yield from zip(block.thumbnails.frames.tolist(), map(grey_view, block.thumbnails.values), strict=True)
    elif block.follows_cut:
        yield 0, block.view


def _joined(stretches: Sequence[Stretch]) -> list[Stretch]:
    groups = groupby(stretches, lambda stretch: (stretch.state, stretch.view))
    return [Stretch(sum(stretch.frames for stretch in group), *key) for key, group in groups]
