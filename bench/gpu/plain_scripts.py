"""What a lab would write for each stage: torch and onnxruntime with their defaults, and results in `.npy` files."""

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import av
import cv2
import numpy as np
import torch
from PIL import Image
from torch import Tensor
from torch.utils.data import DataLoader, Dataset

from bench.gpu.i3d import CLIP_FRAMES, cut_crops, plain_i3d
from bench.gpu.inputs import FRAME_RATE, KEYFRAME_INTERVAL, Footage
from bench.gpu.onnx_files import CROP_HEIGHT, CROP_WIDTH, STRIDES
from bench.gpu.raft import PlainRaft
from bench.gpu.settings import Settings
from features.utils.packages import import_onnxruntime

MIN_SCORE = 0.3
MAX_IOU = 0.45
POSE_MEAN = np.array([123.675, 116.28, 103.53], np.float32)[:, None, None]
POSE_STD = np.array([58.395, 57.12, 57.375], np.float32)[:, None, None]


class Chunk(NamedTuple):
    """Frames of a video that start at a keyframe, with the boxes (k, 4) of each if the script needs them."""

    path: Path
    start: int
    count: int
    boxes: Sequence[np.ndarray]


def decode(path: Path, start: int, count: int) -> Iterator[np.ndarray]:
    with av.open(str(path)) as container:
        stream = container.streams.video[0]
        container.seek(int(start / stream.time_base / FRAME_RATE), stream=stream)
        for frame in islice(container.decode(stream), count):
            yield frame.to_ndarray(format="rgb24")


class Script(Dataset):
    """A stage in two halves: indexing decodes and prepares a chunk in a worker, and `compute` runs the network.

    overlap   frames of the next chunk that a chunk needs
    multiple  a chunk with fewer frames has no result
    """

    overlap = 0
    multiple = 1

    def __init__(self, settings: Settings, recipe: Any, entry: dict[str, Any]) -> None:
        self.settings = settings
        self.recipe = recipe
        self.entry = entry
        self.boxes: dict[Path, list[np.ndarray]] = {}

    def chunks(self, video: Footage) -> Iterator[Chunk]:
        frames = video.index.frames
        boxes = self.boxes.get(video.path, [])
        for start in range(0, frames, KEYFRAME_INTERVAL):
            count = min(KEYFRAME_INTERVAL + self.overlap, frames - start) // self.multiple * self.multiple
            if count > self.overlap:
                yield Chunk(video.path, start, count, boxes[start : start + count])

    def __getitem__(self, chunk: Chunk) -> tuple[Any, np.ndarray]:
        frames = decode(chunk.path, chunk.start, chunk.count)
        boxes = chunk.boxes or [None] * chunk.count
        prepared = [self.prepare(frame, of_frame) for frame, of_frame in zip(frames, boxes, strict=True)]
        inputs, geometry = zip(*prepared, strict=True)
        return np.concatenate(inputs), np.concatenate(geometry)

    def prepare(self, frame: np.ndarray, boxes: Any) -> tuple[np.ndarray, np.ndarray]:
        """Return a frame's uint8 inputs, and for each the values that map its outputs back to the frame."""
        return frame[None], np.ones(1)

    def compute(self, inputs: Tensor, geometry: Tensor) -> np.ndarray:
        raise NotImplementedError


class FlowScript(Script):
    overlap = 1

    @cached_property
    def network(self) -> PlainRaft:
        return PlainRaft(self.settings, self.recipe, "documented")

    def compute(self, inputs: Tensor, geometry: Tensor) -> np.ndarray:
        return torch.cat(self.network(inputs)).numpy()


