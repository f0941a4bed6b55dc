"""Preprocessing of the RGB and flow input streams of clip networks."""

from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property
from typing import Any, ClassVar

import numpy as np

from features.errors import SourceError
from features.extract.clips.preprocessing.device_resize import resize_on_device, resizes_on_device
from features.extract.clips.preprocessing.transforms import (
    PILLOW_FILTERS,
    Crop,
    make_crops,
    pad_to_multiple,
    resize_image,
    resize_threads,
)
from features.extract.clips.preprocessing.view import FlowView, View
from features.extract.feature import VideoInput


class InputStream(ABC):
    """Cache of one input stream's preprocessed images, each (channels, height, width).

    Each frame is preprocessed once for all clips and crops that contain it.

    channels       number of channels per image
    flips_plainly  whether mirroring only reverses the columns, and leaves the values unchanged
    normalisation  the input's mean and standard deviation, each float32 (channels or 1, 1, 1, 1)
    """

    channels: ClassVar[int]
    flips_plainly: ClassVar[bool] = True
    normalisation: tuple[np.ndarray, np.ndarray]

    def __init__(self, view: View, video: VideoInput) -> None:
        self.view, self.video = view, video
        self._pictures: dict[int, np.ndarray] = {}

    @abstractmethod
    def take(self, numbers: np.ndarray, frames: np.ndarray, device: str) -> None:
        """Preprocess and cache `frames`, uint8 (k, height, width, 3), under the indices `numbers`.

        The result is the same whether or not the `device` helps.
        """

    def pixels(self, frames: np.ndarray, region: Crop, out: np.ndarray) -> None:
        """Fill `out` (channels, length, height, width) with a region of these frames, before normalisation."""
        for position, index in enumerate(frames.tolist()):
            out[:, position] = region.of(self._pictures[index])

    def clip(self, frames: np.ndarray, crop: int, out: np.ndarray) -> None:
        """Fill `out`, float32 (channels, length, height, width), with one normalised crop of these frames."""
        mean, std = self.normalisation
        self.pixels(frames, self.crops[crop], out)
        out -= mean
        out /= std

    @property
    def pixel_dtype(self) -> np.dtype[Any]:
        """The smallest dtype that holds the values of `pixels` exactly."""
        return self._any_image().dtype

    @property
    def image_width(self) -> int:
        """The width of the preprocessed images."""
        return int(self._any_image().shape[2])

    def forget(self, before: int) -> None:
        """Evict the frames with an index below `before`."""
        for index in [index for index in self._pictures if index < before]:
            del self._pictures[index]

    @cached_property
    def crops(self) -> tuple[Crop, ...]:
        """The crops for this video's image size.

        Raises SourceError if the images are smaller than a crop.
        """
        height, width = self._any_image().shape[1:]
        try:
            return make_crops(self.view.crops, height, width, self.view.side)
        except ValueError as error:
            raise SourceError(f"{self.video.path}: {error}; choose a resize rule that upscales") from None

    def empty(self, rows: int, length: int) -> np.ndarray:
        """Allocate a float32 batch (rows, channels, length, height, width), with one row per crop of a clip."""
        box = self.crops[0]
        return np.empty((rows, self.channels, length, box.height, box.width), np.float32)

    def _any_image(self) -> np.ndarray:
        return next(iter(self._pictures.values()))


class RgbStream(InputStream):
    """The RGB stream."""

    channels = 3

    def __init__(self, view: View, video: VideoInput) -> None:
        super().__init__(view, video)
        self.normalisation = _per_channel(view.mean), _per_channel(view.std)

    def take(self, numbers: np.ndarray, frames: np.ndarray, device: str) -> None:
        """Resize and cache the frames."""
        threads = min(resize_threads(self.view.resize), len(frames))
        if len(frames) and resizes_on_device(*frames.shape[1:3], self.view.resize, device):
            planes = resize_on_device(frames, self.view.resize, device)
            images = list(planes if self.view.colour == "rgb" else planes[:, ::-1])
        elif threads > 1:
            with ThreadPoolExecutor(threads) as pool:
                images = list(pool.map(self._preprocess, frames))
        else:
            images = [self._preprocess(frame) for frame in frames]
        self._pictures.update(zip(numbers.tolist(), images, strict=True))

    def _preprocess(self, frame: np.ndarray) -> np.ndarray:
        """Resize a frame and convert it to channels-first, in the view's colour order."""
        # Channels are resized independently, so their order is changed on the smaller image.
        image = resize_image(frame, self.view.resize)
        return _channels_first(image if self.view.colour == "rgb" else image[:, :, ::-1])


