"""UCSD Ped2 under a simulated drone's camera. Part of `bench.moving_camera`.

The camera follows steps that were measured on UAV123's flights. The warps have no parallax and no motion blur.
"""

from collections.abc import Iterator
from pathlib import Path

import av
import cv2
import numpy as np
from scipy.signal import lfilter

from bench.support.machine import ped2_folder, shared

FPS, STEPS_PER_SECOND = 25, 10
HEIGHT, WIDTH = 240, 360
MARGIN = 24  # pixels around the view, so that few people leave it
VIEW = WIDTH + 2 * MARGIN, HEIGHT + 2 * MARGIN
SURROUNDINGS = 200  # pixels of mirrored background around the scene
RETURN_SECONDS = 2, 2, 2, 0.5  # time constants with which x, y, zoom and roll drift back, to keep the scene in view
MIN_BOX_SIDE = 4
SEEDS = {"train": range(1001, 1005), "test": range(1, 9)}  # one for each clip
BOX_FILES = {split: f"vec_boxes_{split}.npz" for split in SEEDS}


def write_dataset(root: Path, gain: float) -> Path:
    """Write the clips, VEC's boxes and the labels. A `gain` of 0 is a still camera, and 1 the measured motion."""
    ped2 = ped2_folder("UCSDped2.m", *BOX_FILES.values())
    if (root / "UCSDped2.m").exists():
        return root
    (root / "clips").mkdir(parents=True, exist_ok=True)
    for split, seeds in SEEDS.items():
        boxes = dict(np.load(ped2 / BOX_FILES[split]))
        for number, seed in enumerate(seeds, 1):
            clip = f"{split.title()}{number:03}"
            with av.open(ped2 / "clips" / f"{clip}.mkv") as video:
                frames = np.stack([frame.to_ndarray(format="gray") for frame in video.decode(video=0)])
            path = camera_path(seed, len(frames), gain)
            write_video(root / "clips" / f"{clip}.mkv", warp_frames(frames, path))
            corners, offsets = f"{clip}_boxes", f"{clip}_offsets"
            boxes[corners], boxes[offsets] = warp_boxes(boxes[corners], boxes[offsets], path)
        np.savez(root / BOX_FILES[split], **boxes)
    (root / "UCSDped2.m").write_bytes((ped2 / "UCSDped2.m").read_bytes())
    return root


def camera_path(seed: int, frames: int, gain: float) -> np.ndarray:
    """Return the affine map from the scene to the view for each frame, (frames, 2, 3)."""
    with np.load(shared("cases", "drone", "paths.npz")) as flights:
        steps = flights[sorted(flights)[seed % len(flights)]].astype(float)  # x, y in frame heights, log zoom, roll
    steps = np.concatenate([steps, -steps[::-1]])  # there and back
    rate = STEPS_PER_SECOND / FPS
    times = np.random.default_rng(seed).uniform(0, len(steps)) + rate * np.arange(frames)
    per_frame = (gain * rate * np.interp(times, np.arange(len(steps)), each, period=len(steps)) for each in steps.T)
    x, y, zoom, roll = (
        lfilter([1], [1, 1 / (FPS * seconds) - 1], each)
        for each, seconds in zip(per_frame, RETURN_SECONDS, strict=True)
    )
    linear = np.exp(zoom + 1j * roll)
    shift = complex(*VIEW) / 2 - linear * complex(WIDTH, HEIGHT) / 2 + (x + 1j * y) * HEIGHT
    return np.stack([linear.real, -linear.imag, shift.real, linear.imag, linear.real, shift.imag], 1).reshape(-1, 2, 3)


def warp_frames(frames: np.ndarray, path: np.ndarray) -> Iterator[np.ndarray]:
    """Yield the camera's view. Beyond the scene lies its mirrored background, without people."""
    background = np.median(frames[:: len(frames) // 9], axis=0).astype(np.uint8)
    world, scene = np.pad(background, SURROUNDINGS, "reflect"), slice(SURROUNDINGS, -SURROUNDINGS)
    to_scene = np.array([[1, 0, -SURROUNDINGS], [0, 1, -SURROUNDINGS], [0, 0, 1]])
    for frame, to_view in zip(frames, path, strict=True):
        world[scene, scene] = frame
        yield cv2.warpAffine(world, to_view @ to_scene, VIEW, borderMode=cv2.BORDER_REFLECT)


def warp_boxes(boxes: np.ndarray, offsets: np.ndarray, path: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the boxes (n, 4) that stay in view, moved and scaled, and the first row of each frame."""
    maps = np.repeat(path, np.diff(offsets), axis=0)
    centres = np.einsum("nij,nj->ni", maps[..., :2], (boxes[:, :2] + boxes[:, 2:]) / 2) + maps[..., 2]
    halves = (boxes[:, 2:] - boxes[:, :2]) / 2 * np.linalg.norm(maps[..., 0], axis=1, keepdims=True)
    moved = np.hstack([centres - halves, centres + halves]).clip(0, np.tile(VIEW, 2) - 1)
    visible = np.flatnonzero((moved[:, 2:] - moved[:, :2]).min(axis=1) > MIN_BOX_SIDE)
    return moved[visible].astype(np.float32), np.searchsorted(visible, offsets)


def write_video(path: Path, frames: Iterator[np.ndarray]) -> None:
    """Write greyscale frames without loss."""
    with av.open(path, "w") as video:
        stream = video.add_stream("libx264", FPS, options={"qp": "0", "preset": "ultrafast", "threads": "1"})
        stream.width, stream.height = VIEW
        stream.pix_fmt = "yuvj420p"
        for frame in frames:
            video.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="gray")))
        video.mux(stream.encode())