class ClipsScript(Script):
    """Workers resize with Pillow, as the preset does. Crops are cut on the device, which spares the cores."""

    multiple = CLIP_FRAMES

    @cached_property
    def network(self) -> Callable[[Tensor], Tensor]:
        return plain_i3d(self.settings, self.recipe.source, "documented")

    def prepare(self, frame: np.ndarray, boxes: Any) -> tuple[np.ndarray, np.ndarray]:
        height, width, _ = frame.shape
        shorter = self.recipe.source.view.resize.size
        resized = Image.fromarray(frame).resize((width * shorter // height, shorter), Image.Resampling.BILINEAR)
        return np.asarray(resized)[None], np.ones(1)

    def compute(self, inputs: Tensor, geometry: Tensor) -> np.ndarray:
        source = self.recipe.source
        clips = inputs.to(self.settings.device, non_blocking=True).unflatten(0, (-1, CLIP_FRAMES))
        features = self.network(cut_crops(clips, source.view.side, source.crops))
        return features.unflatten(0, (-1, source.crops)).cpu().numpy()


class OnnxScript(Script):
    @cached_property
    def session(self) -> Any:
        """A session with the provider's defaults, which include TF32."""
        onnxruntime = import_onnxruntime("the benchmark")
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = torch.get_num_threads()
        if not self.settings.on_gpu:
            return onnxruntime.InferenceSession(self.entry["weights"], options, ["CPUExecutionProvider"])

        provider = ("CUDAExecutionProvider", {"device_id": torch.device(self.settings.device).index})
        session = onnxruntime.InferenceSession(self.entry["weights"], options, [provider])
        if provider[0] not in session.get_providers():
            raise RuntimeError("onnxruntime cannot use the GPU; run features doctor")
        return session


class BoxesScript(OnnxScript):
    @cached_property
    def cells(self) -> np.ndarray:
        """The column, row and stride of each output, float32 (cells, 3)."""
        side = self.settings.sizes.detector_side
        cells = [(x, y, stride) for stride in STRIDES for y, x in np.ndindex(side // stride, side // stride)]
        return np.array(cells, np.float32)

    def prepare(self, frame: np.ndarray, boxes: Any) -> tuple[np.ndarray, np.ndarray]:
        side = self.settings.sizes.detector_side
        height, width, _ = frame.shape
        ratio = side / max(height, width)
        resized = cv2.resize(frame, (int(width * ratio), int(height * ratio)))

        canvas = np.full((1, 3, side, side), 114, np.uint8)
        canvas[0, :, : resized.shape[0], : resized.shape[1]] = resized.transpose(2, 0, 1)[::-1]
        return canvas, np.array([ratio])

    def compute(self, inputs: Tensor, geometry: Tensor) -> np.ndarray:
        pairs = zip(inputs.numpy(), geometry.tolist(), strict=True)
        return np.concatenate([self.detect(canvas) / ratio for canvas, ratio in pairs])

    def detect(self, canvas: np.ndarray) -> np.ndarray:
        """Return the corners (k, 4) of the detections, by descending score. The file takes one frame per call."""
        output = self.session.run(None, {"input": canvas[None].astype(np.float32)})[0][0]
        rows = np.flatnonzero(output[:, 4] > MIN_SCORE)
        scores = output[rows, 4] * output[rows, 5:].max(axis=1)

        strides = self.cells[rows, 2:]
        sides = np.exp(output[rows, 2:4]) * strides
        corners = (output[rows, :2] + self.cells[rows, :2]) * strides - sides / 2
        kept = cv2.dnn.NMSBoxes(np.hstack([corners, sides]).tolist(), scores.tolist(), MIN_SCORE, MAX_IOU)
        return np.hstack([corners, corners + sides])[list(kept)]


class PosesScript(OnnxScript):
    def prepare(self, frame: np.ndarray, boxes: Any) -> tuple[np.ndarray, np.ndarray]:
        size = np.array([CROP_WIDTH, CROP_HEIGHT])
        scales = 1.25 * ((boxes[:, 2:] - boxes[:, :2]) / size).max(axis=1, keepdims=True)
        origins = (boxes[:, :2] + boxes[:, 2:] - scales * size) / 2

        crops = []
        for (scale,), (left, top) in zip(scales, origins, strict=True):
            matrix = np.array([[1, 0, -left], [0, 1, -top]]) / scale
            crops.append(cv2.warpAffine(frame, matrix, (CROP_WIDTH, CROP_HEIGHT)).transpose(2, 0, 1))
        return np.ascontiguousarray(crops), np.hstack([origins, scales])

    def compute(self, inputs: Tensor, geometry: Tensor) -> np.ndarray:
        """Return the keypoints (k, 17, 2) in frame pixels, from one call."""
        crops = (inputs.numpy() - POSE_MEAN) / POSE_STD
        joints = np.stack([bins.argmax(axis=2) / 2 for bins in self.session.run(None, {"input": crops})], axis=2)
        regions = geometry.numpy()[:, None]
        return joints * regions[..., 2:] + regions[..., :2]


SCRIPTS = {"flow": FlowScript, "clips": ClipsScript, "boxes": BoxesScript, "poses": PosesScript}


class Loader:
    """A script with a `DataLoader`. Its workers outlive a batch of videos, as the threads of our job do."""

    def __init__(self, script: Script, cores: int) -> None:
        self.script = script
        self.chunks: list[Chunk] = []
        self.loader = DataLoader(
            script,
            batch_size=None,
            sampler=self.chunks,
            num_workers=cores,
            pin_memory=script.settings.on_gpu and not isinstance(script, OnnxScript),
            worker_init_fn=lambda worker: cv2.setNumThreads(1),
            multiprocessing_context="fork",
            persistent_workers=True,
        )
        list(self.loader)  # forks now, before the process has other threads and decoders

    def write_all(self, videos: Sequence[Footage], folder: Path) -> None:
        self.chunks[:] = [chunk for video in videos for chunk in self.script.chunks(video)]
        for number, (inputs, geometry) in enumerate(self.loader):
            np.save(folder / f"{number}.npy", self.script.compute(inputs, geometry))


def write_frame_by_frame(script: Script, per_person: bool, videos: Sequence[Footage], folder: Path) -> None:
    """Decode, prepare and run each frame in turn, as a loop around rtmlib does. It makes one call per person."""
    for number, video in enumerate(videos):
        boxes = script.boxes.get(video.path) or [None] * video.index.frames
        results = []
        for frame, of_frame in zip(decode(video.path, 0, video.index.frames), boxes, strict=True):
            for part in of_frame[:, None] if per_person else [of_frame]:
                results.append(script.compute(*map(torch.from_numpy, script.prepare(frame, part))))
        np.save(folder / f"{number}.npy", np.concatenate(results))
