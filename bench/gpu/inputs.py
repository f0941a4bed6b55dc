"""Synthetic videos, untrained weights and the options of `chain`. The first group that needs a file writes it."""

import fcntl
import pickle
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import av
import cv2
import numpy as np
import yaml

from bench.gpu.settings import Settings, Size
from features.video.index import VideoIndex
from features.video.reading import make_index

CHAIN = Path(__file__).resolve().parents[2] / "config" / "chain.yaml"
FRAME_RATE = 25
KEYFRAME_INTERVAL = 32
MOVING_OBJECTS = 8
NOISE_FRAMES = 5


class Footage(NamedTuple):
    path: Path
    index: VideoIndex


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Keep other processes out of the blocks that lock the same path."""
    with path.with_name(f"{path.name}.lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def written_once(path: Path, write: Callable[[Path], Any]) -> Path:
    with locked(path):
        if not path.exists():
            unfinished = path.with_name(f"unfinished-{path.name}")
            write(unfinished)
            unfinished.rename(path)
    return path


def texture(rng: np.random.Generator, width: int, height: int) -> np.ndarray:
    """Return an image with detail at three scales, uint8 (height, width, 3)."""
    image = np.zeros((height, width, 3), np.float32)
    for cell, contrast in ((64, 40), (12, 20), (3, 8)):
        noise = rng.normal(0, contrast, (height // cell + 2, width // cell + 2, 3)).astype(np.float32)
        image += cv2.resize(noise, (width, height), interpolation=cv2.INTER_CUBIC)
    return (image + 120).clip(0, 250).astype(np.uint8)


def scene(size: Size, count: int) -> Iterator[np.ndarray]:
    """Yield RGB frames of a fixed camera: textured objects cross a textured background, under sensor noise."""
    width, height = size
    rng = np.random.default_rng(0)
    background = texture(rng, width, height)
    noise = rng.integers(0, 5, (NOISE_FRAMES, height, width, 3), np.uint8)

    rows, columns = height // 4, width // 16
    objects = [texture(rng, columns, rows) for _ in range(MOVING_OBJECTS)]
    room = np.array([width - columns, height - rows])
    starts = rng.random((MOVING_OBJECTS, 2)) * room
    velocities = rng.uniform(-4, 4, (MOVING_OBJECTS, 2))

    for number in range(count):
        frame = background.copy()
        corners = np.abs((starts + number * velocities) % (2 * room) - room).astype(int)  # they bounce off the edges
        for pixels, (left, top) in zip(objects, corners, strict=True):
            frame[top : top + rows, left : left + columns] = pixels
        yield frame + noise[number % NOISE_FRAMES]


def write_video(size: Size, count: int, path: Path) -> None:
    options = {"preset": "veryfast", "crf": "21", "g": str(KEYFRAME_INTERVAL), "sc_threshold": "0"}
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", FRAME_RATE, options=options)
        stream.width, stream.height = size
        stream.thread_type = "FRAME"
        for pixels in scene(size, count):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(pixels, format="rgb24")))
        container.mux(stream.encode())


def footage(settings: Settings, resolution: str, count: int) -> Footage:
    """Return an H.264 video with its index, which in a run is the work of an earlier job."""
    size = settings.sizes.frames[resolution]
    path = written_once(settings.folder / f"{resolution}-{count}.mp4", partial(write_video, size, count))
    index = written_once(path.with_suffix(".index"), lambda file: file.write_bytes(pickle.dumps(make_index(path))))
    return Footage(path, pickle.loads(index.read_bytes()))


def write_raft(model: str, path: Path) -> None:
    import torch

    from features.extract.runtime.torchvision_shim import import_torchvision

    torch.manual_seed(0)
    network = getattr(import_torchvision("torchvision.models.optical_flow"), f"raft_{model}")()
    # Untrained updates add up to many pixels, which would cost more to look up and to store than real flow.
    for parameter in network.update_block.flow_head.conv2.parameters():
        parameter.data *= 0.1
    torch.save(network.state_dict(), path)


def raft_weights(settings: Settings, model: str) -> Path:
    return written_once(settings.folder / f"untrained-raft-{model}.pth", partial(write_raft, model))


def shipped_entry(feature: str) -> dict[str, Any]:
    """Return the options that `chain` has for a feature."""
    entry = yaml.safe_load(CHAIN.read_text(encoding="utf-8"))["features"][feature]
    return {"preset": entry} if isinstance(entry, str) else entry


def untrained_entry(settings: Settings, feature: str) -> dict[str, Any]:
    """Return the options that `chain` has for a feature, with an untrained network of the same size."""
    entry = shipped_entry(feature) | settings.options(feature)
    if feature == "clips":
        return entry | {"weights": "random"}
    if feature == "flow":
        return entry | {"weights": str(raft_weights(settings, entry.get("model", "large")))}

    from bench.gpu import onnx_files  # a job does not import `onnx`, so the others' cold start must not

    write = {"boxes": onnx_files.write_detector, "poses": onnx_files.write_pose_network}[feature]
    path = written_once(settings.folder / f"untrained-{feature}.onnx", partial(write, settings.sizes))
    return entry | {"weights": str(path)}
