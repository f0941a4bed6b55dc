"""The thumbnails of a `motion` artifact: two small colour frames per second, stored as JPEG.

They let a model see what does not move, such as an abandoned bag or a covered lens, without decoding the video again.
"""

from collections.abc import Iterator, Sequence

import numpy as np

from features.extract.frames.stored import decode_jpeg, encode_jpeg
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

THUMBNAILS_PER_SECOND = 2
JPEG_QUALITY = 90  # errors of about two grey levels, well below any threshold of background subtraction
BYTES_PER_PIXEL = 0.35  # measured on camera video
# The concatenated JPEG files, and a table with each file's frame and the offset of its end.
DATA, INDEX = "thumbnail_data", "thumbnail_index"
DATA_ROWS, INDEX_ROWS = 2**18, 4096
CLOCK_TOLERANCE = 0.002  # seconds; containers round timestamps to milliseconds


def has_thumbnails(artifact: Artifact) -> bool:
    """Return whether a `motion` artifact has thumbnails."""
    return INDEX in artifact.names


def read_thumbnails(artifact: Artifact, frames: slice = slice(None)) -> tuple[np.ndarray, np.ndarray]:
    """Read the thumbnails of a range of frames from a `motion` artifact that has them.

    Returns their frame indices in the video, int64 (k,), and the RGB images, uint8 (k, height, width, 3). k may be 0.
    """
    index = np.asarray(artifact[INDEX][:])
    start, stop, _ = frames.indices(artifact["motion"].shape[0])
    first, last = np.searchsorted(index[:, 0], [start, stop]).tolist()
    if first >= last:
        shape = decode_jpeg(_read_files(artifact, index, 0, 1)[0]).shape
        return np.zeros(0, np.int64), np.zeros((0, *shape), np.uint8)
    return index[first:last, 0], np.stack([decode_jpeg(file) for file in _read_files(artifact, index, first, last)])


def thumbnail_frames(seconds: np.ndarray) -> np.ndarray:
    """Return the indices of the first frame in each half second of the clock, given each frame's timestamp.

    >>> thumbnail_frames(np.array([0.3, 0.4, 0.5, 0.6, 2.2, 2.3])).tolist()
    [0, 2, 4]
    """
    ticks = np.floor((seconds + CLOCK_TOLERANCE) * THUMBNAILS_PER_SECOND)
    return np.flatnonzero(np.diff(ticks, prepend=-np.inf))


def thumbnail_shape(height: int, width: int, side: int) -> tuple[int, int]:
    """Return the (height, width) of thumbnails with this shorter side. Smaller frames are not enlarged."""
    scale = min(1.0, side / min(height, width))
    return round(height * scale), round(width * scale)


def estimated_thumbnail_bytes(seconds: float, height: int, width: int, side: int) -> int:
    """Estimate the stored size of the thumbnails of a video of this duration and frame size."""
    rows, columns = thumbnail_shape(height, width, side)
    return int(seconds * THUMBNAILS_PER_SECOND * rows * columns * BYTES_PER_PIXEL)


def encode_thumbnail(frame: np.ndarray, side: int) -> np.ndarray:
    """Shrink an RGB frame, uint8 (height, width, 3), and encode it as JPEG bytes."""
    import cv2  # imported lazily: most readers of this module resize nothing

    size = thumbnail_shape(frame.shape[0], frame.shape[1], side)[::-1]
    return encode_jpeg(cv2.resize(frame, size, interpolation=cv2.INTER_AREA), JPEG_QUALITY)


class ThumbnailWriter:
    """A writer of the thumbnail arrays of one artifact. `last_frame` is the frame of the latest thumbnail."""

    def __init__(self, out: ArtifactWriter) -> None:
        self._out, self._end, self.last_frame = out, 0, -1
        out.add(ArraySpec(DATA, "uint8", (), DATA_ROWS, ("byte",)))
        out.add(ArraySpec(INDEX, "int64", (2,), INDEX_ROWS, ("thumbnail", "field"), columns=("frame", "end")))

    def append(self, frame: int, file: np.ndarray) -> None:
        """Append the JPEG bytes of a frame's thumbnail."""
        self._end, self.last_frame = self._end + len(file), frame
        self._out.append(DATA, file)
        self._out.append(INDEX, np.array([[frame, self._end]], np.int64))


def join_thumbnails(segments: Sequence[Artifact], out: ArtifactWriter) -> None:
    """Concatenate the thumbnails of segments. A correction precedes the segment whose first frames it repeats."""
    writer = ThumbnailWriter(out)
    for segment in segments:
        for frame, file in _iter_files(segment):
            if frame > writer.last_frame:
                writer.append(frame, file)


def _iter_files(artifact: Artifact, block: int = 256) -> Iterator[tuple[int, np.ndarray]]:
    """Yield the frame and the JPEG bytes of each thumbnail, in bounded memory."""
    index = np.asarray(artifact[INDEX][:])
    for first in range(0, len(index), block):
        last = min(first + block, len(index))
        yield from zip(index[first:last, 0].tolist(), _read_files(artifact, index, first, last), strict=True)


def _read_files(artifact: Artifact, index: np.ndarray, first: int, last: int) -> list[np.ndarray]:
    """Read the JPEG bytes of the thumbnails from `first` to `last` - 1."""
    start = int(index[first - 1, 1]) if first else 0
    ends = index[first:last, 1]
    return np.split(np.asarray(artifact[DATA][start : int(ends[-1])]), ends[:-1] - start)
