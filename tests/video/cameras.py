"""Helpers that write sources that need a display adjustment."""

from collections.abc import Sequence
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np
from PIL import Image

from features.video.index import VideoIndex
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling

# The transposition that turns an upright image into the stored one, by EXIF orientation.
TO_STORED = {
    2: Image.Transpose.FLIP_LEFT_RIGHT,
    3: Image.Transpose.ROTATE_180,
    4: Image.Transpose.FLIP_TOP_BOTTOM,
    5: Image.Transpose.TRANSPOSE,
    6: Image.Transpose.ROTATE_90,
    7: Image.Transpose.TRANSVERSE,
    8: Image.Transpose.ROTATE_270,
}


def scene(height: int = 48, width: int = 64) -> np.ndarray:
    """uint8 (height, width, 3): a smooth texture without any symmetry, from 0 to 255."""
    coarse = np.random.default_rng(0).random((6, 8, 3)).astype(np.float32)
    smooth = cv2.resize(coarse, (width, height), interpolation=cv2.INTER_LINEAR)
    return np.rint((smooth - smooth.min()) / np.ptp(smooth) * 255).astype(np.uint8)


def thermal(low: int = 7800) -> np.ndarray:
    """uint16 (48, 64): the green of `scene` at two counts per level."""
    return low + 2 * scene()[..., 1].astype(np.uint16)


def encode(
    path: Path,
    frames: Sequence[np.ndarray],
    given: str = "rgb24",
    stored: str = "yuv420p",
    codec: str = "libx264",
    rotation: int = 0,
    **tags: Any,
) -> Path:
    """Encode arrays of the pixel format `given`. `tags` are set on the codec context."""
    path.parent.mkdir(parents=True, exist_ok=True)
    converted = [av.VideoFrame.from_ndarray(frame, format=given).reformat(format=stored) for frame in frames]
    with av.open(str(path), "w") as container:
        stream: Any = container.add_stream(codec, rate=25, options={"crf": "1"} if codec == "libx264" else {})
        stream.width, stream.height, stream.pix_fmt = converted[0].width, converted[0].height, stored
        stream.codec_context.thread_count = 1
        for name, value in tags.items():
            setattr(stream.codec_context, name, value)
        if rotation:
            stream.set_display_rotation(rotation)
        for frame in converted:
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))
    return path


def anamorphic(path: Path, height: int = 48, width: int = 32, aspect: Fraction = Fraction(2), **more: Any) -> Path:
    """Write four frames of `scene` with this stored size and sample aspect ratio."""
    return encode(path, [scene(height, width)] * 4, stored="yuv444p", sample_aspect_ratio=aspect, **more)


def oriented(folder: Path, orientations: Sequence[int], suffix: str = "png") -> Path:
    """Write `scene` once for each EXIF orientation, stored so that it is shown upright."""
    folder.mkdir(parents=True)
    for number, orientation in enumerate(orientations):
        image, exif = Image.fromarray(scene()), Image.Exif()
        exif[0x0112] = orientation
        stored = image.transpose(TO_STORED[orientation]) if orientation in TO_STORED else image
        options: dict[str, Any] = {} if suffix == "tif" else {"quality": 100, "subsampling": 0, "lossless": True}
        stored.save(folder / f"{number}.{suffix}", exif=exif, **options)
    return folder


def deep_images(folder: Path, frames: Sequence[np.ndarray], suffix: str = "png") -> Path:
    """Write uint16 gray or RGB images."""
    folder.mkdir(parents=True)
    for number, frame in enumerate(frames):
        assert cv2.imwrite(str(folder / f"{number}.{suffix}"), frame[..., ::-1] if frame.ndim == 3 else frame)
    return folder


def frames_of(path: Path, index: VideoIndex | None = None, **options: Any) -> np.ndarray:
    """Read all frames of a source."""
    return np.concatenate(list(read_blocks(path, index or make_index(path), Sampling(), 8, **options)))


def error(actual: np.ndarray, expected: np.ndarray) -> float:
    """The mean absolute difference of two images."""
    return float(np.abs(actual.astype(float) - expected).mean())
