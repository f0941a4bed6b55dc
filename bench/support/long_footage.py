"""Long surveillance-like videos for benchmarks, joined from two encoded pieces without encoding again."""

from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import av
import cv2
import numpy as np

FPS = 25
PIECE_FRAMES = 50  # one closed GOP of two seconds
BUSY_EVERY = 10  # one piece in ten shows people; the others show the empty scene
NOISE_LEVELS = 2.0  # standard deviation of the sensor noise


class Camera(NamedTuple):
    """The frame size, encoder and bit rate (bit/s) of a simulated camera."""

    width: int
    height: int
    encoder: str
    bit_rate: int


CAMERAS = {
    "720p": Camera(1280, 720, "libx264", 2_000_000),
    "1080p": Camera(1920, 1080, "libx264", 4_000_000),
    "4K": Camera(3840, 2160, "libx265", 12_000_000),
    "480p": Camera(856, 480, "libx264", 1_000_000),
    "360p": Camera(640, 360, "libx264", 600_000),
    "240p": Camera(360, 240, "libx264", 250_000),
    "90p": Camera(160, 90, "libx264", 60_000),
    "180p": Camera(320, 180, "libx264", 100_000),
}


def long_video(folder: Path, clip: Path, camera: str, seconds: int) -> Path:
    """Return a video of this length made from a street clip. Files that exist in `folder` are reused."""
    path = folder / f"{camera}-{seconds}s.mp4"
    if not path.exists():
        folder.mkdir(parents=True, exist_ok=True)
        empty, busy = (_piece(folder / f"{camera}-{kind}.mp4", clip, CAMERAS[camera]) for kind in ("empty", "busy"))
        count = seconds * FPS // PIECE_FRAMES
        _join([busy if number % BUSY_EVERY == 2 else empty for number in range(count)], path)
    return path


def _piece(path: Path, clip: Path, camera: Camera) -> Path:
    if path.exists():
        return path
    with av.open(str(clip)) as video:
        scene = np.stack([frame.to_ndarray(format="rgb24") for frame in islice(video.decode(video=0), 250)])
    images = scene[-PIECE_FRAMES:] if "busy" in path.stem else [np.median(scene[::10], axis=0).astype(np.uint8)]
    rng, size = np.random.default_rng(0), (camera.width, camera.height)
    noise = np.rint(rng.normal(0, NOISE_LEVELS, (camera.height + PIECE_FRAMES * 7, camera.width))).astype(np.int8)
    params = f"keyint={PIECE_FRAMES}:scenecut=0:bframes=0:open-gop=0"
    options = {"preset": "veryfast", "x264-params": params}
    if camera.encoder == "libx265":
        options = {"preset": "ultrafast", "x265-params": f"{params}:log-level=none:pools=none"}
    with av.open(str(path), "w") as out:
        stream: Any = out.add_stream(camera.encoder, rate=FPS, options=options)
        stream.width, stream.height, stream.pix_fmt, stream.bit_rate = *size, "yuv420p", camera.bit_rate
        for number in range(PIECE_FRAMES):
            planes = cv2.cvtColor(cv2.resize(images[number % len(images)], size), cv2.COLOR_RGB2YUV_I420)
            luma = planes[: camera.height]
            luma[:] = cv2.add(luma, noise[7 * number :][: camera.height], dtype=cv2.CV_8U)
            frame = av.VideoFrame.from_ndarray(planes, format="yuv420p")
            frame.pts, frame.time_base = number, Fraction(1, FPS)
            out.mux(stream.encode(frame))
        out.mux(stream.encode())
    return path


def _join(pieces: list[Path], path: Path) -> None:
    with av.open(str(path), "w") as out, av.open(str(pieces[0])) as first:
        stream, number = out.add_stream_from_template(first.streams.video[0]), 0
        packets = {piece: _packets(piece) for piece in set(pieces)}
        for piece in pieces:
            for data, key in packets[piece]:
                packet = av.Packet(data)
                packet.stream, packet.time_base, packet.is_keyframe = stream, Fraction(1, FPS), key
                packet.pts, packet.dts, packet.duration = number, number, 1
                out.mux(packet)
                number += 1


def _packets(path: Path) -> list[tuple[bytes, bool]]:
    with av.open(str(path)) as video:
        return [(bytes(packet), packet.is_keyframe) for packet in video.demux(video=0) if packet.size]
