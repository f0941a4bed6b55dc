"""Conversion of PyAV frames to upright RGB arrays, as a video player would show them."""

from typing import Any

import numpy as np
from av.sidedata.sidedata import Type
from av.video.reformatter import VideoReformatter

from features.errors import SourceError
from features.video.pixels.colour import to_rgb24, to_scaled_rgb24, to_uint16
from features.video.pixels.display import Orientation, pixel_aspect
from features.video.pixels.levels import apply_levels

# Display matrices may be rounded. Beyond this relative tolerance, the rotation is not a multiple of 90 degrees.
MATRIX_TOLERANCE = 0.01


def read_orientation(frame: Any) -> Orientation:
    """Read the orientation from the display matrix of a PyAV frame.

    Avoid calling this for every frame: a frame whose matrix has been read lingers in memory. An all-zero matrix, which
    some programs write, means no transform, as it does in video players.

    Raises SourceError if the rotation is not a multiple of 90 degrees.
    """
    matrix = _side_data(frame).get(Type.DISPLAYMATRIX)
    if matrix is None:
        return Orientation()
    # A stored point (x, y) is displayed at (a * x + c * y, b * x + d * y).
    a, b, _, c, d = np.frombuffer(matrix, np.int32)[:5].tolist()
    diagonal, off_diagonal = abs(a) + abs(d), abs(b) + abs(c)
    if min(diagonal, off_diagonal) > MATRIX_TOLERANCE * max(diagonal, off_diagonal):
        raise SourceError(
            f"the video is rotated by {-round(frame.rotation)} degrees, which is not a multiple of 90; re-encode it"
        )
    return Orientation(True, c < 0, b < 0) if off_diagonal > diagonal else Orientation(False, a < 0, d < 0)


def _side_data(frame: Any) -> Any:
    """Return the side data of a PyAV frame, also if it has a type that FFmpeg knows and PyAV does not.

    PyAV converts every entry's type to its enum, which lacks EXIF and the view ID of multi-view video. `frame.rotation`
    is no substitute, since it does not tell whether the frame is mirrored.
    """
    try:
        return frame.side_data
    except ValueError:
        Type._missing_ = classmethod(_unlisted_type)  # type: ignore[assignment]
        return frame.side_data


def _unlisted_type(enum: Any, value: int) -> Any:
    """Create a member of PyAV's enum of side data types for a value that it does not list."""
    member = object.__new__(enum)
    member._name_, member._value_ = f"TYPE_{value}", value
    return member


class FrameConverter:
    """A converter from the frames of one stream to upright RGB arrays, all of one size."""

    def __init__(self, first: Any, position: Orientation | None = None, size: tuple[int, int] | None = None) -> None:
        """The PyAV frame `first` gives the default orientation `position` and upright `size` (height, width).

        Raises SourceError for an unsupported rotation.
        """
        self.position = read_orientation(first) if position is None else position
        self.size = size or self.position.orient_size((first.height, first.width))
        # Reusing one converter is three times as fast as creating one per frame.
        self._converter = VideoReformatter()

    def rgb(self, frame: Any, levels: tuple[int, int] | None = None, size: tuple[int, int] | None = None) -> np.ndarray:
        """Convert a frame to uint8 (height, width, 3) RGB, applying its colour tags and orientation.

        `levels` are the 16-bit values that map to 0 and 255. Without them, libswscale can scale the frame to the
        upright `size` (height, width) in the same step.
        """
        if size:
            height, width = self.position.orient_size(size)
            return self.position.orient(to_scaled_rgb24(frame, self._converter, height, width))
        if levels:
            return self.position.orient(apply_levels(self.deep(frame), levels))
        return self.position.orient(to_rgb24(frame, self._converter, **self._scaling(frame)))

    def deep(self, frame: Any) -> np.ndarray:
        """Return the 16-bit values of a frame in its stored orientation. See `to_uint16`."""
        return to_uint16(frame, self._converter, **self._scaling(frame))

    def _scaling(self, frame: Any) -> dict[str, Any]:
        """Return the options that scale a frame of another size as FFmpeg does by default."""
        height, width = self.position.orient_size(self.size)
        if (frame.height, frame.width) == (height, width):  # the filter would change its chroma upsampling
            return {}
        return {"height": height, "width": width, "interpolation": "BICUBIC"}

    def aspect(self, stream: Any) -> tuple[int, int]:
        """Return the pixel aspect ratio (width, height) of the upright frame."""
        pixel_width, pixel_height = stream_pixel_aspect(stream)
        return (pixel_height, pixel_width) if self.position.swapped else (pixel_width, pixel_height)


def stream_pixel_aspect(stream: Any) -> tuple[int, int]:
    """Return the stored pixel aspect ratio (width, height). The container's tag overrides the codec's."""
    return pixel_aspect(stream.sample_aspect_ratio, stream.height, stream.width)
