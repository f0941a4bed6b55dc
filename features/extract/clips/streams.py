"""Preprocessing of the RGB and flow input streams of clip networks."""

from abc import ABC, abstractmethod
from functools import cached_property
from typing import ClassVar

import numpy as np

from features.errors import SourceError
from features.extract.clips.transforms import Crop, make_crops, pad_to_multiple, resize_image
from features.extract.clips.view import FlowView, View
from features.extract.feature import VideoInput


class InputStream(ABC):
    """Cache of one input stream's preprocessed images, each (channels, height, width).

    Each frame is preprocessed once for all clips and crops that contain it.

    channels  number of channels per image
    """

    channels: ClassVar[int]

    def __init__(self, view: View, video: VideoInput) -> None:
        self.view, self.video = view, video
        self._pictures: dict[int, np.ndarray] = {}

    @abstractmethod
    def take(self, numbers: np.ndarray, frames: np.ndarray) -> None:
        """Preprocess and cache `frames`, uint8 (k, height, width, 3), under the indices `numbers`."""

    @abstractmethod
    def clip(self, frames: np.ndarray, crop: int, out: np.ndarray) -> None:
        """Fill `out`, float32 (channels, length, height, width), with one normalised crop of these frames."""

    def forget(self, before: int) -> None:
        """Evict the frames with an index below `before`."""
        for index in [index for index in self._pictures if index < before]:
            del self._pictures[index]

    @cached_property
    def crops(self) -> tuple[Crop, ...]:
        """The crops for this video's image size.

        Raises SourceError if the images are smaller than a crop.
        """
        height, width = next(iter(self._pictures.values())).shape[1:]
        try:
            return make_crops(self.view.crops, height, width, self.view.side)
        except ValueError as error:
            raise SourceError(f"{self.video.path}: {error}; choose a resize rule that upscales") from None

    def empty(self, rows: int, length: int) -> np.ndarray:
        """Allocate a float32 batch (rows, channels, length, height, width), with one row per crop of a clip."""
        box = self.crops[0]
        return np.empty((rows, self.channels, length, box.bottom - box.top, box.right - box.left), np.float32)

    def _copy_crop(self, frames: np.ndarray, crop: int, out: np.ndarray) -> None:
        for position, index in enumerate(frames.tolist()):
            out[:, position] = self.crops[crop].of(self._pictures[index])


class RgbStream(InputStream):
    """The RGB stream."""

    channels = 3

    def __init__(self, view: View, video: VideoInput) -> None:
        super().__init__(view, video)
        self._mean, self._std = (np.array(values, np.float32)[:, None, None, None] for values in (view.mean, view.std))

    def take(self, numbers: np.ndarray, frames: np.ndarray) -> None:
        """Resize and cache the frames."""
        for index, frame in zip(numbers.tolist(), frames, strict=True):
            image = frame if self.view.colour == "rgb" else np.ascontiguousarray(frame[:, :, ::-1])
            self._pictures[index] = _channels_first(resize_image(image, self.view.resize))

    def clip(self, frames: np.ndarray, crop: int, out: np.ndarray) -> None:
        """Fill `out`, float32 (3, length, height, width)."""
        self._copy_crop(frames, crop, out)
        out -= self._mean
        out /= self._std


class FlowStream(InputStream):
    """The stream of stored forward flow. The last frame reuses the flow of the previous one."""

    channels = 2

    def __init__(self, view: View, video: VideoInput) -> None:
        super().__init__(view, video)
        assert view.flow is not None
        self._settings, self._resize = view.flow, view.flow.resize or view.resize
        self._flow = video.upstream["flow"]["flow"]
        if len(self._flow) == 0:
            raise SourceError(f"{video.path}: a single frame has no flow; exclude the video")

    def take(self, numbers: np.ndarray, frames: np.ndarray) -> None:
        """Read the flow of these frames, resize it as the view specifies, and cache it."""
        last = len(self._flow) - 1
        for index in np.unique(np.minimum(numbers, last)).tolist():
            vectors = np.asarray(self._flow[index], np.float32).transpose(1, 2, 0)
            self._pictures[index] = _channels_first(self._preprocess(vectors))

    def clip(self, frames: np.ndarray, crop: int, out: np.ndarray) -> None:
        """Fill `out`, float32 (2, length, height, width)."""
        self._copy_crop(np.minimum(frames, len(self._flow) - 1), crop, out)
        mirrored = self.crops[crop].mirrored
        if self._settings.at == "resized":
            if mirrored:
                out[0] *= -1
            out[:] = quantise_flow(out, self._settings)
        elif mirrored:
            out[0] = 255 - out[0]
        if self._settings.components == "xx":
            out[1] = out[0]
        out -= np.float32(self._settings.mean)
        out /= np.float32(self._settings.std)

    def forget(self, before: int) -> None:
        """Evict the flow before this frame, except the last field, which the last frame also uses."""
        super().forget(min(before, len(self._flow) - 1))

    def _preprocess(self, vectors: np.ndarray) -> np.ndarray:
        """Resize a flow field to (H, W, 2), as grey levels or as vectors in resized pixels."""
        if self._settings.at == "source":
            quantised = quantise_flow(vectors, self._settings).astype(np.uint8)
            return pad_to_multiple(resize_image(quantised, self._resize), self._settings.multiple)
        height, width = vectors.shape[:2]
        resized_flow = resize_image(np.nan_to_num(vectors), self._resize)
        scale = np.array([resized_flow.shape[1] / width, resized_flow.shape[0] / height], np.float32)
        return pad_to_multiple(resized_flow * scale, self._settings.multiple)


def quantise_flow(vectors: np.ndarray, view: FlowView) -> np.ndarray:
    """Quantise flow in pixels to the grey levels of flow images, as float32 of the same shape. NaN counts as 0.

    rounded  yjxiong/dense_flow and open-mmlab/denseflow, src/common.cpp: cvRound(255 (f + b) / 2b), clipped to 0..255
    float    v-iashin/video_features @a2f61b7, models/transforms.py: Clamp, ToUInt8 (which stays float: +20 is 256)
    """
    bound, step = np.float32(view.bound), np.float32(255 / (2 * view.bound))
    clipped: np.ndarray = np.clip(np.nan_to_num(vectors, nan=0.0), -bound, bound)
    if view.levels == "rounded":
        return np.asarray(np.rint((clipped + bound) * step))
    return np.asarray(np.rint(128 + step * clipped))


def _channels_first(image: np.ndarray) -> np.ndarray:
    """Transpose to a contiguous (channels, height, width) array, so that crops are copied quickly."""
    return np.ascontiguousarray(image.transpose(2, 0, 1))


STREAMS: dict[str, type[InputStream]] = {"rgb": RgbStream, "flow": FlowStream}
