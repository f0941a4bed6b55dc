"""Video header information. It is read without decoding and may be wrong, so use it only for estimates."""

from typing import NamedTuple

IMAGE_FOLDER_CODEC = "images"  # codec name used for a folder of images


class VideoHeader(NamedTuple):
    """The frame count (0 if not stated), frame size, frame rate and FFmpeg codec name of a video.

    `fps` counts recording gaps as time. `footage_fps` does not; it is 0 unless the header shows such a gap.
    """

    frames: int
    height: int
    width: int
    fps: float
    codec: str
    footage_fps: float = 0.0
