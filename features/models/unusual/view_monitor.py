"""Recognition of the camera that a timeline shows, and of outages of its view."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from features.models.unusual.alignment import Alignment
from features.models.unusual.blocks import Block
from features.models.unusual.camera_signature import CameraSignature, match_camera

ViewState = Literal["ok", "covered", "frozen", "moved", "unknown"]
VIEW_STATES: tuple[ViewState, ...] = ("ok", "covered", "frozen", "moved", "unknown")


@dataclass(frozen=True)
class View:
    """A known camera's index, and the map from a video's frames to that camera's."""

    camera: int
    alignment: Alignment


@dataclass(frozen=True)
class Stretch:
    """The next `frames` frames of a timeline, which share a state.

    view  the camera that they show or, in an outage, last showed; None if none was recognised yet. The cues start
          afresh whenever it changes, so it must stay equal as long as the camera does not move
    """

    frames: int
    state: ViewState
    view: View | None


def recognise_camera(signature: CameraSignature, known: Sequence[CameraSignature]) -> View | None:
    """Return the known camera that a video shows, or None."""
    index = match_camera(signature, known)
    return None if index is None else View(index, Alignment(signature.shape, known[index].shape))


class ViewMonitor:
    """Divides a timeline into stretches by camera and state. Its decisions may lag the blocks by a few seconds.

    known    the cameras of the model
    assumed  the camera, if the footage is part of the model's own. It is then never `moved` or `unknown`
    """

    def __init__(self, known: Sequence[CameraSignature], assumed: View | None = None) -> None:
        self._known, self._assumed, self._view = known, assumed is not None, assumed
        self._state: ViewState = "ok"

    def push(self, block: Block) -> list[Stretch]:
        """Process the next block, which is not aligned. Return the stretches that are now decided."""
        if block.follows_cut and not self._assumed:
            view = recognise_camera(CameraSignature(block.camera, block.view, block.shape), self._known)
            self._state = "ok" if view else "moved" if self._view else "unknown"
            self._view = view or self._view
        return [Stretch(block.frames, self._state, self._view)]

    def finish(self) -> list[Stretch]:
        """Return the stretches of the frames that are still undecided when the timeline ends."""
        return []
