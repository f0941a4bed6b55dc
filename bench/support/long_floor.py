"""The work that `motion` cannot avoid: decoding and checksumming every frame, converting the sampled ones, and flow."""

import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from itertools import islice
from pathlib import Path
from time import thread_time
from typing import Any
from unittest.mock import patch

import av
import cv2
import numpy as np

from features.datasets.base import Video
from features.extract.feature import Machine, VideoInput
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import MotionExtractor, MotionRecipe, VelocityEstimator
from features.recipe import Context
from features.store.store import Store
from features.video.confirmation import make_provisional_index
from features.video.decoding.readers import resize_frame
from features.video.decoding.seek_points import pixel_checksum
from features.video.pixels.frame_converter import FrameConverter

# Exact seeking needs the checksums. Frames are shrunk once more, to the size that flow is computed at.
PARTS = ("checksums", "conversion", "shrinking", "flow")


class Stopwatch:
    """The CPU seconds spent in some functions, by name."""

    def __init__(self) -> None:
        self.seconds: dict[str, float] = {}

    def wrap(self, name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return `function`, with its time added to `name`."""

        def timed(*arguments: Any) -> Any:
            start, result = thread_time(), function(*arguments)
            self.seconds[name] = self.seconds.get(name, 0.0) + thread_time() - start
            return result

        return timed


def decoded(video: Path) -> Iterator[av.VideoFrame]:
    """Yield a video's frames from PyAV, on one thread."""
    with av.open(str(video)) as container:
        container.streams.video[0].thread_count = 1
        yield from container.decode(video=0)


def floor_parts(path: Path, features: Mapping[str, Any]) -> dict[str, float]:
    """Compute `motion` in this process. Return the time of each of `PARTS` relative to that of decoding.

    Only the calls of PyAV, zlib and OpenCV are timed. The real extractor decides which frames need flow.
    """
    cv2.setNumThreads(1)
    frames, watch = FramesRecipe.resolve(features["frames"], Context("folder", (), {})), Stopwatch()
    recipe = MotionRecipe.resolve(features["motion"], Context("folder", (), {"frames": frames}))
    extractor = MotionExtractor(recipe, Machine())
    with tempfile.TemporaryDirectory() as folder:
        index = make_provisional_index(path, Path(folder))
        assert index
        video = VideoInput(Video(path.stem, path, "test"), index, frames.sampling, {}, None)
        with (
            patch.object(VideoInput, "blocks", lambda self, rows: _blocks(self, rows, watch)),
            patch.object(extractor.backend, "match", watch.wrap("flow", extractor.backend.match)),
            patch.object(VelocityEstimator, "resized", watch.wrap("shrinking", VelocityEstimator.resized)),
            Store(Path(folder, "store"), create=True).create("motion", "0" * 64, recipe=recipe, inputs={}) as out,
        ):
            extractor.extract(video, out, lambda frames: None)
    return {name: watch.seconds.get(name, 0.0) / watch.seconds["decoding"] for name in PARTS}


def _blocks(video: VideoInput, rows: int, watch: Stopwatch) -> Iterator[np.ndarray]:
    frames = _sampled(video, watch)
    while block := list(islice(frames, rows)):
        yield np.stack(block)


def _sampled(video: VideoInput, watch: Stopwatch) -> Iterator[np.ndarray]:
    source, size, repeats = decoded(video.path), (video.height, video.width), Counter(video.numbers.tolist())
    converter = None

    def convert(converter: FrameConverter, frame: av.VideoFrame) -> np.ndarray:
        return resize_frame(converter.rgb(frame, size=size if video.sampling.scaler == "swscale" else None), *size)

    for number in range(video.index.frames):
        frame = watch.wrap("decoding", next)(source)
        watch.wrap("checksums", pixel_checksum)(frame)
        converter = converter or FrameConverter(frame)
        if number in repeats:
            yield from [watch.wrap("conversion", convert)(converter, frame)] * repeats[number]
