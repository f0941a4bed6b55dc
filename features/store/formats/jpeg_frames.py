"""Frames that are stored as concatenated JPEG files: file i is `data[offsets[i] : offsets[i + 1]]`."""

from functools import cached_property
from typing import TYPE_CHECKING

import numpy as np

from features.errors import PackageMissing
from features.store.arrays.lazy import LazyArray
from features.store.arrays.specs import Array, ArraySpec

if TYPE_CHECKING:
    from features.store.artifact import Artifact


class JpegFrames(LazyArray):
    """The array `frames`, uint8 (n, height, width, 3), which is decoded when it is read."""

    @cached_property
    def spec(self) -> ArraySpec:
        """The spec of the decoded frames. Their size is not stored, so the first is decoded."""
        (first,) = _read_files(self._artifact, self._artifact["offsets"][:2])
        return ArraySpec(self.name, "uint8", decode_file(first).shape, 1, ("frame", "y", "x", "channel"))

    @cached_property
    def shape(self) -> tuple[int, ...]:
        """The shape after decoding."""
        return (len(self._artifact["offsets"]) - 1, *self.spec.row_shape)

    def _read_region(self, region: tuple[slice, ...]) -> Array:
        rows, window = region[0], region[1:]
        values = np.empty([axis.stop - axis.start for axis in region], np.uint8)
        if values.size:
            ends = self._artifact["offsets"][rows.start : rows.stop + 1]
            frame = np.empty(self.shape[1:], np.uint8)
            for number, file in enumerate(_read_files(self._artifact, ends)):
                values[number] = decode_file(file, frame)[window]
        return values


def decode_frames(artifact: "Artifact", ends: Array) -> Array:
    """Decode the JPEG files between consecutive byte offsets to RGB frames, uint8 (len(ends) - 1, h, w, 3)."""
    files = _read_files(artifact, ends)
    first = decode_file(files[0])
    frames = np.empty((len(files), *first.shape), np.uint8)
    frames[0] = first
    for file, frame in zip(files[1:], frames[1:], strict=True):
        decode_file(file, frame)
    return frames


def decode_file(data: Array, out: Array | None = None) -> Array:
    """Decode JPEG bytes into the RGB frame `out`, or into a new one. Raises PackageMissing without OpenCV."""
    try:
        import cv2
    except ImportError as error:
        advice = "pip install opencv-python-headless"
        raise PackageMissing(f"frames stored as JPEG need OpenCV ({error}); {advice}") from error
    frame = cv2.imdecode(data, cv2.IMREAD_COLOR)
    if frame is None:
        raise ValueError("the data is not a valid JPEG image")
    if out is not None and out.shape != frame.shape:
        raise ValueError(f"a JPEG image has the shape {frame.shape}, expected {out.shape}")
    # IMREAD_COLOR_RGB needs OpenCV 4.11, and readers of a store may have any version.
    return np.asarray(cv2.cvtColor(frame, cv2.COLOR_BGR2RGB, dst=frame if out is None else out))


def _read_files(artifact: "Artifact", ends: Array) -> list[Array]:
    return np.split(artifact["data"][int(ends[0]) : int(ends[-1])], ends[1:-1] - ends[0])