class FlowStream(InputStream):
    """The stream of stored forward flow. The last frame reuses the flow of the previous one."""

    channels = 2
    flips_plainly = False

    def __init__(self, view: View, video: VideoInput) -> None:
        super().__init__(view, video)
        assert view.flow is not None
        self._settings, self._resize = view.flow, view.flow.resize or view.resize
        self.normalisation = _per_channel(view.flow.mean), _per_channel(view.flow.std)
        self._flow = video.upstream["flow"]["flow"]
        if len(self._flow) == 0:
            raise SourceError(f"{video.path}: a single frame has no flow; exclude the video")

    def take(self, numbers: np.ndarray, frames: np.ndarray, device: str) -> None:
        """Read the flow of these frames, resize it as the view specifies, and cache it."""
        last = len(self._flow) - 1
        for index in np.unique(np.minimum(numbers, last)).tolist():
            self._pictures[index] = _channels_first(self._preprocess(self._read_field(index)))

    def pixels(self, frames: np.ndarray, region: Crop, out: np.ndarray) -> None:
        """Fill `out` (2, length, height, width) with grey levels. Mirroring also reverses the motion along x."""
        for position, index in enumerate(np.minimum(frames, len(self._flow) - 1).tolist()):
            x, y = region.of(self._pictures[index])
            if self._settings.at == "resized":
                x, y = (quantise_flow(vectors, self._settings) for vectors in (-x if region.mirrored else x, y))
            elif region.mirrored:
                x = 255 - x
            out[0, position], out[1, position] = x, x if self._settings.components == "xx" else y

    @property
    def pixel_dtype(self) -> np.dtype[Any]:
        """The smallest dtype that holds the grey levels exactly. `float` levels reach 256."""
        if self._settings.at == "source":
            return super().pixel_dtype
        return np.dtype(np.uint8 if self._settings.levels == "rounded" else np.int16)

    def forget(self, before: int) -> None:
        """Evict the flow before this frame, except the last field, which the last frame also uses."""
        super().forget(min(before, len(self._flow) - 1))

    def _read_field(self, index: int) -> np.ndarray:
        """Read a flow field, float32 (height, width, 2), in the memory layout that the resizing library needs."""
        import cv2

        planes = np.asarray(self._flow[index], np.float32)
        if self._resize.filter in PILLOW_FILTERS:
            return planes.transpose(1, 2, 0)
        return np.asarray(cv2.merge(list(planes)))  # NumPy interleaves several times more slowly

    def _preprocess(self, vectors: np.ndarray) -> np.ndarray:
        """Resize a flow field to (H, W, 2), as grey levels or as vectors in resized pixels."""
        if self._settings.at == "source":
            if (side := self._settings.max_side) and side < max(vectors.shape[:2]):
                vectors = vectors * np.float32(side / max(vectors.shape[:2]))
            quantised = np.minimum(quantise_flow(vectors, self._settings), 255).astype(np.uint8)
            return pad_to_multiple(resize_image(quantised, self._resize), self._settings.multiple)
        height, width = vectors.shape[:2]
        resized_flow = resize_image(_finite(vectors), self._resize)
        scale = np.array([resized_flow.shape[1] / width, resized_flow.shape[0] / height], np.float32)
        return pad_to_multiple(resized_flow * scale, self._settings.multiple)


def quantise_flow(vectors: np.ndarray, view: FlowView) -> np.ndarray:
    """Quantise flow in pixels to the grey levels of flow images, as float32 of the same shape. NaN counts as 0.

    rounded  yjxiong/dense_flow and open-mmlab/denseflow, src/common.cpp: cvRound(255 (f + b) / 2b), clipped to 0..255
    float    v-iashin/video_features @a2f61b7, models/transforms.py: Clamp, ToUInt8 (which stays float: +20 is 256)
    """
    bound, step = np.float32(view.bound), np.float32(255 / (2 * view.bound))
    clipped: np.ndarray = np.clip(_finite(vectors), -bound, bound)
    if view.levels == "rounded":
        return np.asarray(np.rint((clipped + bound) * step))
    return np.asarray(np.rint(128 + step * clipped))


def _finite(vectors: np.ndarray) -> np.ndarray:
    """Like `np.nan_to_num`, but without its copy and its several passes if there is nothing to replace."""
    return vectors if np.isfinite(vectors).all() else np.nan_to_num(vectors)


def _per_channel(values: float | tuple[float, ...]) -> np.ndarray:
    """Reshape per-channel values to broadcast over (channels, frames, height, width)."""
    return np.array(values, np.float32).reshape(-1, 1, 1, 1)


def _channels_first(image: np.ndarray) -> np.ndarray:
    """Transpose to a contiguous (channels, height, width) array, so that crops are copied quickly."""
    return np.ascontiguousarray(image.transpose(2, 0, 1))


STREAMS: dict[str, type[InputStream]] = {"rgb": RgbStream, "flow": FlowStream}
