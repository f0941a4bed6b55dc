"""Video header information. It is read without decoding and may be wrong, so use it only for estimates."""

from typing import NamedTuple

IMAGE_FOLDER_CODEC = "images"  # codec name used for a folder of images


class VideoHeader(NamedTuple):
    """The frame count (0 if not stated), frame size, frame rate and FFmpeg codec name of a video.

    Recording gaps lower `fps`, or raise `frames` if that is derived from the duration. `footage_frames` and
    `footage_fps` are estimates without them, or 0 if the start of the file shows no reason for one.
    """

    frames: int
    height: int
    width: int
    fps: float
    codec: str
    footage_frames: int = 0
    footage_fps: float = 0.0
