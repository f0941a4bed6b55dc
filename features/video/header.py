"""What a video's header states. It is read without decoding the video, so it may be wrong: use it for estimates."""

from typing import NamedTuple

IMAGES = "images"  # the codec of a folder of images


class Header(NamedTuple):
    """The length, frame size, frame rate and codec (FFmpeg's name) of a video. `frames` is 0 if it is not stated."""

    frames: int
    height: int
    width: int
    fps: float
    codec: str
